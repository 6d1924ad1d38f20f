//! Keeps the best changes of the series that it is shown, one for each metric.
//!
//! Call [`ChangeRanking::add_host`] for each host, [`ChangeRanking::check_history`], and then
//! [`ChangeRanking::into_best`]. Memory does not grow with the number of hosts or series.

use super::consumers;
use super::culprits::{AddedWaits, CULPRIT_METRIC};
use super::grid::ComparisonGrid;
use super::score::{BASELINE_POINTS_MIN, LevelShift, SCORE_MIN, lead_count, level_shift, median};
use super::signal::{GridSignal, negligible_change};
use std::collections::BTreeMap;

/// A series as it was read.
#[derive(Clone, Debug)]
pub(super) struct GridSeries {
    pub(super) metric: String,
    pub(super) labels: BTreeMap<String, String>,
    /// The last sample of each step, or NaN.
    pub(super) samples: Vec<f64>,
}

/// A series that changed, standing for those of its metric that changed less.
#[derive(Clone, Debug)]
pub(super) struct RankedChange {
    pub(super) metric: String,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) signal: GridSignal,
    pub(super) presence: SeriesPresence,
    pub(super) shift: LevelShift,
    /// The series that it stands for, and their hosts. Both include its own.
    pub(super) series_count: usize,
    pub(super) host_count: usize,
    /// The best of the others that it stands for. They have no such list themselves.
    pub(super) similar: Vec<Self>,
    /// Whether it is a large rise in what a process or service uses.
    is_consumer: bool,
    last_host: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum SeriesPresence {
    Continuous,
    Appeared,
    Vanished,
}

#[derive(Debug)]
pub(super) struct ChangeRanking {
    grid: ComparisonGrid,
    groups: BTreeMap<GroupKey, RankedChange>,
    pub(super) series_count: usize,
    pub(super) host_count: usize,
    /// Hosts that have too little data before the range to be compared.
    pub(super) new_host_count: usize,
}

/// What makes changes near-duplicates.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum GroupKey {
    Metric(String),
    /// The heavy users of one resource.
    Consumer(String),
    /// A program or a host that starts or stops does so with all of its metrics.
    Presence(SeriesPresence, usize),
    /// A new neighbour and its victims all begin to wait behind each other, so no name may stand for another.
    Culprit(Option<String>),
}

impl ChangeRanking {
    pub(super) fn new(grid: ComparisonGrid) -> Self {
        Self { grid, groups: BTreeMap::new(), series_count: 0, host_count: 0, new_host_count: 0 }
    }

    /// Compares all series of one host.
    pub(super) fn add_host(&mut self, mut all: Vec<GridSeries>) {
        let grid = self.grid;
        let first_point = |series: &GridSeries| series.samples.iter().position(|it| !it.is_nan());
        let Some(host_start) = all.iter().filter_map(first_point).min() else { return };
        if host_start + BASELINE_POINTS_MIN >= grid.baseline_count {
            self.new_host_count += 1;
            return;
        }
        self.host_count += 1;
        self.series_count += all.len();

        for series in &mut all {
            consumers::count_from_zero(&series.metric, &mut series.samples, host_start, grid);
        }
        let signals =
            all.iter().map(|series| GridSignal::of(&series.metric, &series.samples, grid));
        let signals = Vec::from_iter(signals);

        // Where series come and go all the time, as those of processes do, one more says little.
        let mut turnover = BTreeMap::<String, f64>::new();
        let mut waits = AddedWaits::default();
        for (series, signal) in all.iter().zip(&signals) {
            waits.add(&series.metric, &series.labels, signal, grid);
            if has_turned_over(signal, host_start, grid) {
                *turnover.entry(series.metric.clone()).or_default() += 1.0;
            }
        }

        for (series, signal) in all.into_iter().zip(signals) {
            let presence = presence(&signal, host_start, grid);
            let rise = consumers::large_rise(&series.metric)
                .and_then(|large| consumers::score_rise(&signal, large, host_start, grid));
            let ordinary = || score(&series.metric, &signal, presence, host_start, grid);
            let Some(mut shift) = rise.or_else(ordinary) else { continue };

            if series.metric == CULPRIT_METRIC {
                shift.score *= waits.weight(&series.labels);
            } else if rise.is_none() {
                shift.score *= detail_weight(&series.metric);
                if presence != SeriesPresence::Continuous {
                    shift.score /= (1.0 + turnover.get(&series.metric).unwrap_or(&0.0)).powf(0.3);
                }
            }
            self.insert(RankedChange {
                metric: series.metric,
                labels: series.labels,
                signal,
                presence: if rise.is_some() { SeriesPresence::Continuous } else { presence },
                shift,
                series_count: 1,
                host_count: 1,
                similar: Vec::new(),
                is_consumer: rise.is_some(),
                last_host: self.host_count,
            });
        }
    }

