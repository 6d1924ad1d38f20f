//! How an engine reads, where that differs from answering a client out of the store.

use crate::overlay::SeriesOverlay;
use crate::owners::SeriesOwners;

/// The options of an engine. The default reads the store as Prometheus would.
#[derive(Clone, Debug, Default)]
pub struct ReadOptions {
    /// Series that are read instead of stored ones.
    pub overlay: Option<SeriesOverlay>,
    /// Whether steps on whole minutes are answered from the minute rollups, even where raw samples are kept.
    pub prefers_minutes: bool,
    /// The step of a subquery that names none. Default: one minute.
    pub subquery_step_ms: Option<i64>,
    /// How far an instant selector looks back. Default: five minutes.
    pub(crate) lookback_ms: Option<i64>,
    pub(crate) owners: SeriesOwners,
    /// Whether all samples of a host have its present labels.
    pub(crate) ignores_label_history: bool,
}
