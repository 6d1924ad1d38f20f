//! What rules need to know about logs.
//!
//! ```text
//! language   whether an `expr` is PromQL or LogQL
//! analysis   what the shape of a LogQL expression tells: its window, its chart, the lines behind it
//! watch      evaluates a keyword rule from the lines that arrive, so that late ones count
//! owners     keeps the lines of limited writers apart in the default rules
//! excerpt    finds the lines of one alert, for its notification and its page
//! ```
//!
//! The caller brings the [`LogEngine`], and with it the store, the clock and the rights.

pub(crate) mod analysis;
mod excerpt;
pub(crate) mod language;
pub(crate) mod owners;
mod unread_lines;
mod watch;

#[cfg(test)]
mod tests;

pub use excerpt::{ExcerptLine, LINES_ANNOTATION, LINK_ANNOTATION, LogExcerpt, printable};
pub use language::{is_logql_chart, is_lokis, mark_as_lokis};
pub use owners::lines_outside;
pub use unread_lines::unread_lines_reason;
pub(crate) use watch::KeywordQuery;
pub use watch::KeywordWatch;

use crate::rule_state::{QueryAnswer, RecordedSample};
use strobe_logql::{Direction, InstantQuery, LogEngine, QueryData, ResultSeries};
use strobe_promql::SeriesLabels;

/// Evaluates a LogQL metric query at one moment.
///
/// # Errors
/// Why there is no answer, as a sentence for the user.
pub fn query_logs(engine: &LogEngine<'_>, query: &str, at_ms: i64) -> Result<QueryAnswer, String> {
    let time_ns = to_ns(at_ms);
    let request = InstantQuery { query, time_ns, limit: 0, direction: Direction::Backward };
    let response = engine.query(&request).map_err(|why| why.to_string())?;

    let sample_of = |series: &ResultSeries| {
        Some(RecordedSample { labels: labels_of(series), value: series.points.first()?.value })
    };
    let samples = match &response.data {
        QueryData::Vector(all) | QueryData::Matrix(all) => all.iter().flat_map(sample_of).collect(),
        QueryData::Scalar(point) => {
            vec![RecordedSample { labels: SeriesLabels::default(), value: point.value }]
        }
        QueryData::Streams(_) => return Err("the result is lines, not series".to_owned()),
    };
    Ok(QueryAnswer { samples, partial_reason: None }.with_warnings(response.warnings))
}

pub(crate) fn labels_of(series: &ResultSeries) -> SeriesLabels {
    SeriesLabels::from_pairs(series.labels.iter().map(|it| (it.name.clone(), it.value.clone())))
}

pub(crate) fn to_ns(time_ms: i64) -> i64 {
    time_ms.saturating_mul(NS_PER_MS)
}

pub(crate) fn to_ms(time_ns: i64) -> i64 {
    time_ns.div_euclid(NS_PER_MS)
}

/// The error of a rule over logs where there are none to ask.
pub(crate) const NO_LOGS: &str = "logs are not available here";
/// The most lines that a notification can show of one alert.
pub const LOG_LINES_MAX: usize = 20;
/// A keyword rule fires for a line that arrives up to this long after its window. Older ones are an import.
const LATE_MS_MAX: i64 = 3_600_000;
const NS_PER_MS: i64 = 1_000_000;
