//! One life of a broker: the real network loop, writer and control plane. Queues and simulated delays stand
//! in for their threads.

use super::keys::FleetKeys;
use super::mirror::{RedisSetup, RedisWriters};
use crate::failpoint::PlantedBug;
use crate::live_settings::SimSettings;
use crate::logs::{PlantedLogBug, SimLogWriter};
use crate::turn::TurnContext;
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};
use strobe_broker::certificates::CertificateIssuer;
use strobe_broker::cluster::{
    ControlPlane, MAIL_MAX, ORDERS_MAX, PeerMessage, PlaneEvent, PlaneRequest,
};
use strobe_broker::cluster::{PlaneCommand, PlaneResponse};
use strobe_broker::durability::{Durability, DurabilityClasses};
use strobe_broker::ingest::Ingest;
use strobe_broker::live_feed::LiveFeed;
use strobe_broker::registry::{HostRegistry, LoadedRegistry, SavedWindow};
use strobe_broker::sessions::{ClusterLinkParts, SessionParts, SessionServer, TURNS_MAX};
use strobe_broker::writer::{HandoverCommand, WriteCommand, WriteEvent, WriteItem, WriteLoop};
use strobe_cluster::simulated_disk::RedbDisk;
use strobe_cluster::{NodeConfig, NodeError, StoreError};
use strobe_journal::JournalPosition;
use strobe_store::{DurableFrames, OpenedStore, Store, StoreConfig};
use strobe_wire::ids::Seq;
use strobe_wire::link::QuicLink;

/// A broker from its start to its next crash.
pub(crate) struct SimBroker {
    pub(crate) net: SessionServer,
    pub(crate) store: Store,
    pub(crate) registry: HostRegistry,
    write_loop: WriteLoop,
    write_commands: VecDeque<WriteCommand>,
    write_events: VecDeque<WriteEvent>,
    /// The writer is busy until then, and its events are delivered only afterwards.
    busy_until: Instant,
    pub(crate) control: Option<SimControlPlane>,
    pub(crate) redis_writers: Option<RedisWriters>,
    pub(crate) logs: Option<SimLogWriter>,
    planted_bug: Option<PlantedBug>,
}

/// The control plane of a broker that is in a cluster, with its queues.
pub(crate) struct SimControlPlane {
    /// `None` once it has failed.
    pub(crate) plane: Option<ControlPlane>,
    commands: Receiver<PlaneCommand>,
    to_plane: SyncSender<PlaneCommand>,
    peer_messages: VecDeque<PeerMessage>,
    pub(crate) events: VecDeque<PlaneEvent>,
    pub(crate) settings: SimSettings,
    busy_until: Instant,
    has_seen_map: bool,
    has_seen_version: bool,
    /// Why the control plane ended, until the world takes note.
    pub(crate) failure: Option<NodeError>,
}

/// What a broker is started with.
pub(crate) struct BrokerParts<'a> {
    pub(crate) link: QuicLink,
    pub(crate) keys: &'a FleetKeys,
    pub(crate) config: &'a StoreConfig,
    /// The disk of its control plane, if it is in a cluster.
    pub(crate) control_disk: Option<&'a RedbDisk>,
    pub(crate) plane: NodeConfig,
    pub(crate) redis_setup: Option<RedisSetup>,
    pub(crate) planted_bug: Option<PlantedBug>,
    /// Where its logs are, in a run that has any.
    pub(crate) log_dir: Option<PathBuf>,
    pub(crate) planted_log_bug: Option<PlantedLogBug>,
}

