//! One life of a host's agent: the real sealer, ring, uplink and link, without their threads.

use super::ledger::{FrameId, FrameLedger, SentFrame, instance};
use bytes::Bytes;
use hugepage_config::{MemoryRegion, WantedPages};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;
use strobe_agent::config::{AgentConfig, KEYS};
use strobe_agent::logs::LogRoute;
use strobe_agent::remote_config::{
    AgentVitals, ConfigAction, PushedVersion, RemoteConfig, RestoredConfig,
};
use strobe_agent::ring::{FrameRing, RingReader};
use strobe_agent::sampler::{SectionRow, TickTime};
use strobe_agent::schemas::SchemaTableState;
use strobe_agent::sealer::FrameSealer;
use strobe_agent::spool::{Spool, SpoolConfig};
use strobe_agent::uplink::{Uplink, UplinkConfig};
use strobe_wire::frame::{self, FrameHeader, FrameKind, RowPayload};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::link::QuicLink;
use strobe_wire::message::Hello;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};
use strobe_wire::settings::Settings;

/// An agent from its start to its next restart.
pub(crate) struct SimAgent {
    pub(crate) host: HostId,
    pub(crate) boot: BootId,
    pub(crate) address: SocketAddr,
    pub(crate) link: QuicLink,
    /// The brokers it knows, kept for its next life.
    pub(crate) brokers: Vec<String>,
    /// The last configuration that passed its trial, also kept for its next life.
    pub(crate) saved_config: PushedVersion,
    remote_config: RemoteConfig,
    hello: Hello,
    ticks: u64,
    /// Whether the bug is planted that drops the last value of each version.
    pub(crate) applies_partly: bool,
    uplink: Uplink,
    sealer: FrameSealer,
    ring: RingReader,
    spool: Option<Spool>,
    table: SchemaTableState,
    schemas: Vec<Arc<Schema>>,
}

/// What an agent's disk keeps from one life to the next.
pub(crate) struct SavedAgentState {
    pub(crate) brokers: Vec<String>,
    pub(crate) config: PushedVersion,
}

/// A row that is handed to the sealer.
#[derive(Clone, Copy)]
struct SampledRow<'a> {
    tick: TickTime,
    schema: &'a Arc<Schema>,
    values: &'a [u64],
    /// Its time is out of bounds.
    stray: bool,
}

impl SimAgent {
    pub(crate) fn new(
        host: HostId,
        boot: BootId,
        address: SocketAddr,
        link: QuicLink,
        saved: SavedAgentState,
        now: Instant,
    ) -> Self {
        let FrameRing { writer, reader } = ring(SLOTS);

        let SavedAgentState { brokers, config: kept } = saved;
        let RestoredConfig { remote_config, config } =
            RemoteConfig::restore(local_config(), kept.clone());
        let hello = Hello {
            labels: config.labels.0,
            host: host.0,
            boot: boot.0,
            instance: instance(host),
            job: "node".to_owned(),
            interval_ms: 250,
            ..Hello::default()
        };

        // The uplink's random choices differ for every host and life, but are the same in every run.
        let seed = u64::try_from(host.0 << 16 | boot.0).expect("small numbers");
        let config = UplinkConfig { brokers: brokers.clone(), hello: hello.clone(), seed };
        let mut uplink = Uplink::new(config, now);
        uplink.set_config_status(remote_config.standing());

        let table = SchemaTableState::new();
        let schemas = schemas();
        for schema in &schemas {
            table.publish(schema);
        }

        Self {
            host,
            boot,
            address,
            link,
            brokers,
            saved_config: kept,
            remote_config,
            hello,
            ticks: 0,
            applies_partly: false,
            uplink,
            sealer: FrameSealer::new(host, boot, writer),
            ring: reader,
            spool: None,
            table,
            schemas,
        }
    }

    /// Replaces the ring. Call it before the first tick.
    pub(crate) fn set_ring_slots(&mut self, slots: usize) {
        let FrameRing { writer, reader } = ring(slots);
        (self.sealer, self.ring) = (FrameSealer::new(self.host, self.boot, writer), reader);
    }

    /// Gives the agent a spool, which stays in memory if `dir` cannot be created.
    pub(crate) fn set_spool(&mut self, dir: PathBuf) {
        let config = SpoolConfig { dir, disk_bytes_max: 64 << 20, memory_bytes_max: 1 << 20 };
        self.spool = Some(Spool::open_for_boot(config, self.host, self.boot, Arc::default()));
    }

