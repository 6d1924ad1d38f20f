//! Every default rule over every course that its fault can take: one firing and one resolution for each episode.
//!
//! `states.yml` has a healthy and a faulty state for each rule. `released.yml` has the rules of version 0.1.2.

mod look_alikes;
mod other_teams;
mod player;
mod states;

use crate::default_rules::{DEFAULT_RULES, DEFAULT_RULES_NAME, default_rule_names};
use crate::rehearsal::test_store::{DAY_MS, HOUR_MS, MINUTE_MS};
use crate::rule_file::{RuleDefinition, RuleFile, RuleGroup};
use player::CoursePlayer;
use states::{PartState, RuleStates, SeriesCourse};
use std::sync::Arc;
use strobe_promql::{NAME, SeriesLabels};

/// One default rule, and what has gone wrong with it so far.
struct RuleTrial<'a> {
    group: RuleGroup,
    states: &'a RuleStates,
    all_states: &'a [RuleStates],
    failures: &'a mut Vec<String>,
}

#[test]
fn every_default_rule_has_its_states() {
    let mut described: Vec<_> =
        RuleStates::read_all().into_iter().map(|states| states.rule).collect();
    let mut names = default_rule_names();
    described.sort_unstable();
    names.sort_unstable();
    assert_eq!(described, names, "add the rule to tests/courses/states.yml");
}

#[test]
fn two_healthy_days_raise_nothing() {
    for_each_rule(|trial| {
        let mut player = trial.healthy();
        player.play(&trial.states.healthy, 2 * DAY_MS);
        trial.expect("healthy", &player, "");
    });
}

#[test]
fn a_fault_that_grows_to_its_extreme_is_one_alert_until_its_repair() {
    for_each_rule(|trial| {
        let mut player = trial.firing();
        trial.expect("the fault", &player, "+");
        player.play(&trial.states.faulty, DAY_MS);
        trial.expect("a day of it", &player, "+");
        player.play(&trial.states.worst, DAY_MS);
        trial.expect("a day at its worst", &player, "+");
        player.play(&trial.states.healthy, trial.states.ends_within_ms);
        trial.expect("its repair", &player, "+-");
    });
}

#[test]
fn another_fault_of_the_same_part_or_the_loss_of_its_host_resolves_nothing() {
    for_each_rule(|trial| {
        let own = trial.states;
        let others = trial.all_states.iter().filter(|other| other.part == own.part);
        let others = others.filter(|other| other.rule != own.rule);
        let mut cases: Vec<_> = others
            .map(|other| (other.rule.as_str(), own.healthy.with(&other.changes).with(&own.changes)))
            .collect();
        if own.faulty.series.keys().any(|series| series.value("instance") == "web") {
            cases.push(("a lost host", lost_host()));
        }

        let mut player = trial.firing();
        for (other, state) in cases {
            // Lines are events, and a lost host logs none.
            if own.faulty.line.is_some() && state.line != own.faulty.line {
                continue;
            }
            trial.expect(other, player.play(&state, 2 * HOUR_MS), "+");
        }
    });
}

#[test]
fn a_fault_that_comes_and_goes_is_one_alert() {
    for_each_rule(|trial| {
        for (minutes, percent) in [(2, 75), (2, 90), (10, 75), (10, 90)] {
            let cycle_ms = minutes * MINUTE_MS;
            // A rule that runs once in each cycle sees only one moment of it, which has to be a bad one.
            let is_in_step = trial.group.interval_ms == Some(cycle_ms);
            for lead_ms in [0, 6_000].into_iter().filter(|lead_ms| *lead_ms == 0 || !is_in_step) {
                let mut player = trial.healthy();
                player.play(&trial.states.healthy, lead_ms);
                let faulty_ms = cycle_ms * percent / 100;
                for _ in 0..2 * trial.states.fires_within_ms / cycle_ms {
                    player.play(&trial.states.faulty, faulty_ms);
                    player.play(&trial.states.paused, cycle_ms - faulty_ms);
                }
                trial.expect(
                    &format!("{percent} % of {minutes}m, from {lead_ms} ms"),
                    &player,
                    "+",
                );
            }
        }
    });
}

#[test]
fn a_fault_that_returns_fires_again() {
    for_each_rule(|trial| {
        let RuleStates { healthy, faulty, fires_within_ms, ends_within_ms, .. } = trial.states;
        for pause_ms in [10 * MINUTE_MS, 75 * MINUTE_MS, 3 * HOUR_MS, 25 * HOUR_MS] {
            // The first episode is long enough to be what a rule takes for the usual state.
            let mut player = trial.firing();
            player.play(faulty, 3 * HOUR_MS).play(healthy, pause_ms);
            let has_ended = pause_ms >= *ends_within_ms || !player.is_firing();

            let course = format!("again after {} minutes", pause_ms / MINUTE_MS);
            player.play(faulty, *fires_within_ms);
            let wanted = if has_ended { "+-+" } else { "+" };
            trial.expect(&course, &player, wanted);
            trial.expect(&course, player.play(healthy, *ends_within_ms), &format!("{wanted}-"));
        }
    });
}

