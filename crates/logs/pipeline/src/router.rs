//! Gives each line of a file its channel, its position and its time.

use crate::config::{FileFormat, PipelineConfig};
use crate::container::{self, ContainerLine};
use crate::entry::{DecodedEntry, DecoderCounts, OutputChannel, ReadTimes, TimeHints};
use crate::header::LineHeader;
use crate::lines::RawLine;
use crate::partial::{ContainerStream, NextPiece, PieceOrigin};
use crate::records::{PlacedLine, RecordBuilder};
use crate::state::{FormatGuess, ResumePoint};
use crate::timestamp::{ParsedTime, UsualTimeKey, WriterZone};
use std::sync::Arc;
use strobe_wire::logs::EntryMarks;

#[derive(Debug)]
pub(crate) struct LineRouter {
    config: Arc<PipelineConfig>,
    /// The point after the last line. Its file offset is that of the line's start.
    point: ResumePoint,
    plain: RecordBuilder,
    container: Option<Box<ContainerStreams>>,
    counts: DecoderCounts,
    time_key: UsualTimeKey,
    pub(crate) hints: TimeHints,
}

#[derive(Debug)]
struct ContainerStreams {
    stdout: ContainerStream,
    stderr: ContainerStream,
}

impl LineRouter {
    pub(crate) fn new(config: Arc<PipelineConfig>, point: ResumePoint) -> Self {
        let plain = RecordBuilder::new(OutputChannel::Plain);
        Self {
            config,
            point,
            plain,
            container: None,
            counts: DecoderCounts::default(),
            time_key: UsualTimeKey::default(),
            hints: TimeHints::default(),
        }
    }

    /// Finds a time for the lines of a backlog that come before its first timestamp.
    pub(crate) fn look_ahead(&mut self, bytes: &[u8], times: ReadTimes) {
        // A timestamp from before a stop does not date the lines that were written during it.
        if self.hints.unwatched.is_some_and(|it| self.point.clock.is_from_before(it.since_ns))
            && bytes
                .split(|&byte| byte == b'\n')
                .all(|line| LineHeader::read(&self.config, line).time.is_none())
        {
            self.point.clock.forget_timestamp();
        }
        if times.is_live && self.hints.unwatched.is_none() || self.point.clock.is_set() {
            return;
        }
        let beginning = bytes.get(..LOOK_AHEAD_BYTES).unwrap_or(bytes);
        for line in beginning.split_inclusive(|&byte| byte == b'\n') {
            let Some(line) = line.strip_suffix(b"\n") else { return };
            if let Some(time) = LineHeader::likeliest_time(&self.config, line, times)
                && self.point.clock.try_set(self.with_zone(time, times), &self.config.zone, times)
            {
                return;
            }
        }
    }

