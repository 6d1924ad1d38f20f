//! Evaluates a rule's `ends_when` for the firing alerts that have left its result. In most rounds there is none.

use super::active_alert::ActiveAlert;
use super::round::EvaluationRound;
use super::subset_index::SubsetIndex;
use crate::rule_file::RuleDefinition;
use std::cell::OnceCell;

/// The answers about the end of one rule's alerts in one round.
#[derive(Default)]
pub(super) struct EndEvidence {
    ended: OnceCell<Result<SubsetIndex<()>, String>>,
    present: OnceCell<Result<SubsetIndex<()>, String>>,
    ended_despite_gap: OnceCell<Result<SubsetIndex<()>, String>>,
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
        let has_alert = |answer: &Result<SubsetIndex<()>, String>| match answer {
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
) -> Result<SubsetIndex<()>, String> {
    let erased_names = rule.erased_label_names();
    let samples = round.query(query)?.samples;
    Ok(samples.iter().map(|sample| (sample.labels.without(&erased_names), ())).collect())
}
