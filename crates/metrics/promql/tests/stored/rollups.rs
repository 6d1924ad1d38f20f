//! Rollups as a query sees them: what they answer is what the samples would have.

use super::fixtures::{HOST, Place, T0, dump, row, schema, settle};
use super::*;
use strobe_promql::{Deadline, QueryEngine, QueryLimits, QueryOutput, ReadOptions};
use strobe_wire::schema::Schema;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
/// A day's start.
const START: i64 = T0.div_euclid(DAY) * DAY + DAY;

struct World {
    store: Store,
    writer: StoreWriter,
    schema: Schema,
    seq: u64,
    now_ms: i64,
    /// Every sample of the counter and of the gauge.
    samples: Vec<(i64, f64, f64)>,
}

impl World {
    fn new(config: StoreConfig) -> Self {
        let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, START).unwrap();
        let schema = schema(2);
        writer.schema(&schema).unwrap();
        writer.host(HOST, "node", "h7", &Labels::default()).unwrap();
        Self { store, writer, schema, seq: 0, now_ms: START, samples: Vec::new() }
    }

    /// Rows every ten seconds, sealed and rolled up as time goes.
    fn run_to(&mut self, end_ms: i64) {
        while self.now_ms < end_ms {
            self.put(self.now_ms);
            self.now_ms += 10_000;
            if self.now_ms % (10 * MINUTE) == 0 {
                self.pass(0);
            }
        }
    }

    fn pass(&mut self, ms: i64) {
        self.now_ms += ms;
        settle(&mut self.writer, self.now_ms + 31_000);
    }

    fn put(&mut self, time_ms: i64) {
        self.seq += 1;
        let counter = u64::try_from((time_ms - START) / 100 % 700_000).unwrap();
        let gauge = (time_ms.rem_euclid(977) as f64) - 300.0;
        let values = [counter, gauge.to_bits()];
        self.writer.frame(&row(&self.schema, HOST, self.seq, time_ms, &values)).unwrap();
        self.writer.commit(time_ms).unwrap();
        self.samples.push((time_ms, counter as f64 / 100.0, gauge));
    }

    /// The samples of the gauge in `(end - range, end]`.
    fn window(&self, end_ms: i64, range_ms: i64) -> Vec<f64> {
        let within = self.samples.iter().filter(|s| end_ms - range_ms < s.0 && s.0 <= end_ms);
        within.map(|sample| sample.2).collect()
    }

    fn ask(&self, text: &str, at_ms: i64) -> (Option<f64>, Vec<String>) {
        let engine = QueryEngine::new(self.store.for_query());
        match engine.instant(text, at_ms, &QueryLimits::usual(), Deadline::never()).unwrap() {
            QueryOutput::Vector(series) => {
                (series.first().map(|one| one.1.value), engine.store().warning_texts())
            }
            other => panic!("{other:?}"),
        }
    }

    fn check(&self, text: &str, at_ms: i64, wanted: f64) {
        let (got, warnings) = self.ask(text, at_ms);
        let got = got.unwrap_or_else(|| panic!("{text} at {at_ms}: nothing, {warnings:?}"));
        let close = (got - wanted).abs() <= 1e-9 * wanted.abs().max(1.0);
        assert!(close, "{text} at {at_ms}: {got}, not {wanted}; {warnings:?}");
        assert_eq!(warnings, Vec::<String>::new(), "{text}");
    }

    fn check_windows(&self, end_ms: i64, minutes: i64) {
        let window = self.window(end_ms, minutes * MINUTE);
        let sum: f64 = window.iter().sum();
        let count = window.len() as f64;
        let of = |function: &str| format!("{function}_over_time(node_1[{minutes}m])");
        self.check(&of("sum"), end_ms, sum);
        self.check(&of("count"), end_ms, count);
        self.check(&of("avg"), end_ms, sum / count);
        self.check(&of("min"), end_ms, window.iter().copied().fold(f64::MAX, f64::min));
        self.check(&of("max"), end_ms, window.iter().copied().fold(f64::MIN, f64::max));
        self.check(&of("last"), end_ms, *window.last().unwrap());
    }
}

fn config(place: &Place) -> StoreConfig {
    StoreConfig { raw_retention_ms: 2 * HOUR, minute_retention_ms: 2 * DAY, ..place.config() }
}

