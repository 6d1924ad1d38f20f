//! Discovers machines, with or without an agent, and checks whether they answer.
//!
//! ```text
//!   in:   on_timeout, know (the agreed machines), found, checked
//!   out:  poll: run discovery, propose a machine, run a check, store samples
//! ```
//!
//! This is a state machine; the threads are in `run`. Only one broker does the work: the leader, or one
//! outside any cluster. Results are stored as ordinary series, so that rules, dashboards and all brokers
//! see them: `strobe_check_up`, `strobe_check_down`, `strobe_check_strikes`, `strobe_check_duration_seconds` and
//! `strobe_check_reason` by `instance` and `check`, and `strobe_target_info` with a machine's group and tags.

pub use strobe_broker_base::settings::host_checks::HostChecksConfig;

use super::flapping::FlapDetector;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_discovery::FoundMachine;
use strobe_discovery::check::{
    CheckSchedule, CheckStatus, CheckTransition, HealthCheck, MachineCheck,
};
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

/// Schedules discovery and checks, and turns their results into samples.
#[derive(Debug)]
pub(crate) struct HostChecks {
    config: HostChecksConfig,
    schedule: CheckSchedule,
    targets: BTreeMap<String, TargetRecord>,
    /// Whether discovery is running now.
    is_discovering: bool,
    find_at_ms: u64,
    /// When `strobe_target_info` is written next.
    info_at_ms: u64,
    actions: VecDeque<CheckAction>,
    samples: Vec<RemoteSeries>,
    /// The series being written, each of which needs a stale marker when it ends.
    live: BTreeMap<Labels, SeriesSource>,
    /// The series of each check's present reason, if it has one.
    reasons: BTreeMap<MachineCheck, Labels>,
    flaps: BTreeMap<MachineCheck, FlapDetector>,
    counts: LookoutCounts,
}

/// What a series describes.
#[derive(Debug)]
enum SeriesSource {
    TargetInfo,
    Check { target: String, check: HealthCheck },
}

/// Work for the driver of [`HostChecks`].
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum CheckAction {
    /// Run discovery. Call [`HostChecks::found`] for each source, then [`HostChecks::found_all`].
    Find,
    /// Propose this machine, found by this source, for the agreed state.
    Propose(FoundMachine, &'static str),
    /// Run this check, then call [`HostChecks::checked`].
    Check(CheckJob),
    /// Store these samples.
    Store(Vec<RemoteSeries>),
}

/// A check of one machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CheckJob {
    /// The machine's name.
    pub name: String,
    /// Its address, or its name if none is known.
    pub address: String,
    /// The check to run.
    pub check: HealthCheck,
}

/// The result of one check.
#[derive(Clone, PartialEq, Debug)]
pub struct CheckOutcome {
    /// The check that was run.
    pub job: CheckJob,
    /// Wall time, ms, when it ended.
    pub at_ms: i64,
    /// How long it took.
    pub seconds: f64,
    /// If it failed: why.
    pub result: Result<(), String>,
}

/// The counters and gauges of health checks.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct LookoutCounts {
    /// Checks that were tried.
    pub checked: u64,
    /// Checks that failed.
    pub failed: u64,
    /// Checks that there is no room for.
    pub refused: u64,
    /// Times that a check was due while it was still under way.
    pub passed_over: u64,
    /// Machines that are known.
    pub targets: u64,
    /// Checks that count as down.
    pub down: u64,
    /// Samples that the store did not take.
    pub samples_lost: u64,
}

impl HostChecks {
    /// Creates the state machine, with discovery due at once.
    pub(crate) fn new(config: HostChecksConfig, now_ms: u64) -> Self {
        let every_ms = u64::try_from(config.check_every.as_millis()).unwrap_or(u64::MAX);
        let schedule = CheckSchedule::new(every_ms, config.strikes_max);
        Self {
            config,
            schedule,
            targets: BTreeMap::new(),
            is_discovering: false,
            find_at_ms: now_ms,
            info_at_ms: now_ms,
            actions: VecDeque::new(),
            samples: Vec::new(),
            live: BTreeMap::new(),
            reasons: BTreeMap::new(),
            flaps: BTreeMap::new(),
            counts: LookoutCounts::default(),
        }
    }