    /// Compares the best changes with a longer baseline, and lowers the score of those that happened then too.
    /// `read` returns a series' samples on the grid that it is given.
    pub(super) fn check_history(
        &mut self,
        mut read: impl FnMut(&RankedChange, ComparisonGrid) -> Option<Vec<f64>>,
    ) {
        let grid = self.grid.extended();
        let mut changes = Vec::from_iter(self.groups.values_mut());
        changes.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));

        for (rank, change) in changes.into_iter().enumerate() {
            let kept_share = match change.presence {
                // A job that runs every hour is still what has loaded the host now.
                _ if change.is_consumer => 1.0,
                // Those that are not checked must not overtake those that are.
                _ if rank >= CHECKED_MAX => 0.0,
                SeriesPresence::Continuous => read(change, grid).map_or(1.0, |samples| {
                    let signal = GridSignal::of(&change.metric, &samples, grid);
                    let negligible = negligible_change(&change.metric, signal.is_rate);
                    let shift = level_shift(&signal.values, grid, negligible);
                    shift.map_or(0.0, |shift| (shift.score / change.shift.score).min(1.0))
                }),
                _ => 1.0,
            };

            // If an earlier episode was not the only one, the change is a habit.
            let floor = if change.shift.is_repeated { 0.0 } else { RECURRING_WEIGHT };
            change.shift.score *= floor + (1.0 - floor) * kept_share;
        }
    }

    /// Returns the changes, best first.
    pub(super) fn into_best(self) -> Vec<RankedChange> {
        let mut changes = Vec::from_iter(self.groups.into_values());
        changes.retain(|change| !change.shift.is_repeated || change.shift.score >= SCORE_MIN);
        changes.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));

        // One cause moves many metrics of a subsystem. Each further one counts less, so other subsystems are seen.
        let mut weights = BTreeMap::<String, f64>::new();
        for change in &mut changes {
            let words = change.metric.split('_');
            let subsystem = words.take(2).collect::<String>();
            let subsystem = subsystem.trim_end_matches(|c: char| c.is_ascii_digit()).to_owned();
            let weight = weights.entry(subsystem).or_insert(1.0);
            change.shift.score *= *weight;
            *weight *= SUBSYSTEM_DECAY;
        }
        changes.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));
        changes
    }

    fn insert(&mut self, mut change: RankedChange) {
        let key = match change.presence {
            _ if change.metric == CULPRIT_METRIC => {
                GroupKey::Culprit(change.labels.get("name").cloned())
            }
            _ if change.is_consumer => GroupKey::Consumer(change.metric.clone()),
            SeriesPresence::Continuous => GroupKey::Metric(change.metric.clone()),
            presence => GroupKey::Presence(presence, change.last_host),
        };
        if let Some(earlier) = self.groups.remove(&key) {
            let last_host = change.last_host;
            let series_count = earlier.series_count + 1;
            let host_count = earlier.host_count + usize::from(earlier.last_host != last_host);

            let mut all = vec![earlier, change];
            let similar = std::mem::take(&mut all[0].similar);
            all.extend(similar);
            all.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));
            let best = all.remove(0);
            all.truncate(SIMILAR_MAX);
            change = RankedChange { series_count, host_count, last_host, similar: all, ..best };
        }
        self.groups.insert(key, change);

        if self.groups.len() > GROUPS_MAX {
            let scores = Vec::from_iter(self.groups.values().map(|change| change.shift.score));
            let middle = median(&scores);
            let mut ties_left = GROUPS_MAX / 4;
            self.groups.retain(|_, change| {
                let is_kept_tie = change.shift.score >= middle && ties_left > 0;
                ties_left -= usize::from(is_kept_tie);
                change.shift.score > middle || is_kept_tie
            });
        }
    }
}