/// `last` rows cannot stand in for samples: `avg_over_time` would be the mean of lasts, and
/// `count_over_time` would count minutes.
#[test]
fn windows_behind_the_raw_samples_are_exact() {
    let place = Place::new("windows");
    let mut world = World::new(config(&place));
    world.run_to(START + 7 * HOUR);
    assert!(0 < world.store.counts().segments_expired);
    for (end_ms, minutes) in [
        (START + HOUR, 10),
        (START + 2 * HOUR + 17 * MINUTE, 1),
        (START + 3 * HOUR, 120),
        // From minutes into what is not rolled up yet.
        (START + 7 * HOUR, 300),
    ] {
        world.check_windows(end_ms, minutes);
    }
    let window = world.window(START + HOUR, 10 * MINUTE);
    world.check("count_over_time(node_1[10m])", START + HOUR + 31_000, 60.0);
    // 0.1 a second, with a reset every 700,000 steps of a hundredth of it.
    world.check("rate(node_0[10m])", START + HOUR, 0.1);
    world.check("increase(node_0[30m])", START + 2 * HOUR, 180.0);
    world.check("node_1", START + HOUR, *window.last().unwrap());
    world.check("avg(avg_over_time(node_1[10m]))", START + HOUR, window.iter().sum::<f64>() / 60.0);
    // A restart knows what was removed.
    let before = world.ask("sum_over_time(node_1[120m])", START + 3 * HOUR);
    let World { store, writer, .. } = world;
    drop((store, writer));
    let OpenedStore { store, .. } = OpenedStore::open(config(&place), START).unwrap();
    let engine = QueryEngine::new(store);
    let again = engine.instant(
        "sum_over_time(node_1[120m])",
        START + 3 * HOUR,
        &QueryLimits::usual(),
        Deadline::never(),
    );
    match again.unwrap() {
        QueryOutput::Vector(series) => assert_eq!(Some(series[0].1.value), before.0),
        other => panic!("{other:?}"),
    }
}

/// A spool may replay rows after their time is rolled up. They must be in answers once the raw samples are gone.
#[test]
fn late_rows_are_in_the_rollups() {
    let place = Place::new("late");
    let mut world = World::new(config(&place));
    world.run_to(START + 3 * HOUR);
    // Rolled up already: where raw samples are whole still, and where they are not.
    for late in 0..60 {
        world.put(START + 2 * HOUR - 30 * MINUTE + late * 10_000 + 3_000);
    }
    world.run_to(START + 6 * HOUR);
    for late in 0..60 {
        world.put(START + 30 * MINUTE + late * 10_000 + 3_000);
    }
    world.run_to(START + 8 * HOUR);
    world.samples.sort_by_key(|sample| sample.0);
    world.check_windows(START + 2 * HOUR, 60);
    world.check_windows(START + HOUR, 60);
    world.check_windows(START + 6 * HOUR, 360);
}

/// Such a segment can be older than the horizon, in a time that is rolled up already, although its rows are in no rollup.
#[test]
fn a_segment_of_late_rows_waits_for_its_rollup() {
    let place = Place::new("late-alone");
    let mut world = World::new(config(&place));
    world.run_to(START + 6 * HOUR);
    for late in 0..60 {
        world.put(START + 30 * MINUTE + late * 10_000 + 3_000);
    }
    world.pass(10 * MINUTE);
    world.run_to(START + 8 * HOUR);
    world.samples.sort_by_key(|sample| sample.0);
    world.check_windows(START + HOUR, 60);
}

/// A rollup's row is dated after its samples, so such a section looks older than everything stored.
#[test]
fn a_section_within_the_oldest_minute_is_remembered() {
    let place = Place::new("oldest");
    let mut world = World::new(config(&place));
    world.now_ms = START + 10_000;
    let mut short = schema(3);
    // Of the name of the others it would have ended with their next row.
    short.section = "short".to_owned();
    world.writer.schema(&short).unwrap();
    let once = row(&short, HOST, 1_000_000, START + 20_000, &[1, 2, 3]);
    world.writer.frame(&once).unwrap();
    world.run_to(START + 7 * HOUR);
    assert!(0 < world.store.counts().segments_expired);
    assert!(world.ask("node_2", START + MINUTE).0.is_some());
}

#[test]
fn hours_answer_where_minutes_are_gone() {
    let place = Place::new("hours");
    let mut world = World::new(StoreConfig { minute_retention_ms: DAY, ..config(&place) });
    world.run_to(START + 3 * DAY + 2 * HOUR);
    let from = world.store.whole_from().minutes_ms;
    assert!(START < from, "{from}");
    world.check_windows(START + 5 * HOUR, 60);
    world.check_windows(START + 20 * HOUR, 600);
    world.check_windows(START + 3 * DAY + 2 * HOUR, 72 * 60);
    world.check("count_over_time(node_1[10m])", START + 5 * HOUR, 60.0);
    assert_eq!(dump(&world.store)[1].1.first().map(|s| s.0), Some(START));
}