    /// Sets the machines to check. Pass none while another broker checks them.
    pub(crate) fn set_targets(&mut self, targets: Vec<TargetRecord>, now_ms: u64, wall_ms: i64) {
        self.targets = targets.into_iter().map(|target| (target.name.clone(), target)).collect();

        let active = self.targets.values().filter(|target| target.retired_ms == 0);
        let mut wanted: BTreeSet<(String, HealthCheck)> = BTreeSet::new();
        for target in active {
            // A check that another version wrote and this one cannot parse is skipped.
            let own = target.checks.iter().filter_map(|text| text.parse().ok());
            let for_all = self.config.checks.iter().filter(|_| !target.is_only_checks());
            wanted.extend(for_all.cloned().chain(own).map(|check| (target.name.clone(), check)));
        }
        self.clear_verdicts(&wanted, wall_ms);
        self.schedule.set(wanted, now_ms);

        // New or changed machines get their info series at once.
        self.info_at_ms = self.info_at_ms.min(now_ms);

        // Stale markers end series now. Without them they would linger for a query's whole look-back.
        let described: BTreeSet<Labels> = self.info_series().collect();
        let schedule = &self.schedule;
        let stays = |labels: &Labels, source: &SeriesSource| match source {
            SeriesSource::Check { target, check } => schedule.standing(target, check).is_some(),
            SeriesSource::TargetInfo => described.contains(labels),
        };
        let all = std::mem::take(&mut self.live);
        let (live, ended): (BTreeMap<_, _>, _) =
            all.into_iter().partition(|(labels, source)| stays(labels, source));
        self.live = live;
        self.reasons.retain(|_, labels| self.live.contains_key(labels));
        self.flaps.retain(|key, _| self.schedule.standing(&key.name, &key.check).is_some());

        let stale = (wall_ms, f64::from_bits(STALE));
        self.samples
            .extend(ended.into_keys().map(|labels| RemoteSeries { labels, samples: vec![stale] }));
    }

    /// Forgets all machines, because another broker checks them. Their series go on there, so they get no stale markers:
    /// the last verdict has to stand while that broker counts its strikes.
    pub(crate) fn hand_over(&mut self, now_ms: u64) {
        self.targets.clear();
        self.schedule.set([], now_ms);
        self.live.clear();
        self.reasons.clear();
        self.flaps.clear();
    }

    /// Handles the machines that one source of discovery has found.
    pub(crate) fn found(&mut self, source: &'static str, found: Vec<FoundMachine>) {
        for machine in found {
            let known = self.targets.get(&machine.name).filter(|known| !known.is_only_checks());
            let address = machine.address.map(|address| address.to_string()).unwrap_or_default();

            // Only the source that made a record may update it, so an operator's entry is never
            // overwritten.
            let is_new =
                known.is_none_or(|known| known.source == source && known.address != address);
            if is_new && self.actions.len() < ACTIONS_MAX {
                self.actions.push_back(CheckAction::Propose(machine, source));
            }
        }
    }

    /// Ends a run of discovery, and schedules the next.
    pub(crate) fn found_all(&mut self, now_ms: u64) {
        self.is_discovering = false;
        let every_ms = u64::try_from(self.config.find_every.as_millis()).unwrap_or(u64::MAX);
        self.find_at_ms = now_ms.saturating_add(every_ms);
    }

