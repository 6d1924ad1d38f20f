//! The deletions of series that every broker applies to its samples.

use crate::records::{
    AgreedKind, ClusterFeature, EncodedCommand, decode_command, key, load_all, save,
};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// A request to delete the samples of some series.
///
/// As a command, it adds itself, or without selectors ends the deletion of its id.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct DeletionRecord {
    /// Random.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// In PromQL.
    #[prost(string, repeated, tag = "2")]
    pub selectors: Vec<String>,
    /// Inclusive.
    #[prost(int64, tag = "3")]
    pub start_ms: i64,
    /// Inclusive.
    #[prost(int64, tag = "4")]
    pub end_ms: i64,
    /// Whether a write into its range ends it. Set it only if [`super::SINCE_0_1_3`] may be used.
    #[prost(bool, tag = "5")]
    pub yields_to_writes: bool,
}

impl DeletionRecord {
    /// Returns its command.
    #[must_use]
    pub fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }

    /// Returns all that are in force, by id.
    #[must_use]
    pub fn all(state: &AgreedState) -> Vec<Self> {
        load_all(state, KIND)
    }
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let record: DeletionRecord = decode_command(body)?;
    let key = key(KIND, &record.id.to_be_bytes());
    if record.selectors.is_empty() {
        state.remove(&key);
        return Ok(0);
    }

    let known = DeletionRecord::all(state);
    let selectors = known.iter().chain([&record]).flat_map(|it| &it.selectors);
    if selectors.clone().count() > SELECTORS_MAX
        || selectors.map(String::len).sum::<usize>() > BYTES_MAX
    {
        return Err(CommandRefusal::TooMuch);
    }
    save(state, key, &record);
    Ok(0)
}

const FEATURE: ClusterFeature = ClusterFeature {
    name: "series-deletion",
    is_in_use: |state| state.scan(&[KIND]).next().is_some(),
};
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::DELETIONS;
/// Queries test every series against each.
const SELECTORS_MAX: usize = 256;
const BYTES_MAX: usize = 64 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ending_a_deletion_makes_room_for_another() {
        let command = |id, count| {
            DeletionRecord { id, selectors: vec!["up".into(); count], ..Default::default() }
                .command()
        };
        let mut state = AgreedState::default();
        state.run(&command(1, SELECTORS_MAX)).unwrap();
        assert_eq!(state.run(&command(2, 1)), Err(CommandRefusal::TooMuch));

        state.run(&command(1, 0)).unwrap();
        state.run(&command(2, 1)).unwrap();
        assert_eq!(Vec::from_iter(DeletionRecord::all(&state).iter().map(|it| it.id)), [2]);
    }
}