impl SimBroker {
    /// Starts a broker by the same steps as `Broker::start`.
    pub(crate) fn new(parts: BrokerParts<'_>, now: Instant, now_ms: i64) -> Result<Self, String> {
        let BrokerParts {
            link,
            keys,
            config,
            control_disk,
            plane,
            redis_setup: shared,
            planted_bug: plant,
            ..
        } = parts;
        let logs =
            parts.log_dir.map(|dir| SimLogWriter::open(&dir, now, now_ms, parts.planted_log_bug));
        let logs = logs.transpose().map_err(|why| why.to_string())?;
        let LoadedRegistry { registry, windows } =
            HostRegistry::load(&config.dir).expect("redb survives");
        let OpenedStore { store, mut writer, mut recovery } =
            OpenedStore::open(config.clone(), now_ms).map_err(|why| why.to_string())?;
        if let Some(setup) = &shared {
            setup.restore(&mut writer, &mut recovery, now_ms)?;
        }

        let ingest = restore_ingest(windows, &recovery.seen, plant);
        let hub = LiveFeed::default();
        let synced_through = writer.synced();
        let mut write_loop =
            WriteLoop::new(writer, registry.clone(), COMMIT_INTERVAL, HOSTS_AT_ONCE, now);
        let redis_writers =
            shared.map(|setup| RedisWriters::new(&setup, &store, Some(&registry), now, now_ms));
        let confirmed = redis_writers.as_ref().and_then(RedisWriters::confirmed);
        let is_copied = confirmed.is_some();
        if let Some(confirmed) = confirmed {
            write_loop = write_loop.behind(confirmed, now);
        }

        let mut certificates = CertificateIssuer::new(keys.authority.clone(), CERTIFICATE_LIFE_S);
        certificates.stop_issuing_own();
        let session_parts =
            SessionParts { link, ingest, registry: registry.clone(), hub, certificates };
        let mut net = SessionServer::new(session_parts, now);
        net.begin_at(synced_through);
        let class = if is_copied { Durability::WalRedis } else { Durability::Wal };
        net.set_classes(Arc::new(DurabilityClasses::all(class)));

        let control = match control_disk {
            Some(control_disk) => {
                let mut control =
                    SimControlPlane::new(control_disk, plane, keys, &mut net, &store, now)?;
                control.settings.applies_partly = plant == Some(PlantedBug::HalfTune);
                Some(control)
            }
            None => None,
        };
        let (orders, reports) = (VecDeque::new(), VecDeque::new());
        Ok(Self {
            net,
            store,
            registry,
            write_loop,
            write_commands: orders,
            write_events: reports,
            busy_until: now,
            control,
            redis_writers,
            logs,
            planted_bug: plant,
        })
    }

    /// Runs a turn of the network loop, then of each other part that is due.
    pub(crate) fn turn(&mut self, turn: &mut TurnContext<'_>) {
        let (now, now_ms) = (turn.now, turn.now_ms);

        // Writer and control plane do their work at once, but its results arrive only when the time that it
        // would have taken has passed.
        if self.busy_until <= now {
            for report in self.write_events.drain(..) {
                self.net.on_report(report, now);
            }
        }
        if let Some(control) = self.control.as_mut().filter(|control| control.busy_until <= now) {
            for event in control.events.drain(..) {
                // The planted bugs let the first map and the first version through, and drop the later
                // ones.
                let is_map = matches!(event, PlaneEvent::Map(_));
                let is_dropped = self.planted_bug == Some(PlantedBug::DeafToMaps)
                    && is_map
                    && control.has_seen_map;
                control.has_seen_map |=
                    is_map && matches!(&event, PlaneEvent::Map(map) if !map.peers.is_empty());
                let is_version = matches!(event, PlaneEvent::Desired(_));
                let is_dropped = is_dropped
                    || self.planted_bug == Some(PlantedBug::DeafToVersions)
                        && is_version
                        && control.has_seen_version;
                control.has_seen_version |= is_version;

                if let (PlaneEvent::Map(map), Some(redis_writers), false) =
                    (&event, &self.redis_writers, is_dropped)
                {
                    redis_writers.on_map(map);
                }
                if let (PlaneEvent::Desired(desired), false) = (&event, is_dropped) {
                    control.settings.on_desired(now, desired);
                }
                if !is_dropped {
                    self.net.on_plane_event(event, now, now_ms);
                }
            }
            for mail in control.peer_messages.drain(..) {
                self.net.send_peer_message(mail, now);
            }
            control.settings.on_timeout(now, self.net.counts().storing);
        }

        self.net.advance(now, now_ms, &mut |ask| panic!("nobody asks here, but {ask:?}"));
        let (net, orders) = (&mut self.net, &mut self.write_commands);
        net.finish_turn(now, now_ms, &mut |command| orders.push_back(command));
        assert!(
            self.write_commands.len() <= 2 * TURNS_MAX,
            "{} orders wait",
            self.write_commands.len()
        );

        self.write(turn);
        if let Some(logs) = self.logs.as_mut().filter(|_| !turn.disk.is_dead()) {
            logs.turn(&mut self.net, turn);
        }
        if let Some(redis_writers) = self.redis_writers.as_mut().filter(|_| !turn.disk.is_dead()) {
            redis_writers.turn(turn);
        }
        if let Some(control) = &mut self.control {
            control.turn(turn);
        }
    }

