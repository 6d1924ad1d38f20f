//! Sends messages to the broker while the next ones are being decoded.

use crate::ask::PollingClient;
use crate::error::CliError;
use crate::output::complain;
use crate::progress::draw;
use crate::query_answer::ApiAnswer;
use crate::request_error::RequestError;
use serde::Deserialize;
use std::ops::RangeInclusive;
use std::sync::mpsc::Receiver;
use std::time::Duration;
use strobe_broker::api::TYPED_REFUSAL_QUERY;
use strobe_formats::remote_write::compress;
use strobe_wire::back_off::BackOff;
use strobe_wire::message::ApiRequest;

/// The samples that the broker would not store.
#[derive(Default)]
pub(super) struct UploadRefusals {
    pub(super) samples: u64,
    pub(super) first: Option<String>,
    pub(super) conflicts: ImportConflicts,
}

/// The samples that the broker acknowledges but ignores, because their times have other values already.
#[derive(Default, Deserialize)]
pub(super) struct ImportConflicts {
    pub(super) count: u64,
    pub(super) example: Option<String>,
    /// Why some samples could not be compared.
    #[serde(skip)]
    pub(super) doubt: Option<String>,
    /// Whether asking again is of no use.
    #[serde(skip)]
    pub(super) is_refused: bool,
    is_complete: bool,
}

impl ImportConflicts {
    pub(super) fn add(&mut self, other: Self) {
        self.count += other.count;
        self.is_refused |= other.is_refused;
        self.example = self.example.take().or(other.example);
        self.doubt = self.doubt.take().or(other.doubt);
    }

    /// A token that may only write gets no answer. The import goes on without.
    fn find(client: &PollingClient<'_>, write: &ApiRequest) -> Self {
        let request = ApiRequest {
            path: "/api/strobe/v1/store/conflicts".to_owned(),
            query: String::new(),
            ..write.clone()
        };
        let answer = match client.send(request) {
            Err(why) if !why.is_temporary() => {
                return Self { doubt: Some(why.to_string()), is_refused: true, ..Self::default() };
            }
            Err(why) => Err(why),
            Ok(text) => Ok(text),
        };
        match answer.and_then(|text| serde_json::from_str::<Self>(&text).map_err(CliError::from)) {
            Ok(found) if found.is_complete => found,
            Ok(found) => {
                let why = "only rollups are left of their time, or a broker did not answer";
                Self { doubt: Some(why.to_owned()), ..found }
            }
            Err(why) => Self { doubt: Some(why.to_string()), ..Self::default() },
        }
    }
}

/// Returns whether the brokers may have any samples of a time, so that an import has to be compared with those.
pub(super) fn may_have_samples(client: &PollingClient<'_>, times: &RangeInclusive<i64>) -> bool {
    // The rollup of an hour is dated at its end.
    const HOUR_S: i64 = 3600;
    let (start_s, end_s) = (times.start() / 1000, times.end() / 1000 + 1 + HOUR_S);
    let request = ApiRequest {
        method: "GET".to_owned(),
        path: "/api/v1/label/__name__/values".to_owned(),
        query: format!("start={start_s}&end={end_s}&limit=1"),
        ..ApiRequest::default()
    };
    let answer = client
        .send(request)
        .and_then(|text| crate::client::parse_answer::<ApiAnswer<Vec<String>>>(&text));
    answer.ok().is_none_or(|names| !names.data.is_empty() || !names.warnings.is_empty())
}

pub(super) fn upload(
    client: &PollingClient<'_>,
    messages: Receiver<Vec<u8>>,
    compares: bool,
) -> Result<UploadRefusals, CliError> {
    let mut refusals = UploadRefusals::default();
    for message in messages {
        let request = ApiRequest {
            method: "POST".to_owned(),
            path: "/api/v1/write".to_owned(),
            query: TYPED_REFUSAL_QUERY.to_owned(),
            content_type: "application/x-protobuf".to_owned(),
            body: compress(&message),
            ..ApiRequest::default()
        };
        if compares && !refusals.conflicts.is_refused {
            refusals.conflicts.add(ImportConflicts::find(client, &request));
        }
        if let Err(why) = send_with_retries(client, &request) {
            let Some(RequestError::SamplesRefused { samples, .. }) = why.request() else {
                return Err(why);
            };
            refusals.samples += samples;
            refusals.first.get_or_insert_with(|| why.to_string());
        }
    }
    Ok(refusals)
}

#[expect(clippy::disallowed_methods, reason = "it waits for a broker that is busy or restarting")]
fn send_with_retries(client: &PollingClient<'_>, request: &ApiRequest) -> Result<(), CliError> {
    let mut back_off = BackOff::even(Duration::from_millis(125), PAUSE_MAX);
    loop {
        let pause = back_off.failed_evenly();
        match client.send(request.clone()) {
            Ok(_) => return Ok(()),
            Err(why) if why.is_temporary() && pause < PAUSE_MAX => {
                if pause == Duration::from_secs(2) {
                    draw("");
                    complain(&format!("{why}; retrying"));
                }
                std::thread::sleep(pause);
            }
            Err(why) => return Err(why),
        }
    }
}

const PAUSE_MAX: Duration = Duration::from_secs(60);
