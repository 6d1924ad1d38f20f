//! Starts a broker and stops it, each in the order that loses nothing.

use super::seeded::{SeededStart, reenter_cluster};
use crate::api::control;
use crate::api::services::Services;
use crate::sessions::run::network::{NetworkLoop, NetworkSocket};
use crate::sessions::run::requests::{self, RequestPools};
use crate::sessions::run::{admissions, early_handshakes};
use crate::sessions::{LogRelay, SessionParts, SessionServer, StreamAddress, TURNS_MAX};
use std::sync::mpsc::{channel, sync_channel};
use std::sync::{Arc, Mutex};
use strobe_broker_access::audit::AuditLog;
use strobe_broker_alerting::run::watch as alert_watch;
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::{PlaneHandle, RAFT_FILE};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::{LETTERS_MAX, PeerClient};
use strobe_broker_base::settings::config::{BrokerConfig, query_memory_total, trusted_dashboards};
use strobe_broker_base::settings::ingest_threads::start_helpers;
use strobe_broker_base::settings::live::{LiveSettings, is_retention_minimum, store_config};
use strobe_broker_base::storage::bucket::BucketService;
use strobe_broker_base::storage::redis_service as redis;
use strobe_broker_base::storage::registry::{HostRegistry, LoadedRegistry, SavedWindow};
use strobe_broker_base::storage::state_dir::{self, StateDir};
use strobe_broker_base::system::broker_health::BrokerFault;
use strobe_broker_base::system::clock::{monotonic, wall_ms, wall_s};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::query_memory::QueryMemoryPool;
use strobe_broker_base::system::threads::{BrokerThreads, join, lock, spawn, wake};
use strobe_broker_copies as copies;
use strobe_broker_hosts::certificates::CertificateIssuer;
use strobe_broker_hosts::check_service::{CheckMessage, CheckService};
use strobe_broker_logs as logs;
use strobe_broker_logs::ingest::demotion::{AccountScopes, ScopeWatcher};
use strobe_broker_metrics::ingest::Ingest;
use strobe_broker_metrics::live_feed::LiveFeed;
use strobe_broker_metrics::run::writer;
use strobe_broker_metrics::write_service::WRITES_MAX;
use strobe_broker_metrics::writer::WriteCommand;
use strobe_broker_operations::instability::RunningMark;
use strobe_broker_operations::settings_applier::SettingsApplier;
use strobe_broker_operations::{backup, restore};
use strobe_broker_scraping::kubernetes::pod_labels;
use strobe_log_store::OpenedLogStore;
use strobe_store::{OpenedStore, Store, StoreWriter};
use strobe_wire::ids::Seq;
use strobe_wire::link::{AcceptConfig, LinkConfig, LinkSide, LinkSocket, QuicLink};
use strobe_wire::pki::TlsIdentity;

/// A broker whose threads have been started.
#[derive(Debug)]
pub(crate) struct RunningBroker {
    pub(crate) parts: BrokerParts,
    pub(crate) services: Arc<Services>,
    pub(crate) live_feed: LiveFeed,
    /// Keeps the state directory locked for as long as a thread may write to it.
    state_dir: Mutex<Option<UsedStateDir>>,
}

/// The fields are dropped in this order, so the mark is gone before another broker can start.
#[derive(Debug)]
struct UsedStateDir {
    _mark: RunningMark,
    _lock: StateDir,
}

/// What an earlier run left in the state directory.
struct RecoveredState {
    registry: HostRegistry,
    store: Store,
    store_writer: StoreWriter,
    ingest: Ingest,
    log_store: OpenedLogStore,
    /// What the store of samples had to skip.
    is_damaged: bool,
}

/// The recovered state, with the bound socket and the link, which may hold clients already.
struct ListeningState {
    recovered: RecoveredState,
    network: NetworkSocket,
    link: QuicLink,
}

