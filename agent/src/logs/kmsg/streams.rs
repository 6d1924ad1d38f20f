//! Sorts the messages of one start of the kernel into two streams, and marks losses. No I/O.

use super::record::KernelMessage;
use crate::logs::gap::LogGap;
use crate::logs::records::{RecordBatch, severity_level};
use strobe_wire::logs::{LogEntry, LogLabel, LogSourceId, PlacedEntry};

/// How far the log has been read. The file `logs/kmsg` has these numbers, little-endian.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct KmsgPosition {
    pub(super) kernel_boot: u128,
    /// When this start of the kernel was first read. It is part of the sources' ids.
    pub(super) first_read_ns: i64,
    pub(super) next_sequence: u64,
}

pub(super) struct KernelStreams {
    pub(super) position: KmsgPosition,
    /// Whether messages before the first one count as lost. They do not when the log is collected for the first time.
    is_resumed: bool,
    /// The kernel's own, and that of programs.
    streams: [KernelStream; 2],
    pub(super) batch: RecordBatch,
}

struct KernelStream {
    labels: [LogLabel; 2],
    source: LogSourceId,
    end: u64,
}

impl KmsgPosition {
    pub(super) fn encode(self) -> Vec<u8> {
        let Self { kernel_boot, first_read_ns, next_sequence } = self;
        [&kernel_boot.to_le_bytes()[..], &first_read_ns.to_le_bytes(), &next_sequence.to_le_bytes()]
            .concat()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (kernel_boot, bytes) = bytes.split_first_chunk()?;
        let (first_read, bytes) = bytes.split_first_chunk()?;
        Some(Self {
            kernel_boot: u128::from_le_bytes(*kernel_boot),
            first_read_ns: i64::from_le_bytes(*first_read),
            next_sequence: u64::from_le_bytes(bytes.try_into().ok()?),
        })
    }
}

impl KernelStreams {
    pub(super) fn new(saved: Option<KmsgPosition>, kernel_boot: u128, wall_ns: i64) -> Self {
        let position = saved
            .filter(|saved| saved.kernel_boot == kernel_boot)
            .unwrap_or(KmsgPosition { kernel_boot, first_read_ns: wall_ns, next_sequence: 0 });
        let unique = u64::try_from(kernel_boot >> 64).expect("it has 64 bits");
        let stream = |name: &str, number: u64| KernelStream {
            labels: [LogLabel::new("input", "kmsg"), LogLabel::new("service_name", name)],
            source: LogSourceId::new(position.first_read_ns, unique ^ number),
            end: position.next_sequence,
        };
        Self {
            position,
            is_resumed: saved.is_some_and(|saved| saved.next_sequence > 0),
            streams: [stream("kernel", 0), stream("kmsg", 1)],
            batch: RecordBatch::default(),
        }
    }

    /// Adds a message to the batch, unless it was read before. Returns how many before it were lost.
    pub(super) fn push(&mut self, message: &KernelMessage, time_ns: i64) -> u64 {
        let Some(skipped) = message.sequence.checked_sub(self.position.next_sequence) else {
            return 0;
        };
        let lost = if std::mem::replace(&mut self.is_resumed, true) { skipped } else { 0 };
        if lost > 0 {
            let KernelStream { labels, source, .. } = &self.streams[0];
            let text = format!(
                "{lost} kernel messages were lost: the kernel overwrote them before they were read"
            );
            let position = self.position.next_sequence;
            self.batch.push_run(
                LogGap { labels, source: *source, position, time_ns, text: &text }.to_run(),
            );
        }
        self.position.next_sequence = message.sequence + 1;

        // The positions since the stream's last message belong to the other. Spanning them keeps its coverage whole.
        let stream = &mut self.streams[usize::from(!message.is_from_kernel)];
        let start = std::mem::replace(&mut stream.end, self.position.next_sequence);
        let entry = LogEntry {
            span: stream.end - start,
            level: severity_level(message.severity),
            ..LogEntry::new(time_ns, &message.text)
        };
        self.batch.push(&stream.labels, stream.source, &PlacedEntry { start, entry });
        lost
    }
}
