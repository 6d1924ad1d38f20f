//! How other threads read and change the agreed state, and how a broker comes to be in a cluster.
//!
//! Call [`PlaneHandle::resume`] once before any request, and [`PlaneHandle::stop`] last. In between,
//! [`PlaneHandle::init`] or [`PlaneHandle::join`] may replace the single node's thread by a cluster's.

use super::join::{JoinedCluster, request_to_join};
use super::queues::{PlaneSenders, PlaneThread, stop_thread};
use super::raft_thread::{self, open_database, open_store};
use super::single_node;
use crate::cluster::released_join::marked_disk_id;
use crate::cluster::{
    ClusterReport, ConfigVersions, PlaneCommand, PlaneRequest, PlaneResponse, StateVisitor,
    host_record, load_alone,
};
use crate::http::error::ServiceError;
use crate::settings::config::BrokerConfig;
use crate::system::error::BrokerError;
use crate::system::threads::lock;
use std::net::{SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_cluster::kinds::EncodedCommand;
use strobe_cluster::{
    AgreedState, CommandRefusal, NodeIdentity, ProposalOutcome, RaftStore, RaftTiming,
};
use strobe_wire::lookup::addresses;
use strobe_wire::message::Hello;
use strobe_wire::pki::{CertificateAuthority, EnrolmentToken};
use strobe_wire::shard::Shard;

/// The way to this broker's control plane, in a cluster or not.
#[derive(Debug)]
pub struct PlaneHandle {
    dir: PathBuf,
    listen_address: SocketAddr,
    timing: RaftTiming,
    network: PlaneSenders,
    membership: Mutex<PlaneMembership>,
}

/// What changes when the broker enters a cluster. At most one of the two threads runs.
#[derive(Debug)]
struct PlaneMembership {
    authority: Arc<CertificateAuthority>,
    raft: Option<PlaneThread>,
    single_node: Option<PlaneThread>,
}

impl PlaneHandle {
    /// Makes a handle with no thread behind it yet.
    pub fn new(
        config: &BrokerConfig,
        listen_address: SocketAddr,
        authority: Arc<CertificateAuthority>,
        network: PlaneSenders,
    ) -> Self {
        let membership = Mutex::new(PlaneMembership { authority, raft: None, single_node: None });
        Self { dir: config.dir.clone(), listen_address, timing: config.pace, network, membership }
    }

    /// Starts the thread: a cluster's if the broker was in one in its last run.
    pub fn resume(&self) -> Result<(), BrokerError> {
        let path = self.dir.join(RAFT_FILE);
        if !path.exists() {
            return self.start_single_node(&mut lock(&self.membership));
        }

        let store = open_store(open_database(&path)?).map_err(BrokerError::Cluster)?;
        self.start_raft(&mut lock(&self.membership), store)
    }

    /// Makes a cluster of this broker alone. `address` is where others will reach it.
    pub fn init(&self, address: Option<&str>) -> Result<NodeIdentity, String> {
        let address = self.advertised_address(address)?;
        // The lock is held throughout, so no request finds the broker between its two threads.
        let mut membership = lock(&self.membership);
        if membership.raft.is_some() {
            return Err(ALREADY_CLUSTERED.to_owned());
        }
        let identity = NodeIdentity { cluster: random_id()?, broker: 1, disk: random_disk_id()? };
        let database = open_database(&self.dir.join(RAFT_FILE)).map_err(|why| why.to_string())?;

        // The single node's state becomes the cluster's. Its thread ends first, so that the file is final.
        stop_thread(membership.single_node.take());
        let created = load_alone(&self.dir).and_then(|state| {
            RaftStore::init(&database, identity, &address, &state)
                .map_err(|why| why.to_string())?;
            single_node::retire_file(&self.dir);
            RaftStore::open(database).map_err(|why| why.to_string())
        });

        match created {
            Ok(store) => {
                self.start_raft(&mut membership, store).map_err(|why| why.to_string())?;
                Ok(identity)
            }
            // The broker must not be left without any control plane.
            Err(why) => {
                self.start_single_node(&mut membership).map_err(|why| why.to_string())?;
                Err(why)
            }
        }
    }

    /// Joins the cluster of the broker at `seed`. `address` is where others will reach this one.
    ///
    /// `prepare` runs when the cluster has admitted this broker, and before it acts as a member.
    pub fn join(
        &self,
        seed: &str,
        token: EnrolmentToken,
        address: Option<&str>,
        prepare: impl FnOnce() -> Result<(), String>,
    ) -> Result<NodeIdentity, String> {
        let mut membership = lock(&self.membership);
        if membership.raft.is_some() {
            return Err(ALREADY_CLUSTERED.to_owned());
        }
        let disk = random_disk_id()?;
        let JoinedCluster { cluster, broker, authority } =
            self.ask_seed(seed, token, address, disk)?;
        let identity = NodeIdentity { cluster, broker, disk };
        prepare()?;

        // The authority is saved first: with it and no Raft store, this is a single broker that can try again.
        let ca = self.dir.join("ca");
        let kept = std::fs::rename(ca.join("authority.pem"), ca.join("authority.pem.before-join"));
        kept.map_err(|why| format!("cannot save the old CA: {why}"))?;
        authority.save(&ca).map_err(|why| why.to_string())?;
        let database = open_database(&self.dir.join(RAFT_FILE)).map_err(|why| why.to_string())?;
        RaftStore::join(&database, identity).map_err(|why| why.to_string())?;
        let store = RaftStore::open(database).map_err(|why| why.to_string())?;

        // Unlike in `init`, the single node's state is not carried over: the cluster has its own.
        membership.authority = Arc::new(authority);
        stop_thread(membership.single_node.take());
        single_node::retire_file(&self.dir);
        self.start_raft(&mut membership, store).map_err(|why| why.to_string())?;
        Ok(identity)
    }

    /// Ends the thread, and waits for it.
    pub fn stop(&self) {
        let mut membership = lock(&self.membership);
        let threads = [membership.raft.take(), membership.single_node.take()];
        // Other threads are to get their refusal at once, not after the wait.
        drop(membership);
        threads.into_iter().for_each(stop_thread);
    }

    /// Returns the fleet's certificate authority. Joining a cluster replaces it.
    pub fn authority(&self) -> Arc<CertificateAuthority> {
        Arc::clone(&lock(&self.membership).authority)
    }

    /// Returns whether this broker is in a cluster.
    pub fn is_clustered(&self) -> bool {
        lock(&self.membership).raft.is_some()
    }

    /// Returns the address at which this broker listens for QUIC.
    pub fn listen_address(&self) -> SocketAddr {
        self.listen_address
    }

    /// Returns the cluster as this broker sees it. Fails outside a cluster.
    pub fn report(&self) -> Result<ClusterReport, ServiceError> {
        match self.ask_cluster(PlaneRequest::Report)? {
            PlaneResponse::Report(report) => Ok(*report),
            _ => Err(ServiceError::unavailable(BUSY)),
        }
    }

    /// Runs `visit` on this broker's copy of the agreed state, which may lag behind the cluster.
    pub fn read<T: Send + 'static>(
        &self,
        visit: impl FnOnce(&AgreedState) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        wait_for(&self.submit_visitor(visit, |look| look)?)
    }

    /// Like [`Self::read`], once a quorum has confirmed that this broker is up to date.
    pub fn confirmed_read<T: Send + 'static>(
        &self,
        visit: impl FnOnce(&AgreedState) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let result = self.submit_visitor(visit, |look| PlaneRequest::Read(Box::new(look)))?;
        wait_for(&result).map_err(|_| ServiceError::unavailable(NO_QUORUM))
    }

    /// Waits until a quorum has confirmed that this broker is up to date, but no longer than `timeout`.
    /// Returns whether one has.
    pub fn try_to_catch_up(&self, timeout: Duration) -> bool {
        self.submit_visitor(|_| (), |look| PlaneRequest::Read(Box::new(look)))
            .is_ok_and(|done| done.recv_timeout(timeout).is_ok())
    }

    /// Returns the versions of the fleet's configuration as this broker knows them.
    pub fn config_versions(&self) -> Result<ConfigVersions, ServiceError> {
        into_versions(self.ask(PlaneRequest::Versions)?)
    }

    /// Returns those versions once a quorum has confirmed that this broker is up to date.
    pub fn confirmed_config_versions(&self) -> Result<ConfigVersions, ServiceError> {
        into_versions(self.ask(PlaneRequest::Read(Box::new(PlaneRequest::Versions)))?)
    }

    /// Has a command applied, by the cluster or by this broker alone. Returns the command's result.
    pub fn propose(&self, command: EncodedCommand) -> Result<u64, ServiceError> {
        outcome(&self.ask(PlaneRequest::Propose(command))?)
    }

    /// Like [`Self::propose`], for a conditional change. Returns `false` if another change came first.
    pub fn propose_unless_outdated(&self, command: EncodedCommand) -> Result<bool, ServiceError> {
        match self.ask(PlaneRequest::Propose(command))? {
            PlaneResponse::Outcome(ProposalOutcome::Refused(CommandRefusal::Version)) => Ok(false),
            response => outcome(&response).map(|_| true),
        }
    }

    /// Like [`Self::propose`], for a caller that acts on the reason of a refusal.
    pub fn proposal_outcome(&self, command: EncodedCommand) -> ProposalOutcome {
        match self.ask(PlaneRequest::Propose(command)) {
            Ok(PlaneResponse::Outcome(outcome)) => outcome,
            _ => ProposalOutcome::Unknown,
        }
    }

    /// Like [`Self::propose`], but fails outside a cluster.
    pub fn propose_to_cluster(&self, command: EncodedCommand) -> Result<u64, ServiceError> {
        outcome(&self.ask_cluster(PlaneRequest::Propose(command))?)
    }

    /// Like [`Self::propose`], for a command whose loss does no harm.
    pub fn propose_without_waiting(&self, command: EncodedCommand) {
        drop(self.submit(self.commands(), PlaneRequest::Propose(command)));
    }

    /// Has a host recorded in the agreed state, unless it is there. Returns false if the queue has no room.
    pub fn register_host(&self, hello: &Hello, now_ms: i64) -> bool {
        let command = host_record::registration(hello, now_ms);
        self.commands().is_some_and(|commands| commands.try_send(command).is_ok())
    }

    /// Gives a shard to the broker `to`. Returns 0 if that broker owned it already.
    pub fn move_shard(&self, shard: Shard, to: u64) -> Result<u64, ServiceError> {
        outcome(&self.ask_cluster(PlaneRequest::Move(shard, to))?)
    }

    /// Sends a request to whichever thread runs, and waits for its response.
    pub fn ask(&self, request: PlaneRequest) -> Result<PlaneResponse, ServiceError> {
        wait_for(&self.submit(self.commands(), request)?)
    }

    /// Like [`Self::ask`], but fails outside a cluster.
    pub fn ask_cluster(&self, request: PlaneRequest) -> Result<PlaneResponse, ServiceError> {
        // The sender is cloned, so that the lock is not held during the wait.
        let commands = lock(&self.membership).raft.as_ref().map(|thread| thread.commands.clone());
        wait_for(&self.submit(commands, request)?)
    }

    /// Queues `visit` within the request that `wrap` makes. Returns where its result will arrive.
    fn submit_visitor<T: Send + 'static>(
        &self,
        visit: impl FnOnce(&AgreedState) -> T + Send + 'static,
        wrap: fn(PlaneRequest) -> PlaneRequest,
    ) -> Result<Receiver<T>, ServiceError> {
        // A `PlaneResponse` cannot carry any `T`, so the result comes back on a channel of its own.
        let (reply, result) = sync_channel(1);
        let visitor = StateVisitor(Box::new(move |state| drop(reply.try_send(visit(state)))));
        self.submit(self.commands(), wrap(PlaneRequest::Look(visitor)))?;
        Ok(result)
    }

    /// Queues a request without waiting for room. Returns where its response will arrive.
    fn submit(
        &self,
        commands: Option<SyncSender<PlaneCommand>>,
        request: PlaneRequest,
    ) -> Result<Receiver<PlaneResponse>, ServiceError> {
        let commands = commands.ok_or_else(|| ServiceError::unavailable(NOT_CLUSTERED))?;

        // Alerting has to go on beside a hung disk, and cannot wait for a timeout at every step.
        if self.network.health.disk().plane.is_stalled() {
            return Err(ServiceError::unavailable(STUCK));
        }
        let (reply, response) = sync_channel(1);
        commands
            .try_send(PlaneCommand::Ask(request, reply))
            .map_err(|_| ServiceError::unavailable(STUCK))?;
        Ok(response)
    }

    fn commands(&self) -> Option<SyncSender<PlaneCommand>> {
        let membership = lock(&self.membership);
        let thread = membership.raft.as_ref().or(membership.single_node.as_ref());
        thread.map(|thread| thread.commands.clone())
    }

    fn start_single_node(&self, membership: &mut PlaneMembership) -> Result<(), BrokerError> {
        membership.single_node = Some(single_node::start(&self.dir, &self.network)?);
        Ok(())
    }

    fn start_raft(
        &self,
        membership: &mut PlaneMembership,
        store: RaftStore,
    ) -> Result<(), BrokerError> {
        let (path, authority) = (self.dir.join(RAFT_FILE), Arc::clone(&membership.authority));
        membership.raft =
            Some(raft_thread::start(store, path, self.timing, authority, self.network.clone())?);
        Ok(())
    }

    fn ask_seed(
        &self,
        seed: &str,
        token: EnrolmentToken,
        address: Option<&str>,
        disk: u64,
    ) -> Result<JoinedCluster, String> {
        let remotes = super::join::resolve(seed).map_err(|why| why.to_string())?;

        // A name may have several addresses, and the broker may listen on only one of them.
        for remote in remotes {
            let own_address = self.address_seen_from(remote, address)?;
            if let Some(joined) =
                request_to_join(remote, token, own_address, disk).map_err(|why| why.to_string())?
            {
                return Ok(joined);
            }
        }
        Err(no_reply(seed))
    }

    /// Returns the address at which the broker at `remote` reaches this one.
    fn address_seen_from(&self, remote: SocketAddr, given: Option<&str>) -> Result<String, String> {
        if given.is_some() || !self.listen_address.ip().is_unspecified() {
            return self.advertised_address(given);
        }

        // Connecting a UDP socket sends nothing, but has the kernel choose the source address for that route.
        let any = SocketAddr::new(self.listen_address.ip(), 0);
        let source = UdpSocket::bind(any).and_then(|socket| {
            socket.connect(remote)?;
            socket.local_addr()
        });
        let ip = source.map_err(|why| format!("no route to {remote}: {why}"))?.ip();
        Ok(SocketAddr::new(ip, self.listen_address.port()).to_string())
    }

    /// Returns the address that the operator has `given`, or else the one that the broker listens on.
    fn advertised_address(&self, given: Option<&str>) -> Result<String, String> {
        match given {
            // A name is resolved only to check it. The cluster keeps the name.
            Some(address) => addresses(address)
                .map(|_| address.to_owned())
                .map_err(|why| format!("cannot resolve --address {address:?} as HOST:PORT: {why}")),
            None if self.listen_address.ip().is_unspecified() => Err(format!(
                "this broker listens on {}: pass --address HOST:PORT with the address at which others can \
                 reach it",
                self.listen_address
            )),
            None => Ok(self.listen_address.to_string()),
        }
    }
}

