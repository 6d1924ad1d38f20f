//! The states of pods and jobs, and their series under kube-state-metrics' names.

use super::json_fields::{find, items, text};
use serde_json::Value;
use std::fmt::{Display, Write};

/// What a watch keeps of an object besides its targets.
#[derive(PartialEq, Eq, Debug)]
pub enum ObjectState {
    Pod(PodState),
    Job(JobState),
    /// The `spec` of a ServiceMonitor, PodMonitor or PrometheusRule, as JSON.
    Definition(Box<str>),
}

#[derive(PartialEq, Eq, Debug)]
pub struct PodState {
    pub created_s: Option<i64>,
    deleted_s: Option<i64>,
    /// The values of [`INFO_LABELS`].
    info: [Box<str>; INFO_LABELS.len()],
    phase: Box<str>,
    reason: Box<str>,
    /// The status of its condition `Ready`, if it has that.
    ready: Option<Box<str>>,
    is_unschedulable: bool,
    containers: Box<[ContainerState]>,
}

#[derive(PartialEq, Eq, Debug)]
struct ContainerState {
    name: Box<str>,
    is_init: bool,
    is_ready: bool,
    restarts: u64,
    waiting_reason: Option<Box<str>>,
    terminated_reason: Option<Box<str>>,
    last_terminated_reason: Option<Box<str>>,
    last_exit_code: Option<i64>,
}

#[derive(PartialEq, Eq, Debug)]
pub struct JobState {
    pub created_s: Option<i64>,
    started_s: Option<i64>,
    owner_kind: Box<str>,
    owner_name: Box<str>,
    /// The statuses of its conditions `Failed` and `Complete`.
    failed: Option<Box<str>>,
    complete: Option<Box<str>>,
}

/// Writes the series of one object in Prometheus' text format.
struct ObjectWriter<'a> {
    out: &'a mut String,
    /// The labels that all its series have.
    identity: &'a [[&'a str; 2]],
}

impl PodState {
    #[must_use]
    pub fn parse(pod: &Value) -> Self {
        let status = &pod["status"];
        let spec = &pod["spec"];
        let owner = controller(pod);
        let uses_host_network = Value::Bool(spec["hostNetwork"] == true);
        let info = [
            &status["hostIP"],
            &status["podIP"],
            &spec["nodeName"],
            &owner["kind"],
            &owner["name"],
            &spec["priorityClassName"],
            &uses_host_network,
        ];

        let containers = |list: &str, is_init: bool| {
            items(&status[list]).iter().map(move |status| ContainerState::parse(status, is_init))
        };
        let containers =
            containers("containerStatuses", false).chain(containers("initContainerStatuses", true));
        Self {
            created_s: seconds(&pod["metadata"]["creationTimestamp"]),
            deleted_s: seconds(&pod["metadata"]["deletionTimestamp"]),
            info: info.map(|value| text(value).into()),
            phase: text(&status["phase"]).into(),
            reason: text(&status["reason"]).into(),
            ready: condition(pod, "Ready"),
            is_unschedulable: condition(pod, "PodScheduled").as_deref() == Some("False"),
            containers: containers.collect(),
        }
    }

    /// `key` is `NAMESPACE/NAME`.
    pub fn write(&self, key: &str, uid: &str, out: &mut String) {
        let (namespace, name) = key.split_once('/').unwrap_or_default();
        let identity = &[["namespace", namespace], ["pod", name], ["uid", uid]];
        let mut pod = ObjectWriter { out, identity };

        let info = INFO_LABELS.iter().zip(&self.info).map(|(name, value)| [*name, &**value]);
        pod.sample("kube_pod_info", &Vec::from_iter(info), 1);
        pod.optional("kube_pod_created", self.created_s);
        pod.optional("kube_pod_deletion_timestamp", self.deleted_s);
        for phase in PHASES.iter().filter(|_| !self.phase.is_empty()) {
            pod.sample(
                "kube_pod_status_phase",
                &[["phase", phase]],
                u8::from(*self.phase == **phase),
            );
        }
        pod.condition("kube_pod_status_ready", self.ready.as_deref());
        pod.optional("kube_pod_status_unschedulable", self.is_unschedulable.then_some(1));
        if !self.reason.is_empty() {
            let reason = if POD_REASONS.contains(&&*self.reason) { &*self.reason } else { "Other" };
            pod.sample("kube_pod_status_reason", &[["reason", reason]], 1);
        }
        self.containers.iter().for_each(|container| container.write(&mut pod));
    }
}

