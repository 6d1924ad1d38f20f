//! The CPU time and the memory of many rules over a fleet that is being sampled.
//!
//! Whole processes are measured, and what they use without rules is subtracted. A broker seals and merges
//! blocks in bursts as large as its rules' work, so an equal broker without rules runs in the same seconds.
//! Prometheus runs afterwards, first without rules, since it may need all cores.

use super::figures::{PROMETHEUS, STROBE, SystemFigures, side_by_side};
use super::fleet::{FleetFeed, HISTORY_MS};
use super::programs::{AlertingFiles, get, get_json, items, now_ms, sleep_ms};
use super::receiver::WebhookReceiver;
use super::rule_mix::RuleMix;
use crate::broker::BrokerProcess;
use crate::process::{anonymous_kib, whole_cpu_ns};
use crate::suite::cluster::site::{ClusterSite, signal};
use crate::suite::{BenchPaths, Measurement};
use crate::wait::wait_until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::io::{self, Error};

#[derive(Clone, Copy)]
pub(super) struct CostOptions {
    pub(super) rules: usize,
    pub(super) hosts: usize,
    pub(super) rounds: usize,
    pub(super) brokers: usize,
}

/// What both systems are measured with.
struct CostRun<'a> {
    bench: &'a BenchPaths,
    options: CostOptions,
    mix: RuleMix,
    receiver: WebhookReceiver,
}

/// Measures some processes together, from when it is made.
struct UsageMeter {
    pids: Vec<u32>,
    began_ms: i64,
    began_cpu_ns: u64,
}

#[derive(Clone, Copy)]
struct ProcessUsage {
    seconds: f64,
    cores: f64,
    memory_mib: f64,
}

/// What a system did while it was measured.
struct RuleWork {
    with_rules: ProcessUsage,
    without: ProcessUsage,
    evaluations: f64,
}

pub(super) fn measure(
    bench: &BenchPaths,
    options: CostOptions,
    with_peers: bool,
) -> io::Result<Measurement> {
    let run = CostRun {
        bench,
        options,
        mix: RuleMix::new(options.rules),
        receiver: WebhookReceiver::start(0)?,
    };
    let mut systems = vec![run.strobe()?];

    if with_peers {
        systems.push(run.prometheus()?);
        let ratio =
            |key| systems[0].value(key).zip(systems[1].value(key)).map_or(f64::NAN, |(a, b)| a / b);
        let (share, is_same) = (ratio("rule_ms"), (ratio("checksum") - 1.0).abs() < 1e-9);
        // The two costs can be compared only if the rules ran over the same data.
        if !is_same {
            return Err(Error::other("Strobe and prometheus have not stored the same samples"));
        }
        systems[0].add("percent_of_prometheus", "rules: % of prometheus' CPU", share * 100.0);
    }

    let name = match options.brokers {
        1 => "alerts-cost".to_owned(),
        brokers => format!("alerts-cost-{brokers}"),
    };
    Ok(side_by_side(&name, &systems, &["unhealthy"]))
}

