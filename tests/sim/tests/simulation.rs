//! Seeds of the whole cluster; see the crate.
//!
//! `make soak` runs the 200 seeds in which every kind of event has to occur.
//! `STROBE_SIM_SEEDS=5000` runs more seeds, `STROBE_SIM_SEED=17` runs one, and says what happens.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use strobe_cluster::PlantedBug as Control;
use strobe_journal::PlantedBug as Journal;
use strobe_sim::{
    FleetKeys, PlantedBug, PlantedLogBug, RunPlan, RunStats, TROUBLES, TraceSink, keys,
};
use strobe_store::redis::PlantedBug as Redis;
use strobe_test_support::few_or_all;

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text:?} is not a number")))
}

/// Runs a plan; why it failed, if it did.
fn tried(keys: &FleetKeys, seed: u64, plant: Option<PlantedBug>) -> Result<RunStats, String> {
    let plan = RunPlan::of(seed, None);
    let run = || match plant {
        Some(plant) => strobe_sim::run_planted(plan, keys, plant, TraceSink::default()),
        None => strobe_sim::run(plan, keys, TraceSink::default()),
    };
    catch_unwind(AssertUnwindSafe(run)).map_err(|why| {
        let text = why.downcast_ref::<String>().cloned();
        text.or_else(|| why.downcast_ref::<&str>().map(|&text| text.to_owned())).unwrap_or_default()
    })
}

/// All seeds up to there, on two threads; and those that failed, with what they say.
fn all(keys: &FleetKeys, seeds: u64) -> (RunStats, Vec<String>) {
    let next = AtomicU64::new(1);
    let work = || {
        let (mut sum, mut failed) = (RunStats::default(), Vec::new());
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seeds < seed {
                return (sum, failed);
            }
            match tried(keys, seed, None) {
                Ok(tally) => sum.add(&tally),
                Err(why) => {
                    let why = why.lines().take(3).collect::<Vec<_>>().join(" ");
                    failed.push(format!("`strobe sim --seed {seed}`: {why:.400}"));
                }
            }
        }
    };
    std::thread::scope(|scope| {
        let other = scope.spawn(work);
        let (mut sum, mut failed) = work();
        let (tally, more) = other.join().expect("what fails is caught");
        sum.add(&tally);
        failed.extend(more);
        (sum, failed)
    })
}

#[test]
fn what_is_acknowledged_is_stored_once_whatever_fails() {
    let keys = keys();
    if let Some(seed) = number("STROBE_SIM_SEED") {
        let trace = TraceSink::to(|line| println!("{line}"));
        println!("seed {seed}: {:?}", strobe_sim::run(RunPlan::of(seed, None), &keys, trace));
        return;
    }
    let seeds = number("STROBE_SIM_SEEDS").unwrap_or_else(|| few_or_all(7, 60));
    let (sum, failed) = all(&keys, seeds);
    println!("{seeds} seeds: {sum:?}");
    // Printed, since the test of the planted bugs silences every panic while it runs.
    println!("{}", failed.join("\n"));
    assert!(failed.is_empty(), "{} seeds fail", failed.len());
    if 200 <= seeds {
        // Otherwise the simulation has become too kind to find anything.
        let quiet = [TROUBLES, EVENTS].concat().into_iter().filter(|what| sum.of(what) == 0);
        assert_eq!(quiet.collect::<Vec<_>>(), [""; 0], "never happened");
    }
}

/// The rows of an hour wait on each agent's disk and are sent beside those of now.
#[test]
fn an_hour_without_a_broker_costs_nothing_and_delays_nothing() {
    let keys = keys();
    for seed in 1..=few_or_all(1, 2) {
        let recovery = strobe_sim::run_outage(&RunPlan::of(seed, None), &keys, 3_600_000);
        let (late_ms, took_ms) = (recovery.live_delay_ms_max, recovery.replay_ms);
        println!("seed {seed}: live rows waited {late_ms} ms at most, the spool took {took_ms} ms");
        assert!(late_ms < 1_000, "{late_ms} ms");
    }
}

#[test]
fn a_ring_that_fills_within_a_round_trip_loses_nothing() {
    let keys = keys();
    for seed in 1..=few_or_all(2, 6) {
        let recovery =
            strobe_sim::run_outage_with_small_rings(&RunPlan::of(seed, None), &keys, 30_000);
        assert!(recovery.replay_ms < 30_000, "seed {seed}: {recovery:?}");
    }
}

#[test]
fn no_broken_link_makes_a_host_down_or_keeps_its_rows_from_the_majority() {
    let keys = keys();
    let moved = |seed| strobe_sim::run_broken_links(&RunPlan::of(seed, None), &keys, 120_000);
    assert!((1..=few_or_all(1, 4)).map(moved).sum::<usize>() > 0, "hosts had to move");
}

/// Whichever broker is killed, and however long it is away, its agents are taken by others within seconds.
#[test]
fn no_kill_leaves_an_agent_alone() {
    let keys = keys();
    let (first, seeds) =
        (number("STROBE_SIM_SEED"), number("STROBE_ROUNDS").unwrap_or_else(|| few_or_all(2, 20)));
    let mut all = Vec::new();
    for seed in first.unwrap_or(1)..first.unwrap_or(1) + seeds {
        let gaps = strobe_sim::kills(&RunPlan::of(seed, None), &keys, 10, TraceSink::default());
        let worst = gaps.iter().max().copied().unwrap_or_default();
        if GAP_MS_MAX < worst {
            println!("seed {seed}: gaps {gaps:?} ms");
        }
        all.extend(gaps);
    }
    all.sort_unstable();
    let at = |percent: usize| all[(all.len() - 1) * percent / 100];
    println!("{} kills: p50 {} ms, p99 {}, worst {}", all.len(), at(50), at(99), at(100));
    assert!(at(100) <= GAP_MS_MAX, "an agent was alone for {} ms", at(100));
}

