//! The control plane's thread in a cluster. If its disk fails, it starts again as soon as the disk takes writes.

use super::queues::{PlaneMessage, PlaneSenders, PlaneThread};
use crate::cluster::run::ClusterLinkParts;
use crate::cluster::standing::StandingWatch;
use crate::cluster::{ControlPlane, ORDERS_MAX, PeerMessage, PlaneCommand};
use crate::system::clock::{monotonic, wall_s};
use crate::system::database;
use crate::system::error::BrokerError;
use crate::system::threads::{spawn, wake};
use redb::Database;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;
use strobe_cluster::{NodeConfig, NodeError, NodeIdentity, RaftStore, RaftTiming};
use strobe_wire::pki::CertificateAuthority;

/// What the thread keeps across restarts of the control plane.
struct RaftLoop {
    /// The Raft store's file.
    path: PathBuf,
    timing: RaftTiming,
    commands: Receiver<PlaneCommand>,
    network: PlaneSenders,
    standing: StandingWatch,
}

/// Starts the thread on `store`, which was opened from `path`, and tells the network loop of it.
pub(super) fn start(
    store: RaftStore,
    path: PathBuf,
    timing: RaftTiming,
    authority: Arc<CertificateAuthority>,
    network: PlaneSenders,
) -> Result<PlaneThread, BrokerError> {
    let NodeIdentity { cluster, broker: me, .. } = store.identity();
    let mut plane = new_plane(store, timing).map_err(BrokerError::ControlPlane)?;
    let (commands, queue) = sync_channel(ORDERS_MAX);

    // Sent before the thread starts, so the network loop knows its cluster before the first event.
    let link = ClusterLinkParts { authority, cluster, me, orders: commands.clone() };
    network.send(PlaneMessage::InCluster(link));

    let dir = path.parent().unwrap_or(&path);
    let quorum_timeout = QUORUM_TIMEOUT + 2 * timing.election_min;
    let standing =
        StandingWatch::new(&mut plane, network.health.clone(), dir, quorum_timeout, monotonic());
    let mut raft = RaftLoop { path, timing, commands: queue, network, standing };
    let thread = spawn("strobe-cluster", move || raft.run(plane))?;
    Ok(PlaneThread { commands, thread })
}

impl RaftLoop {
    fn run(&mut self, first: ControlPlane) {
        let mut next = Some(first);
        while let Some(mut plane) = next.take() {
            let outcome = self.drive(&mut plane);
            self.network.health.disk().plane.end_step();
            let Err(why) = outcome else { return };

            // A disk may recover, for example when space is freed. Other failures are final.
            let may_resume = matches!(why, NodeError::Store(_));
            self.standing.on_failure(may_resume);
            if !may_resume {
                log::error!("the control plane stopped: {why}; this broker refuses writes");
                plane.parting_map().into_iter().for_each(|map| self.network.publish(map));
                return;
            }

            log::error!(
                "the control plane stopped: {why}; this broker continues with the last replicated state"
            );
            drop(plane);
            next = self.reopen_when_possible();
        }
    }

    /// Runs the plane until it is told to stop, or fails.
    fn drive(&mut self, plane: &mut ControlPlane) -> Result<(), NodeError> {
        loop {
            let wait = plane.timeout().saturating_duration_since(monotonic());
            let disk = self.network.health.disk();
            disk.plane.end_step();
            let first = match self.commands.recv_timeout(wait) {
                Ok(PlaneCommand::Stop) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
                Ok(command) => Some(command),
                Err(RecvTimeoutError::Timeout) => None,
            };

            disk.plane.begin_step();
            plane.set_room(disk.room());

            // Commands that have queued up are taken together, and share a write to the disk.
            let now = monotonic();
            for command in first.into_iter().chain(self.commands.try_iter().take(COMMANDS_AT_ONCE))
            {
                if matches!(command, PlaneCommand::Stop) {
                    return Ok(());
                }
                plane.take(now, command)?;
            }
            plane.on_timeout(monotonic())?;

            // Raft copes with lost messages, so a full queue is not waited for.
            let mut has_mail = false;
            let mut send = |mail: PeerMessage| {
                has_mail = true;
                self.network.peer_mail.try_send(mail).is_ok()
            };
            while let Some(event) = plane.poll(monotonic(), &mut send)? {
                self.network.publish(event);
            }
            if has_mail {
                wake(&self.network.waker);
            }
            self.standing.update(plane, monotonic());
        }
    }

    /// Tries to open the plane again until that works. Returns `None` if the broker stops first.
    fn reopen_when_possible(&self) -> Option<ControlPlane> {
        let mut last_logged = String::new();
        loop {
            let retry_at = monotonic() + REOPEN_EVERY;
            loop {
                match self.commands.recv_timeout(retry_at.saturating_duration_since(monotonic())) {
                    Ok(PlaneCommand::Stop) | Err(RecvTimeoutError::Disconnected) => return None,
                    // Dropping a command tells its sender at once that no answer will come.
                    Ok(_) => {}
                    Err(RecvTimeoutError::Timeout) => break,
                }
            }

            match self.reopen() {
                Ok(plane) => {
                    log::info!("the control plane has resumed: its disk is writable again");
                    return Some(plane);
                }
                // The same error every two seconds would flood the log.
                Err(why) if why == last_logged => {}
                Err(why) => {
                    log::error!("the control plane cannot resume yet: {why}");
                    last_logged = why;
                }
            }
        }
    }

    fn reopen(&self) -> Result<ControlPlane, String> {
        database::renew(&self.path).map_err(|why| format!("{}: {why}", self.path.display()))?;
        let database = open_database(&self.path).map_err(|why| why.to_string())?;
        let store = open_store(database).map_err(|why| why.to_string())?;
        new_plane(store, self.timing).map_err(|why| why.to_string())
    }
}

fn new_plane(store: RaftStore, timing: RaftTiming) -> Result<ControlPlane, NodeError> {
    // The disk's id makes the seed differ between brokers, and the time between runs.
    let seed = store.identity().disk ^ wall_s();
    ControlPlane::new(store, NodeConfig::paced(seed, timing), monotonic())
}

/// Opens a store that has been in use.
pub(super) fn open_store(database: Database) -> Result<RaftStore, strobe_cluster::StoreError> {
    RaftStore::open_skipping(database, getrandom::u32().unwrap_or(0))
}

/// Opens the Raft store's file, or creates it.
pub(super) fn open_database(path: &Path) -> Result<Database, BrokerError> {
    let fail = |why: redb::DatabaseError| strobe_cluster::StoreError::Database {
        doing: "open",
        why: format!("{}: {why}", path.display()),
    };
    database::open(path, CACHE_BYTES).map_err(|why| BrokerError::Cluster(fail(why)))
}

/// With two elections added, this is how long a broker waits for a quorum before it goes on without one.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(4);
const CACHE_BYTES: usize = 8 << 20;
const COMMANDS_AT_ONCE: usize = 1024;
const REOPEN_EVERY: Duration = Duration::from_secs(2);
