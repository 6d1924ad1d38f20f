//! The result of a rehearsal, as the API sends it. Lists keep their newest entries, and counts cover all.

use super::chart::RehearsedChart;
use super::plan::PlannedRule;
use crate::alert::ReportedAlert;
use crate::duration::format_ms;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::notification::Notification;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use strobe_store::TimeRange;

/// What the rules of a file would have done. Times are in ms since 1970.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RehearsalReport {
    pub asked_from_ms: i64,
    /// Later than `asked_from_ms` if the data begins later, or if `is_shortened`.
    pub from_ms: i64,
    pub to_ms: i64,
    /// The shortest time between two evaluations of a rule.
    pub step_ms: i64,
    /// Whether older data was left out for lack of time or memory.
    pub is_shortened: bool,
    /// The alerting rules, in the order of the file.
    pub rules: Vec<RehearsedRule>,
    /// Without routing there are no messages.
    pub has_routing: bool,
    pub message_count: usize,
    /// The newest 500, oldest first.
    pub messages: Vec<RehearsedMessage>,
    /// A sentence for each rule that would have fired more than three times a day.
    pub warnings: Vec<String>,
    /// What limits the worth of this result.
    pub notes: Vec<String>,
}

/// What one alerting rule would have done.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RehearsedRule {
    pub name: String,
    pub group: String,
    pub expr: String,
    pub chart_expression: String,
    pub threshold: Option<f64>,
    /// The course of `chart_expression`, if it was asked for.
    pub chart: Option<RehearsedChart>,
    /// When its data starts, if any of its selectors matches a series.
    pub data_from_ms: Option<i64>,
    /// The first failure of the rule, or of a recording rule that it reads.
    pub error: Option<String>,
    pub firing_count: usize,
    /// The newest 500, oldest first.
    pub firings: Vec<RehearsedFiring>,
    /// Less than a day of data counts as a day.
    pub per_day: f64,
    /// The sum over all firings.
    pub total_ms: i64,
    pub longest_ms: i64,
    /// Whether it fired more than three times a day.
    pub is_noisy: bool,
    /// The result in a sentence.
    pub summary: String,
}

/// One alert, from firing to resolved.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RehearsedFiring {
    pub labels: LabelSet,
    pub starts_ms: i64,
    /// When it resolved, unless it still fires at the end.
    pub ends_ms: Option<i64>,
    /// Its value when it began to fire.
    pub value: String,
}

/// One message to one channel.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RehearsedMessage {
    pub at_ms: i64,
    pub receiver: String,
    /// The kind of channel, such as `email`.
    pub kind: String,
    pub group_labels: LabelSet,
    /// How many of its alerts fire.
    pub firing: usize,
    pub resolved: usize,
}

/// The stored data of a rule.
#[derive(Debug)]
pub(super) struct RuleCoverage {
    pub(super) first_ms: Option<i64>,
    /// One of its selectors, unless it reads no stored series.
    pub(super) selector: Option<String>,
}

/// Collects the firings of one rule.
#[derive(Debug, Default)]
pub(super) struct FiringLog {
    open: BTreeMap<LabelFingerprint, RehearsedFiring>,
    newest: VecDeque<RehearsedFiring>,
    count: usize,
    total_ms: i64,
    longest_ms: i64,
}

/// Collects the messages of a replay.
#[derive(Debug, Default)]
pub(super) struct MessageLog {
    pub(super) newest: VecDeque<RehearsedMessage>,
    pub(super) count: usize,
    /// The last time that the dispatcher was given.
    pub(super) now_ms: i64,
}

impl FiringLog {
    pub(super) fn begun_count(&self) -> usize {
        self.count + self.open.len()
    }

    /// Returns whether the alert has begun or ended, and not merely changed its value.
    pub(super) fn note(&mut self, alert: &ReportedAlert) -> bool {
        let key = alert.labels.fingerprint();
        if let Some(ends_ms) = alert.ends_ms {
            let Some(firing) = self.open.remove(&key) else { return false };
            self.close(RehearsedFiring { ends_ms: Some(ends_ms), ..firing }, ends_ms);
            return true;
        }

        let is_new = !self.open.contains_key(&key);
        self.open.entry(key).or_insert_with(|| {
            let value =
                alert.origin.as_ref().map(|origin| origin.value.clone()).unwrap_or_default();
            RehearsedFiring {
                labels: alert.labels.clone(),
                starts_ms: alert.starts_ms,
                ends_ms: None,
                value,
            }
        });
        is_new
    }

