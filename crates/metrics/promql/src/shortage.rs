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
        QueryError::Memory { shortage: self, max: saturating_u64(bytes_max) }
    }

    pub(crate) fn explain(self, max: u64) -> String {
        let name = match self {
            Self::OwnLimit => "broker.logs.query_memory_max",
            Self::WholeBudget | Self::Contended => "broker.query_memory_total",
        };
        let advice = match self {
            Self::Contended => "retry later, or narrow the query",
            Self::OwnLimit | Self::WholeBudget => {
                "use a shorter range or fewer series, or raise the limit"
            }
        };
        format!(
            "{}: {}, but the limit {name} is {max}; {advice}",
            self.what(),
            max.saturating_add(1)
        )
    }

    fn what(self) -> &'static str {
        match self {
            Self::OwnLimit => "memory bytes of this log query (at least)",
            Self::WholeBudget => "memory bytes of this query (at least)",
            Self::Contended => "memory bytes that the running queries need (at least)",
        }
    }
}
