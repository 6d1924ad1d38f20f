//! The hosts that have an agent: listing them across brokers, finding one by name, and revoking its certificates.

use mio::Waker;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::{self, LIST_TIMEOUT_MS, PeerClient};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::trust::CertificateStanding;
use strobe_broker_base::system::clock::{wall_s, with_deadline};
use strobe_broker_base::system::threads::{lock, wake};
use strobe_cluster::kinds::revocations::RevocationChange;
use strobe_store::Store;
use strobe_wire::ids::HostId;
use strobe_wire::message::HostInfo;
use strobe_wire::shard::Shard;

/// Knows the fleet's hosts, from this broker's registry and from the other brokers.
#[derive(Debug)]
pub struct HostService {
    pub(super) registry: HostRegistry,
    pub(super) store: Store,
    pub(super) peers: PeerClient,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) waker: Arc<Waker>,
    pub(super) certificate_life_s: u64,
    /// When an operator removed a host, by instance name. It stays out of lists until it sends again.
    pub(super) removed_ms: Mutex<HashMap<String, i64>>,
}

/// A host, with the state of its certificates.
#[derive(Debug)]
pub struct KnownHost {
    pub info: HostInfo,
    pub certificates: CertificateStanding,
}

impl KnownHost {
    /// Returns the host's id.
    pub fn id(&self) -> HostId {
        HostId(self.info.hello.host)
    }

    /// Returns the host's name.
    pub fn instance(&self) -> &str {
        &self.info.hello.instance
    }
}

impl HostService {
    /// Lists the hosts of the whole fleet, without removed ones. This asks every other broker.
    pub fn fleet(&self) -> Vec<KnownHost> {
        // A host that has moved is known to several brokers.
        self.listed(peers::newest(self.registry.hosts().into_iter().chain(self.at_peers())))
    }

    /// Lists the hosts that this broker knows, without removed ones.
    pub fn local(&self) -> Vec<KnownHost> {
        self.listed(self.registry.hosts())
    }

    /// Lists every host in this broker's registry, removed or not.
    pub fn registered(&self) -> Vec<HostInfo> {
        self.registry.hosts()
    }

    /// Lists the hosts that got a certificate here and have never said hello here.
    pub(crate) fn only_enrolled(&self) -> Vec<HostId> {
        self.registry.enrolled()
    }

    /// Asks the other brokers for the hosts that they know.
    pub(crate) fn at_peers(&self) -> Vec<HostInfo> {
        with_deadline(LIST_TIMEOUT_MS, |deadline| self.peers.hosts(deadline))
    }

    /// Finds a host here or, failing that, at another broker.
    pub(crate) fn find(&self, id: HostId) -> Option<HostInfo> {
        let at_peer = || self.at_peers().into_iter().find(|info| HostId(info.hello.host) == id);
        self.registry.host(id).or_else(at_peer)
    }

    /// Returns the one host that has the instance name or id `asked`.
    pub(crate) fn resolve(&self, asked: &str) -> Result<HostId, ServiceError> {
        let mut ids = self.ids_named(asked);
        // A host that enrolled and never said hello is known by its id alone.
        if ids.is_empty() {
            ids.extend(asked.parse::<HostId>().ok());
        }

        match ids.as_slice() {
            [id] => Ok(*id),
            [] => {
                Err(ServiceError::not_found(format!("unknown host {asked:?}; see `strobe hosts`")))
            }
            several => {
                let ids: Vec<String> = several.iter().map(HostId::to_string).collect();
                let why =
                    format!("{asked:?} matches several hosts; specify one: {}", ids.join(", "));
                Err(ServiceError::refused(why))
            }
        }
    }

    /// Returns the shard of the one host that has this instance name or id.
    pub fn shard_of(&self, host: &str) -> Result<Shard, ServiceError> {
        let mut ids = self.ids_named(host);
        // The shard follows from the id, so a host named by its id need not be known.
        ids.extend(host.parse::<HostId>().ok());

        match ids.as_slice() {
            [id] => Ok(Shard::of(*id)),
            [] => Err(ServiceError::refused(format!(
                "{host:?} is neither a shard number (0 to 255) nor a host listed by `strobe hosts`"
            ))),
            _ => Err(ServiceError::refused(format!(
                "{host:?} matches several hosts; specify one by its ID"
            ))),
        }
    }

    /// Refuses the host's present certificates from now on, at every broker.
    pub(crate) fn revoke(&self, id: HostId) -> Result<(), ServiceError> {
        // This broker goes first, so that the host is shut out here even if the cluster has no quorum.
        let saved = self.registry.revoke(id, wall_s(), self.certificate_life_s);
        // It is the network loop that closes the host's connections.
        wake(&self.waker);
        saved.map_err(ServiceError::unavailable)?;
        log::warn!("revoked the certificates of {id}");

        if self.plane.is_clustered() {
            let refused_s = self.registry.standing(id).refused_s;
            let agreed = self.plane.propose_to_cluster(RevocationChange::refuse(id.0, refused_s));
            agreed.map_err(|why| {
                let message =
                    format!("revoked on this broker, but possibly not on the others: {why}");
                ServiceError { status: why.status, ..ServiceError::unavailable(message) }
            })?;
        }
        Ok(())
    }

    /// Learns the present names of hosts that are, or were, with other brokers.
    pub(crate) fn learn_names(&self, at_peers: Vec<HostInfo>) {
        if at_peers.is_empty() {
            return;
        }

        // A host that was renamed at another broker may have samples here under its old name.
        let fleet = peers::newest(self.registry.hosts().into_iter().chain(at_peers));
        let renamed = fleet.iter().filter(|info| self.store.has_other_labels(&info.hello)).cloned();
        self.registry.learn_names(&fleet, renamed.collect());
    }

    /// Replaces the removed hosts by those in the agreed state.
    pub(crate) fn set_removed(&self, removed_ms: HashMap<String, i64>) {
        *lock(&self.removed_ms) = removed_ms;
    }

    pub(super) fn mark_removed(&self, name: &str, now_ms: i64) {
        lock(&self.removed_ms).insert(name.to_owned(), now_ms);
    }

    pub(super) fn unmark_removed(&self, name: &str) {
        lock(&self.removed_ms).remove(name);
    }

    /// Whether the host was removed and has not sent since.
    fn is_removed(&self, info: &HostInfo) -> bool {
        let removed_ms = lock(&self.removed_ms).get(&info.hello.instance).copied();
        !info.connected && removed_ms.is_some_and(|removed_ms| info.last_seen_ms <= removed_ms)
            || self.registry.grants().is_retired(info)
    }

    fn listed(&self, hosts: Vec<HostInfo>) -> Vec<KnownHost> {
        hosts
            .into_iter()
            .filter(|info| !self.is_removed(info))
            .map(|info| KnownHost {
                certificates: self.registry.standing(HostId(info.hello.host)),
                info,
            })
            .collect()
    }

    fn ids_named(&self, instance: &str) -> Vec<HostId> {
        self.fleet().iter().filter(|host| host.instance() == instance).map(KnownHost::id).collect()
    }
}
