//! Finds the pending alerts of hosts that are expected to be down. Most rounds have none, and ask nothing.

use super::round::{EvaluationRound, INSTANCE, labels_agree};
use crate::rule_file::{RuleDefinition, host_names};
use std::cell::OnceCell;
use std::collections::HashMap;
use strobe_promql::SeriesLabels;

/// The hosts that one rule waits for in one round.
#[derive(Default)]
pub(super) struct AbsentHosts {
    /// The labels of each host that is rebooting, by its name.
    rebooting: OnceCell<HashMap<String, Vec<SeriesLabels>>>,
}

impl AbsentHosts {
    /// Returns why the host of `series` is expected to be down.
    pub(super) fn reason_for(
        &self,
        rule: &RuleDefinition,
        series: &SeriesLabels,
        round: &mut EvaluationRound<'_>,
    ) -> Option<&'static str> {
        if is_switched_off(rule, series, round) {
            return Some(NOT_ALWAYS_ON);
        }

        let query = rule.expected_absence.as_ref()?.reboot_query.as_ref()?;
        let rebooting = self.rebooting.get_or_init(|| read_rebooting(query, round));
        // Two sites may each have a host of this name.
        let mut namesakes = host_names(series).filter_map(|name| rebooting.get(name)).flatten();
        namesakes
            .any(|host| {
                labels_agree(&host.without(&source_labels()), series)
                    && round.owners.may_decide(host, series)
            })
            .then_some(REBOOTING)
    }
}

/// Returns whether the host of `series` is not always on, and is off now. While it is on, its targets have to be up.
pub(super) fn is_switched_off(
    rule: &RuleDefinition,
    series: &SeriesLabels,
    round: &mut EvaluationRound<'_>,
) -> bool {
    let Some(host) = rule.not_always_on_host(series) else { return false };
    !round.liveness().is_ok_and(|liveness| liveness.is_up(host, series))
}

fn read_rebooting(
    query: &str,
    round: &mut EvaluationRound<'_>,
) -> HashMap<String, Vec<SeriesLabels>> {
    let mut rebooting = HashMap::<_, Vec<_>>::new();
    // If the announcements cannot be read nothing waits: one alert too many is better than one too few.
    let Ok(answer) = round.query(query) else { return rebooting };

    for sample in answer.samples {
        let name = sample.labels.value(INSTANCE).to_owned();
        rebooting.entry(name).or_default().push(sample.labels);
    }
    rebooting
}

/// A target on the host has another job and instance.
fn source_labels() -> [String; 2] {
    [INSTANCE, "job"].map(str::to_owned)
}

pub(super) const NOT_ALWAYS_ON: &str = "its host is not always on";
const REBOOTING: &str = "its host has announced a shutdown";