impl CostRun<'_> {
    fn strobe(&self) -> io::Result<SystemFigures> {
        let CostOptions { rules, hosts, rounds, brokers } = self.options;
        let files = self.files(STROBE)?;
        let (site, twin) =
            (files.strobe(self.bench, brokers)?, self.files("twin")?.strobe(self.bench, brokers)?);
        let mut feeds = [
            FleetFeed::to_strobe(&site.brokers, hosts)?,
            FleetFeed::to_strobe(&twin.brokers, hosts)?,
        ];
        // Rules over windows that are not full yet would look too cheap.
        feeds.iter_mut().try_for_each(FleetFeed::catch_up)?;

        let ask = |target: &str| -> io::Result<Value> {
            let (path, query) = target.split_once('?').unwrap_or((target, ""));
            Ok(serde_json::from_str(&site.brokers[0].ask(path, query).map_err(Error::other)?)?)
        };
        let missed = || -> io::Result<f64> {
            let of_group =
                |it: &Value| Some(it["missed_rounds"].as_f64()? * items(&it["rules"]).len() as f64);
            let sum: Option<f64> =
                items(&ask("/api/strobe/v1/rules")?["groups"]).iter().map(of_group).sum();
            sum.ok_or_else(|| Error::other("the broker does not say how many rounds it has missed"))
        };
        let meter = |site: &ClusterSite| {
            UsageMeter::begin(site.brokers.iter().map(BrokerProcess::pid).collect())
        };

        // The first round reads whole windows, so it is measured apart from the later ones.
        let meters = [&site, &twin].map(meter);
        self.load_rules(&files, site.brokers[0].pid(), &ask)?;
        let [first, first_without] = meters.map(|meter| meter.usage());

        // The time is a whole number of intervals, so it holds that many rounds wherever it begins.
        let (missed_before, meters) = (missed()?, [&site, &twin].map(meter));
        (0..rounds).for_each(|_| sleep_ms(INTERVAL_MS));
        let [with_rules, without] = meters.map(|meter| meter.usage());
        let evaluations = (rules * rounds) as f64 - (missed()? - missed_before);

        let mut figures = self.figures(STROBE, &RuleWork { with_rules, without, evaluations });
        let first_s = (first.cores - first_without.cores) * first.seconds;
        figures.add("first_round_s", "loading the rules and their first round: CPU, s", first_s);
        self.add_checks(&mut figures, &feeds[0], &ask)?;
        Ok(figures)
    }

    fn prometheus(&self) -> io::Result<SystemFigures> {
        // The alertmanager's CPU is not counted, although a broker's includes that work.
        let files = self.files(PROMETHEUS)?;
        let alertmanagers = [files.alertmanager(&[])?];
        let prometheus = files.prometheus(&alertmanagers, None)?;
        let mut feed = FleetFeed::to_prometheus(prometheus.port, self.options.hosts);
        feed.catch_up()?;

        let ask = |target: &str| get_json(prometheus.port, target);
        let evaluated = || -> io::Result<f64> {
            let metrics = String::from_utf8_lossy(&get(prometheus.port, "/metrics")?).into_owned();
            let lines =
                metrics.lines().filter(|it| it.starts_with("prometheus_rule_evaluations_total"));
            Ok(lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
        };

        let meter = UsageMeter::begin(vec![prometheus.pid()]);
        sleep_ms(10_000);
        let without = meter.usage();
        self.load_rules(&files, prometheus.pid(), &ask)?;

        let (evaluated_before, meter) = (evaluated()?, UsageMeter::begin(vec![prometheus.pid()]));
        (0..self.options.rounds).for_each(|_| sleep_ms(INTERVAL_MS));
        let evaluations = evaluated()? - evaluated_before;

        let mut figures =
            self.figures(PROMETHEUS, &RuleWork { with_rules: meter.usage(), without, evaluations });
        self.add_checks(&mut figures, &feed, &ask)?;
        Ok(figures)
    }

    fn files(&self, name: &str) -> io::Result<AlertingFiles> {
        let dir = self.bench.scratch(name).map_err(Error::other)?;
        AlertingFiles::new(dir, json!({ "group_by": ["alertname"] }), &self.receiver.url())
    }

    /// Has a process read the rules, and waits until each was evaluated once.
    fn load_rules(
        &self,
        files: &AlertingFiles,
        pid: u32,
        ask: &dyn Fn(&str) -> io::Result<Value>,
    ) -> io::Result<()> {
        files.write_rules(&self.mix.groups)?;
        signal(pid, Signal::SIGHUP).map_err(Error::other)?;
        wait_until("all rules were evaluated", || {
            sleep_ms(1000);
            let answer = ask("/api/v1/rules").unwrap_or_default();
            rules_in(&answer).filter(|rule| rule["health"] != "unknown").count()
                == self.options.rules
        })
    }

    fn figures(&self, system: &'static str, work: &RuleWork) -> SystemFigures {
        let RuleWork { with_rules, without, evaluations } = *work;
        let mut figures = SystemFigures::new(system);
        figures.count("hosts", "hosts, sampled each second", self.options.hosts);
        figures.count("rules", "rules, every 15 s", self.options.rules);
        figures.count(
            "expressions",
            "expressions that differ in more than a threshold",
            self.mix.expressions,
        );
        figures.count("metrics", "metrics in them", self.mix.metrics);
        figures.count("with_window", "rules with a window", self.mix.with_window);

        // A system that falls behind skips rounds, so the cost is taken of those that it did.
        let due_per_second = self.options.rules as f64 * 1000.0 / INTERVAL_MS as f64;
        let rule_s = (with_rules.cores - without.cores) * with_rules.seconds / evaluations;
        let done = evaluations / (due_per_second * with_rules.seconds);
        figures.add("done_percent", "evaluations done, % of those due", (done * 100.0).round());
        figures.add("rule_ms", "CPU a rule and round, ms", rule_s * 1000.0);
        figures.add(
            "rules_core_percent",
            "rules, if all are done: % of a core",
            rule_s * due_per_second * 100.0,
        );

        for (key, usage) in [("with", with_rules), ("without", without)] {
            figures.add(
                &format!("{key}_core_percent"),
                format!("in all, {key} rules: % of a core"),
                usage.cores * 100.0,
            );
            figures.add(
                &format!("{key}_mib"),
                format!("in all, {key} rules: anonymous memory, MiB"),
                usage.memory_mib,
            );
        }
        figures
    }

    /// Adds what shows that the rules had their work to do.
    fn add_checks(
        &self,
        figures: &mut SystemFigures,
        feed: &FleetFeed,
        ask: &dyn Fn(&str) -> io::Result<Value>,
    ) -> io::Result<()> {
        let answer = ask("/api/v1/rules")?;
        figures.count(
            "unhealthy",
            "rules that fail",
            rules_in(&answer).filter(|it| it["health"] != "ok").count(),
        );
        figures.count(
            "alerts",
            "alerts at the end",
            rules_in(&answer).map(|it| items(&it["alerts"]).len()).sum(),
        );

        let number = |query: &str| -> io::Result<f64> {
            let answer = ask(&format!("/api/v1/query?query={query}"))?;
            answer["data"]["result"][0]["value"][1]
                .as_str()
                .unwrap_or("0")
                .parse()
                .map_err(Error::other)
        };
        let samples = number("sum(count_over_time(node_load1[5m]))")? / self.options.hosts as f64;
        figures.add("window_samples", "samples in a window of 5 minutes at the end", samples);

        // The systems are fed at different times, so the sum is taken relative to each feed's start.
        let at_s = (feed.origin_ms + HISTORY_MS) / 1000;
        let checksum = number(&format!("sum(increase(http_requests_total[5m]))&time={at_s}"))?;
        figures.add("checksum", "a sum over the first 5 minutes, to compare the data", checksum);
        Ok(())
    }
}

impl UsageMeter {
    fn begin(pids: Vec<u32>) -> Self {
        let began_cpu_ns = pids.iter().copied().filter_map(whole_cpu_ns).sum();
        Self { pids, began_ms: now_ms(), began_cpu_ns }
    }

    fn usage(&self) -> ProcessUsage {
        let sum =
            |read: fn(u32) -> Option<u64>| self.pids.iter().copied().filter_map(read).sum::<u64>();
        let seconds = (now_ms() - self.began_ms) as f64 / 1000.0;
        let cores = sum(whole_cpu_ns).saturating_sub(self.began_cpu_ns) as f64 / 1e9 / seconds;
        ProcessUsage { seconds, cores, memory_mib: sum(anonymous_kib) as f64 / 1024.0 }
    }
}

fn rules_in(answer: &Value) -> impl Iterator<Item = &Value> {
    items(&answer["data"]["groups"]).iter().flat_map(|group| items(&group["rules"]))
}

const INTERVAL_MS: i64 = 15_000;
