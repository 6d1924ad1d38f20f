//! How a query reaches series that other brokers store. The broker brings the network.

use crate::deadline::Deadline;
use crate::error::QueryError;
use std::fmt::Debug;
use std::sync::Arc;
use strobe_store::{
    LabelMatcher, LabelQuestion, PageDepth, PeerParts, ScanLimits, Store, TimeRange,
};

/// The other stores of a cluster.
pub trait PeerStores: Debug + Send + Sync {
    /// Begins one query. Returns `None` if there is nobody to ask.
    fn begin_query(&self) -> Option<Arc<dyn PeerSelector>>;
}

/// Selects series at the other stores, for one query.
pub trait PeerSelector: Debug + Send + Sync {
    /// Fetches what the others have of a selection. What is missing is noted as a warning of `store`.
    ///
    /// # Errors
    /// The query timed out.
    fn select(
        &self,
        selection: PeerSelection<'_>,
        store: &Store,
        deadline: Deadline<'_>,
    ) -> Result<PeerParts, QueryError>;

    /// Notes as a warning of `store` what the cluster has lost of a range. [`Self::select`] does that by itself.
    fn warn_of_losses(&self, _range: TimeRange, _store: &Store) {}

    /// Takes `question` to [`crate::QueryEngine::answer_standing`] of each of the others, and asks one again
    /// if `on_answer` returns another question. What is missing is noted as a warning of `store`.
    ///
    /// Returns how many have answered to the end, or `None` if such questions cannot be passed on.
    ///
    /// # Errors
    /// The query timed out.
    fn ask_standing(
        &self,
        _question: &str,
        _store: &Store,
        _deadline: Deadline<'_>,
        _on_answer: &mut dyn FnMut(&[u8]) -> Option<String>,
    ) -> Result<Option<usize>, QueryError> {
        Ok(None)
    }
}

/// The series that peers are asked for, and how much of each.
#[derive(Clone, Copy, Debug)]
pub struct PeerSelection<'a> {
    pub matchers: &'a [LabelMatcher],
    pub range: TimeRange,
    pub depth: PageDepth,
    pub limits: ScanLimits,
    /// With [`PageDepth::Names`]: peers need only send enough series to answer this question.
    pub labels: Option<&'a LabelQuestion>,
}
