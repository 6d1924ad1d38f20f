//! Keeps the objects of one resource current: a paged list, and then a watch from its resource version.
//!
//! All who want the same objects share one watch. Its thread ends within a minute after the last has dropped it. A
//! failure leaves the objects as they are, and a new list replaces them only once it is complete.

use super::client::{ApiClient, KubeError};
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufRead, BufReader, Read};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use strobe_broker_base::http::client::encode_form;
use strobe_broker_base::system::clock::{monotonic, sleep_until};
use strobe_broker_base::system::threads::{lock, spawn};
use strobe_scrape::kubernetes::config::{ApiServer, ObjectKind, ObjectSelector};
use strobe_scrape::kubernetes::labels::PackedLabels;
use strobe_scrape::kubernetes::object::{KubeObject, object_key};
use strobe_scrape::kubernetes::states::{JobState, ObjectState};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct WatchedResource {
    pub(super) server: ApiServer,
    pub(super) kind: WatchedKind,
    pub(super) path: String,
    pub(super) selector: ObjectSelector,
}

/// What is kept of each object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WatchedKind {
    Discovered(ObjectKind),
    Job,
    /// The whole `spec`, of a custom resource.
    Definition,
}

#[derive(Debug)]
pub(super) struct ResourceWatch {
    pub(super) resource: WatchedResource,
    pub(super) state: Mutex<WatchState>,
}

#[derive(Debug, Default)]
pub(super) struct WatchState {
    pub(super) objects: BTreeMap<Box<str>, Arc<KubeObject>>,
    /// Counts their changes. It is 0 until the first list is complete.
    pub(super) revision: u64,
    pub(super) error: Option<String>,
    /// Whether the error is that the server has no such resource.
    pub(super) is_absent: bool,
    pub(super) keeps_deleted: bool,
    /// The labels of deleted objects, by key and UID.
    pub(super) deleted: BTreeMap<[Box<str>; 2], PackedLabels>,
    deletion_times: VecDeque<(Instant, [Box<str>; 2])>,
}

struct WatchLoop {
    watch: Weak<ResourceWatch>,
    resource: WatchedResource,
    /// Where the next watch begins. Without one, a list is due.
    version: Option<String>,
}

impl ResourceWatch {
    pub(super) fn shared(resource: WatchedResource) -> Arc<Self> {
        let mut all = lock(&WATCHES);
        all.retain(|it| it.strong_count() > 0);
        if let Some(known) = all.iter().filter_map(Weak::upgrade).find(|it| it.resource == resource)
        {
            return known;
        }

        let watch = Arc::new(Self { resource: resource.clone(), state: Mutex::default() });
        all.push(Arc::downgrade(&watch));
        let runner = WatchLoop { watch: Arc::downgrade(&watch), resource, version: None };
        if let Err(why) = spawn("strobe-kube", move || runner.run()) {
            lock(&watch.state).error = Some(why.to_string());
        }
        watch
    }
}

impl WatchedResource {
    /// Stands for all objects at `path`.
    pub(super) fn all(server: ApiServer, kind: WatchedKind, path: String) -> Self {
        Self { server, kind, path, selector: ObjectSelector::default() }
    }

    /// Stands for all pods. The labels of logs, the states of pods and unrestricted jobs share this watch.
    pub(super) fn pods(server: ApiServer) -> Self {
        Self::all(server, WatchedKind::Discovered(ObjectKind::Pod), ObjectKind::Pod.path(None))
    }

    /// Stands for the objects of one of the Prometheus Operator's resources in a namespace.
    pub(super) fn definitions(server: ApiServer, namespace: &str, plural: &str) -> Self {
        let path = format!("/apis/monitoring.coreos.com/v1/namespaces/{namespace}/{plural}");
        Self::all(server, WatchedKind::Definition, path)
    }
}