    /// Runs one turn of the agent's network loop.
    pub(crate) fn drive(&mut self, now: Instant) {
        self.link.on_timeout(now);
        if let Some(spool) = &mut self.spool {
            self.uplink.spill(now, &mut self.link, &mut self.ring, spool, &self.table);
        }
        self.uplink.on_timeout(now, &mut self.link, &mut self.ring);
        if let Some(broker) = self.uplink.wants(now) {
            let at = broker.parse().map_err(|_| format!("{broker} is not an address"));
            self.uplink.dial(now, &mut self.link, at);
        }

        while let Some(event) = self.link.poll() {
            self.uplink.handle_event(now, &event, &mut self.link, &mut self.ring);
        }
        self.apply_remote_config(now);

        self.uplink.pump(now, &mut self.link, &mut self.ring, &self.table);
        if let Some(spool) = &mut self.spool {
            self.uplink.replay(now, &mut self.link, spool, &self.table);
        }
        self.brokers = self.uplink.brokers().unwrap_or_else(|| std::mem::take(&mut self.brokers));
    }

    /// Where its logs are to go, while it has a session.
    pub(crate) fn log_route(&mut self) -> Option<LogRoute> {
        let session = self.uplink.session()?;
        Some(LogRoute { remote: self.link.remote(session)?, session })
    }

    /// The broker that it is connected to, or was last.
    pub(crate) fn broker(&self) -> String {
        self.uplink.status().broker
    }

    pub(crate) fn timeout(&self) -> Option<Instant> {
        let remote_config = self.remote_config.timeout();
        [self.link.timeout(), self.uplink.timeout(), remote_config].into_iter().flatten().min()
    }

    /// Applies the configuration that the broker pushes, and advances its trial.
    fn apply_remote_config(&mut self, now: Instant) {
        let status = self.uplink.status();
        let vitals = AgentVitals {
            streaming: status.streaming,
            ticks: self.ticks,
            acknowledged_seq: status.acknowledged_seq,
            cost_ns: 0,
        };

        if let Some(mut pushed) = self.uplink.pushed() {
            if self.applies_partly {
                pushed.values.pop();
            }
            self.remote_config.offered(now, pushed, vitals);
        }
        self.remote_config.on_timeout(now, vitals);

        while let Some(action) = self.remote_config.poll() {
            match action {
                ConfigAction::Run(config) => {
                    // A version may change the host's labels, which the broker learns from the hello.
                    self.hello.labels = config.labels.0.clone();
                    let (hello, link) = (self.hello.clone(), &mut self.link);
                    self.uplink.set_hello(now, hello, link, &mut self.ring);
                }
                ConfigAction::Keep(kept) => self.saved_config = kept,
                ConfigAction::Tell(standing) => self.uplink.set_config_status(standing),
            }
        }
    }

    /// Describes its state for the trace.
    pub(crate) fn describe(&self) -> String {
        format!(
            "{:?}, proving: {}, {:?}",
            self.remote_config.standing(),
            self.is_on_trial(),
            self.uplink.status()
        )
    }

    /// The version that it runs.
    pub(crate) fn running(&self) -> &PushedVersion {
        self.remote_config.running()
    }

    /// The hello with which it introduces itself.
    pub(crate) fn hello(&self) -> &Hello {
        &self.hello
    }

    /// Whether a version is on trial here.
    pub(crate) fn is_on_trial(&self) -> bool {
        self.remote_config.is_on_trial()
    }

    /// The sequence number up to which all frames are acknowledged.
    pub(crate) fn acknowledged(&self) -> u64 {
        // Live frames overtake spooled ones, so the newest acknowledgement says nothing about the spool.
        let spooled =
            self.spool.as_ref().and_then(Spool::boot_range).map(|range| range.start() - 1);
        self.newest_acknowledged().min(spooled.unwrap_or(u64::MAX))
    }

    /// The sequence number of the newest acknowledged frame.
    pub(crate) fn newest_acknowledged(&self) -> u64 {
        let status = self.uplink.status();
        assert_eq!(status.unsendable, 0, "all frames can be sent");

        // A broker may refuse a late message of an earlier life like this, but never the current life.
        let is_taken_for_fork = status.last_error.contains("as another agent process");
        assert!(!is_taken_for_fork, "a restart is no fork: {}", status.last_error);
        status.acknowledged_seq
    }

    /// Whether a broker takes its frames.
    pub(crate) fn is_streaming(&self) -> bool {
        self.uplink.status().streaming
    }

    /// Whether nothing waits in its spool.
    pub(crate) fn is_drained(&self) -> bool {
        self.spool.as_ref().is_none_or(Spool::is_empty)
    }

