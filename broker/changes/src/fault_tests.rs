//! Plants faults among ordinary noise, and measures how often the faulty series is among the first five.
//!
//! The constants of the score were chosen with seeds below 1,000. `STROBE_SEED` and `STROBE_SEEDS` choose others.

use super::grid::ComparisonGrid;
use super::ranking::{ChangeRanking, GridSeries, RankedChange, SeriesPresence};
use super::test_fleet::{ModelSeries, NoiseKind, model_host};
use std::collections::BTreeMap;
use strobe_test_support::few_or_all;
use strobe_wire::random::SeededRandom;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum FaultKind {
    Step,
    Drop,
    Ramp,
    Spike,
    ErrorsBegin,
    Appears,
    Vanishes,
}

/// A kind of fault, and by what factor it changes the series at its height.
const FAULTS: [(FaultKind, f64); 14] = [
    (FaultKind::Step, 1.5),
    (FaultKind::Step, 3.0),
    (FaultKind::Step, 10.0),
    (FaultKind::Drop, 1.5),
    (FaultKind::Drop, 3.0),
    (FaultKind::Drop, 10.0),
    (FaultKind::Ramp, 1.5),
    (FaultKind::Ramp, 3.0),
    (FaultKind::Ramp, 10.0),
    (FaultKind::Spike, 3.0),
    (FaultKind::Spike, 10.0),
    (FaultKind::ErrorsBegin, 1.0),
    (FaultKind::Appears, 1.0),
    (FaultKind::Vanishes, 1.0),
];

#[test]
fn planted_faults_are_in_the_top_five() {
    let number = |name, default| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let first_seed: usize = number("STROBE_SEED", 100_000);
    let seed_count = number("STROBE_SEEDS", few_or_all(28, 70));

    // For each fault: the trials, and those in which it was found on its host and in the fleet.
    let mut counts = BTreeMap::<usize, [u32; 3]>::new();
    for seed in first_seed..first_seed + seed_count {
        let fault = seed % FAULTS.len();
        let [on_host, in_fleet] = trial(seed as u64, FAULTS[fault].0, FAULTS[fault].1);
        let row = counts.entry(fault).or_default();
        *row = [row[0] + 1, row[1] + u32::from(on_host), row[2] + u32::from(in_fleet)];
    }

    let percent = |row: [u32; 3], column: usize| 100.0 * f64::from(row[column]) / f64::from(row[0]);
    let total = [0, 1, 2].map(|column| counts.values().map(|row| row[column]).sum());
    let rows = counts.iter().map(|(fault, row)| (format!("{:?}", FAULTS[*fault]), *row));
    println!(
        "{seed_count} seeds from {first_seed}; in the top five of one host, and of {HOST_COUNT}:"
    );
    for (name, row) in rows.chain([("all".to_owned(), total)]) {
        println!("{name:20} {:5.1} % {:5.1} %", percent(row, 1), percent(row, 2));
    }
    assert!(percent(total, 1) >= 75.0);
    assert!(percent(total, 2) >= 55.0);
}

#[test]
fn what_also_happened_before_is_no_change() {
    let changes = rank(vec![
        series("constant", |_| 7.0),
        series("zero_total", |_| 0.0),
        series("clock_seconds", |at| 1.7e9 + 5.0 * at),
        series("restarted_total", |at| 50.0 * (at % 160.0)),
        series("falling", |at| 1000.0 - 3.0 * at),
        series("job", |at| if at % 50.0 < 10.0 { 90.0 } else { 1.0 }),
        series("scraped_each_minute_total", |at| if at % 12.0 < 1.0 { at } else { f64::NAN }),
        series("infinite", |_| f64::INFINITY),
    ]);
    assert_eq!(Vec::from_iter(changes.iter().map(|change| &change.metric)), [""; 0]);
}

#[test]
fn a_counter_is_compared_by_its_rate() {
    let changes =
        rank(vec![series("requests_total", |at| 10.0 * at + 90.0 * (at - 149.0).max(0.0))]);
    assert_eq!(format!("{} {}", changes[0].shift.before, changes[0].shift.during), "2 20");
}