impl WatchedKind {
    fn parse(self, json: &Value) -> KubeObject {
        let state = match self {
            Self::Discovered(kind) => return KubeObject::parse(kind, json),
            Self::Job => ObjectState::Job(JobState::parse(json)),
            Self::Definition => ObjectState::Definition(json["spec"].to_string().into()),
        };
        KubeObject::of_state(json, state)
    }
}

/// Returns the `spec` that a watch of definitions has kept.
pub(super) fn spec_of(object: &KubeObject) -> Value {
    match object.state.as_deref() {
        Some(ObjectState::Definition(json)) => serde_json::from_str(json).unwrap_or_default(),
        _ => Value::Null,
    }
}

impl WatchState {
    fn set_error(&mut self, error: Option<KubeError>) {
        self.is_absent = matches!(error, Some(KubeError::Absent(_)));
        self.error = error.map(|why| why.to_string());
    }

    /// Adds, changes or removes an object.
    fn set(&mut self, key: Box<str>, new: Option<Arc<KubeObject>>) {
        if self.objects.get(&key) == new.as_ref() {
            return;
        }
        self.revision += 1;
        let old = self
            .objects
            .remove(&key)
            .filter(|old| new.as_ref().is_none_or(|new| new.uid != old.uid));
        if let Some(old) = old.filter(|_| self.keeps_deleted) {
            let now = monotonic();
            let name = [key.clone(), old.uid.clone()];
            self.deleted.insert(name.clone(), old.labels.clone());
            self.deletion_times.push_back((now, name));
            while self.deletion_times.len() > DELETED_MAX
                || self.deletion_times.front().is_some_and(|it| it.0 + DELETED_KEPT < now)
            {
                self.deletion_times.pop_front().and_then(|it| self.deleted.remove(&it.1));
            }
        }
        self.objects.extend(new.map(|new| (key, new)));
    }
}

impl WatchLoop {
    fn run(mut self) {
        let mut pause = PAUSE_MIN;
        while self.watch.strong_count() > 0 {
            let began = monotonic();
            match self.follow() {
                Ok(()) => {}
                Err(KubeError::Outdated) => self.version = None,
                Err(why) => _ = self.update(|state| state.set_error(Some(why))),
            }

            // Whatever ends a watch early must not make a loop of requests.
            pause =
                if monotonic() > began + PAUSE_MAX { PAUSE_MIN } else { PAUSE_MAX.min(pause * 2) };
            sleep_until(began + pause);
        }
    }

    fn follow(&mut self) -> Result<(), KubeError> {
        let mut client = ApiClient::new(&self.resource.server).map_err(KubeError::Failed)?;
        if self.version.is_none() {
            self.version = Some(self.list(&mut client).map_err(|why| match why {
                KubeError::Outdated => {
                    KubeError::Failed("the list expired before its last page".to_owned())
                }
                failed @ (KubeError::Failed(_) | KubeError::Absent(_)) => failed,
            })?);
        }

        // The server ends the watch, so a connection that has silently died is noticed by the timeout.
        let query = json!({"watch": "1", "allowWatchBookmarks": "true", "resourceVersion": self.version, "timeoutSeconds": "50"});
        let mut events = BufReader::new(client.get(&self.path(query), TIMEOUT)?);
        while self.update(|state| state.set_error(None)).is_some() {
            let mut line = Vec::new();
            if events.by_ref().take(EVENT_BYTES_MAX).read_until(b'\n', &mut line)? == 0 {
                break;
            }
            // After an event that cannot be used, the same version would lead to it again.
            self.apply(&line).inspect_err(|_| self.version = None)?;
        }
        Ok(())
    }

