//! What a cluster's dashboard asks, and how the answers are checked.

use super::workload::{ChurnCluster, DAY_MS, HOUR_MS, MINUTE_MS};
use crate::http::url_encode;
use crate::suite::dashboards::answers;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{self, Error};

pub(super) struct DashboardRequest {
    pub(super) name: &'static str,
    pub(super) kind: RequestKind,
    pub(super) path: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    Panel,
    Variable,
}

impl DashboardRequest {
    /// Fails unless both answers are equal.
    pub(super) fn compare(&self, strobe: &[u8], prometheus: &[u8]) -> io::Result<()> {
        if self.kind == RequestKind::Panel {
            return answers::compare(strobe, prometheus);
        }
        match items(strobe)?.symmetric_difference(&items(prometheus)?).next() {
            Some(item) => {
                Err(Error::other(format!("only one of Strobe and Prometheus lists {item}")))
            }
            None => Ok(()),
        }
    }
}

pub(super) fn panels(cluster: &ChurnCluster) -> Vec<DashboardRequest> {
    let end_ms = cluster.time_ms.end;
    let panel = |name, start_ms: i64, step_ms: i64, query: &str| {
        let [start, end, step] = [start_ms, end_ms, step_ms].map(|ms| ms / 1000);
        let query = url_encode(query);
        let path = format!(
            "/api/v1/query_range?query={query}&start={start}&end={end}&step={step}&nocache=1"
        );
        DashboardRequest { name, kind: RequestKind::Panel, path }
    };
    let of_pods = |name, query: &str| panel(name, cluster.pods_from_ms, 10 * MINUTE_MS, query);
    let cpu = "rate(container_cpu_usage_seconds_total[5m])";
    let memory = "container_memory_working_set_bytes";

    vec![
        of_pods("pods", "count(kube_pod_info)"),
        of_pods("CPU by namespace", &format!("sum by (namespace) ({cpu})")),
        of_pods("mean memory by node", &format!("avg by (instance) ({memory})")),
        of_pods("topk", &format!("topk(5, {memory})")),
        of_pods("filtered count", &format!("count({memory} > 1e9)")),
        of_pods(
            "group_left join",
            &format!(
                "sum by (created_by_name) ({cpu} * on (pod) group_left (created_by_name) kube_pod_info)"
            ),
        ),
        of_pods(
            "error ratio",
            r#"sum(rate(http_requests_total{code="500"}[5m])) / sum(rate(http_requests_total[5m]))"#,
        ),
        of_pods("one pod", &format!(r#"max_over_time({memory}{{pod="service-1-101"}}[10m])"#)),
        of_pods("downtime", r#"sum(sum_over_time((up{job="kubelet"} == bool 0)[1d:1m]))"#),
        panel("every pod, 6 hours", end_ms - 6 * HOUR_MS, MINUTE_MS, cpu),
        panel(
            "CPU by node, a day",
            end_ms - DAY_MS,
            2 * MINUTE_MS,
            &format!("sum by (instance) ({cpu})"),
        ),
        panel(
            "CronJob runs",
            cluster.time_ms.start,
            2 * HOUR_MS,
            "count by (cronjob) (max_over_time(kube_job_status_active[2h]))",
        ),
    ]
}

pub(super) fn variables(cluster: &ChurnCluster) -> Vec<DashboardRequest> {
    let variable = |name, route: &str, selector: &str, time_ms: [i64; 2]| {
        let [start, end] = time_ms.map(|ms| ms / 1000);
        let filter = if selector.is_empty() {
            String::new()
        } else {
            format!("&match[]={}", url_encode(selector))
        };
        let path = format!("/api/v1/{route}?start={start}&end={end}{filter}");
        DashboardRequest { name, kind: RequestKind::Variable, path }
    };
    let pod_time = [cluster.pods_from_ms, cluster.time_ms.end];
    let all_time = [cluster.time_ms.start, cluster.time_ms.end];
    let middle_ms = cluster.pods_from_ms.midpoint(cluster.time_ms.end);

    vec![
        variable("label names", "labels", "", pod_time),
        variable("metric names", "label/__name__/values", "", pod_time),
        variable("namespaces", "label/namespace/values", "kube_pod_info", pod_time),
        variable("nodes", "label/instance/values", r#"up{job="kubelet"}"#, pod_time),
        variable("all pod names", "label/pod/values", "", all_time),
        variable(
            "pods of a namespace",
            "label/pod/values",
            r#"kube_pod_info{namespace="team-1"}"#,
            pod_time,
        ),
        variable("CronJobs", "label/cronjob/values", "kube_job_status_active", all_time),
        variable("series of an hour", "series", "kube_pod_info", [middle_ms, middle_ms + HOUR_MS]),
    ]
}

fn items(body: &[u8]) -> io::Result<BTreeSet<String>> {
    let answer: Value = serde_json::from_slice(body)?;
    let items = answer["data"].as_array().filter(|items| !items.is_empty());
    Ok(items.ok_or_else(|| Error::other("a list is empty"))?.iter().map(Value::to_string).collect())
}
