//! Why the answer to a rule's query is partial.

use std::fmt;
use strobe_store::Note;

/// A query's first warning, and those about other brokers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartialReason(Vec<Note>);

impl PartialReason {
    /// Returns `None` if there are no warnings.
    #[must_use]
    pub fn of(warnings: Vec<Note>) -> Option<Self> {
        let mut warnings = warnings.into_iter();
        let first = warnings.next()?;
        let about_brokers = warnings.filter(|warning| warning.broker_id().is_some());
        Some(Self(std::iter::once(first).chain(about_brokers).collect()))
    }

    /// Returns the brokers whose data is missing.
    pub(super) fn broker_ids(&self) -> impl Iterator<Item = u64> {
        self.0.iter().filter_map(Note::broker_id)
    }

    /// Returns whether `other` lacks nothing that this one does not.
    pub(super) fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|note| self.0.contains(note))
    }

    /// Returns whether gap markers in log streams are the only cause.
    pub(crate) fn is_only_lost_lines(&self) -> bool {
        self.0 == [Note::LinesLost]
    }
}

impl From<String> for PartialReason {
    fn from(text: String) -> Self {
        Self(vec![Note::Incomplete(text)])
    }
}

impl fmt::Display for PartialReason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.iter().map(Note::to_string).collect::<Vec<_>>().join("; "))
    }
}
