//! `/api/strobe/v1/bursts`: the bursts that flight recorders sent, newest first.
//!
//! ```text
//! ?host=INSTANCE&start=…&end=…      all optional; the last day of all hosts
//! [{"instance":"a","at_ms":…,"reason":"cpu_pressure","from_ms":…,"to_ms":…,
//!   "processes":[{"pid":"7","comm":"x","cpus":0.97},…],"cgroups":[{"cgroup":"/y","cpus":1.2},…]},…]
//! ```
//!
//! The samples themselves are series (`strobe_burst_…`): ask for them from `from_ms` to `to_ms`, as in
//! `strobe_burst_procs_running{instance="a"}[70s]` at `to_ms`.

use crate::routes::store_handler::QueryCall;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::{response, time};
use strobe_promql::QueryError;
use strobe_store::{LabelMatcher, MatchOp, PageDepth, ScanBuffers, TimeRange};
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::Labels;

/// A burst of high-resolution samples from a host's flight recorder.
#[derive(Default, Serialize, JsonSchema)]
pub(super) struct ListedBurst {
    instance: String,
    at_ms: i64,
    #[serde(flatten)]
    #[schemars(required)]
    trigger: Option<BurstTrigger>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to_ms: Option<i64>,
    /// The busiest first.
    processes: Vec<BurstProcess>,
    cgroups: Vec<BurstCgroup>,
}

#[derive(Serialize, JsonSchema)]
struct BurstTrigger {
    reason: String,
    from_ms: i64,
}

#[derive(Serialize, JsonSchema)]
struct BurstProcess {
    pid: String,
    comm: String,
    cpus: f64,
}

#[derive(Serialize, JsonSchema)]
struct BurstCgroup {
    cgroup: String,
    cpus: f64,
}

/// The path at which bursts are listed.
pub const PATH: &str = "/api/strobe/v1/bursts";

pub(crate) const PARAMS: &[RouteParam] = &[
    RouteParam::text("host", "An instance name. Default: all hosts."),
    RouteParam::text("start", "Unix seconds or RFC 3339. Default: a day before `end`."),
    RouteParam::text("end", "Unix seconds or RFC 3339. Default: now."),
];

pub(crate) fn list(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    let QueryCall { query, form, .. } = call;
    let end_ms = time::optional_time(form, "end")?.unwrap_or(query.now_ms);
    let start_ms = time::optional_time(form, "start")?.unwrap_or(end_ms - DAY_MS);
    let matcher = |name: &str, op, value: &str| {
        let (name, value) = (name.to_owned(), value.to_owned());
        LabelMatcher { name, op, value }
    };
    let mut matchers = vec![matcher("__name__", MatchOp::Regex, NAMES)];
    if let Some(host) = form.optional("host") {
        matchers.push(matcher("instance", MatchOp::Equal, host));
    }
    let matchers = query.engine.scope().narrow(&matchers);
    let range = TimeRange { start_ms, end_ms };

    // A burst is described by several series, whose samples share its time and instance.
    let mut found: BTreeMap<(i64, String), ListedBurst> = BTreeMap::new();
    let limits = query.limits.store();
    let depth = PageDepth::Samples(None);
    let store =
        query.engine.store_with_peers(&matchers, range, depth, query.limits, query.deadline)?;
    let mut scratch = ScanBuffers::new(&limits);
    for part in store.select(&matchers, range, &limits).map_err(QueryError::from)? {
        let visit = &mut |labels: &Labels, times: &[i64], values: &[f64]| {
            for (time, value) in times.iter().zip(values) {
                let instance = labels.value("instance").unwrap_or_default().to_owned();
                let burst = found.entry((*time, instance)).or_default();
                add_sample(burst, labels, *time, *value);
            }
            Ok(())
        };
        store.scan(&part, range, &mut scratch, visit).map_err(QueryError::from)?;
    }

    // The map is ordered by time. An entry without a reason lacks its start too, and cannot be shown.
    let list = found.into_iter().rev().filter(|(_, burst)| burst.trigger.is_some());
    let list: Vec<ListedBurst> = list
        .take(BURSTS_MAX)
        .map(|((at_ms, instance), mut burst)| {
            sort_by_cpu(&mut burst);
            ListedBurst { instance, at_ms, ..burst }
        })
        .collect();
    Ok(response::serialized(&list))
}

/// Adds to a burst what one of its samples says.
fn add_sample(burst: &mut ListedBurst, labels: &Labels, time_ms: i64, value: f64) {
    let label = |name| labels.value(name).unwrap_or_default().to_owned();
    match labels.value("__name__").unwrap_or_default() {
        "strobe_burst_before_seconds" => {
            let from_ms = time_ms.saturating_sub(ms(value));
            burst.trigger = Some(BurstTrigger { reason: label("reason"), from_ms });
        }
        "strobe_burst_after_seconds" => burst.to_ms = Some(time_ms.saturating_add(ms(value))),
        "strobe_burst_process_cpu_ratio" => {
            burst.processes.push(BurstProcess {
                pid: label("pid"),
                comm: label("comm"),
                cpus: value,
            });
        }
        _ => burst.cgroups.push(BurstCgroup { cgroup: label("cgroup"), cpus: value }),
    }
}

fn sort_by_cpu(burst: &mut ListedBurst) {
    burst.processes.sort_by(|a, b| b.cpus.total_cmp(&a.cpus));
    burst.cgroups.sort_by(|a, b| b.cpus.total_cmp(&a.cpus));
}

#[expect(clippy::cast_possible_truncation, reason = "a cast of a float saturates")]
fn ms(seconds: f64) -> i64 {
    (seconds * 1000.0).round() as i64
}

const NAMES: &str =
    "strobe_burst_(before_seconds|after_seconds|process_cpu_ratio|cgroup_cpu_ratio)";
const BURSTS_MAX: usize = 1000;
const DAY_MS: i64 = 86_400_000;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn samples_of_one_moment_are_one_burst() {
        let mut burst = ListedBurst::default();
        let mut say = |name: &str, labels: &[(&str, &str)], value| {
            let mut pairs = labels.to_vec();
            pairs.push(("__name__", name));
            add_sample(&mut burst, &Labels::of(&pairs), 100_000, value);
        };
        say("strobe_burst_before_seconds", &[("reason", "signal")], 59.5);
        say("strobe_burst_after_seconds", &[("reason", "signal")], 10.0);
        say("strobe_burst_process_cpu_ratio", &[("pid", "7"), ("comm", "a")], 0.25);
        say("strobe_burst_process_cpu_ratio", &[("pid", "8"), ("comm", "b")], 0.5);
        sort_by_cpu(&mut burst);
        let wanted = json!({
            "instance": "", "at_ms": 0, "reason": "signal", "from_ms": 40_500, "to_ms": 110_000, "cgroups": [],
            "processes": [
                { "pid": "8", "comm": "b", "cpus": 0.5 }, { "pid": "7", "comm": "a", "cpus": 0.25 },
            ],
        });
        assert_eq!(json!(burst), wanted);
    }
}
