//! Whether hosts are alive: the series `up` of each, 1 while its samples come and 0 soon after they stop.
//!
//! ```text
//!   begin_pass ──▶ observe_host, for each host here ──▶ wake_ms: when to look again
//!                                                     └──▶ finish_pass: samples to store
//!
//!   Unclear ── heard of ──▶ Up ── silent for too long ──▶ Down ── heard of ──▶ Up
//!      └──────────── not heard of in time ─────────────────▶┘
//! ```
//!
//! This is a state machine; its thread is in `run`. Nothing is written for a host that may be on its way
//! here, after a restart or from another broker. Its last value then holds for a query's look-back, so
//! there is neither a gap nor a false 0. A value is written when it changes and every [`WRITE_EVERY_MS`],
//! not every second. The series is stored among the host's own, and ends with a stale marker when the host
//! is retired.

use foldhash::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use strobe_store::{AwaitedHost, HostSample};
use strobe_wire::ids::HostId;
use strobe_wire::message::Hello;
use strobe_wire::schema::{Labels, STALE};

/// Derives the `up` series from when each host was last heard.
#[derive(Debug, Default)]
pub(crate) struct LivenessTracker {
    hosts: HashMap<HostId, WatchedHost>,
    /// Keyed by labels. Hosts with the same labels share a series, which is up if any of them is.
    series: HashMap<Labels, UpSeries>,
    /// The hosts, of any broker, whose newest samples may still come although their `up` is 1.
    awaited: HashMap<HostId, SampleWait>,
    tick: LivenessTick,
    /// The number of the current or last pass over all hosts.
    pass: u64,
    /// Until then, no host's silence counts against it.
    excused_ms: u64,
    /// Until then, hosts from before the broker's start may still be reconnecting.
    return_ms: u64,
    wake_ms: u64,
}

/// The circumstances of one pass over all hosts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct LivenessTick {
    /// Monotonic time.
    pub(crate) now_ms: u64,
    /// The time of day.
    pub(crate) wall_ms: i64,
    /// Whether this broker is reading from its agents. If not, their silence must not count as death.
    pub(crate) is_listening: bool,
}

/// What is known of a host.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HostAccount<'a> {
    /// Its name, labels and interval.
    pub(crate) hello: &'a Hello,
    /// The wall time of its last frame here. Only its changes and its age matter.
    pub(crate) last_seen_ms: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum LivenessState {
    Down,
    Unclear,
    Up,
}

#[derive(Debug)]
struct WatchedHost {
    /// The labels that all its series carry.
    labels: Labels,
    last_seen_ms: i64,
    /// The monotonic time at which it was last heard, since this broker has been responsible for it.
    heard_ms: Option<u64>,
    /// Until then it may be on its way here.
    excused_ms: u64,
    silence_ms: u64,
    state: LivenessState,
    /// The last pass that saw it.
    pass: u64,
}

#[derive(Debug)]
struct SampleWait {
    /// Until then, samples that the host has kept may be on their way.
    until_ms: u64,
    silence_ms: u64,
}

#[derive(Debug)]
struct UpSeries {
    /// The host that its samples are stored with.
    host: HostId,
    last_value: Option<f64>,
    /// Wall time of the next sample if nothing changes.
    due_ms: i64,
    state: LivenessState,
    pass: u64,
}

struct UpSample {
    time_ms: i64,
    value: f64,
}

impl LivenessTracker {
    /// Begins a pass over all hosts.
    pub(crate) fn begin_pass(&mut self, tick: LivenessTick) {
        if self.pass == 0 {
            self.return_ms = tick.now_ms + START_MS;
        }

        // A late pass means that the machine stood still, and then it has not been listening either.
        let is_late = self.pass != 0 && self.wake_ms() + LATE_MS < tick.now_ms;
        if !tick.is_listening || is_late {
            self.excused_ms = self.excused_ms.max(tick.now_ms + RETURN_MS);
        }

        self.awaited.retain(|_, wait| tick.now_ms < wait.until_ms);
        self.pass += 1;
        self.wake_ms = tick.now_ms + PASS_EVERY_MS;
        self.tick = tick;
    }

