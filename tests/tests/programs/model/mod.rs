//! Real brokers against a model: a plain map of every acknowledged sample and log line.
//!
//! ```text
//!   plan ──▶ writes, clock steps, restarts, restores, drains, replacements ──▶ brokers, Redis
//!                └─▶ map ◀── compare ◀── a reader that queries all the time ◀───────┘
//! ```
//!
//! At any moment an answer equals the model's or carries a warning. After each step the warnings must also
//! end, so that a broker cannot pass by always warning. The seed decides the steps and the queries, but not
//! how they interleave. `STROBE_SEED=N STROBE_SEEDS=COUNT` runs other seeds.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

pub(crate) mod clock;
mod fleet;
pub(crate) mod lines;
mod plan;
pub(crate) mod query;
mod random;
#[expect(clippy::print_stdout, reason = "the steps so far explain a failure")]
mod run;
mod samples;

use clock::{DAY_MS, HOUR_MS, MINUTE_MS};
use plan::{DiskFault, LogStep, Plan, Setup, Step};
use strobe_test_support::few_or_all;

#[test]
fn random_plans_agree_with_the_model() {
    let number = |name, default: u64| {
        std::env::var(name).map_or(default, |text| text.parse().expect("a whole number"))
    };
    let first = number("STROBE_SEED", 0);

    for seed in first..first + number("STROBE_SEEDS", few_or_all(1, 4)) {
        run::check(&format!("seed-{seed}"), &Plan::random(seed));
    }
}

#[test]
fn answers_are_whole_during_a_seal() {
    let round = [Step::WriteWide, Step::Advance(11 * MINUTE_MS)];
    let setup = Setup { brokers: 1, has_redis: false, retention_days: 7 };

    run::check("seal", &Plan { seed: 1, setup, steps: round.repeat(6) });
}

#[test]
fn old_samples_count_once_after_restarts_and_a_restore() {
    let steps = vec![
        Step::Write { age_ms: 20 * DAY_MS },
        Step::Terminate,
        Step::Rest,
        Step::Kill,
        Step::Rest,
        Step::Advance(HOUR_MS),
        Step::Rest,
        Step::Write { age_ms: HOUR_MS },
        Step::Restore { after_ms: 10 * DAY_MS },
        Step::Rest,
    ];
    let setup = Setup { brokers: 1, has_redis: false, retention_days: 7 };

    run::check("restarts", &Plan { seed: 2, setup, steps });
}

/// A broker with an empty directory must not take the rollups in Redis for samples, or maxima and counts are wrong.
#[test]
fn a_replacement_reads_what_the_lost_broker_wrote() {
    let steps = vec![
        Step::Write { age_ms: 20 * DAY_MS },
        Step::Advance(2 * HOUR_MS),
        Step::Rest,
        Step::Replace,
        Step::Advance(8 * DAY_MS),
    ];
    let setup = Setup { brokers: 1, has_redis: true, retention_days: 7 };

    run::check("replacement", &Plan { seed: 3, setup, steps });
}

/// Redis keeps samples for a shorter time than the brokers do.
#[test]
fn a_drain_keeps_samples_that_redis_does_not() {
    let steps = vec![Step::Write { age_ms: 20 * DAY_MS }, Step::Drain, Step::Advance(8 * DAY_MS)];
    let setup = Setup { brokers: 3, has_redis: true, retention_days: 90 };

    run::check("drain", &Plan { seed: 4, setup, steps });
}

/// The keys that describe a series must not expire before its rollups.
#[test]
fn ended_series_stay_in_redis_as_long_as_their_rollups() {
    let steps = vec![
        Step::Write { age_ms: HOUR_MS },
        Step::Advance(2 * HOUR_MS),
        Step::Rest,
        Step::Advance(35 * DAY_MS),
        Step::Replace,
    ];
    let setup = Setup { brokers: 1, has_redis: true, retention_days: 7 };

    run::check("metadata", &Plan { seed: 5, setup, steps });
}

/// A standalone broker's deletion must not erase the lines of the cluster that it joins, nor the other way round.
#[test]
fn a_join_keeps_the_lines_of_both_sides() {
    let steps = [
        LogStep::Push { age_ms: HOUR_MS },
        LogStep::Delete,
        LogStep::JoinWithHistory,
        LogStep::Delete,
    ];
    let steps = steps.map(Step::Logs).into_iter().chain([Step::Drain]).collect();

    run::check("join", &Plan { seed: 6, setup: CLUSTER, steps });
}

