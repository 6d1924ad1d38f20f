//! Reads what a job has reported with the run that has failed.

use super::subject::{AlertSubject, equal};
use strobe_logql::{Direction, LogEngine, PageQuery};
use strobe_rules::log_rules::printable;

/// Returns its last lines. A job that is only late has none.
pub(super) fn read(subject: &AlertSubject<'_>, engine: &LogEngine<'_>) -> Vec<String> {
    let mut matchers = vec![equal("service_name", "strobe-job")];
    matchers.extend(["instance", "check"].map(|name| equal(name, subject.labels.value(name))));
    let page = engine.page(&PageQuery {
        query: &format!(r#"{} | run="failed""#, subject.within_own_labels(matchers)),
        start_ns: (subject.onset_ms - REPORT_AGE_MS_MAX) * MS_NS,
        end_ns: subject.end_ms() * MS_NS,
        limit: 1,
        direction: Direction::Backward,
        after: None,
    });
    let Some(report) = page.ok().and_then(|mut page| page.lines.pop()) else { return Vec::new() };

    let text = String::from_utf8_lossy(&report.text);
    let lines = Vec::from_iter(text.lines().filter(|line| !line.trim().is_empty()));
    let skipped = lines.len().saturating_sub(subject.lines_max);
    lines.into_iter().skip(skipped).map(printable).collect()
}

const MS_NS: i64 = 1_000_000;
/// The rule sees a failure within its interval, or later after a failover.
const REPORT_AGE_MS_MAX: i64 = 2 * 60_000;