    /// Records the result of a check.
    pub(crate) fn checked(&mut self, outcome: &CheckOutcome) {
        let CheckOutcome { job: CheckJob { name, check, .. }, at_ms, seconds, result } = outcome;
        self.counts.checked += 1;
        self.counts.failed += u64::from(result.is_err());

        let key = MachineCheck { name: name.clone(), check: check.clone() };
        let flaps = self.flaps.entry(key).or_default();
        flaps.record(result.is_ok(), self.config.strikes_max);
        let is_flapping = flaps.is_flapping();

        // Only transitions are logged, or a machine that is down would add a line with every check.
        match self.schedule.done(name, check, result.is_ok()) {
            Some(CheckTransition::Down) => {
                let why = result.as_ref().err().map_or("", String::as_str);
                log::warn!("{name} is down (check {check}): {why}");
            }
            Some(CheckTransition::Up) if !is_flapping => {
                log::info!("{name} is up again (check {check})");
            }
            Some(CheckTransition::Up) | None => {}
        }

        let status = self.schedule.standing(name, check);
        let strikes = match status {
            Some(CheckStatus::Failing(strikes)) => f64::from(strikes),
            Some(CheckStatus::Down) => f64::from(self.config.strikes_max),
            Some(CheckStatus::Up | CheckStatus::Untried) => 0.0,
            // The check was removed while it ran, and its series have already ended.
            None => return,
        };

        let text = check.to_string();

        // `strobe_check_up` shows this one attempt. Whether the machine counts as down shows in the
        // strikes.
        let up = if result.is_ok() { 1.0 } else { 0.0 };
        let measured = [
            ("strobe_check_up", up),
            ("strobe_check_strikes", strikes),
            ("strobe_check_duration_seconds", *seconds),
        ];

        // Strikes begin anew after a restart or at another leader. While they are counted the last verdict
        // stands, so that a machine that stays down is not reported as recovered in between.
        let has_verdict = matches!(status, Some(CheckStatus::Up | CheckStatus::Down));
        let verdict = match is_flapping {
            true => Some((DOWN, 1.0)),
            false => has_verdict.then_some((DOWN, 1.0 - up)),
        };
        for (metric, value) in measured.into_iter().chain(verdict) {
            let labels = labels(metric, &[("check", &text), ("instance", name)]);
            let source = SeriesSource::Check { target: name.clone(), check: check.clone() };
            self.push_sample(labels, source, *at_ms, value);
        }
    }

    /// Records why a check has failed, or that it has seen only a redirect with this status.
    pub(crate) fn explain(&mut self, outcome: &CheckOutcome, redirect: Option<u16>) {
        let CheckOutcome { job: CheckJob { name, check, .. }, at_ms, result, .. } = outcome;
        if self.schedule.standing(name, check).is_none() {
            return;
        }

        let caveat = redirect
            .map(|status| format!("{ONLY_REDIRECT} (status {status}); check a URL to follow it"));
        let mut series = result.as_ref().err().or(caveat.as_ref()).map(|reason| {
            let (check, reason) = (check.to_string(), reason_label(reason));
            labels(REASON, &[("check", &check), ("instance", name), ("reason", &reason)])
        });

        let key = MachineCheck { name: name.clone(), check: check.clone() };
        if result.is_ok() && self.is_flapping(name, check) {
            // The check is still down, so its last reason stays.
            series = self.reasons.get(&key).cloned();
        }
        if let Some(ended) = self.reasons.remove(&key).filter(|old| Some(old) != series.as_ref()) {
            self.live.remove(&ended);
            let samples = vec![(*at_ms, f64::from_bits(STALE))];
            self.samples.push(RemoteSeries { labels: ended, samples });
        }
        if let Some(series) = series {
            self.reasons.insert(key, series.clone());
            let source = SeriesSource::Check { target: name.clone(), check: check.clone() };
            self.push_sample(series, source, *at_ms, 1.0);
        }
    }

    /// Queues the actions that are due. `now_ms` is monotonic, `wall_ms` dates the samples, and `free` is
    /// the number of checks that may start.
    pub(crate) fn on_timeout(&mut self, now_ms: u64, wall_ms: i64, free: usize) {
        if self.config.finds() && !self.is_discovering && self.find_at_ms <= now_ms {
            self.is_discovering = true;
            self.actions.push_back(CheckAction::Find);
        }

        for MachineCheck { name, check } in self.schedule.take_due(now_ms, free) {
            let Some(target) = self.targets.get(&name) else { continue };
            let address = if target.address.is_empty() { &name } else { &target.address };
            let (address, name) = (address.clone(), name.clone());
            self.actions.push_back(CheckAction::Check(CheckJob { name, address, check }));
        }

        if self.info_at_ms <= now_ms {
            self.info_at_ms = now_ms + INFO_EVERY_MS;
            let described: Vec<Labels> = self.info_series().collect();
            for labels in described {
                self.push_sample(labels, SeriesSource::TargetInfo, wall_ms, 1.0);
            }
        }

        // All samples since the last call go to the writer as one command.
        if !self.samples.is_empty() {
            self.actions.push_back(CheckAction::Store(std::mem::take(&mut self.samples)));
        }
    }

    /// Returns the next action. Drain it after [`Self::on_timeout`].
    pub(crate) fn poll(&mut self) -> Option<CheckAction> {
        self.actions.pop_front()
    }

