//! Runs the configured outputs, measures their lag, and bounds the backlog.

use super::output::{OutputLoop, OutputTarget};
use crate::cursor::{self, CursorFile};
use crate::keys::backlog_bytes_max;
use crate::service::ForwardingService;
use crate::status::{OutputStatus, REMOTE_WRITE_PREFIX};
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_aggregator::output_series::OutputFormat;
use strobe_broker_base::system::clock::{monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, lock, spawn};
use strobe_config::labels::LabelSet;
use strobe_journal::{JournalPosition, free_bytes};

struct OutputSupervisor {
    service: Arc<ForwardingService>,
    running: BTreeMap<String, RunningOutput>,
    /// The last time at which the WAL had each of these ends.
    ends_ms: BTreeMap<JournalPosition, i64>,
    /// Stands for the cluster's id outside a cluster.
    own_id: u128,
}

struct RunningOutput {
    thread: JoinHandle<()>,
    stopping: StopFlag,
    digest: u64,
    external_labels: LabelSet,
}

pub(super) fn start(service: &Arc<ForwardingService>) -> Result<(), BrokerError> {
    let own_id = getrandom::u64().expect("the kernel has random numbers").into();
    let mut supervisor = OutputSupervisor {
        service: Arc::clone(service),
        running: BTreeMap::new(),
        ends_ms: BTreeMap::new(),
        own_id,
    };
    supervisor.turn();
    // Only a reload of `prometheus.yml` can add an output.
    if service.dir.exists()
        || service.scraping.config().is_some()
        || !supervisor.targets().is_empty()
    {
        *lock(&service.supervisor) = Some(spawn("strobe-outputs", move || supervisor.run())?);
    }
    Ok(())
}

impl OutputSupervisor {
    fn run(mut self) {
        while !self.service.stopping.is_set() {
            self.turn();
            std::thread::park_timeout(TURN_EVERY);
        }

        // A request that hangs is left behind. Its thread saves nothing more.
        self.running.values().for_each(|it| it.stopping.set());
        let deadline = monotonic() + STOP_WAIT;
        while self.running.values().any(|it| !it.thread.is_finished()) && monotonic() < deadline {
            sleep_until(monotonic() + STOP_POLL);
        }
    }

    fn turn(&mut self) {
        let service = Arc::clone(&self.service);
        let targets = self.targets();
        let external_labels = service.external_labels();
        self.running.retain(|name, it| {
            if targets.get(name).map(OutputTarget::digest) != Some(it.digest)
                || it.external_labels != external_labels
            {
                it.stopping.set();
            }
            !it.thread.is_finished()
        });
        self.forget_removed(&targets);
        if targets.is_empty() && service.config.aggregations.is_empty() {
            service.status.backlog_bytes.store(0, Ordering::Relaxed);
            // Usually there is none, and the next turn tries again.
            return drop(fs::remove_dir_all(&service.dir));
        }

        // A failure shows when a cursor is opened.
        drop(fs::create_dir(&service.dir));
        let id = service.parts.plane.report().map_or(self.own_id, |it| it.cluster);
        *lock(&service.writes.output_agent) =
            format!("Strobe ({:016x})", xxhash_rust::xxh3::xxh3_64(&id.to_le_bytes()));
        for (name, target) in targets {
            let new = || {
                Arc::new(Mutex::new(OutputStatus {
                    name: name.clone(),
                    complete_ms: wall_ms(),
                    ..OutputStatus::default()
                }))
            };
            let status =
                Arc::clone(lock(&service.status.outputs).entry(name.clone()).or_insert_with(new));
            if !self.running.contains_key(&name)
                && let Err(why) = self.start_output(name, target, &status)
            {
                lock(&status)
                    .note_failure(format!("cannot start in {}: {why}", service.dir.display()));
            }
        }

        let outputs = Vec::from_iter(lock(&service.status.outputs).values().cloned());
        self.measure_lag(&outputs);
        self.trim_backlog(&outputs);
    }

    fn targets(&self) -> BTreeMap<String, OutputTarget> {
        let ForwardingService { config, scraping, .. } = &*self.service;
        let remote = scraping.config().into_iter().flat_map(|it| it.remote_write.clone());
        let remote = remote.map(|it| {
            (
                format!("{REMOTE_WRITE_PREFIX}{}", it.name),
                OutputTarget::Server(it, OutputFormat::RemoteWrite),
            )
        });
        let influx = config.influxdb.iter().cloned().map(|it| {
            (format!("influxdb/{}", it.name), OutputTarget::Server(it, OutputFormat::LineProtocol))
        });
        let plugins = config
            .plugins
            .iter()
            .cloned()
            .map(|it| (format!("plugin/{}", it.name), OutputTarget::Plugin(it)));
        remote.chain(influx).chain(plugins).collect()
    }