    fn close(&mut self, firing: RehearsedFiring, end_ms: i64) {
        self.count += 1;
        self.total_ms += end_ms - firing.starts_ms;
        self.longest_ms = self.longest_ms.max(end_ms - firing.starts_ms);
        push_newest(&mut self.newest, firing);
    }
}

impl MessageLog {
    pub(super) fn note(&mut self, notification: Notification) {
        let Notification { channel, group_labels, alerts, decided_ms, .. } = notification;
        let resolved = alerts.iter().filter(|alert| alert.is_resolved(decided_ms)).count();
        let (at_ms, firing) = (self.now_ms, alerts.len() - resolved);
        let (receiver, kind) = (channel.receiver, channel.kind);

        self.count += 1;
        push_newest(
            &mut self.newest,
            RehearsedMessage { at_ms, receiver, kind, group_labels, firing, resolved },
        );
    }
}

impl RehearsedRule {
    #[expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]
    pub(super) fn new(
        rule: &PlannedRule<'_>,
        mut log: FiringLog,
        coverage: &RuleCoverage,
        range: TimeRange,
        error: Option<String>,
    ) -> Self {
        std::mem::take(&mut log.open)
            .into_values()
            .for_each(|firing| log.close(firing, range.end_ms));
        let mut firings = Vec::from(log.newest);
        // They were collected in the order in which they ended.
        firings.sort_by(|a, b| (a.starts_ms, &a.labels).cmp(&(b.starts_ms, &b.labels)));

        // Ten firings on the only day with data are ten a day. One in the only hour is not 24 a day.
        let first_ms = coverage.first_ms.unwrap_or(range.start_ms).max(range.start_ms);
        let span_ms = range.end_ms
            - firings.first().map_or(first_ms, |firing| firing.starts_ms.min(first_ms));
        let per_day = log.count as f64 * DAY_MS as f64 / span_ms.max(DAY_MS) as f64;

        let (name, span, longest) =
            (&rule.definition.name, rounded(span_ms), rounded(log.longest_ms));
        let unmatched = coverage.selector.as_ref().filter(|_| coverage.first_ms.is_none());
        let rate = if DAY_MS < span_ms { format!(" ({per_day:.1} a day)") } else { String::new() };
        let summary = match (log.count, unmatched) {
            (0, _) if error.is_some() => {
                format!("{name} would have failed to evaluate, and would not have fired.")
            }
            (0, Some(selector)) => {
                let data = if rule.definition.is_logql() { "log stream" } else { "stored series" };
                format!("{name} would not have fired in {span}: no {data} matches {selector}.")
            }
            (0, None) => format!("{name} would not have fired in {span}."),
            (1, _) => format!("{name} would have fired once in {span}, for {longest}."),
            (count, _) => format!(
                "{name} would have fired {count} times in {span}{rate}, for up to {longest}."
            ),
        };

        Self {
            name: name.clone(),
            group: rule.group.name.clone(),
            expr: rule.definition.expression.clone(),
            chart_expression: rule.definition.chart_expression.clone(),
            threshold: rule.definition.threshold,
            chart: None,
            data_from_ms: unmatched.is_none().then_some(first_ms),
            error,
            firing_count: log.count,
            firings,
            per_day,
            total_ms: log.total_ms,
            longest_ms: log.longest_ms,
            is_noisy: FIRINGS_PER_DAY_MAX < per_day,
            summary,
        }
    }
}

/// Formats a duration in at most two units.
pub(super) fn rounded(ms: i64) -> String {
    let unit_ms = match ms {
        DAY_MS.. => 3_600_000,
        3_600_000.. => 60_000,
        1_000.. => 1_000,
        _ => 1,
    };
    let ms = (ms + unit_ms / 2) / unit_ms * unit_ms;

    // Whoever asked for 7d should not read 1w.
    if DAY_MS <= ms && ms % DAY_MS == 0 { format!("{}d", ms / DAY_MS) } else { format_ms(ms) }
}

fn push_newest<T>(list: &mut VecDeque<T>, item: T) {
    if LISTED_MAX <= list.len() {
        list.pop_front();
    }
    list.push_back(item);
}

const DAY_MS: i64 = 86_400_000;
const FIRINGS_PER_DAY_MAX: f64 = 3.0;
const LISTED_MAX: usize = 500;