impl RunningBroker {
    /// Opens the state directory, builds the services and starts every thread.
    #[expect(clippy::too_many_lines, reason = "one flat list: every step once, in order")]
    pub(crate) fn start(config: BrokerConfig) -> Result<Self, BrokerError> {
        check_files(&config)?;
        let aggregator = strobe_broker_forwarding::keys::read_config(&config.settings)?;
        let seeded = SeededStart::of(&config)?;
        restore::restore_if_asked(&config).map_err(BrokerError::io("restore this broker"))?;
        let state_dir = open_state_dir(&config)?;
        let open_waiting_link =
            |socket: &LinkSocket, identity| open_link(&config, socket, Some(identity), wall_s());
        if let Some(seeded) = &seeded {
            seeded.enter_cluster(&config, &open_waiting_link)?;
        }
        reenter_cluster(&config, &open_waiting_link)?;

        // In a cluster the other brokers notice such a loss, and with Redis the samples are there.
        let is_by_itself =
            !config.dir.join(RAFT_FILE).exists() && config.settings.text("broker.store") == "local";
        let has_lost_store = is_by_itself && state_dir::note_lost_store(&config.dir);

        let authority = Arc::new(state_dir::authority(&config.dir, wall_s())?);
        let mut certificates =
            CertificateIssuer::new(Arc::clone(&authority), config.certificate_life_s);
        let ListeningState { recovered, network, link } =
            recover_and_listen(&config, &mut certificates)?;
        let RecoveredState { registry, store, store_writer, ingest, log_store, is_damaged } =
            recovered;
        let NetworkSocket { socket, address, poll, waker } = network;

        // Services hold the sending ends of the queues. Each receiving end goes to its thread below.
        let (write_commands, write_queue) = sync_channel(WRITE_COMMANDS_MAX);
        let (peer_sender, peer_requests) = sync_channel(LETTERS_MAX);
        let (check_sender, check_messages) = channel();
        let peers = PeerClient::new(peer_sender, Arc::clone(&waker));
        let health = peers.health.clone();
        health.set(BrokerFault::LostStore, has_lost_store);
        let (plane_senders, plane_receivers) =
            strobe_broker_base::cluster::run::queues(Arc::clone(&waker), health.clone());
        let plane = Arc::new(PlaneHandle::new(&config, address, authority, plane_senders));
        let query_bytes = query_memory_total(&config.settings).expect("checked with the config");
        let threads = Arc::new(BrokerThreads::default());
        let parts = BrokerParts {
            bucket: BucketService::open(&config, &store, threads.stop_flag())
                .map_err(BrokerError::io("open the archive"))?,
            query_memory: Arc::new(QueryMemoryPool::new(query_bytes)),
            settings: LiveSettings::new(&config),
            gate: Arc::new(FeatureGate::new(Arc::clone(&plane), peers.clone())),
            plane,
            peers,
            config: Arc::new(config),
            threads,
            copy_gate: Arc::default(),
            health,
            store,
            logs: log_store.store,
            registry: registry.clone(),
            waker,
        };
        let runs = copies::begin_run(&parts, is_damaged)?;
        let settings = SettingsApplier::new(&parts.config, &parts.store, &parts.settings);
        let audit_log =
            AuditLog::open(&parts.config.dir).map_err(BrokerError::io("open the audit log"))?;
        let checks = CheckService::new(check_sender);
        let services =
            Arc::new(Services::new(&parts, write_commands, audit_log, checks, aggregator));
        let redis_loops = services.storage.redis.open_mirror(wall_ms())?;

        let live_feed = services.metrics.live_feed.clone();
        let session_parts =
            SessionParts { link, ingest, registry, hub: live_feed.clone(), certificates };
        let mut sessions = SessionServer::new(session_parts, monotonic());
        sessions.set_commit_interval(parts.config.commit_ms);
        sessions.begin_at(store_writer.synced());
        sessions.set_admissions(admissions::start(&parts, &services.hosts)?);
        sessions.trust_dashboards(trusted_dashboards(&parts.config.settings).unwrap_or_default());

        let confirmed = services.storage.redis.confirmed.clone();
        let helpers = start_helpers(&parts.config.settings, "strobe-quic")?;
        let pools = RequestPools::start(&parts, &services)?;

        // A start that has failed before this point leaves the directory to the version that wrote it.
        state_dir::mark_current(&parts.config.dir);
        let writer = writer::start(&parts, store_writer, confirmed.clone(), write_queue)?;
        logs::run::start(
            &parts,
            &services.logs,
            log_store.writer,
            log_store.maintenance,
            pod_labels::start(&parts.config.settings),
            watch_scopes(&services),
        )?;
        let control_socket = requests::start_control_socket(&parts, &services)?;
        redis_loops.map_or(Ok(()), |loops| loops.start(&parts.threads))?;

        // The background loops read the agreed state from their first turn on.
        parts.plane.resume()?;
        copies::start(&parts, &services.copies, runs)?;
        services.start(&parts, check_messages)?;
        seeded.map_or(Ok(()), |it| it.watch_readiness(&parts, Arc::clone(&services)))?;

        // The network loop comes last, so no agent is let in before everything behind it runs.
        let network = NetworkLoop {
            poll,
            socket,
            helpers,
            sessions,
            writes: Arc::clone(&services.metrics.writes),

            writer,
            logs: LogRelay::new(services.logs.ingest.clone(), Some(Arc::clone(&parts.waker))),
            stream_owners: Arc::clone(&services.logs.stream_owners),
            pools,
            plane: plane_receivers,
            store: parts.store.clone(),
            peers: parts.peers.clone(),
            peer_requests,
            settings,
            epochs: Arc::clone(&services.storage.redis.epochs),
            confirmed,
            health: Arc::clone(&services.operations.health),
            copy_gate: Arc::clone(&parts.copy_gate),
            stopping: parts.threads.stop_flag(),
        };
        let network_thread = spawn("strobe-net", move || network.run())?;

        lock(&parts.threads.handles).network = Some(network_thread);
        lock(&parts.threads.handles).control_socket = Some(control_socket);
        Ok(Self { parts, services, live_feed, state_dir: Mutex::new(Some(state_dir)) })
    }