    fn forget_removed(&self, targets: &BTreeMap<String, OutputTarget>) {
        let ForwardingService { dir, status, .. } = &*self.service;
        lock(&status.outputs).retain(|name, _| targets.contains_key(name));
        let wanted = Vec::from_iter(targets.keys().map(|name| cursor::path_of(dir, name)));
        for path in fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path()) {
            if path.extension().is_some_and(|it| it == cursor::EXTENSION)
                && !wanted.contains(&path)
                && fs::remove_file(path).is_ok()
            {
                log::warn!(
                    "an output was removed or renamed; what it has not sent is no longer kept for it"
                );
            }
        }
    }

    fn start_output(
        &mut self,
        name: String,
        target: OutputTarget,
        status: &Arc<Mutex<OutputStatus>>,
    ) -> io::Result<()> {
        let service = &self.service;
        let cursor = CursorFile::open(
            &cursor::path_of(&service.dir, &name),
            service.parts.store.wal_end(),
            wall_ms(),
        )?;
        let digest = target.digest();
        let output = OutputLoop::new(Arc::clone(service), target, cursor, Arc::clone(status));
        let stopping = output.stopping.clone();
        let external_labels = output.external_labels.clone();
        let thread = spawn("strobe-output", move || output.run()).map_err(io::Error::other)?;
        self.running.insert(name, RunningOutput { thread, stopping, digest, external_labels });
        Ok(())
    }

    fn measure_lag(&mut self, outputs: &[Arc<Mutex<OutputStatus>>]) {
        // The older a time is, the more often it has been thinned out.
        if self.ends_ms.len() >= ENDS_MAX {
            self.ends_ms = std::mem::take(&mut self.ends_ms).into_iter().step_by(2).collect();
        }
        let now_ms = wall_ms();
        self.ends_ms.insert(self.service.parts.store.wal_end(), now_ms);
        for mut it in outputs.iter().map(|it| lock(it)) {
            it.complete_ms =
                self.ends_ms.range(..=it.position).next_back().map_or(it.complete_ms, |end| *end.1);
        }
    }

    fn trim_backlog(&self, outputs: &[Arc<Mutex<OutputStatus>>]) {
        let ForwardingService { parts, dir, status, .. } = &*self.service;
        if let count @ 1.. = parts.store.take_unkept_files() {
            let lagging = outputs
                .iter()
                .map(|it| lock(it))
                .filter(|it| it.position.file < parts.store.wal_end().file);
            lagging.for_each(|mut it| it.note_gap(count, "a WAL file could not be kept"));
        }

        let files = parts.store.backlog();
        let mut bytes: u64 = files.iter().map(|file| file.bytes).sum();
        let bytes_max =
            backlog_bytes_max(&parts.config.settings).expect("`config::parse` has checked it");
        // The backlog must go well before the store would refuse samples.
        let free_bytes_min = parts.store.active_config().free_bytes_min.saturating_mul(2);
        for file in files {
            let waiting =
                Vec::from_iter(outputs.iter().filter(|it| lock(it).position.file <= file.number));
            let is_needed = !waiting.is_empty()
                || lock(&status.aggregation).file.is_some_and(|it| it <= file.number);
            let has_room =
                bytes <= bytes_max && !free_bytes(dir).is_ok_and(|free| free < free_bytes_min);
            if is_needed && has_room || fs::remove_file(&file.path).is_err() {
                break;
            }
            let why = if bytes > bytes_max {
                "broker.output_backlog_max is reached"
            } else {
                "the disk is nearly full"
            };
            waiting.iter().for_each(|it| lock(it).note_gap(1, why));
            bytes -= file.bytes;
        }
        status.backlog_bytes.store(bytes, Ordering::Relaxed);
    }
}

const TURN_EVERY: Duration = Duration::from_millis(500);
const STOP_WAIT: Duration = Duration::from_secs(3);
const STOP_POLL: Duration = Duration::from_millis(100);
const ENDS_MAX: usize = 16_384;
