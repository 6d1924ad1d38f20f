//! Three brokers with real raft nodes, coordinators and dispatchers, on virtual clocks, with faults from a seed.
//!
//! Alerts come and go while brokers crash, are cut off, freeze, hand over the lead and have their clocks set, and
//! while the receiver refuses or does not answer. [`oracle`] says what must hold. `STROBE_SEEDS` sets the number
//! of runs.

mod broker;
mod oracle;
mod world;

use broker::DriverBug;
use world::{AlertWorld, WorldFault};

#[test]
fn every_change_is_told_once_whatever_fails() {
    let seeds = std::env::var("STROBE_SEEDS").map_or(6, |count| count.parse().unwrap());
    let (mut changes, mut repeats, mut epochs) = (0, 0, 0);
    for seed in 0..seeds {
        let run = AlertWorld::new(seed, None).run(&WorldFault::ALL, 12);
        let counts = run.unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        changes += counts.changes;
        repeats += counts.repeats;
        epochs += counts.epochs;
    }

    println!("{seeds} seeds: {changes} changes, {epochs} epochs, {repeats} marked repeats");
    assert!(0 < repeats && 2 * seeds < epochs, "the faults have hit nothing");
}

#[test]
fn killing_the_leader_loses_nothing() {
    let counts = AlertWorld::new(1, None).run(&[WorldFault::KillLeader], 30).unwrap();
    assert!(15 < counts.epochs, "{counts:?}");
}

#[test]
fn an_orderly_handover_repeats_nothing() {
    let counts = AlertWorld::new(1, None).run(&[WorldFault::HandOver], 12).unwrap();
    assert!(counts.repeats == 0 && 10 < counts.epochs, "{counts:?}");
}

#[test]
fn planted_bugs_are_found() {
    use DriverBug::{
        ForgetRecords, IgnoreRivals, ReadBeforeClaim, SendBeforeAgreed, UnknownIsApplied,
    };

    let faults = [WorldFault::CutOffLeader, WorldFault::HandOver];
    for bug in [SendBeforeAgreed, UnknownIsApplied, IgnoreRivals, ForgetRecords, ReadBeforeClaim] {
        let found = (0..8).find_map(|seed| AlertWorld::new(seed, Some(bug)).run(&faults, 8).err());
        println!("{bug:?}: {}", found.unwrap_or_else(|| panic!("{bug:?} goes unnoticed")));
    }
}
