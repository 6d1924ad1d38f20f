//! Tells a noisy neighbour from its victim, as the alert `CpuPressure` does.
//!
//! Waiting is mutual: the many threads of a job wait longer behind a small service than the service does behind them.
//! So a workload is judged by all waiting during which it held a CPU, that of its own threads included.

use super::grid::ComparisonGrid;
use super::signal::{GridSignal, negligible_change};
use std::collections::BTreeMap;

/// By how much the waiting behind each workload of one host has grown, in seconds a second.
#[derive(Debug, Default)]
pub(super) struct AddedWaits {
    by_workload: BTreeMap<BTreeMap<String, String>, f64>,
    /// The workloads that others have begun to wait for.
    culprits: Vec<BTreeMap<String, String>>,
}

impl AddedWaits {
    /// Counts a series, if it is one of waits behind a workload.
    pub(super) fn add(
        &mut self,
        metric: &str,
        labels: &BTreeMap<String, String>,
        signal: &GridSignal,
        grid: ComparisonGrid,
    ) {
        let is_own = metric == CAUSE_METRIC && labels.get("cause").is_some_and(|it| it == "own");
        if !is_own && metric != CULPRIT_METRIC {
            return;
        }

        let (before, during) = signal.values.split_at(grid.baseline_count);
        let added = mean(during) - mean(before);
        *self.by_workload.entry(workload(labels)).or_default() += added;
        if !is_own && added > negligible_change(metric, true) {
            self.culprits.push(workload(labels));
        }
    }

    /// Returns the factor for the score of a culprit's series, which is 1 for the worst culprit.
    pub(super) fn weight(&self, labels: &BTreeMap<String, String>) -> f64 {
        let added = |labels: &BTreeMap<String, String>| {
            self.by_workload.get(labels).map_or(0.0, |added| added.abs())
        };
        let most = self.culprits.iter().map(added).fold(0.0, f64::max);
        if most > 0.0 { (added(&workload(labels)) / most).min(1.0) } else { 1.0 }
    }
}

fn workload(labels: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut labels = labels.clone();
    labels.retain(|name, _| name != "cause" && name != "__name__");
    labels
}

/// Nobody waits for a workload that does not exist, so a gap counts as 0.
fn mean(rates: &[f64]) -> f64 {
    rates.iter().filter(|rate| rate.is_finite()).sum::<f64>() / rates.len().max(1) as f64
}

pub(super) const CULPRIT_METRIC: &str = "strobe_culprit_cpu_wait_seconds_total";
const CAUSE_METRIC: &str = "strobe_workload_cpu_wait_by_cause_seconds_total";
