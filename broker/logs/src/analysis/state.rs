//! All that the analysis knows, behind one lock. It does no I/O and reads no clock.

use super::counters::{CountedLine, LineCounters, MinedPattern};
use super::miners::ServiceMiners;
use super::news::{NewPattern, PatternNews};
use super::seen_labels::SeenLabels;
use super::settings::AnalysisSettings;
use crate::series::batch::LogSeriesBatch;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use strobe_broker_base::system::threads::{WakeSignal, lock};
use strobe_formats::log_push::SERVICE_NAME;
use strobe_log_patterns::ShapeCache;
use strobe_log_store::{LineFilter, LogDeletion, LogStream};
use strobe_store::CompiledMatcher;
use strobe_wire::logs::{LogEntry, LogLevel};

/// What the threads and the routes share.
#[derive(Debug)]
pub struct LogAnalysis {
    pub(crate) settings: AnalysisSettings,
    state: Mutex<AnalysisState>,
    /// Raised when there is something to tell the other brokers.
    pub(crate) sharing_work: WakeSignal,
}

#[derive(Debug)]
pub(crate) struct AnalysisState {
    shapes: ShapeCache,
    pub(super) miners: ServiceMiners,
    pub(super) counters: LineCounters,
    pub(super) news: PatternNews,
    /// The patterns that were first seen in the last seconds, here or by another broker. Oldest first.
    pub(super) recent: VecDeque<RecentPattern>,
    /// Patterns that the other brokers should learn, but that are not news.
    pub(super) unshared: Vec<SharedPattern>,
    /// Whether `unshared` was full, so that the others need all patterns again.
    pub(super) has_lost_unshared: bool,
    /// The id of the last deletion that was applied here.
    pub(crate) deletion_id: String,
    /// The deletions that were applied here, oldest first.
    pub(super) deletions: Vec<LogDeletion>,
    /// Whether a pattern was added or removed since the last save.
    pub(crate) has_unsaved_patterns: bool,
    pub(crate) counts: AnalysisCounts,
}

#[derive(Debug)]
pub(super) struct RecentPattern {
    pub(super) service: String,
    pub(super) text: String,
    pub(super) seen_ms: i64,
}

/// A pattern in a message between brokers.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct SharedPattern {
    pub(super) service: String,
    pub(super) text: String,
    /// When the sender began to learn the service.
    pub(super) started_ms: i64,
    /// Whether the sender is about to announce it.
    pub(super) is_candidate: bool,
}

/// What a deletion selects, whatever the time.
pub(super) struct DeletedText {
    matchers: Vec<CompiledMatcher>,
    filter: LineFilter,
}

/// Totals since the start.
#[derive(Clone, Copy, Debug, Default)]
pub struct AnalysisCounts {
    pub lines: u64,
    /// Lines that were stored faster than they could be read, and are in no series.
    pub skipped_lines: u64,
    /// Lines whose pattern was not determined.
    pub unmined_lines: u64,
    pub overflowed_lines: u64,
    /// New patterns that came too fast to be announced.
    pub dropped_news: u64,
    pub evicted_miners: u64,
    pub miner_bytes: u64,
}

/// Which lines get a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MiningEffort {
    AllLines,
    /// The analysis is behind, so it only counts the lines that are known to be harmless.
    SkipRoutineLines,
}