impl ContainerState {
    fn parse(status: &Value, is_init: bool) -> Self {
        let reason = |state: &Value| state.is_object().then(|| text(&state["reason"]).into());
        let last = &status["lastState"]["terminated"];
        Self {
            name: text(&status["name"]).into(),
            is_init,
            is_ready: status["ready"] == true,
            restarts: status["restartCount"].as_u64().unwrap_or(0),
            waiting_reason: reason(&status["state"]["waiting"]),
            terminated_reason: reason(&status["state"]["terminated"]),
            last_terminated_reason: reason(last),
            last_exit_code: last["exitCode"].as_i64(),
        }
    }

    fn write(&self, pod: &mut ObjectWriter<'_>) {
        let kind = if self.is_init { "init_container" } else { "container" };
        let metric = |suffix: &str| format!("kube_pod_{kind}_status_{suffix}");
        let container = ["container", &*self.name];

        pod.sample(&metric("ready"), &[container], u8::from(self.is_ready));
        pod.sample(&metric("restarts_total"), &[container], self.restarts);
        for (suffix, reason) in [
            ("waiting_reason", &self.waiting_reason),
            ("terminated_reason", &self.terminated_reason),
            ("last_terminated_reason", &self.last_terminated_reason),
        ] {
            if let Some(reason) = reason {
                pod.sample(&metric(suffix), &[container, ["reason", reason]], 1);
            }
        }
        if let Some(code) = self.last_exit_code {
            pod.sample(&metric("last_terminated_exitcode"), &[container], code);
        }
    }
}

impl JobState {
    #[must_use]
    pub fn parse(job: &Value) -> Self {
        let owner = controller(job);
        Self {
            created_s: seconds(&job["metadata"]["creationTimestamp"]),
            started_s: seconds(&job["status"]["startTime"]),
            owner_kind: text(&owner["kind"]).into(),
            owner_name: text(&owner["name"]).into(),
            failed: condition(job, "Failed"),
            complete: condition(job, "Complete"),
        }
    }

    /// `key` is `NAMESPACE/NAME`.
    pub fn write(&self, key: &str, out: &mut String) {
        let (namespace, name) = key.split_once('/').unwrap_or_default();
        let mut job =
            ObjectWriter { out, identity: &[["namespace", namespace], ["job_name", name]] };

        let owner = [
            ["owner_kind", &*self.owner_kind],
            ["owner_name", &self.owner_name],
            ["owner_is_controller", if self.owner_kind.is_empty() { "" } else { "true" }],
        ];
        job.sample("kube_job_owner", &owner, 1);
        job.optional("kube_job_status_start_time", self.started_s);
        job.condition("kube_job_failed", self.failed.as_deref());
        job.condition("kube_job_complete", self.complete.as_deref());
    }
}

