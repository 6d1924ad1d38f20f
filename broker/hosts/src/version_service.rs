//! Which version of the configuration each broker and host runs, and the hosts' events and addresses, from all brokers.

use super::host_service::KnownHost;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use strobe_broker_base::peers::{LIST_TIMEOUT_MS, PeerClient, VERSIONS_PATH};
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::storage::host_events::HostEvent;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::remote_config::RunningConfig;
use strobe_broker_base::system::clock::with_deadline;
use strobe_wire::ids::HostId;

/// Which version of the fleet's configuration a host runs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HostConfigStatus {
    #[serde(flatten)]
    pub running: RunningConfig,
    /// The version that it should run.
    pub wanted: Option<u64>,
    pub lags: bool,
}

/// Reports what runs here, and merges that with the reports of the other brokers.
#[derive(Debug)]
pub struct RunningVersionService {
    pub(super) registry: HostRegistry,
    pub(super) settings: LiveSettings,
    pub(super) peers: PeerClient,
}

/// What all brokers and hosts run.
#[derive(Debug, Default)]
pub struct FleetVersions {
    pub brokers: BTreeMap<u64, RunningConfig>,
    pub hosts: BTreeMap<HostId, RunningConfig>,
    pub(crate) events: BTreeMap<HostId, Vec<HostEvent>>,
    pub(crate) addresses: BTreeMap<HostId, IpAddr>,
}

/// What one broker and its connected hosts run. It is sent between brokers as JSON, with host ids as text.
#[derive(Serialize, Deserialize)]
pub struct RunningVersions {
    me: u64,
    broker: RunningConfig,
    hosts: Vec<(String, RunningConfig)>,
    #[serde(default)]
    events: Vec<(String, Vec<HostEvent>)>,
    #[serde(default)]
    addresses: BTreeMap<String, IpAddr>,
}

impl RunningVersionService {
    /// Asks every broker for its report. `fleet` is a fresh list of all hosts, which says who is connected.
    pub fn of_fleet(&self, fleet: &[KnownHost]) -> FleetVersions {
        let answers = with_deadline(LIST_TIMEOUT_MS, |deadline| {
            self.peers.ask_all(VERSIONS_PATH, &[], deadline)
        });
        // A report that cannot be read counts as if its broker had been silent.
        let reports = answers
            .iter()
            .filter_map(|answer| serde_json::from_slice::<RunningVersions>(&answer.body).ok());
        let connected: BTreeSet<HostId> =
            fleet.iter().filter(|host| host.info.connected).map(KnownHost::id).collect();

        // The address of a connected host replaces the last one that was seen here.
        let addresses = self.registry.managed().addresses();
        let mut running = FleetVersions { addresses, ..FleetVersions::default() };
        for report in reports.chain([self.local()]) {
            running.brokers.insert(report.me, report.broker);
            for (id, config) in report.hosts {
                let Ok(id) = id.parse() else { continue };
                running.hosts.insert(id, config);
            }
            let addresses = report.addresses.into_iter();
            running
                .addresses
                .extend(addresses.filter_map(|(id, at)| Some((id.parse::<HostId>().ok()?, at))));
            for (id, mut events) in report.events {
                let Ok(id) = id.parse::<HostId>() else { continue };
                // A host that is with another broker by now has not departed.
                events.retain(|event| event.is_departure() != connected.contains(&id));
                merge_events(running.events.entry(id).or_default(), events);
            }
        }

        // What a host last reported here counts, unless it has since connected to another broker.
        for (id, config) in self.registry.managed().all() {
            if self.is_connected_here(id) || !connected.contains(&id) {
                running.hosts.insert(id, config);
            }
        }
        running
    }

    /// Returns this broker's own report.
    pub fn local(&self) -> RunningVersions {
        let hosts = self
            .registry
            .managed()
            .all()
            .into_iter()
            .filter(|(id, _)| self.is_connected_here(*id))
            .map(|(id, config)| (id.to_string(), config))
            .collect();

        let mut events = Vec::new();
        for (id, mut of_host) in self.registry.events().all() {
            // A departure matters only while the host is away, and the other events only while it is here.
            let is_connected = self.is_connected_here(id);
            of_host.retain(|event| event.is_departure() != is_connected);
            if !of_host.is_empty() {
                events.push((id.to_string(), of_host));
            }
        }

        let addresses = self.registry.managed().addresses().into_iter();
        let addresses = addresses.filter(|(id, _)| self.is_connected_here(*id));
        let addresses = addresses.map(|(id, at)| (id.to_string(), at)).collect();
        RunningVersions {
            me: self.settings.me(),
            broker: self.settings.running(),
            hosts,
            events,
            addresses,
        }
    }

    /// Describes which version a host runs and which it should run, as lists of hosts show it.
    pub fn describe_host(
        &self,
        running: &FleetVersions,
        host: &KnownHost,
    ) -> Option<HostConfigStatus> {
        let wanted =
            self.settings.desired().for_host(&host.info.hello).map(|desired| desired.version);
        // A host that has not connected since this broker started has no report.
        let config = running.hosts.get(&host.id())?;
        Some(HostConfigStatus {
            running: config.clone(),
            wanted,
            lags: wanted.is_some_and(|wanted| wanted != config.version),
        })
    }

    fn is_connected_here(&self, id: HostId) -> bool {
        self.registry.host(id).is_some_and(|info| info.connected)
    }
}

/// Adds `reported` to `known`. Of two events with the same name, the newer one stays.
fn merge_events(known: &mut Vec<HostEvent>, mut reported: Vec<HostEvent>) {
    known.retain(|old| !reported.iter().any(|new| new.name == old.name && old.at_ms < new.at_ms));
    reported.retain(|new| !known.iter().any(|old| old.name == new.name));
    known.extend(reported);
}