    /// Judges one registered host that this broker is responsible for.
    pub(crate) fn observe_host(&mut self, account: HostAccount<'_>) {
        let LivenessTick { now_ms, wall_ms, .. } = self.tick;
        let HostAccount { hello, last_seen_ms } = account;
        let host = self.hosts.entry(HostId(hello.host)).or_insert_with(|| WatchedHost {
            labels: labels(hello),
            last_seen_ms,
            heard_ms: None,
            excused_ms: now_ms + RETURN_MS,
            silence_ms: 0,
            state: LivenessState::Unclear,
            pass: 0,
        });
        if !labels_match(&host.labels, hello) {
            host.labels = labels(hello);
        }

        if host.last_seen_ms != last_seen_ms {
            // The wall clock may have stepped since, so the age is believed only up to one interval between
            // passes.
            let past_ms = u64::try_from(wall_ms.saturating_sub(last_seen_ms)).unwrap_or(0);
            host.heard_ms = Some(now_ms.saturating_sub(past_ms.min(PASS_EVERY_MS)));
            host.last_seen_ms = last_seen_ms;
        }

        host.silence_ms = silence_ms_max(hello);
        let silent_at_ms = host.heard_ms.map(|heard_ms| heard_ms + host.silence_ms);
        host.state = match silent_at_ms {
            Some(at_ms) if now_ms < at_ms => {
                // The next pass is due no later than the moment at which this host would count as down.
                self.wake_ms = self.wake_ms.min(at_ms);
                LivenessState::Up
            }

            // The host has gone silent, but this broker may be the one that was not listening.
            Some(_) if now_ms < self.excused_ms => LivenessState::Unclear,

            // It has never been heard here, and may still be looking for this broker.
            None if now_ms < self.excused_ms.max(self.return_ms).max(host.excused_ms) => {
                LivenessState::Unclear
            }
            Some(_) | None => LivenessState::Down,
        };
        host.pass = self.pass;

        match host.state {
            LivenessState::Unclear => self.await_samples(hello),
            // The frame that makes it look alive may be from before the pause.
            LivenessState::Up if now_ms < self.excused_ms => self.await_samples(hello),
            LivenessState::Down => _ = self.awaited.remove(&HostId(hello.host)),
            LivenessState::Up => {}
        }
    }

    /// Notes that a host's agent may have samples that it cannot deliver at the moment.
    pub(crate) fn await_samples(&mut self, hello: &Hello) {
        let until_ms = self.tick.now_ms + CATCH_UP_MS;
        let wait = SampleWait { until_ms, silence_ms: silence_ms_max(hello) };
        self.awaited.insert(HostId(hello.host), wait);
    }

    /// Returns the hosts whose `up` does not say whether their newest samples are missing.
    pub(crate) fn awaited_hosts(&self) -> impl Iterator<Item = AwaitedHost> {
        let wall_ms = self.tick.wall_ms;
        self.awaited.iter().map(move |(id, wait)| {
            let silence_ms = wait.silence_ms.cast_signed();
            AwaitedHost { host: *id, due_ms: wall_ms - silence_ms, silence_ms }
        })
    }

    /// Returns the wall time after which the next pass is overdue, and any host's samples may be late.
    pub(crate) fn awaited_hosts_expiry_ms(&self) -> i64 {
        self.tick.wall_ms + (PASS_EVERY_MS + LATE_MS).cast_signed()
    }

    /// Returns the monotonic time at which the next pass is due.
    #[must_use]
    pub(crate) fn wake_ms(&self) -> u64 {
        // A pass takes a microsecond a host, and in a large fleet some host is always about to be late.
        let pause_ms =
            (self.hosts.len() as u64 / HOSTS_PER_PAUSE_MS).clamp(PASS_PAUSE_MS, PASS_PAUSE_MS_MAX);
        self.wake_ms.max(self.tick.now_ms + pause_ms)
    }

    /// Ends the pass, and returns the samples that have changed or are due. A host that the pass did not
    /// see counts as retired if it `is_ours`; otherwise another broker now writes its series.
    pub(crate) fn finish_pass(&mut self, is_ours: impl Fn(HostId) -> bool) -> Vec<HostSample> {
        let (pass, wall_ms) = (self.pass, self.tick.wall_ms);
        self.hosts.retain(|_, host| host.pass == pass);

        // Each series takes the best state among its hosts. Labels are cloned only when a series is new.
        for (id, host) in &self.hosts {
            let Some(series) = self.series.get_mut(&host.labels) else {
                let (state, last_value, due_ms) = (host.state, None, i64::MIN);
                let series = UpSeries { host: *id, last_value, due_ms, state, pass };
                self.series.insert(host.labels.clone(), series);
                continue;
            };

            // The id breaks ties, so that the choice does not depend on the order of the hash map.
            let is_first = series.pass != pass;
            if is_first || (series.state, series.host) < (host.state, *id) {
                (series.state, series.host, series.pass) = (host.state, *id, pass);
            }
        }

        let mut samples = Vec::new();
        let mut put = |host, labels: &Labels, time_ms, value| {
            let (name, labels) = (UP.to_owned(), labels.clone());
            samples.push(HostSample { host, labels, name, time_ms, value });
        };
        let hosts = &self.hosts;
        self.series.retain(|labels, series| {
            if series.pass != pass {
                // A host that was only renamed has taken its series along, and gets no stale marker.
                if is_ours(series.host) && !hosts.contains_key(&series.host) {
                    put(series.host, labels, wall_ms, f64::from_bits(STALE));
                }
                return false;
            }
            if let Some(UpSample { time_ms, value }) = series.next_sample(labels, wall_ms) {
                put(series.host, labels, time_ms, value);
            }
            true
        });
        samples
    }
}

