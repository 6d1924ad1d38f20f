//! The errors of the memory budget that all queries of a broker share.

use crate::error::{QueryError, saturating_u64};

/// Why a query gets no more memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MemoryShortage {
    /// It is over the limit of one log query.
    OwnLimit,
    /// It would not fit even if it ran alone.
    WholeBudget,
    /// Other queries hold the rest, so a later attempt may succeed.
    Contended,
}

impl MemoryShortage {
    /// Returns the error, given the limit that was reached.
    #[must_use]
    pub fn error(self, bytes_max: usize) -> QueryError {
        let max = saturating_u64(bytes_max);
        QueryError::Limit {
            what: self.what(),
            found: max.saturating_add(1),
            name: if self == Self::OwnLimit {
                "broker.logs.query_memory_max"
            } else {
                "broker.query_memory_total"
            },
            max,
            advice: if self == Self::Contended {
                "retry later, or narrow the query"
            } else {
                "use a shorter range or fewer series, or raise the limit"
            },
        }
    }

    /// Reverses [`Self::error`], since [`QueryError`] is released and cannot get another variant.
    #[must_use]
    pub fn of(error: &QueryError) -> Option<Self> {
        let QueryError::Limit { what, .. } = error else { return None };
        [Self::OwnLimit, Self::WholeBudget, Self::Contended]
            .into_iter()
            .find(|it| it.what() == *what)
    }

    fn what(self) -> &'static str {
        match self {
            Self::OwnLimit => "memory bytes of this log query (at least)",
            Self::WholeBudget => "memory bytes of this query (at least)",
            Self::Contended => "memory bytes that the running queries need (at least)",
        }
    }
}