    pub(crate) fn push(
        &mut self,
        line: RawLine<'_>,
        times: ReadTimes,
        emit: &mut dyn FnMut(DecodedEntry<'_>),
    ) {
        self.point.file_offset = line.file_offset;
        let before = self.point;

        if let Some(parsed) = self.parse_container_line(line.text) {
            self.push_container_line(&parsed, line.is_truncated, &before, times, emit);
        } else {
            self.counts.cut_lines += u64::from(line.is_truncated);
            let placed = self.place(line, times);
            if line.flushed == 0 {
                self.plain.push(&self.config, &placed, &before, emit);
            } else if !placed.text.is_empty() {
                self.plain.emit_alone(&placed, 1, emit);
            }
        }
        // A container's line takes up plain positions too, since its beginning may have been flushed as plain text.
        self.point.plain_position += line.text.len() as u64 + 1;
    }

    /// Emits the new part of a line that has no newline yet. The line comes again when it has one.
    pub(crate) fn push_unfinished(
        &mut self,
        line: RawLine<'_>,
        times: ReadTimes,
        emit: &mut dyn FnMut(DecodedEntry<'_>),
    ) {
        let placed = self.place(line, times);
        self.plain.emit_alone(&placed, 0, emit);
    }

    pub(crate) fn flush_records(&mut self, emit: &mut dyn FnMut(DecodedEntry<'_>)) {
        self.plain.flush(emit);
        if let Some(streams) = &mut self.container {
            for stream in [&mut streams.stdout, &mut streams.stderr] {
                stream.records.flush(emit);
                stream.release_buffers();
            }
        }
    }

    pub(crate) fn flush_partial_lines(&mut self, emit: &mut dyn FnMut(DecodedEntry<'_>)) {
        self.flush_records(emit);
        if let Some(streams) = &mut self.container {
            streams.stdout.flush_partial(&self.config, self.point.stdout, emit);
            streams.stderr.flush_partial(&self.config, self.point.stderr, emit);
        }
    }

    pub(crate) fn complete_partial_line(
        &mut self,
        rest: &DecodedEntry<'_>,
        emit: &mut dyn FnMut(DecodedEntry<'_>),
    ) -> bool {
        let Some(streams) = &mut self.container else { return false };
        let (stream, cursor) = match rest.channel {
            OutputChannel::Plain => return false,
            OutputChannel::Stdout => (&mut streams.stdout, &mut self.point.stdout),
            OutputChannel::Stderr => (&mut streams.stderr, &mut self.point.stderr),
        };
        stream.complete(&self.config, &rest.placed.entry, cursor, emit)
    }

    pub(crate) fn has_pending_record(&self) -> bool {
        self.plain.pending_since().is_some()
            || self.streams().any(|stream| stream.records.pending_since().is_some())
    }

    pub(crate) fn has_partial_line(&self) -> bool {
        self.streams().any(|stream| stream.partial_since().is_some())
    }

    pub(crate) fn next_piece(&self) -> NextPiece {
        self.streams().map(ContainerStream::next_piece).max().unwrap_or(NextPiece::Unlikely)
    }

    /// Returns the point before the oldest line that has not been emitted.
    pub(crate) fn oldest_pending(&self) -> Option<ResumePoint> {
        self.streams()
            .flat_map(|stream| [stream.records.pending_since(), stream.partial_since()])
            .chain([self.plain.pending_since()])
            .flatten()
            .min_by_key(|point| point.file_offset)
            .copied()
    }

    pub(crate) fn point(&self) -> ResumePoint {
        self.point
    }

    pub(crate) fn detects_format(&self) -> bool {
        self.config.format == FileFormat::Auto
    }

    pub(crate) fn take_counts(&mut self) -> DecoderCounts {
        std::mem::take(&mut self.counts)
    }

    fn streams(&self) -> impl Iterator<Item = &ContainerStream> {
        self.container.iter().flat_map(|streams| [&streams.stdout, &streams.stderr])
    }

    fn parse_container_line<'a>(&mut self, text: &'a [u8]) -> Option<ContainerLine<'a>> {
        match self.config.format {
            FileFormat::Plain => None,
            FileFormat::Cri => container::parse_cri(text),
            FileFormat::Docker => container::parse_docker(text),
            FileFormat::Auto if self.point.format == FormatGuess::Plain => None,
            FileFormat::Auto => {
                let parsed = container::parse_cri(text).or_else(|| container::parse_docker(text));
                self.point.format = match self.point.format {
                    _ if parsed.is_some() => FormatGuess::Container,
                    FormatGuess::NoLineYet => FormatGuess::OnePlainLine,
                    FormatGuess::OnePlainLine | FormatGuess::Plain => FormatGuess::Plain,
                    FormatGuess::Container => FormatGuess::Container,
                };
                parsed
            }
        }
    }

    fn push_container_line(
        &mut self,
        line: &ContainerLine<'_>,
        is_truncated: bool,
        before: &ResumePoint,
        times: ReadTimes,
        emit: &mut dyn FnMut(DecodedEntry<'_>),
    ) {
        let stamp = self.point.clock.stamp(Some(line.time), &self.config.zone, times);
        self.counts.implausible_times += u64::from(stamp.is_restamped);
        let marks =
            EntryMarks { is_truncated, is_restamped: stamp.is_restamped, ..EntryMarks::default() };

        let streams = self.container.get_or_insert_with(|| {
            let stdout = ContainerStream::new(OutputChannel::Stdout);
            Box::new(ContainerStreams {
                stdout,
                stderr: ContainerStream::new(OutputChannel::Stderr),
            })
        });
        let (stream, cursor) = match line.channel {
            OutputChannel::Stderr => (&mut streams.stderr, &mut self.point.stderr),
            OutputChannel::Stdout | OutputChannel::Plain => {
                (&mut streams.stdout, &mut self.point.stdout)
            }
        };
        let origin = PieceOrigin { time_ns: stamp.time_ns, marks, before: *before };
        stream.push(&self.config, line, &origin, cursor, emit);
        self.counts.cut_lines += std::mem::take(&mut stream.cut_lines);
    }

    fn with_zone(&self, time: ParsedTime, times: ReadTimes) -> ParsedTime {
        let Some(offset_s) = self.hints.zone_offset_s else { return time };
        // Writers in several zones may share a file, as the senders of a syslog daemon do.
        let is_new = times.is_live && self.hints.unwatched.is_none();
        match is_new.then(|| WriterZone::of(&self.config, time, times.now_ns)).flatten() {
            Some(WriterZone::Host) => time,
            Some(WriterZone::Other { offset_s }) => time.in_zone(offset_s),
            _ => time.in_zone(offset_s),
        }
    }

    /// Returns the part of a plain line that has not been flushed.
    fn place<'a>(&mut self, line: RawLine<'a>, times: ReadTimes) -> PlacedLine<'a> {
        let header = LineHeader::read(&self.config, line.text);
        let time = match self.plain.slow_query_line(line.text, header.time.is_some()) {
            Some(in_query) if self.config.detects_timestamps() => in_query.time,
            _ => header.chosen_time(line.text, &mut self.time_key, times.is_live, |time| {
                let time = self.hints.zone_offset_s.map_or(time, |offset_s| time.in_zone(offset_s));
                self.point.clock.fit_of(time, &self.config.zone, times)
            }),
        };
        let time = time.map(|time| self.with_zone(time, times));
        let clock = &mut self.point.clock;
        let offsets = line.file_offset..line.file_offset + line.text.len() as u64 + 1;
        let estimate = self
            .hints
            .unwatched
            .filter(|_| time.is_none())
            .and_then(|it| clock.estimate(&offsets, it, times));
        let stamp = estimate.unwrap_or_else(|| match self.hints.appended_bytes {
            Some(bytes) => clock.stamp_appended(time, &self.config.zone, times, bytes),
            None => clock.stamp(time, &self.config.zone, times),
        });
        self.counts.implausible_times += u64::from(stamp.is_restamped);

        PlacedLine {
            text: line.text.get(line.flushed..).unwrap_or_default(),
            start: self.point.plain_position + line.flushed as u64,
            time_ns: stamp.time_ns,
            has_timestamp: header.time.is_some(),
            level: header.level,
            marks: EntryMarks {
                is_truncated: line.is_truncated,
                is_restamped: stamp.is_restamped,
                is_gap: false,
            },
        }
    }
}

const LOOK_AHEAD_BYTES: usize = 64 << 10;
