//! Sends messages to the broker while the next ones are being decoded.

use crate::ask::{PollError, PollingClient};
use crate::output::complain;
use crate::progress::draw;
use std::sync::mpsc::Receiver;
use std::time::Duration;
use strobe_formats::remote_write::{WriteTally, compress};
use strobe_wire::message::ApiRequest;

/// The samples that the broker would not store.
#[derive(Default)]
pub(super) struct UploadRefusals {
    pub(super) samples: u64,
    pub(super) first: Option<String>,
}

pub(super) fn upload(
    client: &PollingClient<'_>,
    messages: Receiver<Vec<u8>>,
) -> Result<UploadRefusals, String> {
    let mut refusals = UploadRefusals::default();
    for message in messages {
        let request = ApiRequest {
            method: "POST".to_owned(),
            path: "/api/v1/write".to_owned(),
            content_type: "application/x-protobuf".to_owned(),
            body: compress(&message),
            ..ApiRequest::default()
        };
        if let Err(why) = send_patiently(client, &request) {
            match WriteTally::refused_in(&why) {
                0 => return Err(why),
                samples => refusals.samples += samples,
            }
            refusals.first.get_or_insert(why);
        }
    }
    Ok(refusals)
}

#[expect(clippy::disallowed_methods, reason = "it waits for a broker that is busy or restarting")]
fn send_patiently(client: &PollingClient<'_>, request: &ApiRequest) -> Result<(), String> {
    let mut pause = Duration::from_millis(125);
    loop {
        match client.send(request.clone()) {
            Ok(_) => return Ok(()),
            Err(PollError::Temporary(why)) if pause < PAUSE_MAX => {
                if pause == Duration::from_secs(2) {
                    draw("");
                    complain(&format!("{why}; retrying"));
                }
                std::thread::sleep(pause);
                pause *= 2;
            }
            Err(PollError::Temporary(why) | PollError::Final(why)) => return Err(why),
        }
    }
}

const PAUSE_MAX: Duration = Duration::from_secs(60);