    /// When [`Self::on_timeout`] wants to be called at the latest, if ever.
    pub(crate) fn timeout_ms(&self) -> Option<u64> {
        let find = Some(self.find_at_ms).filter(|_| self.config.finds() && !self.is_discovering);
        let info = Some(self.info_at_ms).filter(|_| !self.targets.is_empty());
        [find, info, self.schedule.timeout_ms()].into_iter().flatten().min()
    }

    /// Makes discovery due at once.
    pub(crate) fn find_now(&mut self) {
        self.find_at_ms = 0;
    }

    /// Counts samples that could not be stored.
    pub(crate) fn lost(&mut self, samples: usize) {
        let samples = u64::try_from(samples).unwrap_or(u64::MAX);
        self.counts.samples_lost = self.counts.samples_lost.saturating_add(samples);
    }

    /// Returns the settings in use.
    pub(crate) fn config(&self) -> &HostChecksConfig {
        &self.config
    }

    /// Returns the counters and gauges for `/metrics`.
    pub(crate) fn counts(&self) -> LookoutCounts {
        let standings = self.schedule.standings();
        let down = standings
            .filter(|(name, check, status)| {
                *status == CheckStatus::Down || self.is_flapping(name, check)
            })
            .count();
        LookoutCounts {
            refused: self.schedule.refused(),
            passed_over: self.schedule.skipped_count(),
            targets: self.targets.values().filter(|target| !target.is_only_checks()).count() as u64,
            down: u64::try_from(down).unwrap_or(u64::MAX),
            ..self.counts
        }
    }

    /// Ends each failing check that is no longer wanted with a verdict of 0. Its alert would wait for a series that
    /// only disappears.
    fn clear_verdicts(&mut self, wanted: &BTreeSet<(String, HealthCheck)>, wall_ms: i64) {
        for (name, check, status) in self.schedule.standings() {
            let is_failing = matches!(status, CheckStatus::Failing(_) | CheckStatus::Down)
                || self.is_flapping(name, check);
            if is_failing && !wanted.contains(&(name.to_owned(), check.clone())) {
                let labels = labels(DOWN, &[("check", &check.to_string()), ("instance", name)]);
                self.live.remove(&labels);
                self.samples.push(RemoteSeries { labels, samples: vec![(wall_ms, 0.0)] });
            }
        }
    }

    fn is_flapping(&self, name: &str, check: &HealthCheck) -> bool {
        let key = MachineCheck { name: name.to_owned(), check: check.clone() };
        self.flaps.get(&key).is_some_and(FlapDetector::is_flapping)
    }

    fn info_series(&self) -> impl Iterator<Item = Labels> {
        let active = self.targets.values().filter(|target| target.retired_ms == 0);
        active.filter(|target| !target.is_only_checks()).map(info_labels)
    }

    fn push_sample(&mut self, labels: Labels, source: SeriesSource, at_ms: i64, value: f64) {
        self.live.entry(labels.clone()).or_insert(source);
        self.samples.push(RemoteSeries { labels, samples: vec![(at_ms, value)] });
    }
}

fn info_labels(target: &TargetRecord) -> Labels {
    let tags = target.tags.join(",");
    labels(
        "strobe_target_info",
        &[
            ("address", &target.address),
            ("group", &target.group),
            ("instance", &target.name),
            ("source", &target.source),
            ("tags", &tags),
        ],
    )
}

/// Makes a reason fit for a label, and for the one line of an alert's summary.
pub(super) fn reason_label(reason: &str) -> String {
    let reason = reason.split(" (os error ").next().unwrap_or(reason);
    reason.chars().filter(|letter| !letter.is_control()).take(REASON_CHARS_MAX).collect()
}

pub(super) fn labels(metric: &str, more: &[(&str, &str)]) -> Labels {
    // As in Prometheus, a label with an empty value is the same as no label.
    let present = more.iter().filter(|(_, value)| !value.is_empty());
    let named = [("__name__", metric), ("job", JOB)];
    let pairs = named.iter().chain(present);
    let mut pairs: Vec<(String, String)> =
        pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    pairs.sort();
    Labels::new(pairs)
}

