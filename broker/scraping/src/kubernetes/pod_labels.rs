//! Adds a pod's Kubernetes labels to its logs. The broker does it, so that agents need no access to the API.

use super::settings::KubeSettings;
use super::watch::{ResourceWatch, WATCHES, WatchState, WatchedResource};
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use strobe_broker_base::settings::config::split_list;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::ingest::writer::{LabelsAwaited, RunLabeler};
use strobe_scrape::kubernetes::config::ApiServer;
use strobe_scrape::kubernetes::labels::{PackedLabels, label_name};
use strobe_wire::logs::{LogLabel, LogRun};
use strobe_wire::schema::is_label_name;
use strobe_wire::settings::{Settings, SettingsError};

struct PodLabels {
    names: BTreeSet<String>,
    pods: Arc<ResourceWatch>,
    /// Until then, pods' logs wait for the first list.
    first_list_deadline: Instant,
    logged_error: Option<String>,
}

/// Returns the allow-list, as the labels are named on logs.
pub fn allowed_names(settings: &Settings) -> Result<BTreeSet<String>, SettingsError> {
    let parse = |text: &String| {
        let is_key = text.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_./".contains(&it));
        Some(label_name(text))
            .filter(|name| is_key && is_label_name(name) && !name.starts_with('_'))
            .ok_or_else(|| format!("{text:?} is not a label name that begins with a letter"))
    };
    settings.parse("broker.logs.pod_labels", |text| split_list(text).iter().map(parse).collect())
}

/// Returns `None` if no label is allowed.
pub fn start(settings: &Settings) -> Option<RunLabeler> {
    let names = Some(allowed_names(settings).expect("checked with the config"))
        .filter(|it| !it.is_empty())?;
    let server = match settings.text("broker.logs.kubeconfig") {
        "" => KubeSettings::of(settings).expect("checked with the config").server(),
        path => ApiServer::Kubeconfig(path.into()),
    };
    let pods = ResourceWatch::shared(WatchedResource::pods(server));
    lock(&pods.state).keeps_deleted = true;

    let mut labels = PodLabels {
        names,
        pods,
        first_list_deadline: monotonic() + FIRST_LIST_TIMEOUT,
        logged_error: None,
    };
    Some(RunLabeler(Box::new(move |run| labels.add_to(run))))
}

/// Reads the kubeconfig file, if one is named.
pub fn check_files(settings: &Settings) -> Result<(), String> {
    match settings.text("broker.logs.kubeconfig") {
        "" => Ok(()),
        path => super::client::ApiClient::new(&ApiServer::Kubeconfig(path.into())).map(drop),
    }
}

/// Returns why pods cannot be watched for their logs' sake.
pub(crate) fn problem() -> Option<String> {
    let watches = Vec::from_iter(lock(&WATCHES).iter().filter_map(Weak::upgrade));
    watches.iter().find_map(|watch| {
        let state = lock(&watch.state);
        state
            .error
            .as_ref()
            .filter(|_| state.keeps_deleted)
            .map(|why| format!("the logs of new pods lack their labels: {why}"))
    })
}

impl PodLabels {
    fn add_to(&mut self, run: &mut LogRun) -> Result<(), LabelsAwaited> {
        let value =
            |name: &str| run.labels.iter().find(|it| it.name == name).map(|it| it.value.as_str());
        let [Some(namespace), Some(pod)] = ["namespace", "pod"].map(value) else { return Ok(()) };

        let state = lock(&self.pods.state);
        if state.error != self.logged_error {
            state
                .error
                .iter()
                .for_each(|why| log::warn!("the logs of new pods lack their labels: {why}"));
            self.logged_error.clone_from(&state.error);
        }
        if state.revision == 0 && monotonic() < self.first_list_deadline {
            return Err(LabelsAwaited);
        }

        let labels =
            find(&state, &format!("{namespace}/{pod}"), value("filename").unwrap_or_default());
        for [name, value] in labels.into_iter().flat_map(PackedLabels::pairs) {
            // Whoever owns a pod must not be able to move its logs to another namespace.
            if let Some(name) =
                name.strip_prefix("pod_label_").filter(|it| self.names.contains(*it))
                && run.labels.iter().all(|it| it.name != name)
            {
                run.labels.push(LogLabel::new(name, value));
            }
        }
        Ok(())
    }
}

/// A StatefulSet reuses its pods' names, which the UID in the path tells apart. That of a static pod matches nothing.
fn find<'a>(state: &'a WatchState, key: &str, path: &str) -> Option<&'a PackedLabels> {
    let mut deleted =
        state.deleted.range([key.into(), Box::default()]..).take_while(|it| *it.0[0] == *key);
    let exact = deleted.clone().find(|it| path.contains(&*it.0[1])).map(|it| it.1);
    exact
        .or_else(|| state.objects.get(key).map(|it| &it.labels))
        .or_else(|| deleted.next().map(|it| it.1))
}

const FIRST_LIST_TIMEOUT: Duration = Duration::from_secs(60);