impl LogAnalysis {
    pub(crate) fn new(settings: AnalysisSettings) -> Self {
        let state = AnalysisState {
            shapes: ShapeCache::default(),
            miners: ServiceMiners::new(settings.learning_ms),
            counters: LineCounters::new(settings.series_max),
            news: PatternNews::default(),
            recent: VecDeque::new(),
            unshared: Vec::new(),
            has_lost_unshared: false,
            deletion_id: String::new(),
            deletions: Vec::new(),
            has_unsaved_patterns: false,
            counts: AnalysisCounts::default(),
        };
        Self { settings, state: Mutex::new(state), sharing_work: WakeSignal::default() }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, AnalysisState> {
        lock(&self.state)
    }

    /// Returns the counts for the broker's own metrics.
    pub fn counts(&self) -> AnalysisCounts {
        let state = self.lock();
        AnalysisCounts {
            overflowed_lines: state.counters.overflowed_lines,
            dropped_news: state.news.dropped,
            evicted_miners: state.miners.evicted,
            miner_bytes: state.miners.memory_bytes() as u64,
            ..state.counts
        }
    }
}

impl AnalysisState {
    /// Counts a line. Returns whether its pattern is one that the other brokers should hear of.
    pub(crate) fn observe(
        &mut self,
        stream: &Arc<LogStream>,
        entry: &LogEntry<'_>,
        effort: MiningEffort,
        now_ms: i64,
    ) -> bool {
        self.counts.lines += 1;
        let service = stream.label(SERVICE_NAME);
        let line = CountedLine { stream, level: entry.level, pattern: None };
        let is_routine = (LogLevel::Trace..LogLevel::Warn).contains(&entry.level);
        let is_mined = effort == MiningEffort::AllLines || !is_routine;
        let Some(known) = self.miners.activate(service, now_ms).filter(|_| is_mined) else {
            self.counts.unmined_lines += 1;
            self.counters.count(line, now_ms);
            return false;
        };

        let shape = self.shapes.shape(entry.text, entry.level >= LogLevel::Warn);
        known.labels.add(stream);
        let seen = known.miner.observe_shape(shape, now_ms.cast_unsigned());
        let text = known.miner.pattern(seen.id).unwrap_or_default();
        self.counters.count(
            CountedLine { pattern: Some(MinedPattern { id: seen.id, text }), ..line },
            now_ms,
        );
        if !seen.is_novel {
            return false;
        }

        // The miner judges a pattern that exceeds its rate limit again at a later line, so nobody may learn it yet.
        if !seen.is_new && !known.miner.is_learning(now_ms.cast_unsigned()) {
            self.news.dropped += 1;
            return false;
        }

        let text = text.to_owned();
        let recent =
            RecentPattern { service: service.to_owned(), text: text.clone(), seen_ms: now_ms };
        if seen.is_new {
            let stream = Arc::clone(stream);
            self.news.propose(NewPattern {
                stream,
                text,
                level: entry.level,
                is_problem: seen.is_problem,
                seen_ms: now_ms,
            });
        } else if self.unshared.len() < UNSHARED_MAX {
            self.unshared.push(SharedPattern {
                service: service.to_owned(),
                text,
                started_ms: known.started_ms,
                is_candidate: false,
            });
        } else {
            self.has_lost_unshared = true;
        }
        self.note_novel(recent);
        true
    }

    /// Drops what is too old, and what exceeds the memory limit.
    pub(crate) fn expire(&mut self, now_ms: i64) {
        self.miners.expire(now_ms);
        self.counters.expire(now_ms);
        self.news.expire(now_ms);
        self.recent.retain(|pattern| now_ms - pattern.seen_ms < RECENT_MS);
    }

    /// Forgets the patterns that may hold text of deleted lines. `all` is the store's list, oldest first.
    pub(crate) fn apply_deletions(&mut self, all: Vec<LogDeletion>) {
        for deletion in DeletedText::after(&self.deletion_id, &all) {
            self.forget(&deletion);
            self.has_unsaved_patterns = true;
        }
        if let Some(last) = all.last() {
            self.deletion_id.clone_from(&last.id);
        }
        self.deletions = all;
    }

    pub(crate) fn collect_counters(&self, batch: &mut LogSeriesBatch) {
        self.counters.collect(batch);
    }

    pub(crate) fn collect_news(&self, batch: &mut LogSeriesBatch) {
        self.news.collect(batch);
    }

    pub(super) fn note_novel(&mut self, pattern: RecentPattern) {
        self.has_unsaved_patterns = true;
        if self.recent.len() >= RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(pattern);
    }

    fn forget(&mut self, deletion: &DeletedText) {
        let miners = &self.miners;
        self.unshared.retain(|it| {
            !(deletion.has_text(&it.text)
                && deletion.has_service(&it.service, &miners.labels_of(&it.service)))
        });
        self.miners.forget(
            |service, labels| deletion.has_service(service, labels),
            |text| deletion.has_text(text),
        );
        self.counters.forget(|stream, text| deletion.has_stream(stream) && deletion.has_text(text));
        self.news.retain(|it| !(deletion.has_stream(&it.stream) && deletion.has_text(&it.text)));
    }
}

impl DeletedText {
    /// Compiles the deletions that follow the one with this id, or all if none has it.
    pub(super) fn after(id: &str, all: &[LogDeletion]) -> Vec<Self> {
        let applied = all.iter().rposition(|deletion| deletion.id == id);

        // The store has accepted the request, so its parts compile. A filter without conditions selects all.
        let compile = |deletion: &LogDeletion| Self {
            matchers: deletion.matchers.iter().flat_map(CompiledMatcher::new).collect(),
            filter: LineFilter::new(&deletion.conditions).unwrap_or_default(),
        };
        all.iter().skip(applied.map_or(0, |index| index + 1)).map(compile).collect()
    }

    pub(super) fn has_text(&self, text: &str) -> bool {
        self.filter.matches(text.as_bytes())
    }

    /// A miner does not know which of its service's streams a pattern came from.
    pub(super) fn has_service(&self, service: &str, labels: &SeenLabels) -> bool {
        self.matchers.iter().all(|it| it.name != SERVICE_NAME || it.matches(service))
            && labels.may_match(&self.matchers)
    }

    fn has_stream(&self, stream: &LogStream) -> bool {
        self.matchers.iter().all(|it| it.matches(stream.label(&it.name)))
    }
}

const UNSHARED_MAX: usize = 2000;
/// Much longer than a candidate takes to reach the other brokers.
const RECENT_MS: i64 = 30_000;
const RECENT_MAX: usize = 2000;
