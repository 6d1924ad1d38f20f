//! Frames on their way to the disk, as the network loop sees them.
//!
//! ```text
//! push, note_activity ──▶ next batch ──take_batch──▶ submitted ──on_stored──▶ may be acknowledged
//!                                                        └──────on_failed──▶ the agent sends it again
//! ```
//!
//! What may be acknowledged is fixed when a batch is made, not when it is reported: by then ingest has
//! accepted more frames, which are not on disk.

use super::ack_latencies::AckLatencies;
use super::schema_cache::CheckedSchema;
use foldhash::HashSet;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};
use strobe_broker_base::storage::registry::{BootRecord, HostRegistry};
use strobe_broker_metrics::ingest::{HostBoot, Ingest, SessionId};
use strobe_broker_metrics::live_feed::{FeedUpdate, LiveFeed};
use strobe_broker_metrics::writer::{WindowCheckpoint, WriteBatch, WriteItem};
use strobe_wire::ids::{BootId, HostId, SchemaId};

#[derive(Debug)]
pub(super) struct WritePipeline {
    registry: HostRegistry,
    live_feed: LiveFeed,

    /// The next batch.
    items: Vec<WriteItem>,
    /// The schemas among the `items`.
    schemas: BTreeSet<SchemaId>,
    /// The indexes of the `items` that came from a spool.
    replayed: BTreeSet<usize>,
    /// Who has sent a frame since the last batch, and so is owed an acknowledgement. It may have repeats.
    active: Vec<(HostBoot, SessionId)>,

    /// Batches that the writer has not reported on, oldest first.
    submitted: VecDeque<SubmittedTurn>,
    last_turn: u64,
    frames_in_flight: usize,
    /// The writer's count of failed commits, as last reported.
    failures: u64,
    is_storing: bool,
    latencies: AckLatencies,

    /// Hosts whose sequence windows belong in the next checkpoint.
    changed_hosts: HashSet<HostId>,
    /// The writer's count of checkpoints that it did not save, as last reported.
    unsaved_checkpoints: u64,
    checkpoint_at: Instant,
    /// The time to which a host that connects brings the checkpoint forward. If a crash lost its record, nobody would miss it.
    early_checkpoint_at: Instant,
    /// How long the writer holds frames back on purpose. It is zero unless commits are rare.
    pub(super) deferral: Duration,
    /// Until when no checkpoint is made, if commits are rare. A host that connects ends this: a crash would lose its record.
    checkpoint_paused_until: Option<Instant>,
}

/// What is remembered of a batch while the writer has it.
#[derive(Debug)]
struct SubmittedTurn {
    number: u64,
    submitted_at: Instant,
    /// The writer's count of failed commits, as it was known when the batch was made.
    failures: u64,
    frames: usize,
    progress: Vec<BootProgress>,
}

/// How far the frames of one boot are on disk once a batch is.
#[derive(Clone, Copy, Debug)]
pub(super) struct BootProgress {
    pub(super) host: HostId,
    pub(super) boot: BootId,
    pub(super) session: SessionId,
    /// The last sequence number without a hole since the boot's first frame.
    pub(super) through: u64,
    /// The same since the session's first frame. This is what the agent is told.
    pub(super) acknowledged: u64,
}

impl WritePipeline {
    pub(super) fn new(
        ingest: &Ingest,
        registry: HostRegistry,
        live_feed: LiveFeed,
        now: Instant,
    ) -> Self {
        // Windows that were rebuilt from the log have to be saved before that log is deleted.
        let changed_hosts = ingest.windows().map(|(host, ..)| host).collect();

        Self {
            registry,
            live_feed,
            items: Vec::new(),
            schemas: BTreeSet::new(),
            replayed: BTreeSet::new(),
            active: Vec::new(),
            submitted: VecDeque::new(),
            last_turn: 0,
            frames_in_flight: 0,
            failures: 0,
            is_storing: true,
            latencies: AckLatencies::new(now),
            changed_hosts,
            unsaved_checkpoints: 0,
            checkpoint_at: now + CHECKPOINT_EVERY,
            early_checkpoint_at: now,
            deferral: Duration::ZERO,
            checkpoint_paused_until: None,
        }
    }

    /// Adds an item to the next batch.
    pub(super) fn push(&mut self, item: WriteItem) {
        if matches!(item, WriteItem::Host(_)) {
            self.checkpoint_paused_until = None;
            self.checkpoint_at = self.checkpoint_at.min(self.early_checkpoint_at);
        }
        self.items.push(item);
    }

    /// Adds a schema to the next batch, unless another host has. The store and the feed hash each that they get.
    pub(super) fn push_schema(&mut self, CheckedSchema { id, schema }: CheckedSchema) {
        if self.schemas.insert(id) {
            self.items.push(WriteItem::Schema(schema));
        }
    }

