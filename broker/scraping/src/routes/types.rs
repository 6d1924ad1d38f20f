//! The list of targets, as the API and other brokers get it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use strobe_config::labels::LabelSet;
use strobe_scrape::exposition::MetricMetadata;

#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct TargetFilter {
    /// List only the targets of this job.
    pub(crate) pool: Option<String>,
    /// List only targets in these states: up, down, unknown or dropped.
    #[serde(default)]
    pub(crate) state: Vec<String>,
    /// List only targets with this id, or with this text in their URL or a label value.
    pub(crate) search: Option<String>,
    /// Add the labels after each relabeling step.
    #[serde(default)]
    pub(crate) steps: bool,
    /// The maximum number of targets to list; 1,000 by default.
    pub(crate) limit: Option<usize>,
}

/// The scrape targets that match a filter.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScrapeTargetList")]
pub struct TargetList {
    /// Whether any broker has a prometheus.yml.
    pub is_configured: bool,
    /// By job name, whatever the filter is.
    pub pools: BTreeMap<String, ListedPool>,
    /// Those that need attention come first.
    pub targets: Vec<ListedTarget>,
    /// Whether more targets match than `limit`.
    pub is_truncated: bool,
    pub problems: BTreeSet<String>,
    /// The warnings about prometheus.yml.
    pub notes: BTreeSet<String>,
}

/// How many targets of a job are in each state.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScrapePoolCounts")]
pub struct ListedPool {
    pub up: usize,
    pub down: usize,
    pub unknown: usize,
    pub dropped: usize,
    /// Targets of which some samples are not stored.
    pub incomplete: usize,
}

/// A scrape target and its last scrape.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScrapeTarget")]
pub struct ListedTarget {
    pub id: String,
    pub pool: String,
    pub state: TargetState,
    /// Empty for a dropped target, like `labels`.
    pub url: String,
    pub labels: LabelSet,
    pub discovered_labels: LabelSet,
    pub steps: Vec<RelabelStep>,
    /// Why it is down, or invalid and therefore dropped.
    pub error: Option<String>,
    /// Which samples of its last scrape were not stored.
    pub warning: Option<String>,
    pub scraped_ms: Option<i64>,
    pub duration_s: f64,
    pub samples: usize,
    pub interval_ms: i64,
    pub timeout_ms: i64,
    /// The broker that scrapes it; 0 outside a cluster.
    pub broker: u64,
    /// The host whose agent scrapes it instead.
    pub agent: Option<String>,
}

/// Whether the last scrape of a target succeeded.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "ScrapeTargetState")]
pub enum TargetState {
    Down,
    #[default]
    Unknown,
    Up,
    Dropped,
}

/// A relabeling rule, and the labels that it left.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RelabelStep {
    pub rule: String,
    pub line: usize,
    pub labels: LabelSet,
    pub is_kept: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ListedMetadata {
    pub(crate) metric: String,
    /// Type, help and unit.
    pub(crate) texts: [String; 3],
}

impl TargetFilter {
    /// Asks only for counts.
    pub(crate) fn none() -> Self {
        Self { limit: Some(0), ..Self::default() }
    }

    pub(crate) fn admits_kind(&self, pool: &str, state: TargetState) -> bool {
        self.limit != Some(0)
            && self.pool.as_ref().is_none_or(|it| it == pool)
            && (self.state.is_empty() || self.state.iter().any(|it| it == STATES[state as usize]))
    }

    pub(crate) fn admits(&self, row: &ListedTarget) -> bool {
        let mut texts = row
            .labels
            .0
            .values()
            .chain(row.discovered_labels.0.values())
            .chain([&row.url])
            .chain(&row.agent);
        self.admits_kind(&row.pool, row.state)
            && self
                .search
                .as_ref()
                .is_none_or(|wanted| *wanted == row.id || texts.any(|text| text.contains(wanted)))
    }
}

impl TargetList {
    pub(crate) fn add(&mut self, row: ListedTarget, limit: Option<usize>) {
        self.targets.push(row);
        if limit.is_some_and(|limit| self.targets.len() / 2 > limit) {
            self.keep_first(limit);
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.is_configured |= other.is_configured;
        self.is_truncated |= other.is_truncated;
        self.targets.extend(other.targets);
        self.problems.extend(other.problems);
        self.notes.extend(other.notes);
        for (name, counts) in other.pools {
            let sum = self.pools.entry(name).or_default();
            sum.up += counts.up;
            sum.down += counts.down;
            sum.unknown += counts.unknown;
            sum.incomplete += counts.incomplete;
            // Every broker drops the same targets.
            sum.dropped = sum.dropped.max(counts.dropped);
        }
    }

    /// Sorts the targets, and removes those that two brokers have listed.
    pub(crate) fn keep_first(&mut self, limit: Option<usize>) {
        let mut seen = BTreeSet::new();
        self.targets.retain(|row| seen.insert(row.id.clone()));
        self.targets.sort_by(|a, b| a.order().cmp(&b.order()));
        let limit = limit.unwrap_or(usize::MAX);
        self.is_truncated |= self.targets.len() > limit;
        self.targets.truncate(limit);
    }
}

impl ListedTarget {
    fn order(&self) -> impl Ord {
        (self.state, self.warning.is_none(), &self.pool, &self.url, &self.discovered_labels)
    }
}

impl ListedPool {
    pub(crate) fn count(&mut self, row: &ListedTarget) {
        self.up += usize::from(row.state == TargetState::Up);
        self.down += usize::from(row.state == TargetState::Down);
        self.unknown += usize::from(row.state == TargetState::Unknown);
        self.incomplete += usize::from(row.warning.is_some());
    }
}

impl From<&MetricMetadata> for ListedMetadata {
    fn from(it: &MetricMetadata) -> Self {
        Self { metric: it.metric.clone(), texts: [&it.kind, &it.help, &it.unit].map(String::clone) }
    }
}

/// In the order of [`TargetState`].
pub(super) const STATES: [&str; 4] = ["down", "unknown", "up", "dropped"];
