//! How many bytes the streams of each label value hold, as the index estimates it.

use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::{QueryRun, TaskCost};
use crate::cluster::task::{BrokerTask, LocalScan, TaskKind};
use crate::engine::{LogEngine, Selection, parse_log_query};
use crate::error::LogQueryError;
use crate::metric::scan::series_bytes;
use crate::metric::steps::StepRange;
use crate::response::{QueryData, QueryResponse, ResultPoint, ResultSeries};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::LogLabel;

/// A request for the largest groups of streams.
#[derive(Clone, Copy, Debug)]
pub struct VolumeQuery<'a> {
    /// The streams.
    pub selection: Selection<'a>,
    /// The most groups to return.
    pub limit: usize,
    /// The labels to group by, which a stream must then have. The default is those in the selector.
    pub target_labels: &'a [&'a str],
    /// What a group is.
    pub aggregate_by: VolumeGrouping,
    /// Divides the time range into steps, for `volume_range`.
    pub step_ns: Option<i64>,
}

/// What the volume is reported for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VolumeGrouping {
    /// Each combination of label values.
    Series,
    /// Each label name.
    Labels,
}

/// Asks for the volume of every group in every step.
pub(crate) struct VolumeTask {
    query: String,
    time_ns: Range<i64>,
    step_ns: i64,
    target_labels: Vec<String>,
    is_by_name: bool,
}

/// The volume of one group on one broker.
pub(crate) struct GroupVolume {
    labels: Vec<LogLabel>,
    steps: Vec<StepVolume>,
}

struct StepVolume {
    end_ns: i64,
    bytes: u64,
}

encode_fields!(VolumeTask: query, time_ns, step_ns, target_labels, is_by_name);
encode_fields!(GroupVolume: labels, steps);
encode_fields!(StepVolume: end_ns, bytes);

impl LogEngine<'_> {
    /// Returns the largest groups of streams, largest first. A point is at the end of the time that it covers.
    ///
    /// # Errors
    /// The request is invalid or exceeds a limit, or the store fails.
    pub fn volume(&self, request: &VolumeQuery<'_>) -> Result<QueryResponse, LogQueryError> {
        let time_ns = request.selection.time_ns()?;
        if let Some(step_ns) = request.step_ns {
            StepRange::over(&time_ns, step_ns, &self.limits)?;
        }
        let task = VolumeTask {
            query: request.selection.text().to_owned(),
            time_ns,
            step_ns: request.step_ns.unwrap_or(0),
            target_labels: request.target_labels.iter().map(|&name| name.to_owned()).collect(),
            is_by_name: request.aggregate_by == VolumeGrouping::Labels,
        };

        let mut run = QueryRun::new(self);
        let mut groups: BTreeMap<_, BTreeMap<i64, u64>> = BTreeMap::new();
        let answers = run.ask_all_and_archive(&task, TaskCost::Scan, &task.time_ns)?;
        for group in answers.into_values().flatten() {
            let steps = groups.entry(group.labels).or_default();
            for step in group.steps {
                *steps.entry(step.end_ns).or_default() += step.bytes;
            }
        }
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by_cached_key(|(_, steps)| Reverse(steps.values().sum::<u64>()));
        groups.truncate(request.limit);
        self.limits.check_series(groups.len())?;

        let to_point = |(time_ns, bytes)| ResultPoint { time_ns, value: bytes as f64 };
        let series = groups.into_iter().map(|(labels, steps)| ResultSeries {
            labels,
            points: steps.into_iter().map(to_point).collect(),
        });
        let to_data = if request.step_ns.is_some() { QueryData::Matrix } else { QueryData::Vector };
        Ok(QueryResponse::new(to_data(series.collect()), &run))
    }
}

impl BrokerTask for VolumeTask {
    const KIND: TaskKind = TaskKind::Volume;
    type Answer = Vec<GroupVolume>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let mut matchers = parse_log_query(&self.query)?.matchers;
        let mut names = self.target_labels.clone();
        if names.is_empty() && !self.is_by_name {
            names.extend(matchers.iter().map(|matcher| matcher.name.clone()));
        }
        let present = |name| LabelMatcher { name, op: MatchOp::NotEqual, value: String::new() };
        matchers.extend(self.target_labels.iter().cloned().map(present));

        let is_grouped_by = |name: &str| names.is_empty() || names.iter().any(|it| it == name);
        let mut budget = local.engine.limits.memory();
        let mut groups: BTreeMap<Vec<LogLabel>, Vec<StepVolume>> = BTreeMap::new();
        let mut start_ns = self.time_ns.start;
        while start_ns < self.time_ns.end {
            let end_ns = match self.step_ns {
                1.. => start_ns.saturating_add(self.step_ns).min(self.time_ns.end),
                _ => self.time_ns.end,
            };
            for volume in local.streams(&matchers, start_ns..end_ns, &is_grouped_by)? {
                for labels in self.groups_of(&volume.stream.labels, &names) {
                    let label_bytes = series_bytes(&labels);
                    let steps = groups.entry(labels).or_default();
                    if let Some(last) = steps.last_mut().filter(|last| last.end_ns == end_ns) {
                        last.bytes += volume.bytes;
                        continue;
                    }
                    budget.charge(if steps.is_empty() { label_bytes } else { STEP_BYTES })?;
                    steps.push(StepVolume { end_ns, bytes: volume.bytes });
                }
            }
            start_ns = end_ns;
        }
        Ok(groups.into_iter().map(|(labels, steps)| GroupVolume { labels, steps }).collect())
    }
}

impl VolumeTask {
    /// Returns the labels of the groups that a stream counts in. No names stand for all.
    fn groups_of(&self, stream: &[LogLabel], names: &[String]) -> Vec<Vec<LogLabel>> {
        let labels = stream.iter().filter(|it| names.is_empty() || names.contains(&it.name));
        if self.is_by_name {
            labels.map(|label| vec![LogLabel::new(label.name.as_str(), "")]).collect()
        } else {
            vec![labels.cloned().collect()]
        }
    }
}

/// The memory for one step of one group, here and while the answers are merged.
const STEP_BYTES: usize = 3 * size_of::<StepVolume>();
