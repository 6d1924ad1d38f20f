//! Evaluates a keyword rule from the lines that arrive.
//!
//! ```text
//! answer = the count over the window, as of the last scan + the arrivals whose timestamps are outside that window
//! ```
//!
//! Each round asks only for the lines that have arrived since the last, which is cheap enough to do twice a second.
//! The window is scanned when a line would begin an alert, and now and then to keep the values current.
//!
//! A line that arrives late, or from a clock that is ahead, would be in the window briefly or never. It is remembered
//! instead, and counts for one window from its arrival. That memory is lost with the watch.

use super::owners::query_logs_by_owner;
use super::{LATE_MS_MAX, to_ms, to_ns};
use crate::rule_file::RuleDefinition;
use crate::rule_state::{PartialReason, QueryAnswer, RecordedSample};
use std::collections::{BTreeMap, VecDeque};
use strobe_logql::{LogEngine, ResultLine, TailQuery};
use strobe_promql::{SeriesLabels, SeriesOwners};

/// The parts of a keyword rule's expression.
#[derive(Clone, Debug)]
pub(crate) struct KeywordQuery {
    /// The log query.
    pub(crate) lines: String,
    pub(crate) by: Vec<String>,
    pub(crate) window_ms: i64,
}

/// What one keyword rule keeps from round to round.
#[derive(Debug, Default)]
pub struct KeywordWatch {
    owners: SeriesOwners,
    cursor: Option<String>,
    /// `None` if the next round has to scan.
    scanned_ms: Option<i64>,
    counts: BTreeMap<SeriesLabels, f64>,
    partial_reason: Option<PartialReason>,
    /// For each alert, oldest first. When a list is full, its oldest go, so the value is too low but the alert stays.
    arrivals: BTreeMap<SeriesLabels, VecDeque<UntimelyLine>>,
}

/// A line whose timestamp is far from its arrival.
#[derive(Clone, Copy, Debug)]
struct UntimelyLine {
    time_ns: i64,
    counts_until_ms: i64,
}

impl KeywordWatch {
    /// Keeps the lines of these limited writers apart from others. It is for the default rules.
    pub fn set_owners(&mut self, owners: SeriesOwners) {
        self.owners = owners;
    }

    /// Returns the answer of `rule` at `at_ms`. A rule of another kind is simply evaluated.
    ///
    /// # Errors
    /// Why there is no answer, as a sentence for the user.
    pub fn evaluate(
        &mut self,
        rule: &RuleDefinition,
        engine: &LogEngine<'_>,
        at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        let Some(keyword) = &rule.keyword else {
            return query_logs_by_owner(engine, rule.query(), at_ms, &self.owners);
        };

        // The scan finds every timely line, and reports the error if it has the same one.
        let loss = self.follow(keyword, engine, at_ms).unwrap_or_else(|why| {
            self.cursor = None;
            self.scanned_ms = None;
            Some(format!("late lines cannot be followed: {why}"))
        });

        let is_quiet = self.counts.is_empty() && self.partial_reason.is_none();
        let every_ms =
            if is_quiet { QUIET_SCAN_MS } else { (keyword.window_ms / 10).min(BUSY_SCAN_MS) };
        let scanned_ms = match self.scanned_ms {
            Some(scanned_ms) if (0..every_ms).contains(&(at_ms - scanned_ms)) => scanned_ms,
            _ => self.scan(rule.query(), engine, at_ms)?,
        };

        let mut counts = self.counts.clone();
        let window_ns = to_ns(scanned_ms - keyword.window_ms) + 1..=to_ns(scanned_ms);
        self.arrivals.retain(|labels, lines| {
            lines.retain(|line| at_ms < line.counts_until_ms);
            let outside = lines.iter().filter(|line| !window_ns.contains(&line.time_ns)).count();
            if outside > 0 {
                *counts.entry(labels.clone()).or_default() += outside as f64;
            }
            !lines.is_empty()
        });

        let samples = counts.into_iter().map(|(labels, value)| RecordedSample { labels, value });
        let partial_reason = self.partial_reason.clone().or_else(|| loss.map(PartialReason::from));
        Ok(QueryAnswer { samples: samples.collect(), partial_reason })
    }