    /// Adds a frame from a spool, which is stored but not shown live.
    pub(super) fn push_replayed(&mut self, item: WriteItem) {
        self.replayed.insert(self.items.len());
        self.items.push(item);
    }

    /// Notes that a session is to be acknowledged when the next batch is stored.
    pub(super) fn note_activity(&mut self, sender: HostBoot, session: SessionId) {
        // The frames of a tick come together.
        if self.active.last() == Some(&(sender, session)) {
            return;
        }

        // Duplicate frames are no items, so nothing else bounds this list while batches are held back.
        if self.active.len() == self.active.capacity() {
            self.sort_active();
            self.active.reserve(self.active.len());
        }
        self.active.push((sender, session));
    }

    /// Returns the hosts that have sent a frame since the last batch, some of them repeatedly.
    pub(super) fn active_hosts(&self) -> impl Iterator<Item = HostId> {
        self.active.iter().map(|(sender, _)| sender.host)
    }

    /// Returns the sessions with frames that are not known to be on disk, some of them repeatedly.
    pub(super) fn unsettled_sessions(&self) -> impl Iterator<Item = SessionId> {
        let submitted = self.submitted.iter().flat_map(|turn| &turn.progress);
        self.active
            .iter()
            .map(|(_, session)| *session)
            .chain(submitted.map(|progress| progress.session))
    }

    /// Closes the next batch and shows it to subscribers. Call it once a turn.
    pub(super) fn take_batch(
        &mut self,
        ingest: &Ingest,
        now: Instant,
        now_ms: i64,
    ) -> Option<WriteBatch> {
        self.latencies.rotate(now);

        // Items that are held back here go with a later batch.
        let is_empty = self.items.is_empty() && self.active.is_empty();
        if is_empty || TURNS_MAX <= self.submitted.len() || self.awaits_failure_reports() {
            return None;
        }

        // Every frame in the windows is now in this batch or in an earlier one, so what they say now may
        // be acknowledged when this batch is stored.
        self.sort_active();
        let hosts = || self.active.iter().map(|(sender, _)| sender.host);
        self.registry.all_seen(hosts(), now_ms);
        self.changed_hosts.extend(hosts());
        let mut progress = Vec::with_capacity(self.active.len());
        for (HostBoot { host, boot }, session) in self.active.drain(..) {
            let through = ingest.through(host, boot);
            let acknowledged = ingest.through_of(session, host, boot);
            progress.push(BootProgress { host, boot, session, through, acknowledged });
        }

        // Subscribers see frames before they are on disk: a live view promises nothing, and a commit's
        // 20 ms would be most of its delay. A frame that fails to be stored is sent, and seen, again.
        let next_items = Vec::with_capacity(self.items.len().next_power_of_two());
        let items = std::mem::replace(&mut self.items, next_items);
        let replayed = std::mem::take(&mut self.replayed);
        self.schemas.clear();
        self.publish(&items, &replayed, now_ms);

        let frames = items.iter().filter_map(WriteItem::frame_bytes).count();
        self.frames_in_flight += frames;
        self.last_turn += 1;
        let (number, failures) = (self.last_turn, self.failures);
        self.submitted.push_back(SubmittedTurn {
            number,
            submitted_at: now,
            failures,
            frames,
            progress,
        });
        Some(WriteBatch { turn: number, failures, items })
    }

    /// Retires every batch up to `turn`. Returns what may be acknowledged as far as the disk is concerned.
    pub(super) fn on_stored(
        &mut self,
        turn: u64,
        now: Instant,
    ) -> impl Iterator<Item = BootProgress> + use<> {
        // Acknowledgements are cumulative, so a later batch's progress replaces an earlier one's.
        let mut newest = Vec::new();
        while let Some(stored) = self.submitted.front().filter(|oldest| oldest.number <= turn) {
            self.frames_in_flight -= stored.frames;

            // A wait that was asked for is no sign of a slow disk.
            let due_at = (stored.submitted_at + self.deferral).min(now);
            self.latencies.add(due_at, now, stored.frames);
            newest.extend_from_slice(&stored.progress);
            self.submitted.pop_front();
        }

        newest.reverse();
        newest.sort_by_key(|progress| (progress.session, progress.boot));
        newest.dedup_by_key(|progress| (progress.session, progress.boot));
        newest.into_iter()
    }

    /// Retires a batch that was not stored. Returns the progress that it would have made.
    pub(super) fn on_failed(&mut self, turn: u64, failures: u64) -> Vec<BootProgress> {
        self.failures = failures;

        let index = self.submitted.iter().position(|submitted| submitted.number == turn);
        let Some(failed) = index.and_then(|index| self.submitted.remove(index)) else {
            return Vec::new();
        };
        self.frames_in_flight -= failed.frames;
        failed.progress
    }