#[test]
fn raw_samples_answer_where_their_minutes_have_expired_first() {
    let place = Place::new("no-minutes");
    let mut world = World::new(StoreConfig {
        raw_retention_ms: 3 * DAY,
        minute_retention_ms: HOUR,
        ..place.config()
    });
    world.run_to(START + 3 * DAY);
    (0..60).for_each(|late| world.put(START + 30 * HOUR + late * 10_000 + 3_000));
    world.run_to(START + 4 * DAY + 2 * HOUR);
    world.samples.sort_by_key(|sample| sample.0);
    world.check_windows(START + 4 * DAY + HOUR, 96 * 60);
    world.check_windows(START + 30 * HOUR + 20 * MINUTE + 1, 15);

    // The first of these windows begin before the raw samples.
    world.check("count_over_time(avg_over_time(node_1[10m])[95h:1h])", START + 4 * DAY, 96.0);
}

/// A sample of a year ago must not have every hour since rolled up into a file of its own, while all else waits.
#[test]
fn history_that_is_brought_along_is_rolled_up_at_once() {
    let place = Place::new("history");
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config(&place), START).unwrap();
    let old = START - 400 * DAY;
    // The third has times of its own: its block reaches over more than a year with seven samples.
    for (name, every_ms, before_ms) in [("a", MINUTE, 0), ("b", MINUTE, 0), ("sparse", HOUR, 1000)]
    {
        let times = (1..=6 * HOUR / every_ms).map(|n| old + n * every_ms - before_ms);
        let samples = times.chain([START]).map(|time| (time, 2.0)).collect();
        let labels = Labels::of(&[("__name__", name), ("job", "x")]);
        writer.samples(&[RemoteSeries { labels, samples }]).unwrap();
    }
    writer.commit(START).unwrap();
    settle(&mut writer, START + 3 * DAY);
    settle(&mut writer, START + 3 * DAY + HOUR);

    assert_eq!(store.counts().segments_expired, 2, "raw samples and minutes are too old");
    assert_eq!(fixtures::files(&place.0.join("segments"), "seg").len(), 1);
    let engine = QueryEngine::new(store);
    let ask = |text: &str| {
        let at_ms = old + 6 * HOUR;
        match engine.instant(text, at_ms, &QueryLimits::usual(), Deadline::never()).unwrap() {
            QueryOutput::Vector(series) => series.first().map(|one| one.1.value),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(ask("sum_over_time(b[6h])"), Some(720.0));
    assert_eq!(ask("sum_over_time(sparse[6h])"), Some(12.0));
}

/// Series of one scrape share a section. It must not pass for an agent's with incomplete frames, whose
/// samples all stay in the rollups.
#[test]
fn remote_series_that_share_their_times_are_downsampled() {
    let place = Place::new("shared-times");
    let mut world = World::new(config(&place));
    for time_ms in (START + 15_000..=START + 2 * HOUR).step_by(15_000) {
        let scrape = ["a", "b", "c"].map(|name| RemoteSeries {
            labels: Labels::of(&[("__name__", name), ("job", "x")]),
            samples: vec![(time_ms, ((time_ms - START) / 15_000) as f64)],
        });
        world.writer.samples(&scrape).unwrap();
        world.writer.commit(time_ms).unwrap();
    }

    // First the raw samples are gone, then the minutes too.
    for (later_ms, rows) in [(8 * HOUR, 120), (4 * DAY, 2)] {
        world.pass(later_ms);
        world.pass(HOUR);
        let stored: Vec<usize> = dump(&world.store).iter().map(|series| series.1.len()).collect();
        assert_eq!(stored, [rows; 3]);
        world.check("count_over_time(b[2h])", START + 2 * HOUR, 480.0);
        world.check("sum_over_time(b[2h])", START + 2 * HOUR, 480.0 * 481.0 / 2.0);
        world.check("b", START + HOUR, 240.0);
    }
}

#[test]
fn preferring_minutes_reads_less_and_finds_the_same_values() {
    let place = Place::new("prefers");
    let mut world = World::new(place.config());
    world.run_to(START + 6 * HOUR + 10 * MINUTE);
    let range = TimeRange { start_ms: START, end_ms: START + 6 * HOUR + 5 * MINUTE };
    let ask = |prefers_minutes| {
        let mut options = ReadOptions::default();
        options.prefers_minutes = prefers_minutes;
        let engine = QueryEngine::new(world.store.clone()).with_options(options);
        let output =
            engine.range("node_1", range, MINUTE, &QueryLimits::usual(), Deadline::never());
        (output.unwrap(), engine.samples_read())
    };

    let ((from_raw, raw_count), (from_minutes, minute_count)) = (ask(false), ask(true));
    assert_eq!(from_minutes, from_raw);
    assert!(minute_count * 3 < raw_count, "{minute_count} and {raw_count}");
}