impl ObjectWriter<'_> {
    fn sample(&mut self, metric: &str, labels: &[[&str; 2]], value: impl Display) {
        self.out.push_str(metric);
        for (index, [name, value]) in self.identity.iter().chain(labels).enumerate() {
            self.out.extend([if index == 0 { "{" } else { "," }, name, "=\""]);

            // One overlong reason or name must not cost the object its series.
            for letter in value.chars().take(LABEL_LETTERS_MAX) {
                match letter {
                    '\\' | '"' => self.out.extend(['\\', letter]),
                    _ if letter.is_control() => self.out.push(' '),
                    _ => self.out.push(letter),
                }
            }
            self.out.push('"');
        }
        writeln!(self.out, "}} {value}").expect("a string takes any text");
    }

    fn optional(&mut self, metric: &str, value: Option<i64>) {
        if let Some(value) = value {
            self.sample(metric, &[], value);
        }
    }

    /// Writes one series for each status that a condition can have.
    fn condition(&mut self, metric: &str, status: Option<&str>) {
        let Some(status) = status else { return };
        for name in ["true", "false", "unknown"] {
            self.sample(
                metric,
                &[["condition", name]],
                u8::from(status.eq_ignore_ascii_case(name)),
            );
        }
    }
}

fn controller(object: &Value) -> &Value {
    find(&object["metadata"]["ownerReferences"], "controller", &true.into())
}

fn condition(object: &Value, name: &str) -> Option<Box<str>> {
    find(&object["status"]["conditions"], "type", &name.into())["status"].as_str().map(Box::from)
}

fn seconds(time: &Value) -> Option<i64> {
    Some(time.as_str()?.parse::<jiff::Timestamp>().ok()?.as_second())
}

const INFO_LABELS: [&str; 7] = [
    "host_ip",
    "pod_ip",
    "node",
    "created_by_kind",
    "created_by_name",
    "priority_class",
    "host_network",
];
const PHASES: [&str; 5] = ["Pending", "Succeeded", "Failed", "Unknown", "Running"];
const POD_REASONS: [&str; 5] =
    ["Evicted", "NodeAffinity", "NodeLost", "Shutdown", "UnexpectedAdmissionError"];
/// The longest name in Kubernetes.
const LABEL_LETTERS_MAX: usize = 253;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_pod_that_is_killed_again_and_again_says_so() {
        let container = json!({
            "name": "app", "restartCount": 8, "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}},
        });
        let init = json!({"name": "setup", "state": {"terminated": {"reason": "a\"} 1\nb"}}});
        let pod = json!({
            "metadata": {"creationTimestamp": "2027-01-01T00:00:00Z"},
            "status": {
                "phase": "Running", "conditions": [{"type": "Ready", "status": "False"}],
                "containerStatuses": [container], "initContainerStatuses": [init],
            },
        });
        let mut text = String::new();
        PodState::parse(&pod).write("shop/web", "1", &mut text);
        let text = text.replace(r#"namespace="shop",pod="web",uid="1""#, "_");

        for line in [
            "kube_pod_created{_} 1798761600",
            r#"kube_pod_status_phase{_,phase="Running"} 1"#,
            r#"kube_pod_status_phase{_,phase="Pending"} 0"#,
            r#"kube_pod_status_ready{_,condition="false"} 1"#,
            r#"kube_pod_container_status_restarts_total{_,container="app"} 8"#,
            r#"kube_pod_container_status_waiting_reason{_,container="app",reason="CrashLoopBackOff"} 1"#,
            r#"kube_pod_container_status_last_terminated_reason{_,container="app",reason="OOMKilled"} 1"#,
            r#"kube_pod_container_status_last_terminated_exitcode{_,container="app"} 137"#,
            r#"kube_pod_init_container_status_terminated_reason{_,container="setup",reason="a\"} 1 b"} 1"#,
        ] {
            assert!(text.lines().any(|written| written == line), "{line} in {text}");
        }
    }

    #[test]
    fn a_job_has_only_the_conditions_that_it_has_reached() {
        let job = json!({"status": {"conditions": [{"type": "Failed", "status": "True"}]}});
        let mut text = String::new();
        JobState::parse(&job).write("shop/backup", &mut text);
        assert!(text.contains(
            "kube_job_failed{namespace=\"shop\",job_name=\"backup\",condition=\"true\"} 1\n"
        ));
        assert!(!text.contains("kube_job_complete"));
    }
}