    /// Includes the host's windows in the next checkpoint.
    pub(super) fn mark_changed(&mut self, host: HostId) {
        self.changed_hosts.insert(host);
    }

    /// Returns when the next checkpoint is due.
    pub(super) fn timeout(&self) -> Instant {
        self.checkpoint_at
    }

    /// Returns a checkpoint if one is due. Call it after [`Self::take_batch`].
    pub(super) fn poll_checkpoint(
        &mut self,
        ingest: &Ingest,
        now: Instant,
    ) -> Option<WindowCheckpoint> {
        if now < self.checkpoint_at {
            return None;
        }

        let hosts = u32::try_from(self.changed_hosts.len()).unwrap_or(u32::MAX);
        let pause = CHECKPOINT_PAUSE_PER_HOST * hosts;
        self.checkpoint_at = now + pause.clamp(CHECKPOINT_EVERY, CHECKPOINT_EVERY_MAX);
        self.early_checkpoint_at = now + pause.clamp(CHECKPOINT_EVERY_MIN, CHECKPOINT_EVERY_MAX);
        if self.checkpoint_paused_until.is_some_and(|until| now < until) {
            return None;
        }

        let checkpoint = self.take_checkpoint(ingest)?;
        self.checkpoint_paused_until = Some(now + self.deferral * RARE_COMMITS_PER_CHECKPOINT);
        Some(checkpoint)
    }

    pub(super) fn take_checkpoint(&mut self, ingest: &Ingest) -> Option<WindowCheckpoint> {
        // The windows include frames that `take_batch` has held back. Saved ahead of those, they would make
        // them count as stored after a crash.
        if !self.items.is_empty() || self.awaits_failure_reports() {
            return None;
        }

        // The registry replaces a host's record as a whole, so all of its boots are included.
        let mut hosts: BTreeMap<HostId, Vec<BootRecord>> = BTreeMap::new();
        for (host, boot, window) in ingest.windows() {
            if self.changed_hosts.contains(&host) {
                hosts.entry(host).or_default().push(BootRecord::of(boot, window));
            }
        }

        self.changed_hosts.clear();
        let hosts = hosts.into_iter().collect();
        Some(WindowCheckpoint { failures: self.failures, unkept: self.unsaved_checkpoints, hosts })
    }

    /// Puts the hosts of a checkpoint that was not saved into the next one.
    pub(super) fn on_checkpoint_unsaved(&mut self, unsaved_checkpoints: u64, hosts: Vec<HostId>) {
        self.unsaved_checkpoints = unsaved_checkpoints;
        self.changed_hosts.extend(hosts);
    }

    pub(super) fn set_storing(&mut self, is_storing: bool) {
        self.is_storing = is_storing;
    }

    pub(super) fn is_storing(&self) -> bool {
        self.is_storing
    }

    /// Returns whether agents must not be read for now.
    pub(super) fn is_full(&self) -> bool {
        !self.is_storing || FRAMES_IN_FLIGHT_MAX <= self.frames_in_flight + self.items.len()
    }

    /// Returns whether the writer could take more, whatever waits in the next batch.
    pub(super) fn writer_has_room(&self) -> bool {
        self.is_storing && self.frames_in_flight < FRAMES_IN_FLIGHT_MAX
    }

    pub(crate) fn frames_in_flight(&self) -> usize {
        self.frames_in_flight
    }

    pub(super) fn latency_ms_p99(&self) -> Option<u64> {
        self.latencies.p99_ms()
    }

    fn sort_active(&mut self) {
        self.active.sort_unstable();
        self.active.dedup();
    }

    /// Returns whether batches from before the last failure are still unreported. All of them fail, and
    /// until the writer has named their frames, the windows claim frames that are not stored.
    fn awaits_failure_reports(&self) -> bool {
        self.submitted.front().is_some_and(|turn| turn.failures != self.failures)
    }

    fn publish(&self, items: &[WriteItem], replayed: &BTreeSet<usize>, now_ms: i64) {
        let has_subscribers = self.live_feed.is_heard();
        let mut updates = Vec::new();
        for (index, item) in items.iter().enumerate() {
            match item {
                // The feed keeps schemas for later subscribers, and announces each before its first row.
                WriteItem::Schema(schema) => _ = self.live_feed.schema(schema),
                // Frames from a spool are history, which dashboards get by a query.
                WriteItem::Frame(..) | WriteItem::Opened(..)
                    if has_subscribers && !replayed.contains(&index) =>
                {
                    updates.extend(item.frame_bytes().cloned().map(FeedUpdate::Frame));
                }
                WriteItem::Host(_) | WriteItem::Frame(..) | WriteItem::Opened(..) => {}
            }
        }

        let schemas = items.iter().filter_map(|item| match item {
            WriteItem::Opened(frame, _) => Some(frame.header().schema),
            WriteItem::Host(_) | WriteItem::Schema(_) | WriteItem::Frame(..) => None,
        });
        self.live_feed.note_rows(schemas, now_ms);

        if !updates.is_empty() {
            self.live_feed.publish(&updates);
        }
    }
}