#[test]
fn a_restart_a_gap_in_all_data_and_a_reload_change_nothing() {
    for_each_rule(|trial| {
        let mut player = trial.firing();
        for downtime_ms in [0, 40_000, 10 * MINUTE_MS] {
            player.restart(&trial.group, downtime_ms).play(&trial.states.faulty, HOUR_MS);
            trial.expect(&format!("down for {downtime_ms} ms"), &player, "+");
        }
        player.reload(&trial.group).play(&trial.states.faulty, HOUR_MS);
        trial.expect("a reload", &player, "+");
        player.play(&trial.states.healthy, trial.states.ends_within_ms);
        trial.expect("the repair", &player, "+-");
    });
}

#[test]
fn the_alert_of_a_removed_check_resolves_however_often_the_broker_restarts() {
    let file = RuleFile::parse(DEFAULT_RULES_NAME, DEFAULT_RULES.as_bytes()).unwrap();
    let group = group_of(&file, "CheckFailing").unwrap();
    let states = RuleStates::read_all().into_iter().find(|it| it.rule == "CheckFailing").unwrap();
    let zeros = states.faulty.series.keys().map(|it| (it.clone(), SeriesCourse::Constant(0.0)));
    let removed = PartState { series: zeros.collect(), line: None };
    let nothing = PartState { series: [].into(), line: None };

    let mut player = CoursePlayer::new(&group, &states.healthy);
    player.play(&states.faulty, states.fires_within_ms).restart(&group, 0);
    player.play(&removed, MINUTE_MS);
    for _ in 0..4 {
        player.restart(&group, 0).play(&nothing, 2 * MINUTE_MS);
    }
    assert_eq!(player.heard(), "+-");
}

/// An alert with the same labels keeps its acknowledgement and its silences.
#[test]
fn an_upgrade_from_the_last_release_resolves_nothing() {
    let released = RuleFile::parse(DEFAULT_RULES_NAME, include_bytes!("released.yml")).unwrap();
    for_each_rule(|trial| {
        let Some(old) = group_of(&released, &trial.states.rule) else { return };
        for (name, state) in
            [("the fault", &trial.states.faulty), ("its worst", &trial.states.worst)]
        {
            let mut player = CoursePlayer::new(&old, &trial.states.healthy);
            player.play(&trial.states.faulty, trial.states.fires_within_ms);
            // By then the old rule has resolved some of these faults, and there is nothing left to keep.
            if player.play(state, 3 * HOUR_MS).heard() != "+" {
                continue;
            }
            player.restart(&trial.group, 40_000).play(state, 2 * HOUR_MS);
            trial.expect(name, &player, "+");
        }
    });
}

impl RuleTrial<'_> {
    fn healthy(&self) -> CoursePlayer {
        CoursePlayer::new(&self.group, &self.states.healthy)
    }

    fn firing(&self) -> CoursePlayer {
        let mut player = self.healthy();
        player.play(&self.states.faulty, self.states.fires_within_ms);
        player
    }

    /// `wanted` has a `+` for each firing and a `-` for each resolution.
    fn expect(&mut self, course: &str, player: &CoursePlayer, wanted: &str) {
        if player.heard() != wanted {
            let heard = player.heard();
            self.failures.push(format!("{}, {course}: {heard:?} for {wanted:?}", self.states.rule));
        }
    }
}

fn for_each_rule(test: impl Fn(&mut RuleTrial<'_>)) {
    let file = RuleFile::parse(DEFAULT_RULES_NAME, DEFAULT_RULES.as_bytes()).unwrap();
    let all_states = &RuleStates::read_all();
    let mut failures = Vec::new();
    for states in all_states {
        let group = group_of(&file, &states.rule).unwrap();
        test(&mut RuleTrial { group, states, all_states, failures: &mut failures });
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// Returns the group of a rule, without the others.
fn group_of(file: &RuleFile, name: &str) -> Option<RuleGroup> {
    file.groups.iter().find_map(|group| {
        let mut rule = RuleDefinition::clone(group.rules.iter().find(|rule| rule.name == name)?);
        // Annotations decide nothing, and are most of the work.
        rule.annotation_templates.clear();
        Some(RuleGroup { rules: vec![Arc::new(rule)], ..group.clone() })
    })
}

fn lost_host() -> PartState {
    let pairs = [(NAME, "up"), ("instance", "web"), ("job", "node")];
    let up = SeriesLabels::from_pairs(pairs.map(|(name, value)| (name.into(), value.into())));
    PartState { series: [(up, SeriesCourse::Constant(0.0))].into(), line: None }
}
