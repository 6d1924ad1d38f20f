//! What the operator is told of a size limit that removes data before its time.

use crate::Note;

/// How a size limit has cut into a retention, for the operator.
#[derive(Clone, Debug)]
pub struct RetentionCut {
    /// What is gone, and what takes the space.
    pub note: Note,
    /// The name of what takes the most.
    pub largest: String,
    /// Whether the limit is likely to remove more.
    pub is_ongoing: bool,
}

/// The estimated disk space of a metric or a service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedBytes {
    pub name: String,
    pub bytes: u64,
}

impl NamedBytes {
    /// Sorts these, the largest first.
    #[must_use]
    pub fn ranked(all: impl Iterator<Item = Self>) -> Vec<Self> {
        let mut all = Vec::from_iter(all);
        all.sort_by(|a, b| b.bytes.cmp(&a.bytes).then_with(|| a.name.cmp(&b.name)));
        all
    }
}
