//! The head of each broker's audit log. The log itself is a file on that broker; somebody who shortens or
//! edits the file cannot change the head recorded here.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// The length and the last hash of an audit log.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct AuditHead {
    /// The number of entries.
    #[prost(uint64, tag = "1")]
    pub entries: u64,
    /// The SHA-256 of the last entry, which covers all entries before it.
    #[prost(bytes = "vec", tag = "2")]
    pub hash: Vec<u8>,
}

/// The command that records a log's new head.
#[derive(Clone, PartialEq, Message)]
pub struct AuditChange {
    #[prost(fixed64, tag = "1")]
    log: u64,
    #[prost(message, optional, tag = "2")]
    head: Option<AuditHead>,
}

impl AuditChange {
    /// Records the new head of the log whose random id is `log`.
    #[must_use]
    pub fn grown(log: u64, entries: u64, hash: [u8; 32]) -> EncodedCommand {
        EncodedCommand::encode(
            KIND,
            &Self { log, head: Some(AuditHead { entries, hash: hash.to_vec() }) },
        )
    }
}

/// Returns the agreed head of a log.
#[must_use]
pub fn head(state: &AgreedState, log: u64) -> Option<AuditHead> {
    load(state, &key(KIND, &log.to_be_bytes()))
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let AuditChange { log, head: new_head } = decode_command(body)?;
    let new_head =
        new_head.filter(|head| head.hash.len() == 32).ok_or(CommandRefusal::Malformed)?;

    // A head only moves forward, or a shortened log could be made to look complete.
    let before = head(state, log);
    match &before {
        Some(before) if new_head.entries <= before.entries => return Err(CommandRefusal::Version),
        None if LOGS_MAX <= state.scan(&[KIND]).count() => return Err(CommandRefusal::TooMuch),
        _ => {}
    }

    save(state, key(KIND, &log.to_be_bytes()), &new_head);
    Ok(new_head.entries)
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::AUDIT;
/// There is about one log for every broker that ever was a member.
const LOGS_MAX: usize = 1_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_never_gets_shorter() {
        let mut state = AgreedState::default();
        assert_eq!(state.run(&AuditChange::grown(7, 1, [1; 32])), Ok(1));
        assert_eq!(state.run(&AuditChange::grown(7, 3, [3; 32])), Ok(3));
        assert_eq!(state.run(&AuditChange::grown(7, 3, [4; 32])), Err(CommandRefusal::Version));
        assert_eq!(state.run(&AuditChange::grown(7, 2, [2; 32])), Err(CommandRefusal::Version));
        assert_eq!(head(&state, 7).unwrap().hash, [3; 32]);
        assert_eq!(head(&state, 8), None);
    }
}
