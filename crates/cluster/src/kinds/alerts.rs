//! The right to send notifications, and the records of whoever holds it: alerts, silences, unsent messages.
//!
//! ```text
//!   epoch e, any holder --claim(e, B)--> epoch e+1, held by B --release--> epoch e+1, held by nobody
//! ```
//!
//! Every write names an epoch and its holder, and is refused unless both are current. So a successor that
//! reads the records after its claim has seen the last write that its predecessor will ever make.
//!
//! A standalone broker has no rival, and writes as holder 0 without a claim.

use crate::batches::{self, BatchPart, BatchTable, RECORDS, RecordView, RecordWrite};
use crate::kinds::members;
use crate::records::{AgreedKind, ClusterFeature, EncodedCommand, decode_command, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// Who may write the records and send notifications.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct AlertingFence {
    /// Counts the claims.
    #[prost(uint64, tag = "1")]
    pub epoch: u64,
    /// The id of the broker, or 0 for none.
    #[prost(uint64, tag = "2")]
    pub holder: u64,
}

#[derive(Clone, PartialEq, Message)]
struct AlertingChange {
    /// The fence that the proposer takes to be current.
    #[prost(message, required, tag = "1")]
    fence: AlertingFence,
    #[prost(oneof = "AlertingVerb", tags = "2, 3, 4")]
    verb: Option<AlertingVerb>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum AlertingVerb {
    #[prost(uint64, tag = "2")]
    Claim(u64),
    #[prost(message, tag = "3")]
    Write(BatchPart),
    #[prost(message, tag = "4")]
    Release(()),
}

impl AlertingFence {
    /// Gives the next epoch to `broker`, unless somebody else has come first. The outcome is that epoch.
    #[must_use]
    pub fn claim(self, broker: u64) -> EncodedCommand {
        self.command(AlertingVerb::Claim(broker))
    }

    /// Returns the commands that write the batch after number `after`. Each must be applied before the next.
    #[must_use]
    pub fn write(self, after: u64, writes: Vec<RecordWrite>) -> Vec<EncodedCommand> {
        let parts = batches::split(after, writes).into_iter();
        parts.map(|part| self.command(AlertingVerb::Write(part))).collect()
    }

    /// Says that the holder has written all it has to, so that a successor need not wait.
    #[must_use]
    pub fn release(self) -> EncodedCommand {
        self.command(AlertingVerb::Release(()))
    }

    fn command(self, verb: AlertingVerb) -> EncodedCommand {
        EncodedCommand::encode(KIND, &AlertingChange { fence: self, verb: Some(verb) })
    }
}

/// Returns the current epoch and its holder.
#[must_use]
pub fn fence(state: &AgreedState) -> AlertingFence {
    load(state, FENCE_KEY).unwrap_or_default()
}

/// Returns the number of the last batch that was written.
#[must_use]
pub fn last_batch(state: &AgreedState) -> u64 {
    TABLE.last_batch(state)
}

/// Returns all records, ordered by key.
#[must_use]
pub fn records(state: &AgreedState) -> Vec<RecordView<'_>> {
    TABLE.records(state)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: AlertingChange = decode_command(body)?;
    let current = fence(state);
    if change.fence != current {
        return Err(CommandRefusal::Epoch);
    }

    let next = match change.verb.ok_or(CommandRefusal::Malformed)? {
        // A standalone broker's write may still be on its way while the broker enters a cluster.
        AlertingVerb::Write(_) if current.holder == 0 && !members::members(state).is_empty() => {
            return Err(CommandRefusal::Epoch);
        }
        AlertingVerb::Write(part) => return TABLE.apply(state, &part),
        AlertingVerb::Claim(holder) => AlertingFence { epoch: current.epoch + 1, holder },
        AlertingVerb::Release(()) => AlertingFence { holder: 0, ..current },
    };
    save(state, FENCE_KEY.to_vec(), &next);
    Ok(next.epoch)
}

/// Rules, routing and alert records.
pub const FEATURE: ClusterFeature =
    ClusterFeature { name: "alerting", is_in_use: |state| fence(state).epoch != 0 };
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::ALERTS;
const FENCE_KEY: &[u8] = &[KIND, RECORDS + 1];
/// Both tables, each with a staged batch of its own size, fit the 256 MiB of a snapshot.
const TABLE: BatchTable = BatchTable { prefix: &[KIND, RECORDS], bytes_max: 80 << 20 };

#[cfg(test)]
mod tests {
    use super::*;

    fn write(state: &mut AgreedState, fence: AlertingFence) -> Result<u64, CommandRefusal> {
        let record = RecordWrite { key: b"k".to_vec(), value: Some(b"v".to_vec()) };
        state.run(&fence.write(last_batch(state), vec![record])[0])
    }

    #[test]
    fn only_the_holder_of_the_current_epoch_writes() {
        let unclaimed = AlertingFence::default();
        assert_eq!(write(&mut AgreedState::default(), unclaimed), Ok(1), "standalone");

        let mut state = members::first_state(1, "a:1", 1);
        assert_eq!(write(&mut state, unclaimed), Err(CommandRefusal::Epoch));
        assert_eq!(state.run(&unclaimed.claim(1)), Ok(1));
        assert_eq!(state.run(&unclaimed.claim(2)), Err(CommandRefusal::Epoch), "a late claim");

        let first = fence(&state);
        assert_eq!(write(&mut state, first), Ok(1));
        assert_eq!(state.run(&first.claim(1)), Ok(2), "the same broker after a restart");
        assert_eq!(write(&mut state, first), Err(CommandRefusal::Epoch));

        let second = fence(&state);
        assert_eq!(state.run(&second.release()), Ok(2));
        assert_eq!(write(&mut state, second), Err(CommandRefusal::Epoch));
    }
}
