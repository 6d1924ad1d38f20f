//! The periods in which several processes wrote to the same series. Queries of those series warn.

use crate::records::{
    AgreedKind, ClusterFeature, EncodedCommand, decode_command, key, load_all, save,
};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// A record, or a command that adds it and merges it with those that it overlaps.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct MixedPeriod {
    /// The label scope of the writer, to which the claim is limited.
    #[prost(string, tag = "1")]
    pub scope: String,
    #[prost(string, tag = "2")]
    pub job: String,
    #[prost(string, tag = "3")]
    pub instance: String,
    #[prost(int64, tag = "4")]
    pub from_ms: i64,
    #[prost(int64, tag = "5")]
    pub to_ms: i64,
}

impl MixedPeriod {
    /// Returns the command that stores it.
    #[must_use]
    pub fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }

    /// Returns whether both are about the same series.
    #[must_use]
    pub fn has_source_of(&self, other: &Self) -> bool {
        self.scope == other.scope && self.job == other.job && self.instance == other.instance
    }

    fn key(&self) -> Vec<u8> {
        key(KIND, &self.encode_to_vec())
    }
}

/// Returns all periods.
#[must_use]
pub fn all(state: &AgreedState) -> Vec<MixedPeriod> {
    load_all(state, KIND)
}

/// Returns a fingerprint that changes whenever [`all`] does. It is 0 while there is none.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let mut added: MixedPeriod = decode_command(body)?;
    if added.to_ms < added.from_ms {
        return Err(CommandRefusal::Malformed);
    }

    let mut others = Vec::new();
    for known in
        all(state).into_iter().filter(|known| known.scope == added.scope).collect::<Vec<_>>()
    {
        let overlaps = known.from_ms <= added.to_ms && added.from_ms <= known.to_ms;
        if overlaps && known.has_source_of(&added) {
            state.remove(&known.key());
            added.from_ms = added.from_ms.min(known.from_ms);
            added.to_ms = added.to_ms.max(known.to_ms);
        } else {
            others.push(known);
        }
    }

    // Each scope has its own share, so that no writer displaces the periods of another.
    if others.len() >= PERIODS_PER_SCOPE_MAX
        && let Some(oldest) = others.iter().min_by_key(|known| known.to_ms)
    {
        state.remove(&oldest.key());
    }
    save(state, added.key(), &added);
    Ok(0)
}

/// Keeps brokers that do not know these periods out of a cluster that has one. The last one is never removed.
pub(crate) const FEATURE: ClusterFeature = ClusterFeature {
    name: "mixed-series",
    is_in_use: |state| state.scan(&[KIND]).next().is_some(),
};
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::MIXED_SERIES;
const PERIODS_PER_SCOPE_MAX: usize = 500;

#[cfg(test)]
mod tests {
    use super::*;

    fn add(state: &mut AgreedState, scope: &str, job: &str, from_ms: i64, to_ms: i64) {
        let period = MixedPeriod {
            scope: scope.into(),
            job: job.into(),
            instance: String::new(),
            from_ms,
            to_ms,
        };
        state.run(&period.command()).unwrap();
    }

    #[test]
    fn overlapping_periods_of_one_job_are_merged() {
        let mut state = AgreedState::default();
        for (job, from_ms, to_ms) in
            [("a", 1, 2), ("a", 4, 5), ("a", 8, 9), ("b", 1, 9), ("a", 2, 4)]
        {
            add(&mut state, "", job, from_ms, to_ms);
        }
        let texts = all(&state)
            .into_iter()
            .map(|period| format!("{} {}-{}", period.job, period.from_ms, period.to_ms));
        assert_eq!(texts.collect::<Vec<_>>(), ["a 1-5", "a 8-9", "b 1-9"]);
    }

    #[test]
    fn a_writer_displaces_only_its_own_oldest_periods() {
        let mut state = AgreedState::default();
        add(&mut state, "", "a", 0, 1);
        for number in 1..=600 {
            add(&mut state, r#"team="shop""#, "a", 10 * number, 10 * number + 1);
        }
        let mut starts: Vec<_> = all(&state).iter().map(|period| period.from_ms).collect();
        starts.sort_unstable();
        assert_eq!((starts.len(), &starts[..2]), (501, &[0, 1010][..]));
    }
}