impl UpSeries {
    fn next_sample(&mut self, labels: &Labels, wall_ms: i64) -> Option<UpSample> {
        let value = match self.state {
            LivenessState::Up => 1.0,
            LivenessState::Down => 0.0,
            LivenessState::Unclear => return None,
        };
        let has_changed = self.last_value != Some(value);

        // A clock that was set back must not silence the series until it has caught up.
        let is_due = self.due_ms <= wall_ms || wall_ms + WRITE_EVERY_MS < self.due_ms;
        if !has_changed && !is_due {
            return None;
        }

        // An unchanged value is dated when it was due, because evenly spaced times cost nothing to store.
        let is_on_step = !has_changed && (0..WRITE_EVERY_MS).contains(&(wall_ms - self.due_ms));
        let at_ms = if is_on_step { self.due_ms } else { wall_ms };
        let phase_ms = phase_ms(labels);
        let step = (wall_ms - phase_ms).div_euclid(WRITE_EVERY_MS) + 1;
        (self.last_value, self.due_ms) = (Some(value), step * WRITE_EVERY_MS + phase_ms);
        Some(UpSample { time_ms: at_ms, value })
    }
}

/// Returns how long a host may be silent: three of its intervals, and at least [`SILENCE_MS`].
fn silence_ms_max(hello: &Hello) -> u64 {
    hello.interval_ms.saturating_mul(3).clamp(SILENCE_MS, SILENCE_MS_MAX)
}

/// Returns the labels that the host's other series carry.
fn labels(hello: &Hello) -> Labels {
    let own = [("instance", &*hello.instance), ("job", &*hello.job)];
    let own = own.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
    let is_free = |name: &str| name != "instance" && name != "job";
    let custom = hello.labels.iter().filter(|(name, _)| is_free(name)).cloned();
    Labels::new(own.chain(custom).collect())
}

/// Returns whether `labels` equal [`labels()`] of the hello. It runs for every host in every pass, so it
/// does not allocate.
fn labels_match(labels: &Labels, hello: &Hello) -> bool {
    let has = |name: &str, value: &str| labels.value(name).unwrap_or("") == value;
    let custom = hello.labels.iter().filter(|(_, value)| !value.is_empty()).count();
    let own = [&hello.instance, &hello.job].into_iter().filter(|value| !value.is_empty()).count();
    labels.0.len() == own + custom
        && has("instance", &hello.instance)
        && has("job", &hello.job)
        && hello.labels.iter().all(|(name, value)| has(name, value))
}

/// Returns a series' offset in the write interval, which keeps a fleet from being written in one second.
fn phase_ms(labels: &Labels) -> i64 {
    let mut hasher = DefaultHasher::new();
    labels.value("instance").hash(&mut hasher);
    let seconds = WRITE_EVERY_MS.unsigned_abs() / 1000;
    i64::try_from(hasher.finish() % seconds).unwrap_or(0) * 1000
}

/// As Prometheus calls it.
const UP: &str = "up";
/// With the pause between two passes, this stays within the five seconds that are promised.
const SILENCE_MS: u64 = 4_000;
/// The longest silence that a host's interval can excuse.
const SILENCE_MS_MAX: u64 = 7 * 86_400_000;
/// Often enough for `avg_over_time(up[1m])`; 10,000 hosts make 667 samples a second of it.
const WRITE_EVERY_MS: i64 = 15_000;
const PASS_EVERY_MS: u64 = 1_000;
const PASS_PAUSE_MS: u64 = 100;
const PASS_PAUSE_MS_MAX: u64 = 500;
const HOSTS_PER_PAUSE_MS: u64 = 20;
/// A pass that is this late shows that the broker stood still.
const LATE_MS: u64 = 1_500;
/// After a long time without their broker, agents try again every 30 s.
const START_MS: u64 = 35_000;
/// An agent that has to find another broker, or the same again, has done so by then.
const RETURN_MS: u64 = 15_000;
/// An agent that has returned has delivered its ring by then.
const CATCH_UP_MS: u64 = 5_000;

