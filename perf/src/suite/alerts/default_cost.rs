//! The CPU time of the default rules over a fleet of servers, beside that of an earlier version's default rules.
//!
//! Two brokers get the same samples in the same seconds, and only their threads that evaluate rules are measured.

use super::figures::{STROBE, SystemFigures, side_by_side};
use super::programs::{items, now_ms, sleep_ms};
use super::server_model::ServerModel;
use crate::broker::BrokerProcess;
use crate::load::LoadPlan;
use crate::rows::HostModel;
use crate::run;
use crate::suite::{BenchPaths, Measurement};
use crate::thread_times::ThreadTimes;
use serde_json::Value;
use std::io::{self, Error};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

/// Relaxed: neither field publishes other data.
#[derive(Default)]
struct FeedState {
    /// All rows before this time have been sent.
    sent_ms: AtomicI64,
    is_stopped: AtomicBool,
}

pub(super) fn measure(bench: &BenchPaths, hosts: usize, minutes: usize) -> io::Result<Measurement> {
    let program = bench.program("strobe-broker").map_err(Error::other)?;
    let start = |name: &str, flags: &[&str]| {
        let dir = bench.scratch(name).map_err(Error::other)?;
        BrokerProcess::start_with(&program, &dir, flags).map_err(Error::other)
    };
    let brokers = [
        start(STROBE, &[])?,
        start(RELEASED, &["--default-rules=false", "--rules", RELEASED_RULES])?,
    ];

    let states = [FeedState::default(), FeedState::default()];
    let cores = thread::scope(|scope| {
        let feeds = [0, 1].map(|index| {
            let (broker, state) = (&brokers[index], &states[index]);
            scope.spawn(move || feed(broker, hosts, state))
        });
        let is_behind = |state: &FeedState| now_ms() - state.sent_ms.load(Relaxed) > LAG_MS_MAX;
        while states.iter().any(is_behind) && !feeds.iter().any(|feed| feed.is_finished()) {
            sleep_ms(1000);
        }

        // The first rounds read whole windows.
        sleep_ms(WARM_UP_MS);
        let cores = rule_cores(&brokers, minutes);
        states.iter().for_each(|state| state.is_stopped.store(true, Relaxed));
        feeds.into_iter().try_for_each(|feed| feed.join().expect("a feed does not panic"))?;
        cores
    })?;

    let mut systems = Vec::new();
    for ((name, broker), used) in [STROBE, RELEASED].into_iter().zip(&brokers).zip(cores) {
        let answer: Value =
            serde_json::from_str(&broker.ask("/api/v1/rules", "").map_err(Error::other)?)?;
        let groups = items(&answer["data"]["groups"]);
        let rules = Vec::from_iter(groups.iter().flat_map(|group| items(&group["rules"])));

        let mut figures = SystemFigures::new(name);
        figures.count("hosts", "hosts", hosts);
        figures.count("rules", "rules", rules.len());
        figures.add("core_percent", "evaluating them: % of a core", used * 100.0);
        figures.add("ratio", "the same, relative to version 0.1.2's rules", used / cores[1]);
        let failing = rules.iter().filter(|rule| rule["health"] == "err");
        figures.count("unhealthy", "rules that fail", failing.count());
        let alerts = rules.iter().map(|rule| items(&rule["alerts"]).len());
        figures.count("alerts", "alerts at the end", alerts.sum());
        systems.push(figures);
    }
    Ok(side_by_side("alerts-default-rules", &systems, &["unhealthy"]))
}

/// Returns the cores that each broker's rules use.
fn rule_cores(brokers: &[BrokerProcess; 2], minutes: usize) -> io::Result<[f64; 2]> {
    let before = [ThreadTimes::read(brokers[0].pid())?, ThreadTimes::read(brokers[1].pid())?];
    (0..minutes).for_each(|_| sleep_ms(60_000));

    let cores = |index: usize| -> io::Result<f64> {
        let times = ThreadTimes::read(brokers[index].pid())?.since(&before[index]);
        Ok(times.cpu_ns_of(RULE_THREADS) as f64 / 60e9 / minutes as f64)
    };
    Ok([cores(0)?, cores(1)?])
}

/// Sends a sparse day, which the rules' offsets read, and then a row every few seconds.
fn feed(broker: &BrokerProcess, hosts: usize, state: &FeedState) -> io::Result<()> {
    let authority = broker.authority().map_err(Error::other)?;
    let identities = run::hosts(&authority, hosts).map_err(Error::other)?;
    let model = ServerModel::new();
    let interval = Duration::from_millis(INTERVAL_MS.unsigned_abs());
    let plan =
        LoadPlan::new(vec![broker.address], HostModel::given(vec![model.schema()]), interval);

    let origin_ms = now_ms() - HISTORY_MS;
    let mut next_ms = vec![origin_ms; hosts];
    let name = |number: usize| format!("host-{number:04}");
    let fed = run::feed(plan, identities, name, |number, agent, stats| {
        let at_ms = &mut next_ms[number];
        while agent.unacked() < UNACKED_FRAMES_MAX && *at_ms <= now_ms() {
            let row = model.row(number, *at_ms - origin_ms);
            agent.push(run::now(), *at_ms * 1_000_000, &row, stats);
            *at_ms += if now_ms() - *at_ms > 2 * PAST_INTERVAL_MS {
                PAST_INTERVAL_MS
            } else {
                INTERVAL_MS
            };
        }
        if number == 0 {
            state.sent_ms.store(next_ms.iter().copied().min().unwrap_or(0), Relaxed);
        }
        if state.is_stopped.load(Relaxed) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    });
    fed.map_err(Error::other)
}

const RELEASED: &str = "version 0.1.2";
const RELEASED_RULES: &str = "crates/rules/src/default_rules/tests/courses/released.yml";
/// The kernel cuts a thread's name to 15 bytes.
const RULE_THREADS: &str = "strobe-rule";
const INTERVAL_MS: i64 = 5_000;
/// Within a query's look-back.
const PAST_INTERVAL_MS: i64 = 240_000;
const HISTORY_MS: i64 = 25 * 3_600_000;
const LAG_MS_MAX: i64 = 2 * INTERVAL_MS;
/// Two rounds of the slowest group.
const WARM_UP_MS: i64 = 240_000;
const UNACKED_FRAMES_MAX: usize = 20;
