//! The thread that sends Strobe's alerts to the Alertmanagers in `prometheus.yml`.
//!
//! Nothing of this is replicated. A successor sends all alerts again, which an Alertmanager takes for the same ones.
//! While there is none, the broker that reports the outage renews them, or the Alertmanager would resolve them.

use crate::AlertingServices;
use crate::alert_service::{AlertService, ForwardingStatus, OutageAlerts};
use crate::destination::{AlertDestination, DeliveryReport, DueAlerts, is_heartbeat};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::http::time::go_time;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{lock, spawn};
use strobe_broker_scraping::client::{BodyLimit, ConfiguredClient, OutgoingRequest};
use strobe_broker_scraping::discovery::TargetSources;
use strobe_rules::alert::{RESOLUTION, ReportedAlert};
use strobe_rules::dispatch::AlertDispatcher;
use strobe_scrape::config::PrometheusConfig;
use strobe_scrape::relabel::relabel;

struct AlertForwarder {
    alerts: Arc<AlertService>,
    sources: TargetSources,
    /// By the index of their group, and their URL.
    destinations: BTreeMap<(usize, String), Arc<Mutex<AlertDestination>>>,
    /// What fired when this broker last did the alerting.
    last_firing: Vec<Arc<ReportedAlert>>,
    /// The alert about the last outage that this broker has reported.
    outage_cause: Option<Arc<ReportedAlert>>,
}

pub(super) fn start(parts: &BrokerParts, services: &AlertingServices) -> Result<(), BrokerError> {
    let mut forwarder = AlertForwarder {
        alerts: Arc::clone(&services.alerts),
        sources: TargetSources::default(),
        destinations: BTreeMap::new(),
        last_firing: Vec::new(),
        outage_cause: None,
    };
    parts.threads.repeat("strobe-forward", move || {
        let status = forwarder.turn().unwrap_or_else(|| {
            forwarder.destinations.clear();
            ForwardingStatus::default()
        });
        let mut known = lock(&forwarder.alerts.forwarding);
        status
            .problems
            .iter()
            .filter(|it| !known.problems.contains(it))
            .for_each(|problem| log::warn!("{problem}"));
        *known = status;
        TURN_EVERY
    })
}

impl AlertForwarder {
    /// Returns `None` unless this broker has to forward.
    fn turn(&mut self) -> Option<ForwardingStatus> {
        let documents = self.alerts.documents.current();
        let config = documents.forwarding()?;
        let firing = self.firing()?;
        let mut status = self.discover(config);

        let now = self.alerts.peers.now();
        for ((group, url), shared) in &self.destinations {
            let mut destination = lock(shared);
            status.problems.extend(
                destination.error.as_ref().map(|why| format!("cannot send alerts to {url}: {why}")),
            );
            let mut due = destination.update(&firing, now);
            if due.alerts.is_empty() {
                continue;
            }
            self.explain_resolutions(&mut due.alerts);

            let task = (Arc::clone(config), *group, url.clone(), Arc::clone(shared));
            let peers = Arc::clone(&self.alerts.peers);
            let started = spawn("strobe-send", move || {
                let (config, group, url, shared) = task;
                let report = deliver(&config, group, &url, &due);
                lock(&shared).finish(&due, report, peers.now());
            });
            destination.is_delivering = started.is_ok();
        }
        Some(status)
    }

    /// A destination has an alert as it last fired, so why it has ended is taken from the history.
    fn explain_resolutions(&self, due: &mut [ReportedAlert]) {
        if due.iter().all(|alert| alert.ends_ms.is_none()) {
            return;
        }
        let reasons = self.alerts.read(|dispatcher, _| {
            let explained = dispatcher.history_records().filter_map(|record| {
                Some((
                    (record.entry.fingerprint, record.entry.starts_ms),
                    record.resolution.clone()?,
                ))
            });
            explained.collect::<HashMap<_, _>>()
        });

        // During an outage there is no dispatcher, and only the alert about the outage ends.
        let Ok(reasons) = reasons else { return };
        for alert in due.iter_mut().filter(|alert| alert.ends_ms.is_some()) {
            if let Some(reason) = reasons.get(&(alert.labels.fingerprint(), alert.starts_ms)) {
                alert.annotations.set(RESOLUTION, reason);
            }
        }
    }