#[test]
fn near_duplicates_leave_room_for_a_smaller_change() {
    let step = |to: f64| move |at: f64| if at < 150.0 { 1.0 } else { to };
    let mut all = vec![series("node_cpu_busy", step(100.0)); 64];
    all.extend((0..20).map(|at| series(&format!("node_memory_{at}"), step(100.0))));
    all.extend((0..50).map(|at| series(&format!("app{at}_x"), step(f64::NAN))));
    all.push(series("queue_length", step(1.5)));

    let changes = rank(all);
    let count_of = |presence| {
        let alike = changes.iter().filter(|change| change.presence == presence);
        Vec::from_iter(alike.map(|change| change.series_count).filter(|count| *count > 1))
    };
    assert_eq!(count_of(SeriesPresence::Continuous), [64]);
    assert_eq!(count_of(SeriesPresence::Vanished), [50]);
    assert!(changes[..5].iter().any(|change| change.metric == "queue_length"));
}

#[test]
fn a_brief_writer_ranks_above_a_steady_one_and_the_kernels_counters() {
    let writer = |service: &str, samples: &dyn Fn(f64) -> f64| GridSeries {
        labels: [("service".to_owned(), service.to_owned())].into(),
        ..series("strobe_service_written_bytes_total", samples)
    };
    let changes = rank(vec![
        series("node_softnet_times_squeezed_total", |at| (at - 149.0).max(0.0)),
        writer("mysqld", &|at| 1e6 * at + 9e6 * (at - 149.0).max(0.0)),
        // The agent has seen it only once.
        writer("dd", &|at| if (160.0..161.0).contains(&at) { 2e9 } else { f64::NAN }),
    ]);
    assert_eq!(changes[0].labels["service"], "dd");
}

#[test]
fn an_incident_shortly_before_does_not_hide_the_next() {
    let is_failing = |at: f64| (100.0..120.0).contains(&at) || at >= 150.0;
    let changes = rank(vec![series("queue_length", |at| if is_failing(at) { 90.0 } else { 1.0 })]);
    assert_eq!(format!("{} {}", changes[0].shift.before, changes[0].shift.during), "1 90");
}

#[test]
fn the_series_that_a_change_stands_for_are_kept_best_first() {
    let step = |to: f64| series("load", move |at: f64| if at < 150.0 { 1.0 } else { to });
    let changes = rank(vec![step(2.0), step(100.0), step(5.0)]);
    let levels = Vec::from_iter(changes[0].similar.iter().map(|change| change.shift.during));
    assert_eq!(levels, [5.0, 2.0]);
}

#[test]
fn a_host_without_a_baseline_is_counted_and_not_ranked() {
    let mut ranking = ChangeRanking::new(grid());
    ranking.add_host(vec![series("load", |at| if at < 149.0 { f64::NAN } else { 1.0 })]);
    assert_eq!(ranking.new_host_count, 1);
    assert!(ranking.into_best().is_empty());
}

#[test]
fn many_changed_metrics_take_bounded_memory_and_the_best_stays() {
    let step = |to: f64| move |at: f64| if at < 150.0 { 1.0 } else { to };
    let mut all = vec![series("worst_case", step(100.0))];
    all.extend((0..5000).map(|at| series(&format!("m{at}x"), step(2.0))));

    let changes = rank(all);
    assert!(changes.len() <= 2000);
    assert_eq!(changes[0].metric, "worst_case");
}

/// Returns whether the fault was found among the series of its host, and among those of the fleet.
fn trial(seed: u64, kind: FaultKind, factor: f64) -> [bool; 2] {
    let random = &mut SeededRandom::new(seed);
    let mut hosts = Vec::from_iter((0..HOST_COUNT).map(|_| model_host(random, grid())));
    let suits = |series: &&mut ModelSeries| match series.noise {
        NoiseKind::Idle => kind == FaultKind::ErrorsBegin,
        NoiseKind::Constant | NoiseKind::ShortLived => false,
        _ => kind != FaultKind::ErrorsBegin,
    };
    let mut candidates = Vec::from_iter(hosts[0].iter_mut().filter(suits));
    let faulty = candidates.swap_remove(random.index(candidates.len()));
    plant(random, faulty, kind, factor);
    let metric = faulty.metric.clone();
    let device = faulty.device.to_string();

    [1, HOST_COUNT].map(|host_count| {
        let mut ranking = ChangeRanking::new(grid());
        for (host, all) in hosts.iter().enumerate().take(host_count) {
            ranking.add_host(all.iter().map(|series| series.sample(host, grid())).collect());
        }
        ranking.check_history(|change, grid| {
            let [host, device] =
                ["instance", "device"].map(|name| change.labels[name].parse::<usize>().unwrap());
            let mut all = hosts[host].iter();
            let series =
                all.find(|series| series.metric == change.metric && series.device == device)?;
            Some(series.sample(host, grid).samples)
        });
        ranking.into_best().iter().take(5).any(|RankedChange { metric: found, labels, .. }| {
            *found == metric && labels["instance"] == "0" && labels["device"] == device
        })
    })
}