/// The most batches that the writer may have at once. Further turns are gathered into one batch.
pub const TURNS_MAX: usize = 1024;
/// Frames with the writer and not on disk: 64 MiB at 1 KiB each. Beyond this, agents are not read.
const FRAMES_IN_FLIGHT_MAX: usize = 65_536;
const CHECKPOINT_EVERY: Duration = Duration::from_secs(10);
const CHECKPOINT_EVERY_MIN: Duration = Duration::from_secs(1);
/// Saving a host takes some 20 µs, so this keeps checkpoints below a hundredth of a core.
const CHECKPOINT_PAUSE_PER_HOST: Duration = Duration::from_millis(3);
/// The log that a checkpoint covers cannot be deleted before it.
const CHECKPOINT_EVERY_MAX: Duration = Duration::from_secs(30);
/// A checkpoint takes as many writes as two commits.
const RARE_COMMITS_PER_CHECKPOINT: u32 = 20;

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::sync::Arc;
    use strobe_broker_base::settings::durability::Durability;
    use strobe_broker_base::system::clock::monotonic;
    use strobe_test_support::TestDir;
    use strobe_wire::schema::Schema;

    fn open_pipeline(name: &str, now: Instant) -> (WritePipeline, TestDir) {
        let dir = TestDir::new(name);
        let registry = HostRegistry::load(&dir).unwrap().registry;
        (WritePipeline::new(&Ingest::default(), registry, LiveFeed::default(), now), dir)
    }

    #[test]
    fn each_batch_has_each_announced_schema_once() {
        let (ingest, now) = (Ingest::default(), monotonic());
        let (mut pipeline, dir) = open_pipeline("batch-schemas", now);

        for _ in 0..2 {
            for section in ["cpu", "memory", "cpu"] {
                let schema = Arc::new(Schema { section: section.to_owned(), columns: Vec::new() });
                pipeline.push_schema(CheckedSchema { id: schema.id(), schema });
            }
            assert_eq!(pipeline.take_batch(&ingest, now, 0).unwrap().items.len(), 2);
        }
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn a_host_that_connects_is_saved_within_a_second() {
        let start = monotonic();
        let (mut pipeline, _dir) = open_pipeline("checkpoint-hello", start);

        for second in 0..3 {
            pipeline.push(WriteItem::Host(Box::default()));
            let now = pipeline.timeout();
            assert_eq!(now - start, Duration::from_secs(second));
            pipeline.take_batch(&Ingest::default(), now, 0).unwrap();
            assert!(pipeline.poll_checkpoint(&Ingest::default(), now).is_some());
        }
    }

    #[test]
    fn a_larger_fleet_has_its_checkpoints_less_often() {
        let (mut pipeline, dir) = open_pipeline("checkpoint-pace", monotonic());

        for (hosts, pause_s) in [(5_000, 15), (20_000, 30), (100, 10)] {
            (0..hosts).for_each(|host| pipeline.mark_changed(HostId(host)));
            let now = pipeline.timeout();
            assert!(pipeline.poll_checkpoint(&Ingest::default(), now).is_some());
            assert_eq!(pipeline.timeout() - now, Duration::from_secs(pause_s));
        }
        std::fs::remove_dir_all(dir).unwrap();
    }

    /// After a crash, frames that a checkpoint had overtaken would count as stored.
    #[test]
    fn no_checkpoint_overtakes_frames_that_are_held_back() {
        let (mut ingest, now) = (Ingest::default(), monotonic());
        let (mut pipeline, dir) = open_pipeline("pipeline", now);
        let sender = HostBoot { host: HostId(7), boot: BootId(1) };

        for (seq, outstanding) in (1..).zip(0..=TURNS_MAX) {
            ingest.known(sender.host, sender.boot, seq, seq);
            pipeline.note_activity(sender, SessionId(1));
            pipeline.push(WriteItem::Frame(Bytes::new(), Durability::Wal));
            assert_eq!(pipeline.take_batch(&ingest, now, 0).is_some(), outstanding < TURNS_MAX);
        }
        let early = pipeline.take_checkpoint(&ingest);
        assert!(early.is_none(), "{early:?}");

        assert_eq!(pipeline.on_stored(1, now).count(), 1);
        assert!(pipeline.take_batch(&ingest, now, 0).is_some());
        assert_eq!(pipeline.take_checkpoint(&ingest).unwrap().hosts.len(), 1);
        std::fs::remove_dir_all(dir).unwrap();
    }
}
