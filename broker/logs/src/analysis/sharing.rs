//! What brokers tell each other, so that a pattern is new only once in a cluster, also after a failover or a drain.
//!
//! A broker sends every pattern that it has not had before to all others. They learn it, and reply whether they knew
//! it. A pattern of the last seconds does not count as known: when an error begins on many hosts at once, each broker
//! would otherwise leave it to the others. A broker that missed a message, or has joined, is sent all patterns.

use super::news::NewPattern;
use super::seen_labels::SeenLabels;
use super::state::{AnalysisState, DeletedText, RecentPattern, SharedPattern};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use strobe_formats::log_push::SERVICE_NAME;
use strobe_log_patterns::{LineShape, MinerConfig, PatternMiner};

/// What one broker sends to another.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct PatternMessage {
    pub(crate) patterns: Vec<SharedPattern>,
    /// The labels of the streams that the sender has learned from, by service.
    labels: BTreeMap<String, SeenLabels>,
    /// The last deletion that the sender has applied to the patterns.
    deletion_id: String,
}

/// The patterns that are due to be sent.
#[derive(Debug)]
pub(crate) struct PatternOutbox {
    pub(crate) candidates: Vec<NewPattern>,
    /// The candidates in the same order, and then patterns that are only to be learned.
    pub(crate) message: PatternMessage,
    /// Whether some were lost, so that every broker needs all patterns.
    pub(crate) is_incomplete: bool,
}

impl AnalysisState {
    pub(crate) fn take_outbox(&mut self) -> PatternOutbox {
        let count = self.news.candidates.len().min(MESSAGE_PATTERNS_MAX);
        let candidates = Vec::from_iter(self.news.candidates.drain(..count));
        let mut message = Vec::from_iter(candidates.iter().map(|candidate| {
            let service = candidate.stream.label(SERVICE_NAME);
            let started_ms =
                self.miners.by_service.get(service).map_or(candidate.seen_ms, |it| it.started_ms);
            SharedPattern {
                service: service.to_owned(),
                text: candidate.text.clone(),
                started_ms,
                is_candidate: true,
            }
        }));

        let count = self.unshared.len().min(MESSAGE_PATTERNS_MAX - count);
        message.extend(self.unshared.drain(..count));
        PatternOutbox {
            candidates,
            message: self.message_of(message),
            is_incomplete: std::mem::take(&mut self.has_lost_unshared),
        }
    }

    /// No deletion may have been applied since the patterns were taken.
    pub(crate) fn message_of(&self, patterns: Vec<SharedPattern>) -> PatternMessage {
        let mut labels = BTreeMap::new();
        for SharedPattern { service, .. } in &patterns {
            labels.entry(service.clone()).or_insert_with(|| self.miners.labels_of(service));
        }
        PatternMessage { patterns, labels, deletion_id: self.deletion_id.clone() }
    }

    /// Announces the candidates that none of the `replies` knew. Returns whether there were any.
    pub(crate) fn settle(&mut self, candidates: Vec<NewPattern>, replies: &[Vec<bool>]) -> bool {
        let before = self.news.announced.len();
        for (index, candidate) in candidates.into_iter().enumerate() {
            if !replies.iter().any(|reply| reply.get(index) == Some(&true)) {
                self.news.announce(candidate);
            }
        }
        self.news.announced.len() > before
    }

    /// Learns another broker's patterns. Returns for each whether it is a candidate that was known here.
    pub(crate) fn learn(&mut self, message: PatternMessage, now_ms: i64) -> Vec<bool> {
        // A broker that was down during a deletion sends its patterns before it hears of it.
        let missed = DeletedText::after(&message.deletion_id, &self.deletions);
        let unknown = SeenLabels::UNKNOWN;
        let mut merged = BTreeSet::new();

        let learn = |pattern: SharedPattern| {
            let SharedPattern { service, text, started_ms, is_candidate } = pattern;
            let labels = message.labels.get(&service).unwrap_or(&unknown);
            if missed.iter().any(|it| it.has_service(&service, labels) && it.has_text(&text)) {
                return false;
            }
            let Some(known) = self.miners.activate(&service, now_ms) else { return false };
            if merged.insert(service.clone()) {
                known.labels.merge(labels);
            }

            // A miner that gets another broker's patterns does not need a learning period of its own.
            known.started_ms = known.started_ms.min(started_ms);
            known.miner.backdate(known.started_ms.cast_unsigned());
            let shape = LineShape::from_text(&text);
            if known.miner.learn_shape(&shape, now_ms.cast_unsigned()).is_novel {
                self.note_novel(RecentPattern { service, text, seen_ms: now_ms });
                return false;
            }
            is_candidate && !self.is_recent(&service, &shape)
        };
        message.patterns.into_iter().map(learn).collect()
    }

    pub(crate) fn services(&self) -> Vec<String> {
        self.miners.by_service.keys().cloned().collect()
    }

    pub(crate) fn patterns_of(&self, service: &str) -> Vec<SharedPattern> {
        let Some(known) = self.miners.by_service.get(service) else { return Vec::new() };
        let share = |text: &str| SharedPattern {
            service: service.to_owned(),
            text: text.to_owned(),
            started_ms: known.started_ms,
            is_candidate: false,
        };
        known.miner.patterns().map(share).collect()
    }

    /// Two hosts print one statement with different words, so it takes a miner to tell that the two are the same.
    fn is_recent(&self, service: &str, shape: &LineShape) -> bool {
        let mut miner = PatternMiner::new(MinerConfig::STANDARD);
        for recent in self.recent.iter().rev().filter(|it| it.service == service).take(COMPARED_MAX)
        {
            miner.learn_shape(&LineShape::from_text(&recent.text), 0);
        }
        !miner.learn_shape(shape, 0).is_novel
    }
}

/// As many as one service can announce in a minute.
const COMPARED_MAX: usize = 120;
pub(crate) const MESSAGE_PATTERNS_MAX: usize = 200;
/// Gives a broker patterns to learn.
pub(crate) const SHARING_PATH: &str = "/peer/v1/logs/patterns";