    fn apply(&mut self, line: &[u8]) -> Result<(), KubeError> {
        let event: Value = serde_json::from_slice(line).map_err(io::Error::from)?;
        let json = &event["object"];
        let key = object_key(&json["metadata"]);
        match event["type"].as_str() {
            Some("BOOKMARK") => {}
            Some("DELETED") => _ = self.update(|state| state.set(key, None)),
            Some("ADDED" | "MODIFIED") => {
                let object = Arc::new(self.resource.kind.parse(json));
                check_count(self.update(|state| state.objects.len()).unwrap_or(0))?;
                self.update(|state| state.set(key, Some(object)));
            }
            _ => return Err(KubeError::of_status(json["code"].as_u64().unwrap_or(0), json)),
        }
        self.version = Some(resource_version(json)?);
        Ok(())
    }

    /// Returns the list's resource version.
    fn list(&self, client: &mut ApiClient) -> Result<String, KubeError> {
        let mut objects = BTreeMap::new();
        let mut token = String::new();
        let version = loop {
            let mut bytes = Vec::new();
            client
                .get(&self.path(json!({"limit": PAGE_OBJECTS, "continue": token})), TIMEOUT)?
                .take(PAGE_BYTES_MAX)
                .read_to_end(&mut bytes)?;
            let page: Value = serde_json::from_slice(&bytes).map_err(io::Error::from)?;
            let version = resource_version(&page)?;

            for json in page["items"].as_array().into_iter().flatten() {
                // Unchanged objects are shared, so a second list takes little memory.
                let key = object_key(&json["metadata"]);
                let object = self.resource.kind.parse(json);
                let known = self
                    .update(|state| state.objects.get(&key).cloned())
                    .ok_or(KubeError::Outdated)?;
                objects.insert(
                    key,
                    known.filter(|it| **it == object).unwrap_or_else(|| object.into()),
                );
            }
            check_count(objects.len())?;

            match page["metadata"]["continue"].as_str() {
                None | Some("") => break version,
                Some(next) if next == token => {
                    return Err(io::Error::other("it repeats a page").into());
                }
                Some(next) => next.clone_into(&mut token),
            }
        };

        self.update(|state| {
            for key in Vec::from_iter(
                state.objects.keys().filter(|it| !objects.contains_key(*it)).cloned(),
            ) {
                state.set(key, None);
            }
            objects.into_iter().for_each(|(key, object)| state.set(key, Some(object)));
            state.revision += 1;
        });
        Ok(version)
    }

    fn path(&self, mut query: Value) -> String {
        query["labelSelector"] = self.resource.selector.label.as_str().into();
        query["fieldSelector"] = self.resource.selector.field.as_str().into();
        format!("{}?{}", self.resource.path, encode_form(&query))
    }

    /// Returns `None` if nobody wants the objects any more.
    fn update<T>(&self, change: impl FnOnce(&mut WatchState) -> T) -> Option<T> {
        self.watch.upgrade().map(|watch| change(&mut lock(&watch.state)))
    }
}

fn resource_version(json: &Value) -> io::Result<String> {
    json["metadata"]["resourceVersion"]
        .as_str()
        .map(str::to_owned)
        .ok_or_else(|| io::Error::other("it has no resource version"))
}

fn check_count(objects: usize) -> Result<(), KubeError> {
    if objects > OBJECTS_MAX {
        Err(KubeError::Failed(format!(
            "there are more than {OBJECTS_MAX} objects; use selectors or namespaces"
        )))
    } else {
        Ok(())
    }
}

pub(super) static WATCHES: Mutex<Vec<Weak<ResourceWatch>>> = Mutex::new(Vec::new());

/// A parsed page takes about ten times its JSON.
const PAGE_OBJECTS: &str = "100";
/// etcd takes objects of up to 1.5 MiB.
const PAGE_BYTES_MAX: u64 = 256 << 20;
const EVENT_BYTES_MAX: u64 = 16 << 20;
/// Kubernetes supports 150,000 pods.
const OBJECTS_MAX: usize = 300_000;
const DELETED_MAX: usize = 50_000;
const DELETED_KEPT: Duration = Duration::from_secs(3600);
const TIMEOUT: Duration = Duration::from_secs(65);
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(10);
