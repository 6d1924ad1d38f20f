//! Decides whether series may have more labels than an older broker can read.

use crate::cluster::feature_gate::FeatureGate;
use crate::system::clock::{elapsed_ms, monotonic};
use crate::system::threads::lock;
use std::sync::{Arc, Mutex};
use std::time::Instant;
use strobe_cluster::kinds::WIDE_SERIES;
use strobe_wire::limits::{LABELS_MAX, SERIES_LABELS_MAX};

/// The other brokers are asked only once such a series arrives.
#[derive(Debug)]
pub(crate) struct WideSeriesGate {
    gate: Arc<FeatureGate>,
    last: Mutex<Option<GateAnswer>>,
}

#[derive(Debug)]
struct GateAnswer {
    at: Instant,
    has_older_member: bool,
}

impl WideSeriesGate {
    pub(super) fn new(gate: Arc<FeatureGate>) -> Self {
        Self { gate, last: Mutex::default() }
    }

    /// Returns the limit that a series with this many labels exceeds, as words that follow "more than".
    pub(crate) fn exceeded_limit(&self, label_count: usize) -> Option<String> {
        if label_count > SERIES_LABELS_MAX {
            return Some(format!("{SERIES_LABELS_MAX} labels"));
        }
        (label_count > LABELS_MAX && self.has_older_member())
            .then(|| format!("{LABELS_MAX} labels, the limit until all brokers are upgraded"))
    }

    fn has_older_member(&self) -> bool {
        let mut last = lock(&self.last);
        let ask = || GateAnswer {
            has_older_member: self.gate.has_older_member(WIDE_SERIES),
            at: monotonic(),
        };
        let answer = last.get_or_insert_with(ask);
        if elapsed_ms(answer.at) < ANSWER_LIFE_MS {
            return answer.has_older_member;
        }

        // A member may be slow to answer, so the other writers go on with the old answer.
        answer.at = monotonic();
        drop(last);
        let answer = ask();
        lock(&self.last).insert(answer).has_older_member
    }
}

const ANSWER_LIFE_MS: u64 = 10_000;