    /// Stops every thread, and waits until all that was taken in is on disk.
    pub(crate) fn stop(&self) {
        // A second call finds no handles, and so has nothing to wait for.
        let handles = std::mem::take(&mut *lock(&self.parts.threads.handles));
        let state_dir = lock(&self.state_dir).take();

        // Recording what came of the last messages needs the control plane and the network.
        self.services.alerting.alerts.finish_sending();
        self.services.forwarding.stop();
        self.services.metrics.writes.flush_scraped();
        if let Some(bucket) = self.parts.bucket.as_ref().filter(|_| !handles.others.is_empty()) {
            bucket.finish_uploads();
        }
        // A push that is stored from now on would get no confirmation, and its sender would repeat it.
        self.services.logs.ingest.close();
        self.services.copies.finish_sending();

        // Each loop waits in its own way: in a poll, on a queue, or parked.
        self.parts.threads.stop_flag().set();
        wake(&self.parts.waker);
        self.services.alerting.alerts.work.raise();
        self.parts.bucket.iter().for_each(|bucket| bucket.work.raise());
        self.services.access.session_reports.work.raise();
        logs::run::stop(&self.services.logs);
        self.services.hosts.checks.send(CheckMessage::Stop);
        handles.others.iter().for_each(|thread| thread.thread().unpark());
        join(handles.network);
        self.parts.plane.stop();

        // The network loop has ended, so its last batch stands before this in the writer's queue.
        let sent = self.services.metrics.writes.commands.send(WriteCommand::Stop.into());
        debug_assert!(sent.is_ok() || handles.others.is_empty(), "the writer stopped unexpectedly");
        if let Some(listener) = handles.control_socket {
            control::close(&listener);
        }
        for thread in handles.others {
            thread.thread().unpark();
            join(Some(thread));
        }
        state_dir::note_logs(&self.parts.config.dir);
        self.live_feed.close();
        self.services.access.audit.write_sums();

        // Only now may another broker open the directory.
        drop(state_dir);
    }
}

/// Fails on a mistake in the files that the settings name, before anything is touched.
fn check_files(config: &BrokerConfig) -> Result<(), BrokerError> {
    let warnings = alert_watch::check_files(config).map_err(BrokerError::Agreed)?;
    warnings.iter().for_each(|warning| log::warn!("{warning}"));
    let pipelines = logs::pipelines::check_files(config).map_err(std::io::Error::other);
    pipelines.map_err(BrokerError::io("load the log pipelines"))
}

