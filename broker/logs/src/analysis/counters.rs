//! The numbers of lines by stream and by pattern, each by level, within a limit on their series.
//!
//! A line without room for its series is counted in a coarser one, so that sums stay right:
//!
//! ```text
//! its stream ─────────────────────────────────────▶ {overflow="true"}
//! its pattern ──▶ its group's pattern_id="other" ──▶ {overflow="true", pattern_id="other"}
//! ```
//!
//! A *group* is the streams that differ only in their host or file. Series end after an hour without a line.

use super::labels::{exported, with_pattern};
use crate::series::batch::LogSeriesBatch;
use foldhash::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use strobe_config::labels::HOST_LABELS;
use strobe_log_patterns::PatternId;
use strobe_log_store::LogStream;
use strobe_wire::logs::{LogLabel, LogLevel};

#[derive(Debug)]
pub(super) struct LineCounters {
    series_max: usize,
    streams: HashMap<StreamCounterKey, LineCounter>,
    patterns: HashMap<PatternCounterKey, LineCounter>,
    /// The number of keys in `patterns`, by group.
    group_sizes: HashMap<u64, usize>,
    /// Lines come in runs of one stream, so its group is worth remembering.
    last_group: Option<StreamGroup>,
    stream_overflow: [u64; LogLevel::ALL.len()],
    pattern_overflow: [u64; LogLevel::ALL.len()],
    /// The lines that were counted in a coarser series than their own.
    pub(super) overflowed_lines: u64,
}

/// One line to count.
#[derive(Clone, Copy)]
pub(super) struct CountedLine<'a> {
    pub(super) stream: &'a Arc<LogStream>,
    pub(super) level: LogLevel,
    /// `None` if it was not mined.
    pub(super) pattern: Option<MinedPattern<'a>>,
}

#[derive(Clone, Copy)]
pub(super) struct MinedPattern<'a> {
    pub(super) id: PatternId,
    pub(super) text: &'a str,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct StreamCounterKey {
    stream: u64,
    level: LogLevel,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct PatternCounterKey {
    group: u64,
    /// `None` for the group's other lines.
    id: Option<PatternId>,
    level: LogLevel,
}

#[derive(Debug)]
struct LineCounter {
    /// The stream of its first line.
    stream: Arc<LogStream>,
    /// Empty unless it counts a pattern.
    text: String,
    lines: u64,
    active_ms: i64,
}

#[derive(Clone, Copy, Debug)]
struct StreamGroup {
    stream: u64,
    group: u64,
}

impl LineCounters {
    pub(super) fn new(series_max: usize) -> Self {
        Self {
            series_max,
            streams: HashMap::default(),
            patterns: HashMap::default(),
            group_sizes: HashMap::default(),
            last_group: None,
            stream_overflow: Default::default(),
            pattern_overflow: Default::default(),
            overflowed_lines: 0,
        }
    }

    pub(super) fn count(&mut self, line: CountedLine<'_>, now_ms: i64) {
        let has_stream_series = self.count_stream(line, now_ms);
        let has_pattern_series = self.count_pattern(line, now_ms);
        self.overflowed_lines += u64::from(!has_stream_series || !has_pattern_series);
    }

    /// Ends the series that have been idle.
    pub(super) fn expire(&mut self, now_ms: i64) {
        let is_active = |counter: &LineCounter| now_ms - counter.active_ms < IDLE_MS_MAX;
        self.streams.retain(|_, counter| is_active(counter));
        self.retain_patterns(is_active);
    }

    /// Ends the series of the patterns for whose stream and text `is_deleted` holds.
    pub(super) fn forget(&mut self, is_deleted: impl Fn(&LogStream, &str) -> bool) {
        self.retain_patterns(|counter| {
            counter.text.is_empty() || !is_deleted(&counter.stream, &counter.text)
        });
    }