/// A broker must not expire data by its own retention before it knows the fleet's.
#[test]
fn the_retention_of_the_fleet_holds_through_restarts_and_a_restore() {
    let steps = vec![
        Step::Configure { log_days: 365 },
        Step::Write { age_ms: 60 * DAY_MS },
        Step::Logs(LogStep::Push { age_ms: 60 * DAY_MS }),
        Step::Advance(2 * HOUR_MS),
        Step::Rest,
        Step::RestoreCluster,
        Step::Kill,
        Step::Configure { log_days: 10 },
    ];

    run::check("fleet-retention", &Plan { seed: 7, setup: CLUSTER, steps });
}

/// Skipping the segment and reporting success would lose its samples.
#[test]
fn a_drain_waits_for_an_unreadable_segment() {
    let steps = [LogStep::Push { age_ms: 0 }, LogStep::DrainUnreadable].map(Step::Logs).to_vec();

    run::check("unreadable", &Plan { seed: 8, setup: CLUSTER, steps });
}

/// A few seconds with a wrong clock could erase all logs and raw samples.
#[test]
fn a_wrong_clock_expires_nothing() {
    let steps = vec![
        Step::Write { age_ms: 3 * HOUR_MS },
        Step::Logs(LogStep::Push { age_ms: HOUR_MS }),
        Step::WrongClock { with_restart: false },
        Step::WrongClock { with_restart: true },
        Step::Write { age_ms: 0 },
        Step::Replace,
        Step::WrongClock { with_restart: false },
        Step::Advance(35 * DAY_MS),
        Step::Rest,
    ];
    let setup = Setup { brokers: 1, has_redis: true, retention_days: 7 };

    run::check("wrong-clock", &Plan { seed: 9, setup, steps });
}

/// Empty hours must take no time, or the samples after a long pause expire in Redis before they are rolled up.
#[test]
fn rollups_catch_up_after_weeks_without_samples() {
    let steps = vec![
        Step::Write { age_ms: 20 * DAY_MS },
        Step::Advance(2 * HOUR_MS),
        Step::Rest,
        Step::Kill,
        Step::Write { age_ms: 0 },
        Step::Advance(10 * DAY_MS),
        Step::Replace,
    ];
    let setup = Setup { brokers: 1, has_redis: true, retention_days: 90 };
    run::check("pause", &Plan { seed: 11, setup, steps });
}

/// A replacement has to extend the keys of 300 hosts that are not rolled up, although it is restarted again and again.
#[test]
fn a_short_lived_replacement_keeps_what_was_not_rolled_up() {
    for brokers in [1, 3] {
        let mut steps = [Step::WriteWide].repeat(2 * brokers - 1);
        steps.extend([Step::Replace, Step::Kill, Step::Advance(10 * DAY_MS), Step::Rest]);
        let setup = Setup { brokers, has_redis: true, retention_days: 7 };

        run::check("unrolled", &Plan { seed: 10, setup, steps });
    }
}

#[test]
fn copies_survive_lost_emptied_and_outdated_disks() {
    let mut steps =
        vec![Step::Write { age_ms: 120 * DAY_MS }, Step::WriteWide, Step::Advance(2 * HOUR_MS)];
    steps.extend([DiskFault::Lost, DiskFault::Emptied].map(Step::Disk));
    steps.extend([Step::Advance(26 * HOUR_MS), Step::Disk(DiskFault::Outdated), Step::Drain]);
    run::check("copies", &Plan { seed: 12, setup: Setup { retention_days: 7, ..CLUSTER }, steps });
}

/// A load balancer may send the resend to another broker.
#[test]
fn a_push_that_is_repeated_at_each_broker_counts_once() {
    let steps = vec![Step::Logs(LogStep::PushEverywhere)];
    run::check("repeated", &Plan { seed: 13, setup: CLUSTER, steps });
}

/// The cluster's earlier deletion does not apply to the samples that the new broker brings.
#[test]
fn a_join_after_a_deletion_keeps_the_new_brokers_samples() {
    let steps = vec![Step::Write { age_ms: HOUR_MS }, Step::JoinAfterDeletion];
    run::check("joined", &Plan { seed: 14, setup: CLUSTER, steps });
}

/// A broker on such a disk must neither acknowledge writes that the cluster never sees, nor answer without its lost samples.
#[test]
fn an_old_snapshot_of_a_disk_loses_nothing() {
    let steps = vec![Step::Write { age_ms: HOUR_MS }, Step::Disk(DiskFault::Snapshot)];
    run::check("snapshot", &Plan { seed: 15, setup: CLUSTER, steps });
}

const CLUSTER: Setup = Setup { brokers: 3, has_redis: false, retention_days: 90 };