/// A new neighbour must not be hidden behind its victim, or behind another series that appears with it.
#[test]
fn each_culprit_is_listed_by_name() {
    let culprit = "strobe_culprit_cpu_wait_seconds_total";
    for before in [0.0, f64::NAN] {
        let rising = |metric, name: &str, before, rate: f64| GridSeries {
            labels: BTreeMap::from([("name".to_owned(), name.to_owned())]),
            ..series(metric, |at| if at < 150.0 { before } else { (at - 150.0) * rate })
        };
        let best = rank(vec![
            rising(culprit, "shop", 0.0, 10.0),
            rising(culprit, "backup", before, 2.0),
            rising("requests_total", "other", before, 1000.0),
        ]);
        assert!(best.iter().any(|change| change.labels["name"] == "backup"));
    }
}

/// The neighbour's six threads also wait behind its victim, which makes the victim look like the culprit.
#[test]
fn a_neighbour_with_many_threads_comes_before_its_victim() {
    let culprit = "strobe_culprit_cpu_wait_seconds_total";
    for before in [0.0, f64::NAN] {
        let rising = |metric, name: &str, before, rate: f64| GridSeries {
            labels: BTreeMap::from([("name".to_owned(), name.to_owned())]),
            ..series(metric, |at| if at < 150.0 { before } else { (at - 150.0) * rate })
        };
        let mut own =
            rising("strobe_workload_cpu_wait_by_cause_seconds_total", "job", before, 30.0);
        own.labels.insert("cause".to_owned(), "own".to_owned());

        let best = rank(vec![
            rising(culprit, "shop", 0.0, 10.0),
            rising(culprit, "job", before, 2.0),
            own,
        ]);
        let names =
            best.iter().filter(|it| it.metric == culprit).map(|it| it.labels["name"].as_str());
        assert_eq!(Vec::from_iter(names), ["job", "shop"]);
    }
}

/// The selection is not exact: the fault begins up to 4 steps before it or 7 after its start, and may end early.
fn plant(random: &mut SeededRandom, series: &mut ModelSeries, kind: FaultKind, factor: f64) {
    let start = grid().baseline_count - 4 + random.index(12);
    let end = match kind {
        FaultKind::Spike => start.max(grid().baseline_count) + 3 + random.index(3),
        FaultKind::Appears | FaultKind::Vanishes | FaultKind::Ramp => grid().count(),
        _ => grid().count() - random.index(6),
    };

    if kind == FaultKind::Appears {
        series.values[..start].fill(f64::NAN);
    }
    for (at, value) in series.values[start..end].iter_mut().enumerate() {
        *value = match kind {
            FaultKind::Step | FaultKind::Spike => *value * factor,
            FaultKind::Drop => *value / factor,
            FaultKind::Ramp => {
                *value * (1.0 + (factor - 1.0) * (at + 1) as f64 / (end - start) as f64)
            }
            FaultKind::ErrorsBegin => series.level * random.index(4) as f64,
            FaultKind::Appears => *value,
            FaultKind::Vanishes => f64::NAN,
        };
    }
}

/// Two minutes in steps of 5 s, after 150 steps of baseline.
fn grid() -> ComparisonGrid {
    ComparisonGrid::over(3_600_000..3_720_000, i64::MAX)
}

fn series(metric: &str, sample: impl Fn(f64) -> f64) -> GridSeries {
    let samples = (0..grid().count()).map(|at| sample(at as f64)).collect();
    GridSeries { metric: metric.to_owned(), labels: BTreeMap::new(), samples }
}

fn rank(all: Vec<GridSeries>) -> Vec<RankedChange> {
    let mut ranking = ChangeRanking::new(grid());
    ranking.add_host(all);
    ranking.into_best()
}

const HOST_COUNT: usize = 5;
