//! Kills and pauses the processes of a run, on a thread of its own.

use super::site::{ClusterSite, time_election};
use super::{ClusterOptions, FAULT_FREE_END, FaultPlan, READY_TIMEOUT};
use crate::gaps::AckGaps;
use crate::run;
use crate::suite::row;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use strobe_wire::random::SeededRandom;

/// The faults that were injected.
#[derive(Debug, Default)]
pub(super) struct FaultLog {
    pub(super) kills: u64,
    pub(super) stops: u64,
    /// How many of the kills and stops hit Redis.
    pub(super) of_redis: u64,
    /// The kills of [`FaultPlan::Kills`], each of which had healed before the next.
    pub(super) restarts: Vec<BrokerRestart>,
}

/// A broker that was killed and came back.
#[derive(Clone, Copy, Debug)]
pub(super) struct BrokerRestart {
    was_leader: bool,
    killed: Instant,
    back: Instant,
    healed: Instant,
    /// If it was the leader: the time until another broker led.
    elected: Option<Duration>,
}

/// The report on a run's [`BrokerRestart`]s, as table rows and as JSON.
pub(super) struct RestartReport {
    pub(super) rows: Vec<Vec<String>>,
    pub(super) value: Value,
}

/// A process that is dead or paused.
struct ActiveFault {
    process: usize,
    ends_at: Instant,
    fault: ProcessFault,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ProcessFault {
    /// SIGKILL, and a restart later.
    Kill,
    /// SIGSTOP, and SIGCONT later.
    Stop,
}

/// Carries out the fault plan, until it is complete or the run has ended.
pub(super) struct FaultInjector<'a> {
    pub(super) site: &'a mut ClusterSite,
    pub(super) options: &'a ClusterOptions,
    pub(super) ended: &'a AtomicBool,
    next_reading: Instant,
    random: SeededRandom,
}

impl<'a> FaultInjector<'a> {
    pub(super) fn new(
        site: &'a mut ClusterSite,
        options: &'a ClusterOptions,
        ended: &'a AtomicBool,
    ) -> Self {
        Self {
            site,
            options,
            ended,
            next_reading: run::now(),
            random: SeededRandom::new(options.seed),
        }
    }

    /// Runs the plan. Call this when the first row is made.
    pub(super) fn run(mut self) -> Result<FaultLog, String> {
        match self.options.harm {
            FaultPlan::None => self.wait_until(run::now() + self.options.lasting),
            FaultPlan::Some { every } => return self.inject_at_random(every, u64::MAX),
            FaultPlan::Blows { count, every } => return self.inject_at_random(every, count),
            FaultPlan::Kills { count } => return self.kill_one_by_one(count),
        }
        Ok(FaultLog::default())
    }

    /// Waits, and reads the brokers' memory now and then.
    fn wait_until(&mut self, until: Instant) {
        while run::now() < until && !self.ended.load(Ordering::Relaxed) {
            if self.next_reading <= run::now() {
                self.next_reading = run::now() + READING_INTERVAL;
                self.site.read_memory();
            }
            run::sleep_until(until.min(run::now() + Duration::from_millis(20)));
        }
    }

    /// Injects faults at random. With a `count` they hit any process, however many are down already. With
    /// `u64::MAX` they hit only brokers, and leave a majority running.
    fn inject_at_random(&mut self, every: Duration, count: u64) -> Result<FaultLog, String> {
        let hits_any = count != u64::MAX;
        let (mut log, begun) = (FaultLog::default(), run::now());
        let mut active: Vec<ActiveFault> = Vec::new();
        let mut next = begun + every;
        let last = if hits_any {
            LASTING_MAX
        } else {
            self.options.lasting.saturating_sub(FAULT_FREE_END)
        };

        while log.kills + log.stops < count
            && run::now() < begun + last
            && !self.ended.load(Ordering::Relaxed)
        {
            let wake = active.iter().map(|fault| fault.ends_at).fold(next, Instant::min);
            self.wait_until(wake);
            self.end_due_faults(&mut active, run::now())?;
            if run::now() < next {
                continue;
            }

            next += every;
            let active_max =
                if hits_any { self.site.process_count() } else { (self.options.brokers - 1) / 2 };
            if active.len() < active_max {
                self.inject_one(hits_any, &mut active, &mut log)?;
            }
        }

        // Every process has to run again before the final count, even if the run ended early.
        let last_end = active.iter().map(|fault| fault.ends_at).max();
        self.wait_until(last_end.unwrap_or(begun));
        let far = run::now() + LASTING_MAX;
        self.end_due_faults(&mut active, far)?;
        self.wait_until(if hits_any {
            run::now() + FAULT_FREE_END
        } else {
            begun + self.options.lasting
        });
        Ok(log)
    }

