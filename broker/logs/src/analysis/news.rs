//! New patterns, from their first line until their series ends.
//!
//! A pattern that is new to this broker's miner is a *candidate*. It is *announced* unless another broker knows it.

use super::labels::with_pattern;
use crate::series::batch::LogSeriesBatch;
use std::sync::Arc;
use strobe_log_patterns::PatternId;
use strobe_log_store::LogStream;
use strobe_wire::logs::{LogLabel, LogLevel};

#[derive(Debug, Default)]
pub(super) struct PatternNews {
    pub(super) candidates: Vec<NewPattern>,
    pub(super) announced: Vec<NewPattern>,
    /// The new patterns that found no room.
    pub(super) dropped: u64,
}

/// A pattern, and its first line.
#[derive(Clone, Debug)]
pub(crate) struct NewPattern {
    pub(super) stream: Arc<LogStream>,
    pub(super) text: String,
    pub(super) level: LogLevel,
    /// Whether its level or its words say that something is wrong.
    pub(super) is_problem: bool,
    pub(super) seen_ms: i64,
}

impl PatternNews {
    pub(super) fn propose(&mut self, pattern: NewPattern) {
        if has_room(&self.candidates, &pattern) {
            self.candidates.push(pattern);
        } else {
            self.dropped += 1;
        }
    }

    pub(super) fn announce(&mut self, pattern: NewPattern) {
        if has_room(&self.announced, &pattern) {
            self.announced.push(pattern);
        } else {
            self.dropped += 1;
        }
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&NewPattern) -> bool) {
        self.candidates.retain(&is_kept);
        self.announced.retain(&is_kept);
    }

    pub(super) fn expire(&mut self, now_ms: i64) {
        self.retain(|pattern| now_ms - pattern.seen_ms < ANNOUNCED_MS);
    }

    pub(super) fn collect(&self, batch: &mut LogSeriesBatch) {
        for pattern in &self.announced {
            let mut labels =
                with_pattern(&pattern.stream.labels, PatternId::of(&pattern.text), &pattern.text);
            labels.push(LogLabel::new("level", pattern.level.name()));
            labels
                .push(LogLabel::new("kind", if pattern.is_problem { "problem" } else { "other" }));
            batch.gauge("strobe_log_new_pattern", &labels, 1.0);
        }
    }
}

/// Half of the room is kept for problems, so that a chatty release cannot hide an error.
fn has_room(list: &[NewPattern], pattern: &NewPattern) -> bool {
    list.len() < if pattern.is_problem { PATTERNS_MAX } else { PATTERNS_MAX / 2 }
}

const PATTERNS_MAX: usize = 1000;
const ANNOUNCED_MS: i64 = 15 * 60_000;
