//! A parsed expression, which keeps alive what has been worked out for it.

use super::cache::PinnedEntries;
use crate::error::QueryError;
use crate::parse::parse;
use crate::patterns::drop_compiled_patterns;
use promql_parser::parser::Expr;
use std::sync::{Mutex, PoisonError};

/// An expression that is parsed once and evaluated many times, by [`crate::QueryEngine::standing`].
#[derive(Debug)]
pub struct StandingQuery {
    pub(crate) expr: Expr,
    pub(crate) interval_ms: i64,
    pub(crate) is_lazy: bool,
    /// What the last successful evaluation has used, and what a failed one after it has.
    pinned: Mutex<[PinnedEntries; 2]>,
}

impl StandingQuery {
    /// Parses an expression that is evaluated every 15 seconds.
    ///
    /// # Errors
    /// The text is not valid PromQL.
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        let mut expr = parse(text)?;
        drop_compiled_patterns(&mut expr);
        Ok(Self { expr, interval_ms: USUAL_INTERVAL_MS, is_lazy: false, pinned: Mutex::default() })
    }

    /// Sets the time between evaluations. Queries of one interval cost least if they are all evaluated at
    /// the same times, exactly that far apart; any other time gives the right answer too.
    #[must_use]
    pub fn every(self, interval_ms: i64) -> Self {
        Self { interval_ms, ..self }
    }

    /// Skips the right side of `and` and `unless` while the left one is empty. The result is the same, but an error
    /// on that side goes unreported, which it would not in Prometheus.
    #[must_use]
    pub fn lazy(self, is_lazy: bool) -> Self {
        Self { is_lazy, ..self }
    }

    /// Keeps what an evaluation has used, and releases what is no longer needed.
    pub(crate) fn keep(&self, used: PinnedEntries, has_succeeded: bool) {
        let mut pinned = self.pinned.lock().unwrap_or_else(PoisonError::into_inner);
        if has_succeeded {
            *pinned = [used, PinnedEntries::default()];
        } else {
            // One that ran out of time has not reached all selectors, and the next goes on from there.
            pinned[1] = used;
        }
    }
}

const USUAL_INTERVAL_MS: i64 = 15_000;