    fn inject_one(
        &mut self,
        hits_any: bool,
        active: &mut Vec<ActiveFault>,
        log: &mut FaultLog,
    ) -> Result<(), String> {
        let targets = if hits_any { self.site.process_count() } else { self.options.brokers };
        let mut victim = self.random.index(targets);
        while active.iter().any(|fault| fault.process == victim) {
            if !hits_any {
                return Ok(());
            }
            victim = (victim + 1) % targets;
        }

        let fault = if self.random.index(2) == 0 { ProcessFault::Kill } else { ProcessFault::Stop };
        let most_ms = if hits_any { 2_000 } else { 5_000 };
        let duration =
            Duration::from_millis(500 + u64::try_from(self.random.index(most_ms)).unwrap_or(0));
        match fault {
            ProcessFault::Kill => self.site.kill(victim),
            ProcessFault::Stop => self.site.signal(victim, Signal::SIGSTOP)?,
        }

        log.kills += u64::from(fault == ProcessFault::Kill);
        log.stops += u64::from(fault == ProcessFault::Stop);
        log.of_redis += u64::from(self.options.brokers <= victim);
        active.push(ActiveFault { process: victim, ends_at: run::now() + duration, fault });
        Ok(())
    }

    /// Restarts or resumes the processes whose faults have ended by `now`.
    fn end_due_faults(
        &mut self,
        active: &mut Vec<ActiveFault>,
        now: Instant,
    ) -> Result<(), String> {
        for ActiveFault { process, fault, .. } in
            active.extract_if(.., |fault| fault.ends_at <= now)
        {
            match fault {
                ProcessFault::Kill => self.site.restart(process)?,
                ProcessFault::Stop => self.site.signal(process, Signal::SIGCONT)?,
            }
        }
        Ok(())
    }

    /// Kills the leader and a follower in turn. Each is back and has its share of shards before the next
    /// kill.
    fn kill_one_by_one(&mut self, count: u64) -> Result<FaultLog, String> {
        let mut log = FaultLog::default();
        for number in 0..count {
            self.site.wait_until_balanced()?;
            // A random delay puts the kill anywhere between two heartbeats, and anywhere in the hosts'
            // second.
            let calm =
                QUIET + Duration::from_millis(u64::try_from(self.random.index(1_000)).unwrap_or(0));
            self.wait_until(run::now() + calm);
            if self.ended.load(Ordering::Relaxed) {
                break;
            }

            let leader = self.site.leader(0).ok_or("nobody leads a cluster that is well")?;
            let led = number % 2 == 0;
            let other = 1 + self.random.index(self.options.brokers - 1);
            let victim = if led { leader } else { (leader + other) % self.options.brokers };
            let others = self.site.brokers.iter().enumerate().filter(|(at, _)| *at != victim);
            let others: Vec<_> = others.map(|(_, broker)| broker.dir.clone()).collect();

            let killed = run::now();
            self.site.kill(victim);
            log.kills += 1;
            let elected = if led { time_election(&others, victim, killed) } else { None };
            self.wait_until(killed + DOWNTIME);

            let back = run::now();
            self.site.restart(victim)?;
            self.site.wait_until_balanced()?;
            log.restarts.push(BrokerRestart {
                was_leader: led,
                killed,
                back,
                healed: run::now(),
                elected,
            });
        }
        self.wait_until(run::now() + QUIET);
        Ok(log)
    }
}