#[test]
fn the_same_seed_is_the_same_run() {
    let keys = [keys(), keys()];
    for seed in 1..=few_or_all(2, 20) {
        let [one, two] = keys.each_ref().map(|keys| tried(keys, seed, None).expect("it is well"));
        assert_eq!(one, two, "seed {seed}");
    }
}

/// The simulation can say no: each of these bugs is found within some seeds.
#[test]
fn planted_bugs_are_found() {
    let (keys, hook) = (keys(), std::panic::take_hook());
    std::panic::set_hook(Box::new(|_| {}));
    let mut missed = Vec::new();
    for (plant, known) in PLANTS.iter().step_by(few_or_all(8, 1)) {
        let mut seeds = std::iter::once(*known).chain(1..=SEEDS_A_PLANT);
        let found = seeds.find_map(|seed| Some((seed, tried(&keys, seed, Some(*plant)).err()?)));
        match found {
            None => missed.push(plant),
            Some((seed, why)) => {
                let why = why.lines().next().unwrap_or_default();
                println!("{plant:?} was found by seed {seed}: {why:.160}");
            }
        }
    }
    std::panic::set_hook(hook);
    assert!(missed.is_empty(), "not found: {missed:?}");
}

#[test]
fn planted_bugs_in_logs_are_found() {
    let keys = keys();
    for (plant, known) in LOG_PLANTS.into_iter().step_by(few_or_all(3, 1)) {
        let finds_it = |&seed: &u64| {
            let run = || strobe_sim::run_planted_in_logs(RunPlan::of(seed, None), &keys, plant);
            let why = catch_unwind(AssertUnwindSafe(run)).err();
            why.is_some_and(|why| {
                why.downcast_ref::<String>().is_some_and(|why| why.contains("log line"))
            })
        };
        let with_logs = (1..=SEEDS_A_PLANT).filter(|seed| matches!(seed % 7, 0 | 5));
        let seed = std::iter::once(known).chain(with_logs).find(finds_it);
        println!(
            "{plant:?} was found by seed {}",
            seed.unwrap_or_else(|| panic!("{plant:?} is not found"))
        );
    }
}

/// A broker is missed after 700 ms, another one is the owner after an election.
const GAP_MS_MAX: u64 = 4_000;

/// Each with a seed that finds it: what runs otherwise after a change is looked for anew.
const PLANTS: &[(PlantedBug, u64)] = &[
    (PlantedBug::AckEarly, 1),
    (PlantedBug::NoSync, 1),
    (PlantedBug::ForgetLog, 4),
    (PlantedBug::ForgetWindows, 32),
    (PlantedBug::StoreTwice, 1),
    (PlantedBug::NoLedger, 1),
    (PlantedBug::DeafToMaps, 1),
    (PlantedBug::DeafToVersions, 1),
    (PlantedBug::HalfApply, 1),
    (PlantedBug::HalfTune, 6),
    (PlantedBug::Journal(Journal::RestAtStart), 13),
    (PlantedBug::LeaveEarly, 27),
    (PlantedBug::Redis(Redis::MarkEarly), 11),
    (PlantedBug::Redis(Redis::NoRefill), 9),
    (PlantedBug::Redis(Redis::NoIndex), 6),
    (PlantedBug::Redis(Redis::NoFence), 6),
    (PlantedBug::Redis(Redis::LogEarly), 8),
    (PlantedBug::Redis(Redis::LogOwnClock), 8),
    (PlantedBug::Control(Control::SendBeforePersist), 10),
    (PlantedBug::Control(Control::AckEarly), 1),
    (PlantedBug::Control(Control::NoSync), 2),
    (PlantedBug::Control(Control::ApplyApart), 1),
    (PlantedBug::Control(Control::KeepEpoch), 1),
    (PlantedBug::Control(Control::SnapshotWithoutState), 1),
    (PlantedBug::Control(Control::ForgetConf), 1),
    (PlantedBug::Control(Control::ReadStale), 1),
    (PlantedBug::Control(Control::GuessOutcome), 62),
];
const LOG_PLANTS: [(PlantedLogBug, u64); 4] = [
    (PlantedLogBug::AckEarly, 5),
    (PlantedLogBug::AckFailed, 5),
    (PlantedLogBug::SaveOffsetEarly, 5),
    (PlantedLogBug::ForgetSource, 5),
];
const SEEDS_A_PLANT: u64 = 300;

/// What has to happen besides.
const EVENTS: &[&str] = &[
    "Redis failures seen",
    "agents redirected",
    "blocks in Redis",
    "blocks sealed",
    "control planes ended",
    "cuts its connections",
    "drains",
    "fails over",
    "full Redis",
    "hung Redis",
    "joins",
    "leaders",
    "log batches deferred",
    "log duplicates dropped",
    "log entries at two brokers",
    "logs released",
    "machines gone after a drain",
    "moves",
    "reads answered",
    "rollups",
    "rows acknowledged",
    "rows lost by full rings",
    "samples found in Redis",
    "segments capped",
    "segments expired",
    "starts again and is empty",
    "stray rows",
    "transfers",
    "trials that did not",
    "trials that ended well",
    "versions run",
    "versions run by brokers",
    "wishes granted",
    "wishes refused or unknown",
    "writes answered",
    "writes cut short",
    "writes of io_uring cut short",
];
