//! What people are told of data that is gone for good, or still with its host. Unlike a warning, a notice does not hold up rules.

use crate::TimeRange;

/// How a size limit has cut into a retention, for the operator.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct RetentionCut {
    /// What is gone, and after [`CUT_CAUSE`] what takes the space.
    pub text: String,
    /// The name of what takes the most.
    pub largest: String,
    /// Whether the limit is likely to remove more.
    pub is_ongoing: bool,
}

/// A time of which data is known to be missing.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct DataGap {
    pub span: TimeRange,
    /// It ends with [`GAP_NOTICE`].
    pub text: String,
}

/// The estimated disk space of a metric or a service.
#[doc(hidden)]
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

/// Begins the text of a cut. Brokers recognise each other's by it.
pub(crate) const CUT_NOTICE: &str = "broker.size_max has cut into the retention, and removed";
/// Comes before the names in the text of a cut.
#[doc(hidden)]
pub const CUT_CAUSE: &str = "; the most space goes to ";
/// Ends the text for a gap. Brokers recognise each other's by it.
#[doc(hidden)]
pub const GAP_NOTICE: &str = "may be missing: the broker was restored from an earlier state";
/// Brokers recognise each other's notice by its text.
pub(crate) const LATE_NOTICE: &str =
    "recent samples may be missing: after an interruption, some agents have not delivered them yet";