/// Prometheus's marker: the series has ended.
const STALE: u64 = 0x7ff0_0000_0000_0002;
/// The `job` label of all series that this module writes.
pub(crate) const JOB: &str = "strobe-check";
/// How often `strobe_target_info` is written: well within a query's look-back.
const INFO_EVERY_MS: u64 = 30_000;
/// How the reason of a check begins that has succeeded, but proves little.
pub(super) const ONLY_REDIRECT: &str = "saw only a redirect";
const REASON_CHARS_MAX: usize = 300;
/// Proposals that may wait. Further machines are found again by the next run of discovery.
const ACTIONS_MAX: usize = 20_000;
pub(crate) const DOWN: &str = "strobe_check_down";
/// Is 1 while a check fails, or has a caveat. Its label `reason` says which.
pub(crate) const REASON: &str = "strobe_check_reason";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::HOST_KEYS;
    use strobe_cluster::kinds::targets::OPERATOR;
    use strobe_wire::settings::Settings;

    fn config(args: &[&str]) -> Result<HostChecksConfig, String> {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let settings =
            Settings::from_sources(HOST_KEYS, None, &|_| None, &args).map_err(|e| e.to_string())?;
        HostChecksConfig::of(&settings).map_err(|why| why.to_string())
    }

    fn target(name: &str) -> TargetRecord {
        TargetRecord { name: name.into(), address: "10.0.0.1".into(), ..TargetRecord::default() }
    }

    fn drain(host_checks: &mut HostChecks) -> Vec<CheckAction> {
        std::iter::from_fn(|| host_checks.poll()).collect()
    }

    #[test]
    fn by_default_nothing_is_sent_to_anybody() {
        let mut host_checks = HostChecks::new(config(&[]).unwrap(), 0);
        host_checks.on_timeout(1 << 40, 0, 9);
        assert_eq!((drain(&mut host_checks), host_checks.timeout_ms()), (vec![], None));
        // A machine that is only known is told about, and not spoken to.
        host_checks.set_targets(vec![target("a")], 0, 0);
        host_checks.on_timeout(2 << 40, 7, 9);
        let actions = drain(&mut host_checks);
        let [CheckAction::Store(series)] = actions.as_slice() else { panic!("{actions:?}") };
        assert_eq!((series.len(), series[0].samples.as_slice()), (1, [(7, 1.0)].as_slice()));
    }

    #[test]
    fn settings_say_what_is_wanted() {
        let good = config(&[
            "--discover-static",
            "web1, db1=10.0.0.7",
            "--discover-scan",
            "10.0.0.0/28",
            "--checks",
            "tcp:22, http:80/x",
        ])
        .unwrap();
        assert_eq!(
            good.named,
            [("web1".to_owned(), None), ("db1".to_owned(), Some("10.0.0.7".parse().unwrap()))]
        );
        assert_eq!((good.scan.unwrap().count(), good.checks.len()), (14, 2));
        for (args, wanted) in [
            (["--discover-static", "a b"], "invalid name"),
            (["--discover-static", "a=b"], "is not an address"),
            (["--discover-scan", "10.0.0.0/8"], "more than 65,536 addresses"),
            (["--discover-scan-ports", "0"], "is not a port"),
            (["--checks", "ping"], "invalid check"),
            (["--check-strikes", "0"], "1 to 100"),
            (["--check-interval", "1ms"], "1s to"),
            (["--discover-mdns-interface", "eth0"], "an IPv4 address"),
        ] {
            let why = config(&args).unwrap_err();
            assert!(why.contains(wanted), "{why}");
        }
    }

    #[test]
    fn what_is_found_is_proposed_once_and_an_operators_word_stands() {
        let mut host_checks = HostChecks::new(config(&["--discover-static", "a"]).unwrap(), 5);
        host_checks.on_timeout(5, 0, 9);
        host_checks.on_timeout(6, 0, 9);
        assert_eq!(drain(&mut host_checks), [CheckAction::Find]);
        let found = |name: &str, last: u8| {
            let address = Some([10, 0, 0, last].into());
            FoundMachine { name: name.to_owned(), address, port: 0 }
        };
        let source = |source: &str, target| TargetRecord { source: source.into(), ..target };
        host_checks.set_targets(
            vec![
                source(OPERATOR, target("a")),
                source("mdns", target("b")),
                source("mdns", target("c")),
            ],
            6,
            0,
        );
        host_checks.found("mdns", vec![found("a", 9), found("b", 1), found("c", 9), found("d", 4)]);
        host_checks.found("scan", vec![found("c", 8)]);
        host_checks.found_all(7);
        let wanted = [
            CheckAction::Propose(found("c", 9), "mdns"),
            CheckAction::Propose(found("d", 4), "mdns"),
        ];
        assert_eq!(drain(&mut host_checks), wanted);
        assert_eq!(host_checks.timeout_ms(), Some(6));
        host_checks.on_timeout(7, 0, 9);
        assert_eq!(drain(&mut host_checks).len(), 1, "what is known is told");
        host_checks.on_timeout(300_007, 0, 9);
        assert_eq!(drain(&mut host_checks)[0], CheckAction::Find);
    }

    #[test]
    fn the_verdict_of_a_dead_machine_outlasts_a_handover_and_ends_with_its_check() {
        for (is_handover, wanted) in [(true, None), (false, Some(0.0))] {
            let settings = config(&["--checks", "tcp:22", "--check-strikes", "1"]).unwrap();
            let mut host_checks = HostChecks::new(settings, 0);
            host_checks.set_targets(vec![target("a")], 0, 0);
            let job = CheckJob {
                name: "a".into(),
                address: String::new(),
                check: "tcp:22".parse().unwrap(),
            };
            host_checks.checked(&CheckOutcome {
                job,
                at_ms: 9,
                seconds: 0.5,
                result: Err("why".into()),
            });
            host_checks.samples.clear();

            match is_handover {
                true => host_checks.hand_over(0),
                false => host_checks.set_targets(Vec::new(), 0, 10),
            }
            let last =
                host_checks.samples.iter().rfind(|one| one.labels.value("__name__") == Some(DOWN));
            assert_eq!(last.map(|one| one.samples[0].1), wanted);
        }
    }

    #[test]
    fn checks_become_series_and_three_strikes_count() {
        let mut host_checks = HostChecks::new(config(&["--checks", "tcp:22"]).unwrap(), 0);
        let own = TargetRecord {
            checks: vec!["http:80/".into(), "from the future".into()],
            ..target("a")
        };
        let retired = TargetRecord { retired_ms: 1, ..target("b") };
        host_checks.set_targets(vec![own, retired], 0, 0);
        host_checks.on_timeout(30_000, 0, 9);
        let jobs: Vec<CheckJob> = drain(&mut host_checks)
            .into_iter()
            .filter_map(|act| if let CheckAction::Check(job) = act { Some(job) } else { None })
            .collect();
        let told: Vec<String> =
            jobs.iter().map(|job| format!("{} {}", job.name, job.check)).collect();
        assert_eq!(told, ["a tcp:22", "a http:80/"]);
        assert_eq!(jobs[0].address, "10.0.0.1");
        let (mut strikes, mut verdicts) = (Vec::new(), Vec::new());
        for good in [true, false, false, false, false, true] {
            let result = if good { Ok(()) } else { Err("why".to_owned()) };
            let job = jobs[0].clone();
            host_checks.checked(&CheckOutcome { job, at_ms: 9, seconds: 0.5, result });
            host_checks.on_timeout(0, 0, 0);
            let actions = drain(&mut host_checks);
            let [CheckAction::Store(series)] = actions.as_slice() else { panic!("{actions:?}") };
            strikes.push((series[0].samples[0].1, series[1].samples[0].1));
            verdicts.push(series.get(3).map(|down| down.samples[0].1));
            assert_eq!(series[2].samples, [(9, 0.5)]);
        }
        let wanted = [(1.0, 0.0), (0.0, 1.0), (0.0, 2.0), (0.0, 3.0), (0.0, 3.0), (1.0, 0.0)];
        assert_eq!(strikes, wanted);
        assert_eq!(verdicts, [Some(0.0), None, None, Some(1.0), Some(1.0), Some(0.0)]);
        // What nobody looks after any more ends at once.
        host_checks.set_targets(vec![TargetRecord { retired_ms: 7, ..target("a") }], 31_000, 11);
        host_checks.on_timeout(31_000, 11, 0);
        let actions = drain(&mut host_checks);
        let [CheckAction::Store(series)] = actions.as_slice() else { panic!("{actions:?}") };
        let ended = |one: &RemoteSeries| one.samples[0].1.to_bits() == STALE;
        assert!(series.len() == 5 && series.iter().all(ended), "{series:?}");
        assert_eq!((host_checks.counts().checked, host_checks.counts().failed), (6, 4));
    }
}
