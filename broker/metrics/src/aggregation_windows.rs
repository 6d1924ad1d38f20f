//! This broker's windows of all aggregation rules. Stored samples reach them from the WAL, and others from here.

use std::sync::{Arc, Mutex};
use strobe_aggregator::rule::AggregationRule;
use strobe_aggregator::windows::{InputSeries, RuleWindows, WindowRefusal};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_formats::remote_write::{METRIC_NAME, WrittenSample};
use strobe_store::{SampleBatch, SeriesHandle};
use strobe_wire::schema::Labels;

/// The rules of streaming aggregation, and the open windows of each.
#[derive(Debug)]
pub struct AggregationWindows {
    pub rules: Vec<Arc<AggregationRule>>,
    /// In the order of the rules.
    pub windows: Vec<Mutex<RuleWindows>>,
}

/// A series that one rule takes.
pub struct RuleInput {
    rule: usize,
    series: InputSeries,
}

/// A sample that a rule's windows have refused.
pub struct SkippedSample {
    pub rule: usize,
    pub why: WindowRefusal,
}

impl AggregationWindows {
    pub(super) fn new(rules: &[Arc<AggregationRule>]) -> Self {
        let bytes = usize::try_from(hugepage_config::available::memory_bytes() / MEMORY_DIVISOR)
            .unwrap_or(usize::MAX);
        let windows = rules.iter().map(|rule| {
            Mutex::new(RuleWindows::new(Arc::clone(rule), bytes / rules.len(), wall_ms()))
        });
        Self { rules: rules.to_vec(), windows: windows.collect() }
    }

    /// Returns the rules that take a series with these labels.
    pub fn inputs(&self, labels: &Labels) -> Box<[RuleInput]> {
        // A rule that matched the aggregates would feed itself.
        let metric = labels.value(METRIC_NAME).unwrap_or_default();
        if self.rules.iter().any(|rule| metric.contains(&rule.infix)) {
            return Box::default();
        }
        let matching =
            (0..self.rules.len()).filter(|at| self.rules[*at].matches(|name| labels.value(name)));
        matching
            .map(|rule| RuleInput { rule, series: lock(&self.windows[rule]).input(labels) })
            .collect()
    }

    /// Offers a sample to each rule, and fails if any has refused it.
    pub fn add(&self, inputs: &[RuleInput], sample: WrittenSample) -> Result<(), SkippedSample> {
        let mut outcome = Ok(());
        for RuleInput { rule, series } in inputs {
            let added = lock(&self.windows[*rule]).add(series, sample);
            if let Err(why) = added {
                outcome = Err(SkippedSample { rule: *rule, why });
            }
        }
        outcome
    }

    /// Takes out the samples of rules with `drop_input`. One that cannot be aggregated stays, and so is not lost.
    pub(super) fn divert(&self, batch: SampleBatch) -> SampleBatch {
        let dropping = || self.rules.iter().filter(|rule| rule.drops_input);
        if dropping().next().is_none() {
            return batch;
        }
        let is_wanted =
            |series: &SeriesHandle| dropping().any(|rule| rule.matches(|name| series.label(name)));
        batch.divert(is_wanted, |series| {
            let inputs = self.inputs(&series.labels);
            series.samples.retain(|&(at_ms, value)| {
                inputs.is_empty()
                    || self.add(&inputs, WrittenSample { at_ms, value }).is_err()
                    || inputs.iter().any(|it| lock(&self.windows[it.rule]).is_partial_at(at_ms))
            });
        })
    }
}

const MEMORY_DIVISOR: u64 = 8;
