//! A host's log file, and one life of the part of its agent that sends it.

use super::PlantedLogBug;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Instant;
use strobe_agent::logs::{LogRoute, LogUplink, ResolvedBatch};
use strobe_wire::link::QuicLink;
use strobe_wire::logs::{
    EntryBuffer, LogBatch, LogEntry, LogLabel, LogRun, LogSourceId, PositionUnit,
};
use strobe_wire::random::SeededRandom;

/// A log file with all its rotations, and the offset that the agent has saved. Both outlive the agent.
pub(crate) struct SimLogFile {
    pub(super) lines: Vec<WrittenLine>,
    /// How many lines an agent that starts does not read again.
    saved: usize,
    rng: SeededRandom,
}

pub(super) struct WrittenLine {
    pub(super) text: String,
    time_ns: i64,
    /// Counts the file's rotations.
    generation: i64,
    offset: u64,
    /// Whether it may be joined to the line before it.
    is_continuation: bool,
}

/// The log uplink of one life of an agent.
pub(crate) struct SimLogAgent {
    pub(crate) address: SocketAddr,
    pub(crate) link: QuicLink,
    uplink: LogUplink,
    /// How many lines have been read.
    read: usize,
    acknowledged: usize,
    /// The value of `read` after each batch that is not resolved yet.
    batch_ends: VecDeque<usize>,
    planted_bug: Option<PlantedLogBug>,
}

impl SimLogFile {
    pub(crate) fn new(rng: SeededRandom) -> Self {
        Self { lines: Vec::new(), saved: 0, rng }
    }

    /// Appends a few lines, or now and then a burst. Some repeat, and those of one second have one timestamp.
    pub(crate) fn append(&mut self, wall_ns: i64) {
        let time_ns = wall_ns - wall_ns % 1_000_000_000;
        let count = if self.rng.one_in(40) { 100 } else { self.rng.below(4) };
        for index in 0..count {
            let last = self.lines.last();
            let mut generation = last.map_or(0, |line| line.generation);
            let mut offset = last.map_or(0, |line| line.offset + line.text.len() as u64 + 1);
            if self.rng.one_in(60) {
                generation += 1;
                offset = 0;
            }

            let is_continuation = index > 0 && offset > 0 && self.rng.one_in(3);
            let text = match self.rng.one_in(5) {
                true => "the same again".to_owned(),
                false => format!("line {} id={:x}", self.lines.len(), self.rng.below(1_u64 << 40)),
            };
            self.lines.push(WrittenLine { text, time_ns, generation, offset, is_continuation });
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.lines.len()
    }
}

impl SimLogAgent {
    pub(crate) fn new(
        address: SocketAddr,
        link: QuicLink,
        file: &mut SimLogFile,
        planted_bug: Option<PlantedLogBug>,
    ) -> Self {
        Self {
            address,
            link,
            uplink: LogUplink::new(file.rng.below(1 << 40)),
            read: file.saved,
            acknowledged: file.saved,
            batch_ends: VecDeque::new(),
            planted_bug,
        }
    }

    /// Runs one turn of the log uplink's loop.
    pub(crate) fn drive(&mut self, now: Instant, route: Option<LogRoute>, file: &mut SimLogFile) {
        if let Some(route) = route {
            self.uplink.set_route(now, &mut self.link, route);
        }
        self.link.on_timeout(now);
        while let Some(event) = self.link.poll() {
            self.uplink.handle_event(now, &event, &mut self.link);
        }

        while let Some(resolved) = self.uplink.poll_resolved() {
            assert_eq!(
                resolved,
                ResolvedBatch::Stored,
                "no fault is a reason to refuse a log batch"
            );
            self.acknowledged = self.batch_ends.pop_front().expect("each batch is resolved once");

            // Offsets are saved lazily, so a restart reads acknowledged lines again.
            if file.rng.one_in(20) {
                file.saved = self.acknowledged;
            }
        }

        while self.read < file.len() && self.uplink.has_room() {
            let mut encoded = Vec::new();
            let batch = self.read_batch(file);
            batch.encode(&mut encoded);
            self.uplink.push(&encoded, batch.runs.iter().map(|run| run.entries.len() as u64).sum());
            self.batch_ends.push_back(self.read);
        }
        if self.planted_bug == Some(PlantedLogBug::SaveOffsetEarly) {
            file.saved = self.read;
        }
        self.uplink.advance(now, &mut self.link);
    }

    pub(crate) fn timeout(&self) -> Option<Instant> {
        self.link.timeout().into_iter().chain(self.uplink.timeout()).min()
    }

    /// How many of the file's lines are acknowledged.
    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged
    }

    /// How often a broker has asked for a retry.
    pub(crate) fn retries(&self) -> u64 {
        self.uplink.status().retries
    }

    /// Describes why it is not delivering.
    pub(crate) fn last_error(&self) -> String {
        self.uplink.status().last_error
    }

    /// Reads some lines, and joins some of them to records.
    fn read_batch(&mut self, file: &mut SimLogFile) -> LogBatch {
        let end = file.len().min(self.read + 1 + file.rng.index(30));
        let lines = &file.lines[std::mem::replace(&mut self.read, end)..end];
        let forgets = self.planted_bug == Some(PlantedLogBug::ForgetSource);
        let unique = if forgets { self.address.port().into() } else { 0 };

        let mut batch = LogBatch::default();
        for lines in lines.chunk_by(|before, line| before.generation == line.generation) {
            let mut entries = EntryBuffer::default();
            for record in lines.chunk_by(|_, line| line.is_continuation && !file.rng.one_in(3)) {
                let texts: Vec<&str> = record.iter().map(|line| line.text.as_str()).collect();
                let text = texts.join("\n");
                let span = text.len() as u64 + 1;
                entries
                    .push(&LogEntry { span, ..LogEntry::new(record[0].time_ns, text.as_bytes()) });
            }
            batch.runs.push(LogRun {
                labels: vec![LogLabel::new("service_name", "app")],
                source: LogSourceId::new(lines[0].generation, unique),
                unit: PositionUnit::Bytes,
                start: lines[0].offset,
                entries,
            });
        }
        batch
    }
}
