//! The protocol of the agent's Unix socket. Each request has a connection of its own.
//!
//! ```text
//! request: "SLG" | version (1) | length of the batch (u32 LE) | batch
//! reply:   0 (stored), 1 (send again) or 2 (refused) | length of the reason (u8) | reason
//! ```
//!
//! The agent replies when a broker has the batch, however long that takes. So there is no timeout.

use super::DeliveryReply;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

pub(super) fn deliver(path: &Path, body: &[u8], is_closing: &AtomicBool) -> DeliveryReply {
    let place = path.display();
    let reply = match exchange(path, body, is_closing) {
        Ok(reply) => reply,
        Err(error) => {
            let advice = match error.kind() {
                ErrorKind::NotFound | ErrorKind::ConnectionRefused => {
                    "; start it with --log-socket and this path"
                }
                ErrorKind::PermissionDenied => {
                    "; check agent.logs.socket_mode and the directory's permissions"
                }
                _ => "",
            };
            return DeliveryReply::Unreachable(format!(
                "no reply from the agent at {place}: {error}{advice}"
            ));
        }
    };

    let why = String::from_utf8_lossy(&reply[2..]);
    match reply[..2] {
        [STORED, 0] => DeliveryReply::Stored,
        [REFUSED, _] => DeliveryReply::Refused(format!("the agent at {place} refused them: {why}")),
        _ => {
            DeliveryReply::Deferred(format!("the agent at {place} cannot take records now: {why}"))
        }
    }
}

/// Returns a whole reply.
fn exchange(path: &Path, body: &[u8], is_closing: &AtomicBool) -> io::Result<Vec<u8>> {
    let mut stream = UnixStream::connect(path)?;
    stream.set_write_timeout(Some(WRITE_TIMEOUT))?;
    stream.set_read_timeout(Some(CLOSE_CHECK_INTERVAL))?;

    // An agent that is busy replies and closes without reading all, so a failed write may still have a reply.
    let length = u32::try_from(body.len()).expect("a request is small");
    let header = [*b"SLG\x01", length.to_le_bytes()];
    let written = stream.write_all(header.as_flattened()).and_then(|()| stream.write_all(body));

    let mut reply = Vec::new();
    let mut buffer = [0; 512];
    while reply.get(1).is_none_or(|&length| reply.len() < 2 + usize::from(length)) {
        match stream.read(&mut buffer) {
            Ok(0) => return Err(io::Error::other("it closed the connection")),
            Ok(count) => reply.extend_from_slice(&buffer[..count]),
            Err(error) => {
                let is_waiting =
                    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted);
                if !is_waiting || written.is_err() || is_closing.load(Ordering::Relaxed) {
                    return Err(written.err().unwrap_or(error));
                }
            }
        }
    }
    Ok(reply)
}

const STORED: u8 = 0;
const REFUSED: u8 = 2;
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
const CLOSE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