    /// Returns the alerts that this broker has to keep firing, or `None` if it has nothing to send.
    fn firing(&mut self) -> Option<Vec<Arc<ReportedAlert>>> {
        if self.alerts.tenure().is_some() {
            self.last_firing = self.alerts.read(|dispatcher, _| own_alerts(dispatcher)).ok()?;
            return Some(self.last_firing.clone());
        }

        let outage = lock(&self.alerts.outage_alerts).clone();
        if let Some(OutageAlerts { cause, firing }) = outage {
            let mut firing = firing.unwrap_or_else(|| self.last_firing.clone());
            firing.retain(|alert| !is_heartbeat(alert));
            firing.push(Arc::clone(self.outage_cause.insert(cause)));
            return Some(firing);
        }

        // Another broker goes on with the others, but knows nothing of the alert about the outage.
        let cause = self.outage_cause.as_ref()?;
        let mut has_to_resolve = false;
        for destination in self.destinations.values() {
            has_to_resolve |= lock(destination).keep_only(&cause.labels);
        }
        has_to_resolve.then(Vec::new)
    }

    fn discover(&mut self, config: &PrometheusConfig) -> ForwardingStatus {
        self.sources.refresh(&Vec::from_iter(
            config.alertmanagers.iter().flat_map(|group| &group.discovery),
        ));
        let mut status = ForwardingStatus::default();
        let mut old = std::mem::take(&mut self.destinations);
        for (index, group) in config.alertmanagers.iter().enumerate() {
            let found = self.sources.found(&group.discovery);
            status.problems.extend(found.errors.iter().map(|why| format!("Alertmanager {why}")));
            for (address, labels) in found
                .groups
                .iter()
                .flat_map(|it| it.addresses.iter().map(|address| (address, it.all_labels())))
            {
                match group.url(address, &labels) {
                    Ok(url) if self.destinations.len() < ALERTMANAGERS_MAX => {
                        self.destinations
                            .entry((index, url))
                            .or_insert_with_key(|key| old.remove(key).unwrap_or_default());
                    }
                    _ => status.dropped.push(group.url_before_relabeling(address)),
                }
            }
        }
        status.active = self.destinations.keys().map(|(_, url)| url.clone()).collect();
        status
    }
}

/// Returns the alerts that Strobe has raised. Whoever has posted one has Alertmanagers of their own, and Strobe may be
/// one of those.
pub(super) fn own_alerts(dispatcher: &AlertDispatcher) -> Vec<Arc<ReportedAlert>> {
    // Only a posted alert has an end while it fires.
    let own = dispatcher.alerts().filter(|view| view.alert.ends_ms.is_none());
    own.map(|view| Arc::new(view.alert.clone())).collect()
}

fn deliver(config: &PrometheusConfig, group: usize, url: &str, due: &DueAlerts) -> DeliveryReport {
    let group = &config.alertmanagers[group];
    let encode = |alert: &ReportedAlert| {
        let labels = relabel(
            &group.alert_relabeling,
            relabel(&config.alert_relabeling, alert.labels.clone())?,
        )?;
        let times = due.times_of(alert);
        Some(json!({
            "labels": labels,
            "annotations": alert.annotations,
            "startsAt": go_time(Some(times.start_ms)),
            "endsAt": go_time(Some(times.end_ms)),
            "generatorURL": alert.generator_url,
        }))
    };
    let alerts: Vec<Value> = due.alerts.iter().filter_map(encode).collect();

    // An alert that is refused must not hold back those of later requests.
    let client = ConfiguredClient::new(&group.http);
    let mut connection = None;
    let mut report = DeliveryReport::default();
    for batch in alerts.chunks(ALERTS_AT_ONCE) {
        let request = OutgoingRequest {
            url,
            headers: &[["content-type", "application/json"]],
            body: Some(&Value::from(batch).to_string().into_bytes()),
            deadline: monotonic() + Duration::from_millis(group.timeout_ms.unsigned_abs()),
            limit: BodyLimit::of(1 << 20),
        };
        match client.send(&request, &mut connection) {
            Ok(response) => report.remote_ms = response.date_ms,
            Err(why) => report.error = Some(why.to_string()),
        }
        if connection.is_none() {
            break;
        }
    }
    report
}

const TURN_EVERY: Duration = Duration::from_secs(1);
const ALERTS_AT_ONCE: usize = 256;
/// Further ones are listed as dropped.
const ALERTMANAGERS_MAX: usize = 64;
