//! The labels that a host has had over time.
//!
//! ```text
//! env="staging" ────────────┤├──────────── env="prod"
//!         a former period  end_ms          the present one
//! ```
//!
//! Samples are stored without their host's labels, so only reads divide them by period. All periods have the present
//! `job` and `instance`: a renamed host keeps its history. A host without a history has always had its present labels.
//!
//! The former periods are stored as JSON in one more label, [`HISTORY_LABEL`]. So they are wherever the labels are: in
//! the WAL, in segments, in Redis and on the pages for other brokers.

use crate::TimeRange;
use crate::labels::{HISTORY_LABEL, host_labels};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use strobe_wire::schema::Labels;

/// The periods of a host whose labels have changed.
#[derive(Debug)]
pub(crate) struct LabelHistory {
    pub(crate) present: Arc<Labels>,
    /// The present labels and [`HISTORY_LABEL`].
    pub(crate) stored: Arc<Labels>,
    /// Ascending and without gaps. The last is the present one.
    pub(crate) periods: Vec<LabelPeriod>,
}

/// The labels of a source's samples of some time.
#[derive(Clone, Debug)]
pub(crate) struct LabelPeriod {
    pub(crate) labels: Arc<Labels>,
    pub(crate) range: TimeRange,
}

/// A source's labels in the form in which they are changed.
#[derive(Debug)]
pub(crate) struct StoredLabels {
    pub(crate) present: Labels,
    former: Vec<FormerLabels>,
}

#[derive(Debug, Serialize, Deserialize)]
struct FormerLabels {
    end_ms: i64,
    /// Without `job` and `instance`.
    labels: Vec<(String, String)>,
}

impl StoredLabels {
    pub(crate) fn read(mut stored: Labels) -> Self {
        let place = stored.0.iter().position(|(name, _)| name == HISTORY_LABEL);
        // A sender may push a label of that name, but not as one of its source.
        let former = place.and_then(|at| serde_json::from_str(&stored.0.remove(at).1).ok());
        Self { present: stored, former: former.unwrap_or_default() }
    }

    /// Gives the host new labels. With `end_ms`, its samples up to that time keep those that they have.
    pub(crate) fn change(&mut self, labels: Labels, end_ms: Option<i64>) {
        let is_operators = |(name, _): &&(String, String)| name != "job" && name != "instance";
        let before = Vec::from_iter(self.present.0.iter().filter(is_operators).cloned());
        if let Some(end_ms) = end_ms
            && !before.iter().eq(labels.0.iter().filter(is_operators))
            && self.former.last().is_none_or(|last| last.end_ms < end_ms)
        {
            self.former.push(FormerLabels { end_ms, labels: before });
        }
        self.present = labels;
    }

    /// Adds the periods that another broker knows.
    pub(crate) fn adopt(&mut self, other: Self) {
        self.former.extend(other.former);
        self.former.sort_by_key(|period| period.end_ms);
    }

    /// Forgets the periods that have ended before `oldest_ms`.
    pub(crate) fn expire(&mut self, oldest_ms: i64) {
        self.former.retain(|period| oldest_ms <= period.end_ms);
    }

    pub(crate) fn write(mut self) -> Labels {
        // Of two brokers that have seen one change, the first has had the host.
        self.former
            .dedup_by(|later, first| later.labels == first.labels || later.end_ms == first.end_ms);
        let texts =
            (0..self.former.len()).map(|first| serde_json::to_string(&self.former[first..]));
        let text = texts.flatten().find(|text| text.len() <= HISTORY_BYTES_MAX);
        self.present.0.extend(text.map(|text| (HISTORY_LABEL.to_owned(), text)));
        Labels::new(self.present.0)
    }
}

impl LabelHistory {
    /// Returns `None` for a source that has always had these labels.
    pub(crate) fn of(stored: &Labels) -> Option<Self> {
        stored.value(HISTORY_LABEL)?;
        let StoredLabels { present, former } = StoredLabels::read(stored.clone());
        let present = Arc::new(present);
        let [job, instance] = ["job", "instance"].map(|it| present.value(it).unwrap_or_default());

        let mut periods = Vec::new();
        let mut start_ms = i64::MIN;
        for FormerLabels { end_ms, labels } in former {
            let labels = Arc::new(host_labels(job, instance, &labels));
            periods.push(LabelPeriod { labels, range: TimeRange::new(start_ms, end_ms) });
            start_ms = end_ms.saturating_add(1);
        }
        let range = TimeRange::new(start_ms, i64::MAX);
        periods.push(LabelPeriod { labels: Arc::clone(&present), range });
        Some(Self { present, stored: Arc::new(stored.clone()), periods })
    }

    /// Returns from when the present labels hold.
    pub(crate) fn changed_ms(&self) -> i64 {
        self.periods.last().map_or(i64::MIN, |present| present.range.start_ms)
    }
}

/// Beyond it, the oldest period takes the labels of the next.
const HISTORY_BYTES_MAX: usize = 16 << 10;