    fn write(&mut self, turn: &mut TurnContext<'_>) {
        let now = turn.now;
        if now < self.busy_until {
            return;
        }
        while let Some(command) = self.write_commands.pop_front() {
            self.pass_to_writer(command, now);
        }

        if self.write_loop.timeout() <= now {
            let (reports, disk) = (&mut self.write_events, turn.disk);
            self.write_loop.on_timeout(now, turn.now_ms, &mut |report| {
                // The machine died during this commit, so nothing that it reports afterwards gets out.
                if !disk.is_dead() {
                    reports.push_back(report);
                }
            });
            self.busy_until = now + Duration::from_millis(turn.rng.below(turn.work_ms));
            if let Some(redis_writers) = &mut self.redis_writers {
                redis_writers.wake(now);
            }
        }
    }

    /// Has the writer do one step of a handover. Returns false if it is busy or the step fails.
    pub(crate) fn hand_over(&mut self, part: HandoverCommand, turn: &mut TurnContext<'_>) -> bool {
        if turn.now < self.busy_until {
            return false;
        }
        let (reply, answer) = sync_channel(1);
        self.write_commands.push_back(WriteCommand::Handover(part, reply));
        self.write(turn);
        matches!(answer.try_recv(), Ok(Ok(())))
    }

    /// Delivers the writer's pending events, as if the machine had died just after them.
    pub(crate) fn deliver_last_events(&mut self, now: Instant) {
        for report in self.write_events.drain(..) {
            self.net.on_report(report, now);
        }
    }

    pub(crate) fn timeout(&self, now: Instant) -> Instant {
        let writer = self.write_loop.timeout().max(self.busy_until);
        let control = self.control.as_ref().map_or(writer, SimControlPlane::timeout);
        let busy = if self.net.is_busy() { self.busy_until } else { writer };
        let redis_writers = self.redis_writers.as_ref().map_or(writer, RedisWriters::timeout);
        let logs = self.logs.as_ref().map_or(writer, |logs| logs.timeout(now));
        self.net.timeout().min(logs).min(writer).min(control).min(busy).min(redis_writers)
    }

    /// Passes a command to the writer, through the planted bug if there is one.
    fn pass_to_writer(&mut self, command: WriteCommand, now: Instant) {
        let WriteCommand::Batch(mut batch) = command else { return self.write_loop.take(command) };
        match self.planted_bug {
            Some(PlantedBug::AckEarly) => {
                self.net.on_report(
                    WriteEvent::Stored { turn: batch.turn, at: JournalPosition::default() },
                    now,
                );
            }
            Some(PlantedBug::StoreTwice) => {
                let frames: Vec<_> = batch.items.iter().filter_map(copy_frame).collect();
                batch.items.extend(frames);
            }
            Some(PlantedBug::NoLedger) => batch.items.retain(|item| !is_loss(item)),
            _ => {}
        }
        self.write_loop.take(WriteCommand::Batch(batch));
    }
}

impl SimControlPlane {
    fn new(
        control_disk: &RedbDisk,
        config: NodeConfig,
        keys: &FleetKeys,
        net: &mut SessionServer,
        samples: &Store,
        now: Instant,
    ) -> Result<Self, String> {
        let store = control_disk
            .database()
            .map_err(|why| StoreError::Database { doing: "open", why })
            .and_then(strobe_cluster::RaftStore::open)
            .map_err(|why| why.to_string())?;
        let identity = store.identity();
        let plane = ControlPlane::new(store, config, now).map_err(|why| why.to_string())?;

        let (to_plane, orders) = sync_channel(ORDERS_MAX);
        let link_parts = ClusterLinkParts {
            authority: Arc::clone(&keys.authority),
            cluster: identity.cluster,
            me: identity.broker,
            orders: to_plane.clone(),
        };
        net.enter_cluster(link_parts, now);
        let tuning = SimSettings::new(samples, identity.broker, to_plane.clone());
        Ok(Self {
            settings: tuning,
            plane: Some(plane),
            commands: orders,
            to_plane,
            peer_messages: VecDeque::new(),
            events: VecDeque::new(),
            busy_until: now,
            has_seen_map: false,
            has_seen_version: false,
            failure: None,
        })
    }

