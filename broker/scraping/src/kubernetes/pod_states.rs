//! Publishes the states of pods and jobs, as the page of a scrape target that lives in the broker.
//!
//! As a target, it is scraped by exactly one broker, moves when that one stops, ends the series of a deleted pod, and
//! has an `up`. What a real kube-state-metrics reports already is left out. That is decided by the stored series, and
//! not by whether one is installed: one that Strobe does not collect must not silence the alerts.

use super::settings::KubeSettings;
use super::watch::{ResourceWatch, WatchedKind, WatchedResource};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::query_service::QueryService;
use strobe_promql::{CallerHandle, QueryOutput};
use strobe_scrape::kubernetes::object::KubeObject;
use strobe_scrape::kubernetes::states::ObjectState;

#[derive(Debug)]
pub(crate) struct PodStates {
    pods: Arc<ResourceWatch>,
    jobs: Arc<ResourceWatch>,
    queries: Arc<QueryService>,
    /// As of the last complete answers, and what partial ones have added since.
    foreign: Mutex<ForeignSeries>,
    refused: Mutex<Vec<RefusedObject>>,
}

/// A monitor or a `PrometheusRule` that is not in force. Its targets have no `up`, so only its own series can alert.
#[derive(Debug)]
pub(crate) struct RefusedObject {
    pub(crate) kind: &'static str,
    /// `NAMESPACE/NAME`.
    pub(crate) key: Box<str>,
}

/// The objects of which another source has series.
#[derive(Debug, Default)]
struct ForeignSeries {
    /// `NAMESPACE/NAME/UID`. With the UID, the pods of another cluster do not count.
    pods: HashSet<String>,
    /// The UIDs in `pods`.
    uids: HashSet<String>,
    /// `NAMESPACE/NAME`.
    jobs: HashSet<String>,
    /// The UIDs of pods whose series carry the namespace of their scrape target instead of their own.
    mislabelled: HashSet<String>,
}

/// The text of one scrape.
pub(crate) struct StatePage {
    pub(crate) text: String,
    pub(crate) warning: Option<String>,
}

impl PodStates {
    /// Starts the watches, if the setting is on.
    pub(crate) fn start(settings: &KubeSettings, queries: &Arc<QueryService>) -> Option<Self> {
        let jobs = WatchedResource::all(
            settings.server(),
            WatchedKind::Job,
            "/apis/batch/v1/jobs".to_owned(),
        );
        settings.has_pod_states.then(|| Self {
            pods: ResourceWatch::shared(WatchedResource::pods(settings.server())),
            jobs: ResourceWatch::shared(jobs),
            queries: Arc::clone(queries),
            foreign: Mutex::default(),
            refused: Mutex::default(),
        })
    }

    pub(crate) fn set_refused(&self, objects: Vec<RefusedObject>) {
        *lock(&self.refused) = objects;
    }

    /// Returns its item of `scrape_configs`. There is none during the first lists, so that a broker which has just
    /// started does not take the target over with an empty page.
    pub(crate) fn job(&self) -> Option<Value> {
        let has_outcome = |watch: &Arc<ResourceWatch>| {
            let state = lock(&watch.state);
            state.revision > 0 || state.error.is_some()
        };
        [&self.pods, &self.jobs].into_iter().all(has_outcome).then(|| {
            let target = json!({"targets": ["kubernetes"], "labels": {"instance": "kubernetes"}});
            json!({"job_name": JOB, "scrape_interval": "15s", "scrape_timeout": "10s", "static_configs": [target]})
        })
    }