/// Any load moves the kernel's internal counters, and small processes come and go. Neither says much of a cause.
fn detail_weight(metric: &str) -> f64 {
    let is_detail = DETAIL_PREFIXES.iter().any(|prefix| metric.starts_with(prefix))
        && !MAIN_METRICS.iter().any(|part| metric.contains(part));
    if is_detail || consumers::large_rise(metric).is_some() { DETAIL_WEIGHT } else { 1.0 }
}

fn presence(signal: &GridSignal, host_start: usize, grid: ComparisonGrid) -> SeriesPresence {
    let Some(span) = data_span(signal) else { return SeriesPresence::Continuous };
    let earliest = grid.baseline_count - lead_count(grid);
    let slack = slack_steps(signal, grid);

    if span.start >= earliest && span.start > host_start + slack {
        SeriesPresence::Appeared
    } else if span.end >= earliest && span.end + slack < grid.count() {
        SeriesPresence::Vanished
    } else {
        SeriesPresence::Continuous
    }
}

/// Whether the series began or ended during the baseline.
fn has_turned_over(signal: &GridSignal, host_start: usize, grid: ComparisonGrid) -> bool {
    let earliest = grid.baseline_count - lead_count(grid);
    let slack = slack_steps(signal, grid);
    data_span(signal).is_some_and(|span| {
        (host_start + slack..earliest).contains(&span.start) || span.end + slack < earliest
    })
}

fn score(
    metric: &str,
    signal: &GridSignal,
    presence: SeriesPresence,
    host_start: usize,
    grid: ComparisonGrid,
) -> Option<LevelShift> {
    let negligible = negligible_change(metric, signal.is_rate);
    if presence == SeriesPresence::Continuous {
        return level_shift(&signal.values, grid, negligible);
    }

    // Absence is compared as 0, so a busy series counts for more than an idle one.
    let span = data_span(signal)?;
    let mut values = signal.values.clone();
    if presence == SeriesPresence::Appeared {
        values[..span.start].fill(0.0);
    }
    if span.end + slack_steps(signal, grid) < grid.count() {
        values[span.end..].fill(0.0);
    }
    let shift = level_shift(&values, grid, negligible)?;

    // A series that also began during the baseline is probably short-lived by nature.
    let is_young =
        presence == SeriesPresence::Vanished && span.start > host_start + slack_steps(signal, grid);
    let weight = if is_young { 0.6 } else { 1.0 };

    // That a gauge is far from 0 says less than that a rate is.
    let score = shift.score * weight * if signal.is_rate { 0.95 } else { 0.8 };
    Some(match presence {
        SeriesPresence::Appeared => LevelShift { score, before: f64::NAN, ..shift },
        _ => LevelShift { score, during: f64::NAN, ..shift },
    })
}

fn data_span(signal: &GridSignal) -> Option<std::ops::Range<usize>> {
    let first = signal.values.iter().position(|value| !value.is_nan())?;
    Some(first..signal.values.iter().rposition(|value| !value.is_nan())? + 1)
}

/// Returns for how many steps a series may be missing because its next sample is not due or still on its way.
fn slack_steps(signal: &GridSignal, grid: ComparisonGrid) -> usize {
    2 * signal.interval_steps + usize::try_from(DELAY_MS / grid.step_ms).unwrap_or(0)
}

const DELAY_MS: i64 = 5000;
const CHECKED_MAX: usize = 60;
/// A fault may recur too, so a change that is not new stays in the list.
const RECURRING_WEIGHT: f64 = 0.6;
const SUBSYSTEM_DECAY: f64 = 0.75;
const DETAIL_WEIGHT: f64 = 0.7;
const DETAIL_PREFIXES: [&str; 12] = [
    "node_context_switches",
    "node_entropy_",
    "node_forks",
    "node_intr",
    "node_memory_",
    "node_netstat_",
    "node_schedstat_",
    "node_sockstat_",
    "node_softnet_",
    "node_timex_",
    "node_vmstat_",
    "node_xfs_",
];
/// Parts of the names among those that do show a fault.
const MAIN_METRICS: [&str; 7] =
    ["MemAvailable", "SwapFree", "oom_kill", "pswp", "Retrans", "Listen", "Errors"];
const SIMILAR_MAX: usize = 10;
/// Above this, the worse groups are dropped. One takes about 3 KiB, and as much for each similar change.
const GROUPS_MAX: usize = 2000;
