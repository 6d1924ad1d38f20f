//! Holds the firing alerts of scrape targets that a failed broker has left without a scraper.
//!
//! A copy answers for that broker, so the answers look whole while the targets' series run out. Those series are found
//! by their state some minutes after the failure: they had neither a new sample nor a stale marker, like their `up`.
//! Other alerts are not affected, and none is kept from firing.

use super::EvidenceGatherer;
use crate::rule_state::active_alert::ActiveAlert;
use crate::rule_state::data_outage::concerns;
use crate::rule_state::late_samples::InputSeries;
use crate::rule_state::round::EvaluationRound;
use std::collections::BTreeSet;
use strobe_store::DataOutage;

/// The inputs of a rule that one failure has cut off.
pub(super) struct UnscrapedInputs {
    reason: String,
    /// `None` if they cannot be read, so that any alert may be affected.
    series: Option<InputSeries>,
}

impl EvidenceGatherer<'_> {
    /// Returns why an alert may be missing from the result only because nobody has scraped its target.
    pub(super) fn unscraped_reason(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        if round.ignores_missing_data() || self.rule.is_logql() {
            return None;
        }
        if self.unscraped.is_none() {
            self.unscraped = Some(self.find_unscraped_inputs(round));
        }

        let series = alert.series.without_name().without(&self.rule.facts.rewritten_labels);
        let affects_alert = |inputs: &&UnscrapedInputs| {
            inputs.series.as_ref().is_none_or(|inputs| inputs.feeds(&series, round))
        };
        self.unscraped.iter().flatten().find(affects_alert).map(|inputs| inputs.reason.clone())
    }

    fn find_unscraped_inputs(&self, round: &mut EvaluationRound<'_>) -> Vec<UnscrapedInputs> {
        let mut outages = round.source.scrape_outages();
        outages.retain(|outage| concerns(outage, self.rule));
        if outages.is_empty() {
            return Vec::new();
        }

        // A recording rule goes on for a while without its input, so its own samples tell nothing.
        let recorders = round.source.recording_rules().map(|all| all.inputs_of(self.rule));
        let rules = recorders.into_iter().flatten().chain([self.rule]);
        let rules = rules.filter(|rule| !rule.is_logql());
        let selectors: BTreeSet<String> =
            rules.filter_map(|rule| rule.facts.first_selector.clone()).collect();

        let mut found = Vec::new();
        for outage in &outages {
            found.extend(selectors.iter().map(|selector| read_inputs(selector, outage, round)));
        }
        found
    }
}

fn read_inputs(
    selector: &str,
    outage: &DataOutage,
    round: &mut EvaluationRound<'_>,
) -> UnscrapedInputs {
    let ended_ms = round.now_ms - outage.ended_ago_ms;
    let began_ms = ended_ms - outage.length_ms;
    let began_s = began_ms as f64 / 1000.0;
    let query = format!(
        "timestamp({selector}) < {began_s} and on (instance, job) timestamp(up) < {began_s}"
    );

    let answer = round.source.query(&query, ended_ms.min(began_ms + SILENCE_MS));
    let series = answer.ok().map(|answer| InputSeries::new(answer.samples));
    UnscrapedInputs { reason: outage.reason.clone(), series }
}

/// By then the other targets have been scraped again, and the last samples are still within a query's look-back.
const SILENCE_MS: i64 = 150_000;