impl BrokerRestart {
    /// Returns the sorted longest gaps of the hosts that had one: first while the broker was away, and then
    /// from its return until the shards were balanced again.
    fn gaps(&self, hosts: &[(u64, AckGaps)]) -> [Vec<Duration>; 2] {
        let within = |from: Instant, to: Instant| {
            let of = |(_, gaps): &(u64, AckGaps)| {
                let begun = |(over, gap): &(Instant, Duration)| *over - *gap;
                let touches = |gap: &&(Instant, Duration)| from < gap.0 && begun(gap) < to;
                gaps.long.iter().filter(touches).map(|(_, gap)| *gap).max()
            };
            let mut all: Vec<Duration> = hosts.iter().filter_map(of).collect();
            all.sort();
            all
        };
        [within(self.killed, self.back), within(self.back, self.healed + QUIET / 2)]
    }
}

/// Reports each kill, and all of them together.
pub(super) fn report_restarts(
    restarts: &[BrokerRestart],
    hosts: &[(u64, AckGaps)],
) -> RestartReport {
    let (mut rows, mut kills) = (Vec::new(), Vec::new());
    let mut all = [Vec::new(), Vec::new()];
    let mut elections: Vec<f64> = Vec::new();

    for (number, restart) in restarts.iter().enumerate() {
        let gaps = restart.gaps(hosts);
        let elected = restart.elected.map(|took| took.as_secs_f64());
        elections.extend(elected);
        let who = if restart.was_leader { "the leader" } else { "another one" };
        let led = elected.map(|s| format!("; another one led after {s:.2}")).unwrap_or_default();
        rows.push(row(
            &format!("{}: {who} killed: gaps of its hosts; in its return; s", number + 1),
            format!("{}; {}{led}", describe_gaps(&gaps[0]), describe_gaps(&gaps[1])),
        ));
        kills.push(json!({
            "led": restart.was_leader, "elected_s": elected, "hosts": gaps[0].len(),
            "gap_s_p50": percentile_s(&gaps[0], 50), "gap_s_p99": percentile_s(&gaps[0], 99), "gap_s_max": percentile_s(&gaps[0], 100),
            "return_hosts": gaps[1].len(), "return_gap_s_p99": percentile_s(&gaps[1], 99),
            "return_gap_s_max": percentile_s(&gaps[1], 100),
        }));
        all.iter_mut().zip(gaps).for_each(|(all, gaps)| all.extend(gaps));
    }

    all.iter_mut().for_each(|all| all.sort());
    elections.sort_by(f64::total_cmp);
    let longest = elections.last().copied();
    rows.push(row("All kills: gaps of their hosts, s", describe_gaps(&all[0])));
    rows.push(row("All returns: gaps of hosts, s", describe_gaps(&all[1])));
    let text: Vec<String> = elections.iter().map(|took| format!("{took:.2}")).collect();
    rows.push(row("Elections, s", text.join(", ")));
    let value = json!({
        "each": kills, "elected_s_max": longest, "gap_s_p50": percentile_s(&all[0], 50),
        "gap_s_p99": percentile_s(&all[0], 99), "gap_s_max": percentile_s(&all[0], 100), "return_gap_s_p99": percentile_s(&all[1], 99),
    });
    RestartReport { rows, value }
}

fn describe_gaps(sorted: &[Duration]) -> String {
    let of = |percent| percentile_s(sorted, percent);
    let count = sorted.len();
    format!("{count} hosts, p50 {:.2}, p99 {:.2}, worst {:.2}", of(50), of(99), of(100))
}

fn percentile_s(sorted: &[Duration], percent: usize) -> f64 {
    let index = sorted.len().saturating_sub(1) * percent / 100;
    sorted.get(index).map_or(0.0, Duration::as_secs_f64)
}

const READING_INTERVAL: Duration = Duration::from_secs(5);
/// The least time between a recovery and the next kill.
const QUIET: Duration = Duration::from_secs(2);
/// How long a killed broker stays down.
const DOWNTIME: Duration = Duration::from_secs(6);
/// Longer than any run.
pub(super) const LASTING_MAX: Duration = Duration::from_secs(6 * 3600);
const _: () = assert!(READY_TIMEOUT.as_secs() < LASTING_MAX.as_secs());
