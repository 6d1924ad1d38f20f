//! Evaluates a rule's `ends_when` for the firing alerts that have left its result. In most rounds there is none.

use super::active_alert::ActiveAlert;
use super::round::EvaluationRound;
use super::subset_index::SubsetIndex;
use crate::rule_file::{END_REASON_LABEL, RuleDefinition};
use std::cell::OnceCell;

/// The answers about the end of one rule's alerts in one round. Each series has its reason, or an empty one.
#[derive(Default)]
pub(super) struct EndEvidence {
    ended: OnceCell<Result<SubsetIndex<String>, String>>,
    present: OnceCell<Result<SubsetIndex<String>, String>>,
    ended_despite_gap: OnceCell<Result<SubsetIndex<String>, String>>,
}

/// What `ends_when` says of one alert.
pub(super) enum EndState {
    Seen,
    NotSeen,
    /// Neither with its comparisons nor without them does it have a series for the alert.
    NoData,
}

impl EndEvidence {
    /// Returns `None` if the rule has no `ends_when`.
    pub(super) fn state_of(
        &self,
        rule: &RuleDefinition,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Result<Option<EndState>, String> {
        let Some(end) = &rule.end else { return Ok(None) };
        let has_alert = |answer: &Result<SubsetIndex<String>, String>| match answer {
            Ok(index) => Ok(index.subsets_of(&alert.series).next().is_some()),
            Err(why) => Err(why.clone()),
        };
        if has_alert(self.ended.get_or_init(|| ask(&end.query, rule, round)))? {
            return Ok(Some(EndState::Seen));
        }

        // An end without a comparison has series only when it holds, so the start has to tell whether there is data.
        let presence = end.facts.presence_query.as_ref().or(rule.facts.presence_query.as_ref());
        let is_present = match presence {
            Some(query) => has_alert(self.present.get_or_init(|| ask(query, rule, round)))?,
            None => true,
        };
        Ok(Some(if is_present { EndState::NotSeen } else { EndState::NoData }))
    }

    /// Returns whether a part of `ends_when` holds that a brief gap in the data cannot have made true.
    pub(super) fn is_seen_despite_gap(
        &self,
        rule: &RuleDefinition,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        let query = rule.end.as_ref().and_then(|end| end.gap_proof_query.as_ref());
        let Some(query) = query else { return false };

        // After a failure the alert only waits until the gap has left the range.
        let answer = self.ended_despite_gap.get_or_init(|| ask(query, rule, round));
        answer.as_ref().is_ok_and(|index| index.subsets_of(&alert.series).next().is_some())
    }

    /// Returns whether the end has series that are about this alert, but have labels that keep them from ever fitting.
    pub(super) fn is_misfit(&self, alert: &ActiveAlert) -> bool {
        let present = self.present.get().and_then(|answer| answer.as_ref().ok());
        present.is_some_and(|index| index.has_extension_of(&alert.series))
    }

    /// Returns why `ends_when` has ended an alert in this round, if it says that the fault has not.
    pub(super) fn reason_for(&self, alert: &ActiveAlert) -> Option<&str> {
        let reasons = self.ended.get()?.as_ref().ok()?.subsets_of(&alert.series);
        reasons.map(String::as_str).find(|reason| !reason.is_empty())
    }

    /// Returns why `ends_when` has failed in this round.
    pub(super) fn error(&self) -> Option<String> {
        let why = self.ended.get()?.as_ref().err()?;
        Some(format!("in `ends_when`, {why}"))
    }
}

fn ask(
    query: &str,
    rule: &RuleDefinition,
    round: &mut EvaluationRound<'_>,
) -> Result<SubsetIndex<String>, String> {
    let mut erased_names = rule.erased_label_names();
    erased_names.push(END_REASON_LABEL.to_owned());

    // Of series that differ only in their reason, the last one counts.
    let mut samples = round.query(query)?.samples;
    samples.sort_by_key(|sample| !sample.labels.value(END_REASON_LABEL).is_empty());
    let entries = samples.iter().map(|sample| {
        (sample.labels.without(&erased_names), sample.labels.value(END_REASON_LABEL).to_owned())
    });
    Ok(entries.collect())
}