/// Returns the error for a broker that does not answer.
pub fn no_reply(seed: &str) -> String {
    format!(
        "no reply from {seed} (UDP); check the address and firewall, and that a broker is running there"
    )
}

fn wait_for<T>(response: &Receiver<T>) -> Result<T, ServiceError> {
    response.recv_timeout(RESPONSE_TIMEOUT).map_err(|_| ServiceError::unavailable(STUCK))
}

fn outcome(response: &PlaneResponse) -> Result<u64, ServiceError> {
    match response {
        PlaneResponse::Outcome(ProposalOutcome::Applied(value)) => Ok(*value),
        PlaneResponse::Outcome(ProposalOutcome::Refused(refusal)) => {
            Err(ServiceError::refused(format!("rejected: {refusal}")))
        }
        PlaneResponse::Outcome(ProposalOutcome::Unknown) => Err(ServiceError::unavailable(UNKNOWN)),
        _ => Err(ServiceError::unavailable(BUSY)),
    }
}

fn into_versions(response: PlaneResponse) -> Result<ConfigVersions, ServiceError> {
    match response {
        PlaneResponse::Versions(versions) => Ok(*versions),
        _ => Err(ServiceError::unavailable(NO_QUORUM)),
    }
}

pub(super) fn random_id() -> Result<u128, String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|why| format!("cannot generate random bytes: {why}"))?;
    Ok(u128::from_le_bytes(bytes))
}

/// Returns a random id that is never 0.
pub(super) fn random_disk_id() -> Result<u64, String> {
    random_id().map(|wide| marked_disk_id(u64::try_from(wide >> 64).unwrap_or(1)))
}

/// The file with the Raft log and state, in the state directory.
pub const RAFT_FILE: &str = "cluster.redb";
/// Longer than the 10 s after which the plane itself reports a proposal's outcome as unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
const ALREADY_CLUSTERED: &str = "this broker already belongs to a cluster; see `strobe cluster status`. One that has left needs an empty directory";
const NOT_CLUSTERED: &str = "this broker is not in a cluster: create one with `strobe cluster init`, or join one with `strobe \
     cluster join`";
const STUCK: &str = "this broker's control plane is not responding (possibly a hung disk): the outcome is unknown. Ingest \
     continues";

const NO_QUORUM: &str = "the control plane is busy or has no quorum; try again later";
const BUSY: &str = "too many cluster changes are pending; try again later";
const UNKNOWN: &str = "the outcome is unknown: the cluster did not commit the change within 10 s (is a majority down? see \
     `strobe cluster doctor`), but it still may. Check `strobe cluster status` before you try again";
