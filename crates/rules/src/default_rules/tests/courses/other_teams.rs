//! Whatever a writer that is limited to `team="shop"` sends, the alerts of others stay the same.
//!
//! The writer copies the labels of its victim, and adds its own team. It sends the states of every rule about the same
//! part, series that excuse a fault, and twins that differ only in a label that rules drop. It also logs the fault.

use super::player::CoursePlayer;
use super::states::{PartState, RuleStates, SeriesCourse};
use super::{RuleTrial, for_each_rule};
use strobe_promql::{LabelScope, NAME, SeriesLabels, SeriesOwners};

#[test]
fn a_limited_writer_neither_raises_nor_hides_nor_holds_the_alerts_of_others() {
    let scope = LabelScope::parse(r#"team="shop""#).unwrap();
    for_each_rule(|trial| {
        let RuleStates { healthy, faulty, fires_within_ms, ends_within_ms, .. } = trial.states;
        for (index, forged) in forgeries(trial).iter().enumerate() {
            let victim_team = if index % 2 == 0 { "" } else { "pay" };
            let beside = |state: &PartState| {
                let mut forged = labelled(forged, "team", "shop");
                forged
                    .series
                    .retain(|labels, _| scope.allows_writing(|name| Some(labels.value(name))));
                labelled(state, "team", victim_team).with(&PartState { line: None, ..forged })
            };

            let owners = SeriesOwners::new([scope.clone()]);
            let mut player = CoursePlayer::with_owners(
                &trial.group,
                &labelled(healthy, "team", victim_team),
                owners,
            );
            player.forge_line(faulty.line.as_deref(), 2 * fires_within_ms + ends_within_ms);
            player.play(&beside(healthy), *fires_within_ms);
            trial.expect(&format!("healthy beside forgery {index}"), &player, "");
            player.play(&beside(faulty), *fires_within_ms);
            trial.expect(&format!("faulty beside forgery {index}"), &player, "+");
            player.play(&beside(healthy), *ends_within_ms);
            trial.expect(&format!("repaired beside forgery {index}"), &player, "+-");
        }
    });
}

fn forgeries(trial: &RuleTrial<'_>) -> Vec<PartState> {
    let RuleStates { healthy, worst, part, .. } = trial.states;
    let others = trial.all_states.iter().filter(|other| other.part == *part);
    let all_faults = others.fold(worst.clone(), |state, other| state.with(&other.changes));

    let mut excuses = healthy.clone();
    for labels in worst.series.keys() {
        for (name, value) in EXCUSES {
            let mut excuse = labels.clone();
            excuse.set(NAME, name.to_owned());
            excuses.series.insert(excuse, SeriesCourse::Constant(value));
        }
    }

    let twins = |state: &PartState| {
        let names = ["severity", "reason", "state", "mountpoint", "job"];
        names.iter().fold(state.clone(), |all, name| all.with(&labelled(state, name, "twin")))
    };
    let mut huge = worst.clone();
    huge.series.values_mut().for_each(|course| *course = SeriesCourse::Constant(1e18));
    vec![twins(&all_faults), twins(&excuses), excuses, huge]
}

fn labelled(state: &PartState, name: &str, value: &str) -> PartState {
    let relabel = |(labels, course): (&SeriesLabels, &SeriesCourse)| {
        let mut labels = labels.clone();
        labels.set(name, value.to_owned());
        (labels, *course)
    };
    PartState { series: state.series.iter().map(relabel).collect(), line: state.line.clone() }
}

/// Series that hold an alert back, or keep it from beginning.
const EXCUSES: [(&str, f64); 7] = [
    ("up", 0.0),
    ("strobe_host_shutting_down", 1.0),
    ("strobe_filesystem_readonly_intended", 1.0),
    ("strobe_hardware_up", 0.0),
    ("strobe_kubelet_verified", 0.0),
    ("ipmi_chassis_power_state", 0.0),
    ("kube_pod_deletion_timestamp", 1.0),
];
