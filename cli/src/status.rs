//! `strobe status`: whether Strobe runs, what is arriving, and what is wrong.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::{cell, items};
use crate::error::CliError;
use crate::output::print;
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::ExitCode;
use strobe_broker::api::moment;

struct StatusSurvey<'a> {
    to: &'a BrokerTarget,
    problems: BTreeSet<String>,
}

pub(crate) fn run(to: &BrokerTarget) -> Result<ExitCode, CliError> {
    let mut survey = StatusSurvey { to, problems: BTreeSet::new() };
    let cluster = survey.get("/api/strobe/v1/cluster", "")?;
    let members = || items(&cluster["members"]).iter();
    let running = members().filter(|member| member["vitals"].is_object()).count();
    print(&format!("Brokers  {running} of {} responding", members().count()));

    for member in members().filter(|member| !member["vitals"].is_object() && member["down"] != true)
    {
        survey
            .problems
            .insert(format!("the broker at {} does not respond", cell(&member["address"])));
    }

    let [fresh, late, lost] = ["fresh", "late", "lost"]
        .map(|state| members().filter_map(|member| member["hosts"][state].as_u64()).sum::<u64>());
    print(&format!("Hosts    {fresh} sending, {late} late, {lost} lost"));
    if lost > 0 {
        survey.problems.insert(format!("lost hosts: {lost}; see `strobe hosts`"));
    }

    raw_samples(&cluster).inspect(|text| print(&format!("History  {text}")));
    last_saved(&cluster).inspect(|text| print(&format!("Saved    {text}")));
    survey.targets().inspect(|text| print(&format!("Targets  {text}")));

    survey.check_agents();

    // One part that fails must not hide the others.
    for (title, part) in [("Logs", survey.logs()), ("Alerts", survey.alerts())] {
        print(&format!("{title:8} {}", part.as_deref().unwrap_or("unknown")));
        survey.problems.extend(part.err().map(|why| why.to_string()));
    }
    for finding in items(&cluster["findings"]) {
        // The list of targets has these too.
        if finding["code"] == "discovery-failing" {
            continue;
        }
        if finding["kind"] == "bad" {
            survey.problems.insert(cell(&finding["why"]));
        } else {
            print(&format!("Note     {}", cell(&finding["why"])));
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
fn raw_samples(cluster: &Value) -> Option<String> {
    let reaches = || items(&cluster["members"]).iter().map(|member| &member["raw_samples"]);
    let expired = reaches().filter(|reach| reach["has_expired"] == true);

    // A query reads raw samples only where every broker has them.
    let (from_ms, before) = match expired.filter_map(|reach| reach["from_ms"].as_i64()).max() {
        Some(from_ms) => (from_ms, "rollups before"),
        None => {
            (reaches().filter_map(|reach| reach["from_ms"].as_i64()).min()?, "none have expired")
        }
    };
    let days = cluster["now_ms"].as_i64()?.saturating_sub(from_ms).max(0) as f64 / DAY_MS;
    Some(format!("raw samples since {} ({days:.1} days); {before}", moment(from_ms)))
}

/// Says how old the last snapshot and the last backup are, for the broker with the oldest.
fn last_saved(cluster: &Value) -> Option<String> {
    let now_ms = cluster["now_ms"].as_i64()?;

    // A broker of an earlier version has no such fields.
    let is_known =
        |member: &&Value| member["vitals"].is_object() && member.get("backup_ms").is_some();
    let brokers: Vec<&Value> = items(&cluster["members"]).iter().filter(is_known).collect();
    let describe = |field: &str, what: &str| {
        let times: Vec<i64> = brokers.iter().filter_map(|member| member[field].as_i64()).collect();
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
            describe("snapshot_ms", "archive snapshot"),
            describe("backup_ms", "backup")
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

    /// Returns `None` if nothing is scraped, as by a broker of a version without the route.
    fn targets(&mut self) -> Option<String> {
        let list = self
            .get("/api/strobe/v1/targets", "limit=0")
            .ok()
            .filter(|it| it["is_configured"] == true)?;
        let pools = list["pools"].as_object()?;
        let [up, down, unknown, incomplete] = ["up", "down", "unknown", "incomplete"]
            .map(|state| pools.values().filter_map(|pool| pool[state].as_u64()).sum::<u64>());
        for (count, what) in [(down, "that are down"), (incomplete, "with dropped samples")] {
            self.problems.extend(
                (count > 0).then(|| format!("targets {what}: {count}; see `strobe targets`")),
            );
        }
        self.problems.extend(items(&list["problems"]).iter().map(cell));
        Some(format!("{up} up, {down} down, {unknown} unknown"))
    }

    /// A broker that cannot answer is reported by the other parts.
    fn check_agents(&mut self) {
        for [query, what, advice] in AGENT_PROBLEMS {
            let answer = self.get("/api/v1/query", &format!("query={}", percent_encode(query)));
            let answer = answer.unwrap_or_default();
            let hosts = items(&answer["data"]["result"]);
            if let Some(first) = hosts.first() {
                let (count, first) = (hosts.len(), cell(&first["metric"]["instance"]));
                self.problems.insert(format!("{what}: {count}, such as {first}; {advice}"));
            }
        }
    }

    fn alerts(&mut self) -> Result<String, CliError> {
        let alerts = self.get("/api/strobe/v1/alerts", "")?;
        let advice =
            if alerts["has_routing"] == false { "; no notifications are set up" } else { "" };
        Ok(format!("{} firing{advice}", alerts["counts"]["firing"]))
    }

    fn number(&mut self, path: &str, query: &str) -> Result<String, CliError> {
        let answer = self.get(path, &format!("query={}", percent_encode(query)))?;
        Ok(answer["data"]["result"][0]["value"][1].as_str().unwrap_or("0").to_owned())
    }

    fn get(&mut self, path: &str, query: &str) -> Result<Value, CliError> {
        let answer: Value = serde_json::from_str(&call(self.to, "GET", path, query)?)
            .map_err(CliError::MalformedAnswer)?;

        // These are findings too, which know whether somebody has to act.
        let is_finding = |text: &String| {
            text.contains("was restored from an earlier state") || text.contains("size_max has cut")
        };
        self.problems
            .extend(items(&answer["warnings"]).iter().map(cell).filter(|it| !is_finding(it)));
        Ok(answer)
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