    /// The last sequence number used.
    pub(crate) fn seq(&self) -> u64 {
        self.sealer.seq().0
    }

    /// Seals one row of each section. `stray` says that its time is out of bounds.
    pub(crate) fn sample(&mut self, tick: TickTime, stray: bool, ledger: &mut FrameLedger) {
        self.ticks += 1;
        self.seal_and_record(ledger, None, |sealer| sealer.begin(tick));
        for index in 0..self.schemas.len() {
            let schema = Arc::clone(&self.schemas[index]);
            let values = ledger.next_values(&schema, index);
            let valid = [0xff >> (8 - values.len())];
            let row = SectionRow {
                schema: &schema,
                id: schema.id(),
                values: &values,
                valid: &valid,
                scores: &[],
            };

            let sampled = SampledRow { tick, schema: &schema, values: &values, stray };
            self.seal_and_record(ledger, Some(sampled), |sealer| sealer.row(tick, &row));
        }
    }

    /// Seals no rows, only the pending reports of lost frames.
    pub(crate) fn report_losses(&mut self, tick: TickTime, ledger: &mut FrameLedger) {
        self.seal_and_record(ledger, None, |sealer| sealer.begin(tick));
    }

    /// Runs `act` on the sealer, and records in the ledger what each new sequence number was used for.
    fn seal_and_record(
        &mut self,
        ledger: &mut FrameLedger,
        row: Option<SampledRow<'_>>,
        act: impl FnOnce(&mut FrameSealer),
    ) {
        let (seq, lost) = (self.sealer.seq().0, self.sealer.lost());
        act(&mut self.sealer);
        let last = self.sealer.seq().0;
        let was_lost = lost < self.sealer.lost();

        // One call may seal several frames. The row, sealed or lost, has the last number; those before it
        // are events and loss reports.
        for seq in seq + 1..=last {
            let id = FrameId { host: self.host, boot: self.boot, seq };
            let sent = match row {
                _ if was_lost && seq == last => SentFrame::Lost,
                Some(SampledRow { tick, schema, values, stray }) if seq == last => {
                    let bytes = self.expected_frame(tick, schema, values, seq);
                    SentFrame::Row { bytes, schema: Arc::clone(schema), stray }
                }
                _ => SentFrame::Report,
            };
            ledger.sent.insert(id, sent);
        }
    }

    /// Encodes a row independently of the sealer: these are the bytes that a broker must store.
    fn expected_frame(&self, tick: TickTime, schema: &Schema, values: &[u64], seq: u64) -> Bytes {
        let header = FrameHeader {
            kind: FrameKind::Row,
            host: self.host,
            boot: self.boot,
            seq: strobe_wire::ids::Seq(seq),
            wall_ns: tick.wall_ns,
            boottime_ns: tick.boottime_ns,
            schema: schema.id(),
        };

        let mut out = vec![0; FRAME_BYTES_MAX];
        let valid = [0xff >> (8 - values.len())];
        let length =
            frame::seal_row(&mut out, &header, &RowPayload { values, valid: &valid, scores: &[] });
        out.truncate(length.expect("it fits"));
        Bytes::from(out)
    }
}

fn ring(slots: usize) -> FrameRing {
    let region = MemoryRegion::map(slots * FRAME_BYTES_MAX, WantedPages::Plain).expect("memory");
    FrameRing::new(slots, region).expect("a ring")
}

/// A host's local configuration, before any version of the fleet's.
fn local_config() -> AgentConfig {
    let interval = ["--interval".to_owned(), "250ms".to_owned()];
    let settings = Settings::from_sources(KEYS, None, &|_| None, &interval).expect("good settings");
    AgentConfig::new(&settings, &|_| Some("/nowhere".to_owned())).expect("good settings")
}

/// Two sections: one with every kind of column, and one with a single column.
fn schemas() -> Vec<Arc<Schema>> {
    let column =
        |name: &str, kind| Column { name: name.to_owned(), labels: Labels::default(), kind };
    let mixed = vec![
        column("sim_counter", ColumnKind::Counter { scale: 0 }),
        column("sim_gauge", ColumnKind::Gauge { scale: 2 }),
        column("sim_float", ColumnKind::Float),
    ];
    let alone = vec![column("sim_alone", ColumnKind::Counter { scale: 0 })];
    [("mixed", mixed), ("alone", alone)]
        .map(|(section, columns)| Arc::new(Schema { section: section.to_owned(), columns }))
        .to_vec()
}

/// Few, so that a partition fills the ring.
const SLOTS: usize = 64;
