//! Released functions, each in terms of the one that is to be used instead.

use crate::{Deadline, QueryEngine, QueryError, QueryLimits};
use strobe_store::{LabelMatcher, LabelQuestion, PageDepth, Store, TimeRange};

impl QueryEngine {
    /// See [`Self::store_with_peers`].
    #[deprecated = "use `store_with_peers`"]
    pub fn reaching(
        &self,
        (matchers, range): (&[LabelMatcher], TimeRange),
        depth: PageDepth,
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<Store, QueryError> {
        self.store_with_peers(matchers, range, depth, limits, deadline)
    }

    /// See [`Self::label_names_or_values`].
    #[deprecated = "use `label_names_or_values`"]
    pub fn label_texts(
        &self,
        question: &LabelQuestion,
        (matchers, range): (&[LabelMatcher], TimeRange),
        limits: &QueryLimits,
        deadline: Deadline<'_>,
    ) -> Result<Vec<String>, QueryError> {
        self.label_names_or_values(question, matchers, range, limits, deadline)
    }
}