    /// Queues an operator's request, unless the queue is full. The response may never come.
    pub(crate) fn ask(&self, request: PlaneRequest) -> Option<Receiver<PlaneResponse>> {
        let (reply, answer) = sync_channel(1);
        self.to_plane.try_send(PlaneCommand::Ask(request, reply)).ok().map(|()| answer)
    }

    fn turn(&mut self, turn: &mut TurnContext<'_>) {
        let now = turn.now;

        // The output of the last turn has to be delivered before the next one runs.
        if now < self.busy_until || !(self.peer_messages.is_empty() && self.events.is_empty()) {
            return;
        }
        let Some(plane) = &mut self.plane else {
            // The control plane has ended. Dropping the commands disconnects whoever waits for a reply.
            self.commands.try_iter().for_each(drop);
            return;
        };

        let mut worked = plane.timeout() <= now;
        let mut result = Ok(());
        for command in self.commands.try_iter() {
            worked = true;
            result = result.and_then(|()| plane.take(now, command));
        }
        if !worked {
            return;
        }
        result = result.and_then(|()| plane.on_timeout(now));

        // The queue to the network loop has the real one's bound, so messages are refused here too.
        let (mail, events) = (&mut self.peer_messages, &mut self.events);
        let mut send = |message| {
            let has_room = mail.len() < MAIL_MAX;
            if has_room {
                mail.push_back(message);
            }
            has_room
        };
        while result.is_ok() {
            match plane.poll(now, &mut send) {
                Ok(Some(event)) => events.push_back(event),
                Ok(None) => break,
                Err(why) => result = Err(why),
            }
        }

        self.busy_until = now + Duration::from_micros(100 * turn.rng.below(turn.work_ms));
        if let Err(why) = result {
            (self.plane, self.failure) = (None, Some(why));
        }
    }

    fn timeout(&self) -> Instant {
        let waits = !(self.peer_messages.is_empty() && self.events.is_empty());
        match &self.plane {
            Some(plane) if !waits => plane.timeout().max(self.busy_until),
            Some(_) => self.busy_until,
            None if waits => self.busy_until,
            None => self.busy_until + FOREVER,
        }
    }
}

/// Duplicates are recognised by the sequence numbers seen before. The registry has the saved windows of those, and
/// the WAL has what came after.
fn restore_ingest(
    windows: Vec<SavedWindow>,
    logged: &[DurableFrames],
    plant: Option<PlantedBug>,
) -> Ingest {
    let mut ingest = Ingest::default();
    if plant != Some(PlantedBug::ForgetWindows) {
        for SavedWindow { host, boot, window } in windows {
            ingest.restore(host, boot, window);
        }
    }
    for seen in logged.iter().filter(|_| plant != Some(PlantedBug::ForgetLog)) {
        for (first, last) in &seen.ranges {
            ingest.replay(seen.host, seen.boot, Seq(*first), Seq(*last));
        }
    }
    ingest
}

fn copy_frame(item: &WriteItem) -> Option<WriteItem> {
    item.frame_bytes().is_some().then(|| item.clone())
}

fn is_loss(item: &WriteItem) -> bool {
    let Some(bytes) = item.frame_bytes() else { return false };
    let header = strobe_wire::frame::open(bytes).expect("ingest opened it").header;
    header.kind == strobe_wire::frame::FrameKind::Loss
}

/// Reaches beyond the expiry of the simulated certificates, which is in the year 4096.
const CERTIFICATE_LIFE_S: u64 = 3_000 * 365 * 86_400;
/// The broker's default commit interval.
const COMMIT_INTERVAL: Duration = Duration::from_millis(50);
/// Hosts are saved one at a time, so that a crash finds some saved and others not.
const HOSTS_AT_ONCE: usize = 1;
const FOREVER: Duration = Duration::from_secs(3_600);