#[cfg(test)]
mod tests {
    use super::*;

    const T0: i64 = 1_700_000_000_000;

    /// A broker's looks at hosts that speak, or do not.
    #[derive(Default)]
    struct World {
        liveness: LivenessTracker,
        now_ms: u64,
        hosts: Vec<(Hello, i64)>,
        told: Vec<(u64, String, f64)>,
    }

    fn hello(host: u128, instance: &str, interval_ms: u64) -> Hello {
        let (instance, job) = (instance.to_owned(), "node".to_owned());
        Hello { host, instance, job, interval_ms, ..Hello::default() }
    }

    impl World {
        /// A broker that has been up for long.
        fn new(hosts: &[Hello]) -> Self {
            let mut world = Self::default();
            world.run(START_MS, &[]);
            world.hosts = hosts.iter().map(|hello| (hello.clone(), 0)).collect();
            world
        }

        /// Time passes; the hosts of these numbers send a row at each of their intervals.
        fn run(&mut self, ms: u64, speaking: &[usize]) {
            self.run_as(ms, speaking, true, &|_| true);
        }

        fn run_as(
            &mut self,
            ms: u64,
            speaking: &[usize],
            is_listening: bool,
            is_ours: &dyn Fn(HostId) -> bool,
        ) {
            let end_ms = self.now_ms + ms;
            while self.now_ms < end_ms {
                let next_ms = self.liveness.wake_ms().clamp(self.now_ms + 1, end_ms);
                let wall = |ms: u64| T0 + i64::try_from(ms).unwrap();
                for &at in speaking {
                    let (hello, last_seen_ms) = &mut self.hosts[at];
                    let row_ms = next_ms / hello.interval_ms * hello.interval_ms;
                    *last_seen_ms = (*last_seen_ms).max(wall(row_ms));
                }
                self.now_ms = next_ms;
                self.liveness.begin_pass(LivenessTick {
                    now_ms: next_ms,
                    wall_ms: wall(next_ms),
                    is_listening,
                });
                for (hello, last_seen_ms) in &self.hosts {
                    if is_ours(HostId(hello.host)) {
                        let last_seen_ms = *last_seen_ms;
                        self.liveness.observe_host(HostAccount { hello, last_seen_ms });
                    }
                }
                for one in self.liveness.finish_pass(is_ours) {
                    let name = one.labels.value("instance").unwrap_or("").to_owned();
                    self.told.push((next_ms, name, one.value));
                }
            }
        }

        /// Changes since the last time: when, whose, what.
        fn changes(&mut self) -> Vec<(u64, String, f64)> {
            let mut last: HashMap<String, u64> = HashMap::default();
            let mut told = std::mem::take(&mut self.told);
            told.retain(|(_, name, value)| {
                last.insert(name.clone(), value.to_bits()) != Some(value.to_bits())
            });
            told
        }
    }

    /// Its last row came between the last pass and the pause, so it looks as if it had just been heard.
    #[test]
    fn a_host_is_awaited_from_the_first_pass_after_a_pause() {
        let mut world = World::new(&[hello(1, "a", 1000)]);
        world.run(60_000, &[0]);
        assert_eq!(world.liveness.awaited_hosts().count(), 0);

        world.hosts[0].1 += 1;
        world.now_ms += 31_000;
        world.run(1, &[]);
        assert_eq!(world.liveness.awaited_hosts().count(), 1);

        world.run(RETURN_MS + CATCH_UP_MS + PASS_EVERY_MS, &[0]);
        assert_eq!(world.liveness.awaited_hosts().count(), 0);
    }