    pub(super) fn collect(&self, batch: &mut LogSeriesBatch) {
        let level_label = |level: LogLevel| LogLabel::new("level", level.name());
        for (key, counter) in &self.streams {
            let mut labels = exported(counter.stream.labels.iter());
            labels.push(level_label(key.level));
            batch.counter(STREAM_LINES, &labels, counter.lines as f64);
        }

        for (key, counter) in &self.patterns {
            let id = key.id.map_or_else(|| OTHER.to_owned(), |id| id.to_string());
            let mut labels = exported(group_labels(&counter.stream));
            labels.extend([level_label(key.level), LogLabel::new("pattern_id", id)]);
            batch.counter(PATTERN_LINES, &labels, counter.lines as f64);
            if let Some(id) = key.id {
                batch.gauge(
                    PATTERN_INFO,
                    &with_pattern(&counter.stream.labels, id, &counter.text),
                    1.0,
                );
            }
        }

        for level in LogLevel::ALL {
            let labels = [
                level_label(level),
                LogLabel::new("overflow", "true"),
                LogLabel::new("pattern_id", OTHER),
            ];
            if let lines @ 1.. = self.stream_overflow[level as usize] {
                batch.counter(STREAM_LINES, &labels[..2], lines as f64);
            }
            if let lines @ 1.. = self.pattern_overflow[level as usize] {
                batch.counter(PATTERN_LINES, &labels, lines as f64);
            }
        }
    }

    /// Returns whether the line has a series of its own.
    fn count_stream(&mut self, line: CountedLine<'_>, now_ms: i64) -> bool {
        let key = StreamCounterKey { stream: line.stream.id, level: line.level };
        if let Some(counter) = self.streams.get_mut(&key) {
            counter.add(now_ms);
        } else if self.streams.len() < self.series_max {
            self.streams.insert(key, LineCounter::first(line.stream, "", now_ms));
        } else {
            self.stream_overflow[line.level as usize] += 1;
            return false;
        }
        true
    }

    /// Returns whether the line has the series that it asks for.
    fn count_pattern(&mut self, line: CountedLine<'_>, now_ms: i64) -> bool {
        let group = self.group_of(line.stream);
        for pattern in [line.pattern, None] {
            let key = PatternCounterKey { group, id: pattern.map(|it| it.id), level: line.level };
            if let Some(counter) = self.patterns.get_mut(&key) {
                counter.add(now_ms);
            } else if self.has_room(key) {
                let text = pattern.map_or("", |it| it.text);
                self.patterns.insert(key, LineCounter::first(line.stream, text, now_ms));
                *self.group_sizes.entry(group).or_default() += 1;
            } else {
                continue;
            }
            return pattern.is_some() == line.pattern.is_some();
        }
        self.pattern_overflow[line.level as usize] += 1;
        false
    }

    /// One noisy group cannot take all series, and the last ones are kept for errors and for the groups' other lines.
    fn has_room(&self, key: PatternCounterKey) -> bool {
        let share =
            |limit: usize| if key.level >= LogLevel::Warn { limit } else { limit - limit / 5 };
        let group_size = self.group_sizes.get(&key.group).copied().unwrap_or(0);
        match key.id {
            None => self.patterns.len() < self.series_max,
            Some(_) => {
                self.patterns.len() < share(self.series_max - self.series_max / 10)
                    && group_size < share(self.series_max.div_ceil(GROUPS_MIN))
            }
        }
    }

    fn group_of(&mut self, stream: &LogStream) -> u64 {
        if let Some(last) = self.last_group.filter(|last| last.stream == stream.id) {
            return last.group;
        }
        let mut hasher = DefaultHasher::new();
        group_labels(stream).for_each(|label| label.hash(&mut hasher));
        self.last_group.insert(StreamGroup { stream: stream.id, group: hasher.finish() }).group
    }

    fn retain_patterns(&mut self, is_kept: impl Fn(&LineCounter) -> bool) {
        self.patterns.retain(|_, counter| is_kept(counter));
        self.group_sizes.clear();
        for key in self.patterns.keys() {
            *self.group_sizes.entry(key.group).or_default() += 1;
        }
    }
}

impl LineCounter {
    fn first(stream: &Arc<LogStream>, text: &str, now_ms: i64) -> Self {
        Self { stream: Arc::clone(stream), text: text.to_owned(), lines: 1, active_ms: now_ms }
    }

    fn add(&mut self, now_ms: i64) {
        self.lines += 1;
        self.active_ms = now_ms;
    }
}

fn group_labels(stream: &LogStream) -> impl Iterator<Item = &LogLabel> {
    stream.labels.iter().filter(|label| !HOST_LABELS.contains(&label.name.as_str()))
}

const STREAM_LINES: &str = "strobe_log_stream_lines_total";
const PATTERN_LINES: &str = "strobe_log_pattern_lines_total";
const PATTERN_INFO: &str = "strobe_log_pattern_info";
const OTHER: &str = "other";
const IDLE_MS_MAX: i64 = 3_600_000;
/// It takes this many groups to use up the series of patterns.
const GROUPS_MIN: usize = 10;