    /// Fails while the pods may be out of date.
    pub(crate) fn page(&self) -> Result<StatePage, String> {
        let pods =
            current_objects(&self.pods).map_err(|why| format!("cannot watch pods: {why}"))?;
        let jobs =
            current_objects(&self.jobs).map_err(|why| format!("cannot watch jobs: {why}"))?;
        let mut foreign = lock(&self.foreign);
        self.update(&mut foreign);

        // Where kube-state-metrics is collected, a new object is left to it until its scrapes have had their turn.
        let is_foreign_pod =
            |key: &str, pod: &KubeObject| foreign.pods.contains(&format!("{key}/{}", pod.uid));
        let has_exporter = pods.iter().any(|(key, pod)| is_foreign_pod(key, pod));
        let is_foreign_job = |key: &str| has_exporter && foreign.jobs.contains(key);
        let now_s = wall_ms() / 1000;
        let is_awaited =
            |created_s: Option<i64>| has_exporter && created_s > Some(now_s - AWAITED_S);

        let mut text = String::new();
        for (key, object) in pods.iter().chain(&jobs) {
            match object.state.as_deref() {
                Some(ObjectState::Pod(pod))
                    if !is_foreign_pod(key, object) && !is_awaited(pod.created_s) =>
                {
                    pod.write(key, &object.uid, &mut text);
                }
                Some(ObjectState::Job(job))
                    if !is_foreign_job(key) && !is_awaited(job.created_s) =>
                {
                    job.write(key, &mut text);
                }
                _ => {}
            }
        }

        // Kubernetes allows no character in a name that would need escaping.
        text.extend(lock(&self.refused).iter().map(|RefusedObject { kind, key }| {
            let (namespace, name) = key.split_once('/').unwrap_or_default();
            format!("strobe_kubernetes_object_refused{{kind=\"{kind}\",namespace=\"{namespace}\",name=\"{name}\"}} 1\n")
        }));

        let is_mislabelled = pods.values().any(|pod| foreign.mislabelled.contains(&*pod.uid));
        let is_moved = pods
            .iter()
            .any(|(key, pod)| foreign.uids.contains(&*pod.uid) && !is_foreign_pod(key, pod));
        let warning = is_mislabelled.then_some(MISLABELLED).or_else(|| is_moved.then_some(MOVED));
        Ok(StatePage { text, warning: warning.map(str::to_owned) })
    }

    fn update(&self, foreign: &mut ForeignSeries) {
        let others = format!("job!=\"{JOB}\"");
        let query = format!(
            "count by (namespace, pod, uid, exported_namespace) (kube_pod_status_phase{{phase=\"Running\", {others}}}) \
             or count by (namespace, job_name) (kube_job_owner{{{others}}})"
        );
        let answer = self.queries.run(&CallerHandle::default(), |context| {
            let deadline = context.deadline.within(QUERY_MS_MAX);
            let output = context.engine.instant(&query, wall_ms(), context.limits, deadline);
            match output.map_err(|why| why.to_string())? {
                QueryOutput::Vector(all) => Ok((all, context.engine.store().warnings().is_empty())),
                _ => Err("the result is no instant vector".to_owned()),
            }
        });
        let (samples, is_complete) = match answer {
            Ok(answer) => answer,
            Err(why) => {
                return log::warn!("cannot look for the series of kube-state-metrics: {why}");
            }
        };

        if is_complete {
            *foreign = ForeignSeries::default();
        }
        for (labels, _) in samples {
            let [namespace, pod, uid, job] =
                ["namespace", "pod", "uid", "job_name"].map(|name| labels.value(name));
            if !labels.value("exported_namespace").is_empty() {
                foreign.mislabelled.insert(uid.to_owned());
            } else if job.is_empty() {
                foreign.pods.insert(format!("{namespace}/{pod}/{uid}"));
                foreign.uids.insert(uid.to_owned());
            } else {
                foreign.jobs.insert(format!("{namespace}/{job}"));
            }
        }
    }
}

fn current_objects(watch: &ResourceWatch) -> Result<BTreeMap<Box<str>, Arc<KubeObject>>, String> {
    let state = lock(&watch.state);
    state.error.clone().map_or_else(|| Ok(state.objects.clone()), Err)
}

const JOB: &str = "strobe-kubernetes";
/// Two scrapes at the longest usual interval.
const AWAITED_S: i64 = 120;
const QUERY_MS_MAX: u64 = 5_000;
const MISLABELLED: &str = "kube-state-metrics is scraped without honor_labels, so its series name its own pod and are \
    there beside these; name it in the chart's scrape.honorLabels";
const MOVED: &str = "kube-state-metrics' series name pods in the wrong namespace, and may raise false alerts; if a \
    monitor scrapes it, add its namespace to the chart's monitors.trustedNamespaces";