fn open_state_dir(config: &BrokerConfig) -> Result<UsedStateDir, BrokerError> {
    let download = config.dir.join(backup::DOWNLOAD);
    if download.exists() {
        let why =
            format!("a restore is unfinished; run it again, or remove {}", download.display());
        return Err(BrokerError::io("use the state directory")(std::io::Error::other(why)));
    }

    // The directory is locked before anything in it is touched.
    let state_dir = StateDir::open(&config.dir)?;
    let unlocked =
        strobe_broker_base::storage::encryption::unlock(config).map_err(std::io::Error::other);
    unlocked.map_err(BrokerError::io("unlock the state directory"))?;

    // A crash during a backup leaves its links behind.
    backup::clear(&config.dir);
    Ok(UsedStateDir { _mark: RunningMark::set(&config.dir, wall_ms()), _lock: state_dir })
}

fn recover_and_listen(
    config: &BrokerConfig,
    certificates: &mut CertificateIssuer<StreamAddress>,
) -> Result<ListeningState, BrokerError> {
    let (now_ms, now_s) = (wall_ms(), wall_s());

    // A member of a cluster keeps its port closed until it is ready, which sends agents to the others at once.
    let is_member = config.dir.join(RAFT_FILE).exists();
    let recovered_first = is_member.then(|| recover(config, now_ms)).transpose()?;

    let mut network = NetworkSocket::bind(config.listen)?;
    let identity = certificates.own(now_s).transpose()?;
    let mut link = open_link(config, &network.socket, identity, now_s)?;
    let recovered = match recovered_first {
        Some(recovered) => recovered,
        None => early_handshakes::run_beside(&mut network.socket, &mut link, || {
            recover(config, now_ms)
        })?,
    };
    Ok(ListeningState { recovered, network, link })
}

fn recover(config: &BrokerConfig, now_ms: i64) -> Result<RecoveredState, BrokerError> {
    let LoadedRegistry { registry, windows } = HostRegistry::load(&config.dir)?;
    let OpenedStore { store, writer: mut store_writer, mut recovery } =
        OpenedStore::open(store_config(config), now_ms)?;
    store.retune(|limits| limits.is_raw_retention_minimum = is_retention_minimum(&config.settings));
    redis::restore_log(config, &mut store_writer, &mut recovery, now_ms)?;
    for damage in &recovery.damage {
        log::warn!("skipped damaged data: {damage}");
    }

    // Agents will resend what was not acknowledged. To store nothing twice, ingest has to know which frames are
    // here: those of the registry's last checkpoint, and those that reached the log after it.
    let mut ingest = Ingest::default();
    for SavedWindow { host, boot, window } in windows {
        ingest.restore(host, boot, window);
    }
    for seen in &recovery.seen {
        for (first, last) in &seen.ranges {
            ingest.replay(seen.host, seen.boot, Seq(*first), Seq(*last));
        }
    }
    let log_store = logs::run::open_store(config)?;
    Ok(RecoveredState {
        registry,
        store,
        store_writer,
        ingest,
        log_store,
        is_damaged: recovery.serious_damage.is_some(),
    })
}

fn open_link(
    config: &BrokerConfig,
    socket: &LinkSocket,
    identity: Option<TlsIdentity>,
    now_s: u64,
) -> Result<QuicLink, BrokerError> {
    let secret = state_dir::link_secret(&config.dir)?;

    Ok(QuicLink::new(&LinkConfig {
        identity,
        side: LinkSide::Broker,
        connections_max: CONNECTIONS_MAX,
        whole_datagrams: socket.keeps_datagrams_whole(),
        wall_s: now_s,
        seed: None,
        accept: Some(AcceptConfig { secret, grace_s: config.certificate_life_s }),
    })?)
}

fn watch_scopes(services: &Services) -> ScopeWatcher {
    let mut changed_accounts = Arc::clone(&services.access.auth).watch_accounts();
    ScopeWatcher(Box::new(move || {
        let accounts = changed_accounts()?;
        Some(AccountScopes {
            all: accounts.limited_scopes(),
            writers: accounts.limited_writer_scopes(),
        })
    }))
}

/// Connections at once: ten thousand agents with one for metrics and one for logs, and as many in their handshake.
const CONNECTIONS_MAX: usize = 40_000;
/// Commands that may wait for the writer: turns in flight, remote writes, and checkpoints of sequence windows.
const WRITE_COMMANDS_MAX: usize = TURNS_MAX + WRITES_MAX + 64;
