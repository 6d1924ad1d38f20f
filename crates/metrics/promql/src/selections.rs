//! Lists what a query selects, and over which times, without evaluating it.

use crate::error::QueryError;
use crate::parse::parse_for_step;
use crate::syntax::{matchers, millis, offset_ms, operands};
use promql_parser::parser::{AtModifier, Expr, Offset};
use strobe_store::{LabelMatcher, TimeRange};

/// One selector of a query.
#[derive(Clone, Debug)]
pub struct QuerySelection {
    /// With one for the metric's name.
    pub matchers: Vec<LabelMatcher>,
    /// It includes all samples that the selector reads. Under `@` it is all of time.
    pub range: TimeRange,
}

/// Returns the selectors of a query whose steps lie in `steps`. An instant query has a `step_ms` of 0.
///
/// # Errors
/// The query is malformed.
pub fn query_selections(
    text: &str,
    steps: TimeRange,
    step_ms: i64,
    lookback_ms: i64,
) -> Result<Vec<QuerySelection>, QueryError> {
    let mut expr = parse_for_step(text, step_ms)?;
    let mut found = Vec::new();
    let mut pending = vec![(&mut expr, steps)];
    while let Some((expr, mut steps)) = pending.pop() {
        let (selector, window_ms) = match expr {
            Expr::VectorSelector(selector) => (&*selector, lookback_ms),
            Expr::MatrixSelector(matrix) => (&matrix.vs, millis(matrix.range)?),
            other => {
                if let Expr::Subquery(subquery) = other {
                    let window_ms = millis(subquery.range)?;
                    steps =
                        reach(steps, window_ms, subquery.offset.as_ref(), subquery.at.as_ref())?;
                }
                pending.extend(operands(other).into_iter().map(|operand| (operand, steps)));
                continue;
            }
        };
        let range = reach(steps, window_ms, selector.offset.as_ref(), selector.at.as_ref())?;
        found.push(QuerySelection { matchers: matchers(selector)?, range });
    }
    Ok(found)
}

/// Returns the times that the windows at `steps` cover.
fn reach(
    steps: TimeRange,
    window_ms: i64,
    offset: Option<&Offset>,
    at: Option<&AtModifier>,
) -> Result<TimeRange, QueryError> {
    if at.is_some() {
        return Ok(TimeRange { start_ms: i64::MIN, end_ms: i64::MAX });
    }
    let back_ms = offset_ms(offset)?;
    Ok(TimeRange {
        start_ms: steps.start_ms.saturating_sub(back_ms + window_ms),
        end_ms: steps.end_ms.saturating_sub(back_ms),
    })
}
