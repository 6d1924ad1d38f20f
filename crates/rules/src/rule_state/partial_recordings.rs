//! Tells rules which of the recorded values that they read come from a partial answer.
//!
//! A stored sample does not show what it lacks, and stays in force until the recording rule's next turn, even if all
//! answers are complete again. So a rule notes its doubt before such samples are stored, and ends it after better ones are.

use super::data_gap::SETTLE_MS;
use super::round::EvaluationRound;
use crate::rule_file::RuleDefinition;
use std::collections::HashMap;
use std::sync::Mutex;
use strobe_wire::sync::lock;

/// The doubts of all recording rules. All groups share it, and it outlasts a reload.
#[derive(Debug, Default)]
pub struct PartialRecordings {
    by_rule_id: Mutex<HashMap<String, NotedDoubt>>,
}

/// What may be wrong with the newest samples of a recording rule.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordingDoubt {
    /// When the data became partial.
    pub(super) since_ms: i64,
    /// Otherwise series may be missing, but those that are there have the right values.
    pub(super) concerns_values: bool,
    /// Whether only series that are seldom sent can still be missing of a host that has moved to another broker.
    pub(super) has_resumed: bool,
}

/// The doubts about all recorded metrics that one rule reads.
#[derive(Debug)]
pub(super) struct PartialInput {
    pub(super) doubt: RecordingDoubt,
    pub(super) reason: String,
}

#[derive(Clone, Copy, Debug)]
struct NotedDoubt {
    doubt: RecordingDoubt,
    /// Queries for this time or a later one do not find the doubtful samples.
    until_ms: i64,
}

impl PartialRecordings {
    /// Notes the doubt about samples of the time `at_ms`. It ends with them, also if the rule fails or is removed.
    pub(super) fn note(&self, rule: &RuleDefinition, doubt: RecordingDoubt, at_ms: i64) {
        let noted = NotedDoubt { doubt, until_ms: at_ms.saturating_add(SETTLE_MS) };
        lock(&self.by_rule_id).insert(rule.id.clone(), noted);
    }

    /// Notes that trusted samples of the time `at_ms` have been stored.
    pub(super) fn end(&self, rule: &RuleDefinition, at_ms: i64) {
        if let Some(noted) = lock(&self.by_rule_id).get_mut(&rule.id) {
            noted.until_ms = noted.until_ms.min(at_ms);
        }
    }

    /// Forgets the doubts that have long ended, so that removed rules do not pile up.
    pub(super) fn forget_old(&self, now_ms: i64) {
        lock(&self.by_rule_id).retain(|_, noted| now_ms - noted.until_ms < SETTLE_MS);
    }

    fn doubt_at(&self, rule: &RuleDefinition, at_ms: i64) -> Option<RecordingDoubt> {
        let noted = *lock(&self.by_rule_id).get(&rule.id)?;
        (at_ms < noted.until_ms).then_some(noted.doubt)
    }
}

impl RecordingDoubt {
    /// Returns the doubt about the result of `rule`, if series may be missing from its input.
    pub(super) fn of_result(rule: &RuleDefinition, since_ms: i64, has_resumed: bool) -> Self {
        let facts = &rule.facts;
        let concerns_values = facts.has_aggregation || facts.window_ms > 0 || facts.tests_absence;
        Self { since_ms, concerns_values, has_resumed: has_resumed && !facts.tests_absence }
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            since_ms: self.since_ms.max(other.since_ms),
            concerns_values: self.concerns_values || other.concerns_values,
            has_resumed: self.has_resumed && other.has_resumed,
        }
    }
}

impl PartialInput {
    /// Returns `None` if all that `rule` reads can be trusted.
    pub(super) fn find(rule: &RuleDefinition, round: &mut EvaluationRound<'_>) -> Option<Self> {
        let noted = round.source.partial_recordings().filter(|_| !round.ignores_missing_data())?;
        let at_ms = round.query_ms;
        let recorders = round.source.recording_rules()?;

        // Rules in a cycle would keep each other's doubt alive for good.
        let reads_rule =
            |input: &RuleDefinition| recorders.inputs_of(input).iter().any(|it| it.id == rule.id);
        let doubtful = recorders.inputs_of(rule).into_iter().filter_map(|input| {
            let doubt = noted.doubt_at(input, at_ms).filter(|_| !reads_rule(input))?;
            let reason = format!("{} may have been recorded from partial data", input.name);
            Some(Self { doubt, reason })
        });
        doubtful.reduce(|first, other| Self { doubt: first.doubt.and(other.doubt), ..first })
    }
}
