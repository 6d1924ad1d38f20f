//! What a run does: its brokers, and a list of steps.

use crate::model::clock::{DAY_MS, HOUR_MS, MINUTE_MS};
use crate::model::random::Random;

#[derive(Debug)]
pub(crate) struct Plan {
    /// Also decides the samples, the queries and which broker a step concerns.
    pub(crate) seed: u64,
    pub(crate) setup: Setup,
    pub(crate) steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Setup {
    pub(crate) brokers: usize,
    pub(crate) has_redis: bool,
    pub(crate) retention_days: i64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    /// Sends each broker samples of a few series, from about this long ago.
    Write {
        age_ms: i64,
    },
    /// Sends current samples of so many series that a seal takes a while.
    WriteWide,
    /// Sends an earlier request again.
    Resend,
    /// Sets the clock forward, which makes seals, rollups and expiry due.
    Advance(i64),
    /// Lets the brokers finish what is due. Without it, the next step interrupts them.
    Rest,
    /// Restarts a broker with SIGTERM.
    Terminate,
    /// Restarts a broker with SIGKILL.
    Kill,
    /// Backs up the only broker, loses its disk, and restores it this much later.
    Restore {
        after_ms: i64,
    },
    /// Drains a broker, loses its disk, and has an empty one join.
    Drain,
    /// Loses a broker's disk once Redis has its samples, and starts an empty one.
    Replace,
    /// Moves the retention into the fleet's configuration, and sets that of logs.
    Configure {
        log_days: i64,
    },
    /// Backs up every broker, loses all disks, and restores the cluster one broker after another.
    RestoreCluster,
    /// Drains a broker, and deletes series in the cluster. Its successor stores such series before it joins.
    JoinAfterDeletion,
    /// Sets the clock far ahead for some seconds.
    WrongClock {
        with_restart: bool,
    },
    Logs(LogStep),
    /// Kills a broker right after writes with `wal+peer`, and deletes lines while it is away.
    Disk(DiskFault),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DiskFault {
    /// The broker is removed, and an empty one joins.
    Lost,
    /// It returns without its stores.
    Emptied,
    /// It returns without its segments of samples.
    Thinned,
    /// It returns with an earlier state of them.
    Outdated,
    /// It returns with an earlier state of its whole directory, and gets writes at once.
    Snapshot,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum LogStep {
    /// Sends each broker lines from about this long ago, or from as long ago as it keeps them.
    Push { age_ms: i64 },
    /// Sends a push to each broker in turn, as a load balancer does while the replies get lost.
    PushEverywhere,
    /// Deletes the lines of one kind.
    Delete,
    /// Drains a broker. Its successor stores and deletes lines on its own before it joins.
    JoinWithHistory,
    /// Drains a broker whose log segments are away at first, and deletes lines meanwhile.
    DrainUnreadable,
}

impl Plan {
    /// Four consecutive seeds cover one broker and a cluster, with and without Redis.
    pub(crate) fn random(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let setup = Setup {
            brokers: if seed & 2 == 0 { 1 } else { 3 },
            has_redis: seed & 1 == 1,
            retention_days: random.pick(&[7, 90]),
        };

        // With a generator of their own, the later kinds of steps leave each seed's earlier ones as they were.
        let mut more = Random::new(seed ^ u64::MAX >> 1);
        let mut steps = Vec::new();
        for _ in 0..ROUNDS {
            steps.push(Step::Logs(LogStep::Push { age_ms: more.pick(&AGES_MS) }));
            steps.push(random_operation(setup, &mut more));
            steps.push(Step::Write { age_ms: random.pick(&AGES_MS) });
            steps.push(random.pick(&[Step::WriteWide, Step::Resend, Step::Write { age_ms: 0 }]));
            steps.extend(random_wait(&mut random));
            steps.push(random_fault(setup, &mut random));
        }
        if setup.brokers > 1 && !setup.has_redis {
            steps.extend(
                [
                    DiskFault::Lost,
                    more.pick(&[DiskFault::Emptied, DiskFault::Thinned, DiskFault::Outdated]),
                ]
                .map(Step::Disk),
            );
        }
        if setup.brokers > 1 {
            let mut last = vec![Step::Logs(LogStep::PushEverywhere), Step::JoinAfterDeletion];
            last.extend((!setup.has_redis).then_some(Step::Disk(DiskFault::Snapshot)));
            steps.push(more.pick(&last));
        }
        steps.extend([Step::Advance(26 * HOUR_MS), Step::Rest]);
        Self { seed, setup, steps }
    }
}

fn random_wait(random: &mut Random) -> Vec<Step> {
    let advance = Step::Advance(random.pick(&ADVANCES_MS));
    match random.below(4) {
        0 => vec![],
        1 => vec![advance],
        _ => vec![advance, Step::Rest],
    }
}

fn random_operation(setup: Setup, random: &mut Random) -> Step {
    let mut steps =
        vec![Step::Logs(LogStep::Delete), Step::WrongClock { with_restart: random.below(2) == 0 }];
    if setup.brokers > 1 {
        steps.extend([LogStep::JoinWithHistory, LogStep::DrainUnreadable].map(Step::Logs));
    }
    // A single broker that is replaced has lost its configuration.
    if setup.brokers > 1 || !setup.has_redis {
        steps.push(Step::Configure { log_days: random.pick(&[10, 365, 365]) });
    }
    if setup.brokers > 1 && !setup.has_redis {
        steps.push(Step::RestoreCluster);
    }
    random.pick(&steps)
}

fn random_fault(setup: Setup, random: &mut Random) -> Step {
    let restore = Step::Restore { after_ms: random.pick(&[0, 10 * DAY_MS]) };
    let mut faults = vec![Step::Terminate, Step::Kill];
    faults.extend([if setup.brokers == 1 { restore } else { Step::Drain }; 2]);
    if setup.has_redis {
        faults.extend([Step::Replace; 2]);
    }
    random.pick(&faults)
}

/// All advances together must stay below the year that the brokers' certificates live.
const ROUNDS: usize = 5;
/// Current, late for a seal, late for each rollup, and beyond the retention of samples and of minutes.
const AGES_MS: [i64; 7] =
    [0, 15 * MINUTE_MS, 3 * HOUR_MS, 2 * DAY_MS, 20 * DAY_MS, 20 * DAY_MS, 120 * DAY_MS];
const ADVANCES_MS: [i64; 6] =
    [11 * MINUTE_MS, 11 * MINUTE_MS, 2 * HOUR_MS, 26 * HOUR_MS, 10 * DAY_MS, 35 * DAY_MS];