    #[test]
    fn a_host_is_down_within_five_seconds_of_its_last_row_and_up_within_one() {
        let mut world = World::new(&[hello(1, "a", 1000), hello(2, "b", 15_000)]);
        world.run(60_000, &[0, 1]);
        let up = world.changes();
        assert!(up.iter().all(|(_, _, value)| value.to_bits() == 1.0_f64.to_bits()), "{up:?}");
        assert_eq!(up.len(), 2);
        let last_row_ms = world.now_ms;
        world.run(60_000, &[]);
        let down = world.changes();
        let of = |name: &str| {
            let found = down.iter().find(|(_, of, value)| of == name && *value < 0.5);
            found.map_or(u64::MAX, |(at_ms, ..)| at_ms - last_row_ms)
        };
        assert!((3_001..5_000).contains(&of("a")), "{down:?}");
        assert!((30_001..47_000).contains(&of("b")), "by its own interval: {down:?}");
        world.run(2_000, &[0]);
        assert_eq!(world.changes().len(), 1);
    }

    /// Not each second, and often enough for a window of a minute.
    #[test]
    fn what_does_not_change_is_told_every_fifteen_seconds_at_steps() {
        let mut world = World::new(&[hello(1, "a", 1000)]);
        world.run(61_000, &[0]);
        let times: Vec<u64> = world.told.iter().map(|(at_ms, ..)| *at_ms).collect();
        assert!((4..=6).contains(&times.len()), "{times:?}");
        assert!(times[1..].windows(2).all(|pair| pair[1] - pair[0] == 15_000), "{times:?}");
    }

    /// After a start agents are on their way back: what was told before stands for so long.
    #[test]
    fn nobody_is_dead_because_the_broker_was_away() {
        let hosts = vec![(hello(1, "a", 1000), 5), (hello(2, "gone", 1000), 5)];
        let mut world = World { hosts, ..World::default() };
        world.run(20_000, &[]);
        assert_eq!(world.changes(), []);
        world.run(20_000, &[0]);
        let told = world.changes();
        assert_eq!(told.len(), 2);
        assert_eq!((told[0].1.as_str(), told[0].2), ("a", 1.0));
        assert_eq!((told[1].1.as_str(), told[1].2), ("gone", 0.0));
        // And one that cannot read them for a while does not hear them, and says nothing.
        world.run_as(20_000, &[], false, &|_| true);
        assert!(world.changes().iter().all(|(_, name, value)| name == "gone" || *value > 0.5));
        world.run(10_000, &[0]);
        assert!(world.changes().iter().all(|(_, name, value)| name == "gone" || *value > 0.5));
    }

    /// It is told by one broker at a time: who loses it is silent, who gets it waits for it.
    #[test]
    fn a_host_that_moves_is_told_by_one_broker() {
        let mut old = World::new(&[hello(1, "a", 1000)]);
        old.run(10_000, &[0]);
        old.changes();
        old.run_as(60_000, &[], true, &|_| false);
        assert_eq!(old.changes(), [], "neither dead nor ended");
        let mut new = World::new(&[hello(1, "a", 1000)]);
        new.run(10_000, &[]);
        assert_eq!(new.changes(), []);
        new.run(10_000, &[]);
        assert_eq!(new.changes().first().map(|told| told.2), Some(0.0), "it never came");
    }

    #[test]
    fn what_is_taken_out_of_use_ends_and_a_new_name_takes_the_series_along() {
        let mut world = World::new(&[hello(1, "a", 1000), hello(2, "b", 1000)]);
        world.run(5_000, &[0, 1]);
        world.changes();
        world.hosts[0].0.instance = "c".to_owned();
        world.hosts.truncate(1);
        world.run(5_000, &[0]);
        let mut told = world.changes();
        told.sort_by(|a, b| a.1.cmp(&b.1));
        let told: Vec<_> = told.iter().map(|(_, name, value)| (&**name, value.to_bits())).collect();
        assert_eq!(told, [("b", STALE), ("c", 1.0_f64.to_bits())]);
    }

    /// A broker that is stopped for a minute hears from no host, although all are alive.
    #[test]
    fn nobody_is_dead_because_the_broker_stood_still() {
        let mut world = World::new(&[hello(1, "a", 1000)]);
        world.run(10_000, &[0]);
        world.now_ms += 60_000;
        world.run(3_000, &[]);
        world.run(10_000, &[0]);
        assert!(world.told.iter().all(|told| told.2 > 0.5), "{:?}", world.told);
    }

    /// A machine that was set up anew has another id and the same name.
    #[test]
    fn of_hosts_of_one_name_one_that_lives_is_enough() {
        let mut world = World::new(&[hello(1, "a", 1000), hello(2, "a", 1000)]);
        world.run(5_000, &[0]);
        world.run(60_000, &[1]);
        assert!(world.told.iter().all(|told| told.2 > 0.5), "{:?}", world.told);
    }
}
