//! Parses syslog messages, sorts them into streams, and marks what was lost.
//!
//! A stream is a host and a program. Each has a source of its own for as long as it is remembered, and numbers its
//! messages from 0. Streams beyond the limit keep their labels, but share one source, which compresses less well.

use crate::logs::counters::LogCounters;
use crate::logs::gap::LogGap;
use crate::logs::records::{
    MetadataWriter, RecordBatch, bounded_label, bounded_label_value, severity_level,
};
use std::collections::HashMap;
use std::io::Write;
use std::mem::take;
use std::net::IpAddr;
use std::sync::Arc;
use strobe_formats::syslog::{SyslogMessage, SyslogOrigin};
use strobe_log_pipeline::{PipelineConfig, SenderClock, detect_level};
use strobe_wire::logs::{EntryMarks, LogEntry, LogLabel, LogSourceId, PlacedEntry};

#[derive(Debug)]
pub(super) struct SyslogStreams {
    /// The messages that have not been spooled.
    pub(super) batch: RecordBatch,
    /// There is no room for messages, so they are only counted.
    pub(super) is_dropping: bool,
    /// Some loss has no marker yet.
    pub(super) has_losses: bool,
    /// By host, a space, and program.
    streams: HashMap<Vec<u8>, SyslogStream>,
    shared: SyslogStream,
    streams_max: usize,
    next_eviction_ns: u64,
    /// Random at the start, and counts up for each source.
    next_unique: u64,
    /// Datagrams that the kernel dropped. Their senders are unknown.
    overflowed: u64,
    is_spool_damaged: bool,
    pipeline: PipelineConfig,
    key: Vec<u8>,
    peer: Vec<u8>,
    metadata: MetadataWriter,
    counters: Arc<LogCounters>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct MessageArrival {
    pub(super) transport: MessageTransport,
    pub(super) time: RoundTime,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum MessageTransport {
    Udp(IpAddr),
    Stream(IpAddr),
    Unix,
}

#[derive(Debug, Default)]
struct SyslogStream {
    labels: Vec<LogLabel>,
    source: LogSourceId,
    messages: u64,
    markers: u64,
    active_ns: u64,
    uses_udp: bool,
    clock: SenderClock,
    /// Losses that have no marker yet.
    dropped: u64,
    overflowed: u64,
}

/// The two clocks at the start of a round.
#[derive(Clone, Copy, Debug)]
pub(super) struct RoundTime {
    pub(super) monotonic_ns: u64,
    pub(super) wall_ns: i64,
}

impl SyslogStreams {
    pub(super) fn new(
        pipeline: PipelineConfig,
        streams_max: usize,
        first: LogSourceId,
        counters: Arc<LogCounters>,
    ) -> Self {
        Self {
            batch: RecordBatch::default(),
            is_dropping: false,
            has_losses: false,
            streams: HashMap::new(),
            shared: SyslogStream::new(b"", DEFAULT_SERVICE, first),
            streams_max,
            next_eviction_ns: 0,
            next_unique: u64::from_le_bytes(
                *first.0.to_le_bytes().first_chunk().expect("an id has 16 bytes"),
            ),
            overflowed: 0,
            is_spool_damaged: false,
            pipeline,
            key: Vec::new(),
            peer: Vec::new(),
            metadata: MetadataWriter::default(),
            counters,
        }
    }

    pub(super) fn push(&mut self, bytes: &[u8], is_truncated: bool, arrival: &MessageArrival) {
        if bytes.trim_ascii().is_empty() {
            return;
        }
        self.peer.clear();
        let origin = match arrival.transport {
            MessageTransport::Unix => SyslogOrigin::Local,
            MessageTransport::Udp(peer) | MessageTransport::Stream(peer) => {
                write!(self.peer, "{}", peer.to_canonical())
                    .expect("writing to memory cannot fail");
                SyslogOrigin::Remote
            }
        };
        let message = SyslogMessage::parse(bytes, origin);
        let unlisted_labels = self.select_stream(&message, arrival.time);
        self.write_metadata(&message);

        let stream = self.streams.get_mut(&self.key).unwrap_or(&mut self.shared);
        stream.active_ns = arrival.time.monotonic_ns;
        stream.uses_udp = matches!(arrival.transport, MessageTransport::Udp(_));
        if self.is_dropping {
            stream.dropped += 1;
            self.has_losses = true;
            return self.counters.lost_records.add(1);
        }

        let time_ns = stream.clock.parse(&self.pipeline, message.timestamp, arrival.time.wall_ns);
        let is_restamped = time_ns.is_none() && !message.timestamp.is_empty();
        self.counters.implausible_times.add(is_restamped.into());
        let entry = LogEntry {
            level: message.severity().map_or_else(|| detect_level(message.text), severity_level),
            marks: EntryMarks {
                is_truncated: is_truncated || self.metadata.is_truncated,
                is_restamped,
                is_gap: false,
            },
            metadata: self.metadata.metadata(),
            ..LogEntry::new(time_ns.unwrap_or(arrival.time.wall_ns), message.text)
        };
        self.batch.push(
            unlisted_labels.as_ref().unwrap_or(&stream.labels),
            stream.source,
            &PlacedEntry { start: stream.messages, entry },
        );
        stream.messages += 1;
    }

    pub(super) fn add_overflow(&mut self, datagrams: u64) {
        self.overflowed += datagrams;
        self.has_losses |= datagrams > 0;
        self.counters.lost_records.add(datagrams);
    }

    pub(super) fn add_spool_damage(&mut self) {
        self.is_spool_damaged = true;
        self.has_losses = true;
    }

    /// Adds gap markers until the batch is full. An overflow is marked in every stream that has lately used UDP.
    pub(super) fn mark_losses(&mut self, time: RoundTime) {
        let overflowed = take(&mut self.overflowed);
        let is_suspect = |stream: &SyslogStream| {
            stream.uses_udp && time.monotonic_ns - stream.active_ns < SUSPECT_NS
        };
        if is_suspect(&self.shared) || !self.streams.values().any(is_suspect) {
            self.shared.overflowed += overflowed;
        }
        self.streams
            .values_mut()
            .filter(|stream| is_suspect(stream))
            .for_each(|stream| stream.overflowed += overflowed);

        if take(&mut self.is_spool_damaged) {
            let text = "some syslog messages were lost: the agent's spool is damaged";
            self.shared.mark(text, time, &mut self.batch);
        }
        for stream in self.streams.values_mut().chain([&mut self.shared]) {
            if self.batch.is_full() {
                return;
            }
            if let lost @ 1.. = take(&mut stream.dropped) {
                let text = format!("{lost} syslog messages were lost: the agent's spool was full");
                stream.mark(&text, time, &mut self.batch);
            }
            if let lost @ 1.. = take(&mut stream.overflowed) {
                let text = format!(
                    "{lost} syslog messages of this or other senders were lost: the UDP receive buffer overflowed"
                );
                stream.mark(&text, time, &mut self.batch);
            }
        }
        self.has_losses = false;
    }

    /// Sets the key to the message's, and adds its stream. If there is no room for that, returns its labels.
    fn select_stream(
        &mut self,
        message: &SyslogMessage<'_>,
        time: RoundTime,
    ) -> Option<Vec<LogLabel>> {
        let host =
            bounded_label_value(if message.host.is_empty() { &self.peer } else { message.host });
        let app =
            bounded_label_value(if message.app.is_empty() { DEFAULT_SERVICE } else { message.app });
        self.key.clear();
        self.key.extend(host.iter().chain(b" ").chain(app));
        if self.streams.contains_key(&self.key) {
            return None;
        }

        if self.streams.len() >= self.streams_max && time.monotonic_ns >= self.next_eviction_ns {
            self.next_eviction_ns = time.monotonic_ns + EVICTION_INTERVAL_NS;
            self.streams.retain(|_, stream| {
                self.has_losses || time.monotonic_ns - stream.active_ns < REMEMBERED_NS
            });
            if self.streams.len() >= self.streams_max {
                log::warn!(
                    "syslog has {} streams, so further ones take more space; raise agent.logs.syslog_streams_max",
                    self.streams_max
                );
            }
        }
        if self.streams.len() >= self.streams_max {
            return Some(stream_labels(host, app));
        }
        self.next_unique = self.next_unique.wrapping_add(1);
        let source = LogSourceId::new(time.wall_ns, self.next_unique);
        self.streams.insert(self.key.clone(), SyslogStream::new(host, app, source));
        None
    }

    fn write_metadata(&mut self, message: &SyslogMessage<'_>) {
        let metadata = &mut self.metadata;
        metadata.clear();
        metadata.add(&[b"facility"], message.facility_name().unwrap_or_default().as_bytes());
        metadata.add(&[b"severity"], message.severity_name().unwrap_or_default().as_bytes());
        metadata.add(&[b"pid"], message.process);
        metadata.add(&[b"msgid"], message.message_id);
        metadata.add(&[b"peer"], &self.peer);
        // The prefix keeps a sender from setting names that mean something else, such as `service_name`.
        message.visit_parameters(&mut |found| {
            metadata.add(&[b"sd", found.element, found.name], &found.value());
        });
    }
}

impl SyslogStream {
    fn new(host: &[u8], app: &[u8], source: LogSourceId) -> Self {
        Self { labels: stream_labels(host, app), source, ..Self::default() }
    }

    fn mark(&mut self, text: &str, time: RoundTime, batch: &mut RecordBatch) {
        let gap = LogGap {
            labels: &self.labels,
            source: self.source,
            position: self.markers,
            time_ns: time.wall_ns,
            text,
        };
        batch.push_run(gap.to_run());
        self.markers += 1;
    }
}

fn stream_labels(host: &[u8], app: &[u8]) -> Vec<LogLabel> {
    let mut labels = vec![LogLabel::new("input", "syslog"), bounded_label("service_name", app)];
    if !host.is_empty() {
        labels.push(bounded_label("host", host));
    }
    labels
}

const DEFAULT_SERVICE: &[u8] = b"syslog";
const SUSPECT_NS: u64 = 60_000_000_000;
const EVICTION_INTERVAL_NS: u64 = 3600 * 1_000_000_000;
/// A stream that has been silent for this long makes room for another.
const REMEMBERED_NS: u64 = 24 * EVICTION_INTERVAL_NS;
