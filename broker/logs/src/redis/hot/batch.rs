//! What the hot tier gets of the lines since its last write, and the commands that put it there.

use super::recent_line::RecentLine;
use super::services::HotServices;
use crate::redis::key_names::{LogKeyNames, MinuteKey};
use crate::redis::transaction::MarkedTransaction;
use foldhash::HashMap;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use strobe_log_patterns::PatternId;
use strobe_log_store::ScannedEntry;
use strobe_store::redis::client::RedisPipeline;
use strobe_wire::logs::LogLevel;

/// The shape of the hot tier.
#[derive(Clone, Debug)]
pub(crate) struct HotLayout {
    pub(in crate::redis) keys: LogKeyNames,
    pub(in crate::redis) store_id: u64,
    /// About how many lines a service's stream keeps.
    pub(in crate::redis) lines_max: usize,
    pub(in crate::redis) retention_ms: i64,
}

#[derive(Debug, Default)]
pub(super) struct HotBatch {
    /// The newest lines of each service. Older ones would be trimmed as soon as they were written.
    lines: HashMap<Arc<str>, VecDeque<RecentLine>>,
    /// By the minute's first millisecond.
    minutes: BTreeMap<i64, MinuteCounts>,
    pub(super) line_count: u64,
    /// The size of `lines`.
    pub(super) bytes: usize,
    counter_count: usize,
}

#[derive(Debug, Default)]
struct MinuteCounts {
    by_service: HashMap<Arc<str>, [u64; LogLevel::ALL.len()]>,
    by_pattern: HashMap<PatternId, PatternCount>,
}

#[derive(Debug)]
struct PatternCount {
    /// The id and the text.
    member: String,
    lines: u64,
}

impl HotLayout {
    /// Returns for how long after its end a minute's counters are kept.
    pub(super) fn counted_ms(&self) -> i64 {
        self.retention_ms.min(COUNTED_MS_MAX)
    }
}

impl HotBatch {
    pub(super) fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES_MAX
            || self.line_count >= BATCH_LINES_MAX
            || self.counter_count >= BATCH_COUNTERS_MAX
    }

    pub(super) fn add(
        &mut self,
        found: &ScannedEntry<'_>,
        services: &mut HotServices,
        layout: &HotLayout,
        now_ms: i64,
    ) {
        let service = services.admit(found.stream.label("service_name"), now_ms);
        let line = RecentLine::of(found);
        self.line_count += 1;
        self.bytes += line.bytes();
        let lines = self.lines.entry(Arc::clone(&service.name)).or_default();
        lines.push_back(line);
        if lines.len() > layout.lines_max {
            self.bytes -= lines.pop_front().map_or(0, |oldest| oldest.bytes());
        }

        // Lines count in the minute of their timestamp, as they do in a query.
        let entry = &found.placed.entry;
        let minute_ms = minute_of(entry.time_ns / 1_000_000);
        if entry.marks.is_gap || minute_ms + MINUTE_MS + layout.counted_ms() <= now_ms {
            return;
        }
        let minute = self.minutes.entry(minute_ms).or_default();
        let levels = minute.by_service.entry(Arc::clone(&service.name)).or_default();
        self.counter_count += usize::from(levels[entry.level as usize] == 0);
        levels[entry.level as usize] += 1;

        let id = service.miner.observe(entry.text, now_ms.unsigned_abs()).id;
        let pattern = minute.by_pattern.entry(id).or_insert_with(|| {
            self.counter_count += 1;
            let text = service.miner.pattern(id).unwrap_or_default();
            let text = text.get(..text.floor_char_boundary(PATTERN_BYTES_MAX)).unwrap_or(text);
            PatternCount { member: format!("{id} {text}"), lines: 0 }
        });
        pattern.lines += 1;
    }

    /// Returns the additions to the counters, which can be repeated without counting twice.
    pub(super) fn counter_writes(&self, layout: &HotLayout, now_ms: i64) -> MarkedTransaction {
        let mut writes = MarkedTransaction::new(layout.keys.counted(layout.store_id));
        for (&minute_ms, minute) in &self.minutes {
            let key = |kind| layout.keys.minute(kind, minute_ms);
            let [counts, services, levels, patterns] = MinuteKey::ALL.map(key);

            let mut by_level = [0; LogLevel::ALL.len()];
            for (service, lines) in &minute.by_service {
                writes.cmd("ZINCRBY", &services).arg(lines.iter().sum::<u64>()).arg(&**service);
                for (level, &count) in LogLevel::ALL.iter().zip(lines).filter(|it| *it.1 > 0) {
                    by_level[*level as usize] += count;
                    let field = format!("{}:{service}", level.name());
                    writes.cmd("HINCRBY", &counts).arg(field).arg(count);
                }
            }
            for (level, count) in LogLevel::ALL.iter().zip(by_level).filter(|it| it.1 > 0) {
                writes.cmd("ZINCRBY", &levels).arg(count).arg(level.name());
            }

            let mut largest: Vec<_> = minute.by_pattern.values().collect();
            largest.sort_unstable_by_key(|pattern| Reverse(pattern.lines));
            for pattern in largest.into_iter().take(PATTERNS_MAX) {
                writes.cmd("ZINCRBY", &patterns).arg(pattern.lines).arg(&pattern.member);
            }
            writes.cmd("ZREMRANGEBYRANK", &patterns).arg(0).arg(format!("-{}", PATTERNS_MAX + 1));

            let ttl_s = (minute_ms + MINUTE_MS + layout.counted_ms() - now_ms) / 1000 + 1;
            for key in [&counts, &services, &levels, &patterns] {
                writes.cmd("EXPIRE", key).arg(ttl_s);
            }
        }
        writes
    }

    /// Returns the additions to the streams. `server_ms` is the time by which Redis numbers their entries.
    pub(super) fn line_writes(&self, layout: &HotLayout, server_ms: i64) -> RedisPipeline {
        let ttl_s = layout.retention_ms / 1000;
        let oldest_ms = server_ms.saturating_sub(layout.retention_ms).max(0);
        let mut writes = RedisPipeline::default();

        // The list comes first, because deletions find the streams by it.
        let list = layout.keys.services();
        let members = writes.cmd("ZADD", &list);
        self.lines.keys().for_each(|service| _ = members.arg(server_ms).arg(&**service));
        writes.cmd("ZREMRANGEBYSCORE", &list).arg("-inf").arg(oldest_ms - MINUTE_MS);
        writes.cmd("EXPIRE", &list).arg(ttl_s + 60);

        for (service, lines) in &self.lines {
            let key = layout.keys.recent(service);
            for line in lines {
                let add = writes.cmd("XADD", &key);
                line.add_fields(add.arg("MAXLEN").arg("~").arg(layout.lines_max).arg("*"));
            }
            writes.cmd("XTRIM", &key).arg("MINID").arg(oldest_ms);
            writes.cmd("EXPIRE", &key).arg(ttl_s);
        }
        writes
    }
}

pub(super) fn minute_of(time_ms: i64) -> i64 {
    time_ms.div_euclid(MINUTE_MS) * MINUTE_MS
}

pub(super) const MINUTE_MS: i64 = 60_000;
const COUNTED_MS_MAX: i64 = 86_400_000;
const BATCH_BYTES_MAX: usize = 1 << 20;
const BATCH_LINES_MAX: u64 = 100_000;
/// Redis does nothing else while their script runs, which this keeps to a few milliseconds.
const BATCH_COUNTERS_MAX: usize = 2000;
/// The members of a minute's leaderboard.
const PATTERNS_MAX: usize = 1000;
const PATTERN_BYTES_MAX: usize = 256;