    fn scan(&mut self, query: &str, engine: &LogEngine<'_>, at_ms: i64) -> Result<i64, String> {
        self.scanned_ms = None;
        let answer = query_logs_by_owner(engine, query, at_ms, &self.owners)?;
        self.counts = answer.samples.into_iter().map(|it| (it.labels, it.value)).collect();
        self.partial_reason = answer.partial_reason;
        Ok(*self.scanned_ms.insert(at_ms))
    }

    /// Takes in the lines that have arrived. Returns why late ones may have been missed.
    fn follow(
        &mut self,
        keyword: &KeywordQuery,
        engine: &LogEngine<'_>,
        at_ms: i64,
    ) -> Result<Option<String>, String> {
        let mut loss = None;
        for _ in 0..POLLS_MAX {
            // The first call returns the stored lines that are too new for the first scan.
            let request = TailQuery {
                query: &keyword.lines,
                cursor: self.cursor.as_deref(),
                start_ns: to_ns(at_ms) + 1,
                limit: engine.limits.lines_max.min(FIRST_LINES_MAX),
            };
            let page = engine.tail(&request).map_err(|why| why.to_string())?;
            self.cursor = Some(page.cursor);

            for line in page.lines.iter().filter(|line| !line.marks.is_gap) {
                if !self.note(line, keyword, at_ms) {
                    loss = Some(format!("late lines are kept for at most {SERIES_MAX} alerts"));
                }
            }
            if page.dropped > 0 {
                loss = Some(FELL_BEHIND.to_owned());
            }
            if page.dropped > 0 || !page.warnings.is_empty() {
                self.scanned_ms = None;
            }
            if !page.has_more {
                return Ok(loss);
            }
        }

        // The lines that are left for the next round may belong to other alerts.
        self.scanned_ms = None;
        Ok(loss)
    }

    /// Returns `false` if there is no room to remember the line.
    fn note(&mut self, line: &ResultLine, keyword: &KeywordQuery, at_ms: i64) -> bool {
        let time_ns = line.key.time_ns;
        let age_ms = at_ms.saturating_sub(to_ms(time_ns));
        if age_ms > keyword.window_ms.saturating_add(LATE_MS_MAX) {
            return true;
        }

        let owner = self.owners.owner_of(&labels_named(line, self.owners.tested_names()));
        let labels = owner.mark(labels_named(line, &keyword.by));
        if age_ms <= keyword.window_ms && !self.counts.contains_key(&labels) {
            self.scanned_ms = None;
        }
        if time_ns <= to_ns(at_ms) && age_ms <= keyword.window_ms / 2 {
            return true;
        }

        if self.arrivals.len() >= SERIES_MAX && !self.arrivals.contains_key(&labels) {
            return false;
        }
        let lines = self.arrivals.entry(labels).or_default();
        if lines.len() >= SERIES_LINES_MAX {
            lines.pop_front();
        }
        let counts_until_ms = at_ms.max(to_ms(time_ns)).saturating_add(keyword.window_ms);
        lines.push_back(UntimelyLine { time_ns, counts_until_ms });
        true
    }
}

fn labels_named(line: &ResultLine, names: &[String]) -> SeriesLabels {
    let all = line.labels.iter().chain(&line.metadata).chain(&line.parsed);
    let kept = all.filter(|label| names.contains(&label.name) && !label.value.is_empty());
    SeriesLabels::from_pairs(kept.map(|label| (label.name.clone(), label.value.clone())))
}

/// How old the values of firing alerts may be, and how late they may resolve.
const BUSY_SCAN_MS: i64 = 5_000;
/// Finds the lines that did not pass through the order of arrival, such as those of a broker that restarted.
const QUIET_SCAN_MS: i64 = 60_000;
const POLLS_MAX: usize = 4;
const FIRST_LINES_MAX: usize = 1_000;
/// With 16 bytes a line, a watch holds at most 8 MB of them.
const SERIES_MAX: usize = 5_000;
const SERIES_LINES_MAX: usize = 100;
const FELL_BEHIND: &str =
    "lines arrive faster than the rule can follow them, so late ones may be missed";
