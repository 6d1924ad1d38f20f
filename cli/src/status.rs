//! `strobe status`: whether Strobe runs, what is arriving, and what is wrong.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::{BrokerRequest, parse_answer};
use crate::error::CliError;
use crate::output::print;
use crate::query_answer::{ApiAnswer, QueryResult};
use std::collections::BTreeSet;
use std::process::ExitCode;
use strobe_broker::answers::{
    AlertPage, BrokerOverview, ClusterOverview, HostSummary, ListedFinding, ListedPool,
    MemberOverview, RawSampleReach, SavedTimes, SingleBrokerOverview, SingleMember, TargetList,
};
use strobe_broker::api::moment;

struct StatusSurvey<'a> {
    to: &'a BrokerTarget,
    problems: BTreeSet<String>,
}

/// What a cluster and a single broker both report.
struct ClusterSummary {
    now_ms: i64,
    brokers: Vec<BrokerSummary>,
    findings: Vec<ListedFinding>,
}

struct BrokerSummary {
    address: String,
    is_responding: bool,
    is_down: bool,
    hosts: HostSummary,
    raw_samples: Option<RawSampleReach>,
    saved: SavedTimes,
}

impl ClusterSummary {
    fn of(overview: BrokerOverview) -> Self {
        match overview {
            BrokerOverview::Cluster(ClusterOverview { now_ms, members, findings, .. }) => {
                let summary = |MemberOverview {
                                   status, vitals, hosts, raw_samples, saved, ..
                               }| BrokerSummary {
                    address: status.address,
                    is_responding: vitals.is_some(),
                    is_down: status.down,
                    hosts,
                    raw_samples,
                    saved,
                };
                Self { now_ms, brokers: members.into_iter().map(summary).collect(), findings }
            }
            BrokerOverview::Single(SingleBrokerOverview { now_ms, members, findings, .. }) => {
                let summary =
                    |SingleMember { address, hosts, raw_samples, saved, .. }| BrokerSummary {
                        address,
                        is_responding: true,
                        is_down: false,
                        hosts,
                        raw_samples,
                        saved,
                    };
                Self { now_ms, brokers: members.into_iter().map(summary).collect(), findings }
            }
        }
    }
}

pub(crate) fn run(to: &BrokerTarget) -> Result<ExitCode, CliError> {
    let mut survey = StatusSurvey { to, problems: BTreeSet::new() };
    let ClusterSummary { now_ms, brokers, findings } =
        ClusterSummary::of(BrokerRequest::to("cluster").get(to)?);

    let running = brokers.iter().filter(|broker| broker.is_responding).count();
    print(&format!("Brokers  {running} of {} responding", brokers.len()));
    for broker in brokers.iter().filter(|broker| !broker.is_responding && !broker.is_down) {
        survey.problems.insert(format!("the broker at {} does not respond", broker.address));
    }

    let total = |count: fn(&HostSummary) -> u64| {
        brokers.iter().map(|broker| count(&broker.hosts)).sum::<u64>()
    };
    let [fresh, late, lost] =
        [total(|hosts| hosts.fresh), total(|hosts| hosts.late), total(|hosts| hosts.lost)];
    print(&format!("Hosts    {fresh} sending, {late} late, {lost} lost"));
    if lost > 0 {
        survey.problems.insert(format!("lost hosts: {lost}; see `strobe hosts`"));
    }

    raw_samples(&brokers, now_ms).inspect(|text| print(&format!("History  {text}")));
    last_saved(&brokers, now_ms).inspect(|text| print(&format!("Saved    {text}")));
    survey.targets().inspect(|text| print(&format!("Targets  {text}")));

    survey.check_agents();

    // One part that fails must not hide the others.
    for (title, part) in [("Logs", survey.logs()), ("Alerts", survey.alerts())] {
        print(&format!("{title:8} {}", part.as_deref().unwrap_or("unknown")));
        survey.problems.extend(part.err().map(|why| why.to_string()));
    }
    for finding in findings {
        // The list of targets has these too.
        if finding.code == "discovery-failing" {
            continue;
        }
        if finding.kind == "bad" {
            survey.problems.insert(finding.why);
        } else {
            print(&format!("Note     {}", finding.why));
        }
    }

    // A finding repeats a query's warning, with advice.
    let is_repeated = |text: &String| {
        survey.problems.iter().any(|other| other != text && other.starts_with(text))
    };
    for problem in survey.problems.iter().filter(|text| !is_repeated(text)) {
        print(&format!("Problem  {problem}"));
    }
    Ok(if survey.problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Says how far back queries are exact. Returns `None` until a broker has sealed samples.
fn raw_samples(brokers: &[BrokerSummary], now_ms: i64) -> Option<String> {
    let reaches = || brokers.iter().filter_map(|broker| broker.raw_samples);
    let expired = reaches().filter(|reach| reach.has_expired);

    // A query reads raw samples only where every broker has them.
    let (from_ms, before) = match expired.map(|reach| reach.from_ms).max() {
        Some(from_ms) => (from_ms, "rollups before"),
        None => (reaches().map(|reach| reach.from_ms).min()?, "none have expired"),
    };
    let days = now_ms.saturating_sub(from_ms).max(0) as f64 / DAY_MS;
    Some(format!("raw samples since {} ({days:.1} days); {before}", moment(from_ms)))
}

/// Says how old the last snapshot and the last backup are, for the broker with the oldest.
fn last_saved(brokers: &[BrokerSummary], now_ms: i64) -> Option<String> {
    let brokers: Vec<_> = brokers.iter().filter(|broker| broker.is_responding).collect();
    let describe = |time_ms: fn(&SavedTimes) -> Option<i64>, what: &str| {
        let times: Vec<i64> = brokers.iter().filter_map(|broker| time_ms(&broker.saved)).collect();
        let Some(oldest_ms) = times.iter().min() else { return format!("no {what}") };
        let age = rough_age(now_ms - oldest_ms);
        match brokers.len() - times.len() {
            0 => format!("last {what} {age} ago"),
            lacking => {
                format!("last {what} {age} ago, but none of {lacking} of {} brokers", brokers.len())
            }
        }
    };
    (!brokers.is_empty()).then(|| {
        format!(
            "{}; {}",
            describe(|saved| saved.snapshot_ms, "archive snapshot"),
            describe(|saved| saved.backup_ms, "backup")
        )
    })
}

fn rough_age(age_ms: i64) -> String {
    match age_ms.max(0) / 1000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

impl StatusSurvey<'_> {
    fn logs(&mut self) -> Result<String, CliError> {
        for [query, what] in LOG_PROBLEMS {
            let count = self.number("/api/v1/query", query)?;
            if count != "0" {
                self.problems.insert(format!("{what}: {count}; see `strobe logs sources --fleet`"));
            }
        }
        let lines =
            self.number("/loki/api/v1/query", r#"sum(count_over_time({service_name=~".+"}[1m]))"#)?;
        Ok(format!("lines in the last minute: {lines}"))
    }

    /// Returns `None` if nothing is scraped.
    fn targets(&mut self) -> Option<String> {
        let list: TargetList = BrokerRequest::to("targets").with("limit", [0]).get(self.to).ok()?;
        if !list.is_configured {
            return None;
        }
        let total = |count: fn(&ListedPool) -> usize| list.pools.values().map(count).sum::<usize>();
        let [up, down, unknown] =
            [total(|pool| pool.up), total(|pool| pool.down), total(|pool| pool.unknown)];
        let incomplete = total(|pool| pool.incomplete);
        for (count, what) in [(down, "that are down"), (incomplete, "with dropped samples")] {
            self.problems.extend(
                (count > 0).then(|| format!("targets {what}: {count}; see `strobe targets`")),
            );
        }
        self.problems.extend(list.problems);
        Some(format!("{up} up, {down} down, {unknown} unknown"))
    }

    /// A broker that cannot answer is reported by the other parts.
    fn check_agents(&mut self) {
        for [query, what, advice] in AGENT_PROBLEMS {
            let Ok(hosts) = self.query("/api/v1/query", query) else { continue };
            if let Some(first) = hosts.series().first() {
                let (count, first) = (hosts.series().len(), first.label("instance"));
                self.problems.insert(format!("{what}: {count}, such as {first}; {advice}"));
            }
        }
    }

    fn alerts(&mut self) -> Result<String, CliError> {
        let alerts: AlertPage = BrokerRequest::to("alerts").get(self.to)?;
        self.problems.extend(alerts.warnings);
        let advice = if alerts.has_routing { "" } else { "; no notifications are set up" };
        Ok(format!("{} firing{advice}", alerts.counts.firing))
    }

    fn number(&mut self, path: &str, query: &str) -> Result<String, CliError> {
        Ok(self.query(path, query)?.total().to_owned())
    }

    fn query(&mut self, path: &str, query: &str) -> Result<QueryResult, CliError> {
        let query = format!("query={}", percent_encode(query));
        let ApiAnswer { data, warnings } = parse_answer(&call(self.to, "GET", path, &query)?)?;

        // These are findings too, which know whether somebody has to act. Prometheus' API has only their text.
        let is_finding = |text: &String| {
            text.contains("was restored from an earlier state") || text.contains("size_max has cut")
        };
        self.problems.extend(warnings.into_iter().filter(|it| !is_finding(it)));
        Ok(data)
    }
}

const DAY_MS: f64 = 86_400_000.0;
/// A scraped cAdvisor has another `instance` than the host's agent, but a container's `id` is the same. Those of
/// other groups repeat from host to host, and have no `name` in cAdvisor.
const AGENT_PROBLEMS: [[&str; 3]; 3] = [
    [
        r#"group by (instance) (container_memory_usage_bytes and on (instance, job) strobe_containers
            and on (id) (container_memory_usage_bytes{name!=""} unless on (instance, job) strobe_containers))"#,
        "hosts whose containers also come from cAdvisor, which doubles sums",
        "stop scraping it, or run their agents with --no-collector.container",
    ],
    [
        "strobe_containers_unnamed > 0",
        "hosts whose agent cannot read the names of containers",
        "it usually lacks CAP_DAC_READ_SEARCH; `strobe-agent doctor` there says why",
    ],
    [
        "group by (instance) (strobe_collector_stuck_seconds > 0)",
        "hosts with a stuck collector",
        "query strobe_collector_stuck_seconds, and see CollectorStuck in docs/runbooks.md",
    ],
];
const LOG_PROBLEMS: [[&str; 2]; 3] = [
    [
        r#"count(strobe_log_input_sources{input="files"} == 0)"#,
        "hosts whose log globs match no file",
    ],
    [
        "count(max_over_time(strobe_log_uplink_up[30s]) == 0 and strobe_log_uplink_up offset 30s)",
        "hosts that cannot deliver their logs",
    ],
    ["sum(strobe_log_input_skipped_sources)", "skipped log sources"],
];
