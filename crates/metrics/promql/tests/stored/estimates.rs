//! Compares what rollups answer with what a store of the same raw samples does, for windows that fit no row.

use super::fixtures::{HOST, Place, T0, row, schema, settle};
use super::*;
use std::collections::BTreeMap;
use strobe_promql::{Deadline, PromQlVersion, QueryEngine, QueryError, QueryLimits, QueryOutput};
use strobe_wire::schema::STALE;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const START: i64 = T0.div_euclid(DAY) * DAY + DAY;
const END: i64 = START + 6 * DAY + 5 * HOUR;
/// Times in the aged store that have only hours, only minutes, and raw samples.
const IN_HOURS: i64 = START + 40 * HOUR;
const IN_MINUTES: i64 = START + 4 * DAY;
const IN_RAW: i64 = END - 10 * HOUR;

/// The same samples in a store that keeps them all, and in one that has rolled most of them up.
struct Twins {
    raw: Store,
    aged: Store,
    _places: [Place; 2],
}

struct Answer {
    points: BTreeMap<(String, i64), f64>,
    infos: Vec<String>,
}

/// Repeatable noise from 0 to 1.
fn noise(time_ms: i64) -> f64 {
    let mixed = time_ms.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((mixed ^ mixed >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 40) as f64 / f64::from(1 << 24)
}

fn series(name: &str, instance: &str, samples: Vec<(i64, f64)>) -> RemoteSeries {
    let labels = Labels::of(&[("__name__", name), ("instance", instance), ("job", "j")]);
    RemoteSeries { labels, samples }
}

/// A counter that restarts every `life_ms`.
fn counter(interval_ms: usize, life_ms: i64) -> Vec<(i64, f64)> {
    let mut value = 0.0;
    let sample = |time_ms: i64| {
        let restarts =
            (time_ms - START - 2_345_678).rem_euclid(life_ms) < i64::try_from(interval_ms).unwrap();
        value = if restarts { 0.0 } else { value } + (90.0 + 20.0 * noise(time_ms)).round();
        (time_ms, value)
    };
    (START + 7_321..END).step_by(interval_ms).map(sample).collect()
}

fn pushed_series() -> Vec<RemoteSeries> {
    let scrapes = || (START + 7_321..END).step_by(15_000);
    let level =
        |time_ms| if noise(time_ms + 1) < 0.001 { 900.0 } else { 50.0 + 10.0 * noise(time_ms) };
    let state = |time_ms: i64| ((time_ms - START) / (7 * HOUR + 777_000) % 2) as f64;
    let mut all = vec![
        series("requests_total", "a", counter(15_000, 6 * HOUR)),
        series("requests_total", "b", counter(60_000, 50 * HOUR)),
        series("crashing_total", "a", counter(15_000, 10 * MINUTE)),
        series("level", "a", scrapes().map(|time_ms| (time_ms, level(time_ms))).collect()),
        series("state", "a", scrapes().map(|time_ms| (time_ms, state(time_ms))).collect()),
        series(
            "filling",
            "a",
            scrapes().map(|time_ms| (time_ms, (time_ms - START) as f64 / 1000.0)).collect(),
        ),
    ];

    // Each pod takes over from the one before. Every other one ends with a stale marker.
    let times = Vec::from_iter(scrapes());
    for (pod, times) in times.chunks(1031).enumerate() {
        let mut samples = Vec::from_iter(times.iter().zip(1..).map(|(ms, n)| (*ms, f64::from(n))));
        if pod % 2 == 0 {
            samples.push((times[times.len() - 1] + 15_000, f64::from_bits(STALE)));
        }
        all.push(series("pod_total", &format!("pod{pod}"), samples));
    }
    all
}

impl Twins {
    fn new(name: &str) -> Self {
        let places = [Place::new(&format!("{name}-raw")), Place::new(&format!("{name}-aged"))];
        let aged = StoreConfig {
            raw_retention_ms: DAY,
            minute_retention_ms: 3 * DAY,
            ..places[1].config()
        };
        let [raw, aged] = [places[0].config(), aged].map(Self::fill);

        let WholeFrom { raw_ms, minutes_ms } = aged.whole_from();
        assert!(IN_HOURS + DAY < minutes_ms && minutes_ms < IN_MINUTES - 12 * HOUR);
        assert!(IN_MINUTES + DAY < raw_ms && raw_ms < IN_RAW - 12 * HOUR);
        Self { raw, aged, _places: places }
    }

    /// An agent's rollups do not record when its samples were taken. This one is away for some hours of each day.
    fn fill(config: StoreConfig) -> Store {
        let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, START).unwrap();
        let (schema, pushed) = (schema(2), pushed_series());
        writer.schema(&schema).unwrap();
        writer.host(HOST, "node", "h7", &Labels::default()).unwrap();

        let mut seqs = 1..;
        for start_ms in (START..END).step_by(usize::try_from(HOUR).unwrap()) {
            let hour = start_ms..start_ms + HOUR;
            let is_up = |time_ms: &i64| {
                !(3 * HOUR + 1_300_000..6 * HOUR + 500_000).contains(&(time_ms % DAY))
            };
            for (time_ms, seq) in
                (start_ms + 4_000..hour.end).step_by(20_000).filter(is_up).zip(&mut seqs)
            {
                let values = [((time_ms - START) / 10).cast_unsigned(), noise(time_ms).to_bits()];
                writer.frame(&row(&schema, HOST, seq, time_ms, &values)).unwrap();
            }

            let of_hour = |one: &RemoteSeries| RemoteSeries {
                labels: one.labels.clone(),
                samples: one
                    .samples
                    .iter()
                    .copied()
                    .filter(|sample| hour.contains(&sample.0))
                    .collect(),
            };
            let batch = pushed.iter().map(of_hour).filter(|one| !one.samples.is_empty());
            writer.samples(&batch.collect::<Vec<_>>()).unwrap();
            writer.commit(hour.end).unwrap();
            settle(&mut writer, hour.end + 31_000);
        }
        store
    }

    /// Returns the answers of the raw and of the aged store.
    fn ask(&self, text: &str, start_ms: i64, end_ms: i64, step_ms: i64) -> [Answer; 2] {
        let range = TimeRange { start_ms, end_ms };
        let of = |store| ask(store, PromQlVersion::V3, text, range, step_ms, &QueryLimits::usual());
        [of(&self.raw).unwrap(), of(&self.aged).unwrap()]
    }

    /// Returns the relative errors of a day's points, sorted.
    fn errors(&self, text: &str, start_ms: i64) -> Vec<f64> {
        let [raw, aged] = self.ask(text, start_ms + 1_777, start_ms + DAY, 433_000);
        let error = |(point, wanted): (_, &f64)| {
            (aged.points[point] - wanted).abs() / wanted.abs().max(1e-9)
        };
        let mut errors = Vec::from_iter(raw.points.iter().map(error));
        errors.sort_by(f64::total_cmp);
        errors
    }
}

fn ask(
    store: &Store,
    version: PromQlVersion,
    text: &str,
    range: TimeRange,
    step_ms: i64,
    limits: &QueryLimits,
) -> Result<Answer, QueryError> {
    let engine = QueryEngine::new(store.for_query()).with_version(version);
    let QueryOutput::Matrix(series) =
        engine.range(text, range, step_ms, limits, Deadline::never())?
    else {
        panic!("a range query gives a matrix");
    };
    assert_eq!(engine.store().warning_texts(), [""; 0], "{text}");

    let mut points = BTreeMap::new();
    for one in series {
        points.extend(
            one.times
                .iter()
                .zip(one.values)
                .map(|(ms, value)| ((one.labels.to_string(), *ms), value)),
        );
    }
    let infos =
        engine.notes().into_iter().filter(|note| note.starts_with("approximated")).collect();
    Ok(Answer { points, infos })
}

#[test]
fn a_counter_that_restarts_within_rows_is_exact_over_whole_rows() {
    let twins = Twins::new("resets");
    for start_ms in [IN_HOURS, IN_MINUTES] {
        for text in ["increase", "rate", "resets"].map(|name| format!("{name}(crashing_total[6h])"))
        {
            let [raw, aged] = twins.ask(&text, start_ms, start_ms + 12 * HOUR, HOUR);
            assert_eq!(raw.points.len(), 13);
            for (point, wanted) in &raw.points {
                let found = aged.points[point];
                assert!((found - wanted).abs() <= 1e-9 * wanted, "{text}: {found}, not {wanted}");
            }
        }
    }
}

/// Where only rollups are left, all functions need a value, also for short windows and those off the minute.
#[test]
fn no_point_is_missing_and_those_of_raw_days_are_exact() {
    let twins = Twins::new("points");
    let range = TimeRange { start_ms: START - 1_111, end_ms: END };
    let calls = "rate(@) increase(@) irate(@) delta(@) idelta(@) deriv(@) predict_linear(@,60) resets(@) changes(@) \
        avg_over_time(@) sum_over_time(@) count_over_time(@) min_over_time(@) max_over_time(@) last_over_time(@) \
        first_over_time(@) present_over_time(@) stddev_over_time(@) mad_over_time(@) quantile_over_time(0.9,@) \
        double_exponential_smoothing(@,0.5,0.5) ts_of_max_over_time(@) ts_of_last_over_time(@)";

    for metric in ["requests_total", "pod_total", "node_0", "state"] {
        let mut texts =
            vec![metric.to_owned(), format!("timestamp({metric})"), format!("sum({metric})")];
        for window in ["7s", "25s", "1m", "75s", "915s", "3h7m"] {
            texts.extend(
                calls
                    .split_whitespace()
                    .map(|call| call.replace('@', &format!("{metric}[{window}]"))),
            );
        }

        for (text, version) in
            texts.iter().zip([PromQlVersion::V2, PromQlVersion::V3].into_iter().cycle())
        {
            let [raw, aged] = [&twins.raw, &twins.aged].map(|store| {
                ask(store, version, text, range, 397_003, &QueryLimits::usual()).unwrap()
            });
            // Only a short window may have too few samples for its function.
            assert!(
                !raw.points.is_empty() || text.contains("[7s]") || text.contains("[25s]"),
                "{text} has no points"
            );
            for (point, wanted) in &raw.points {
                let found =
                    aged.points.get(point).unwrap_or_else(|| panic!("{text} lacks {point:?}"));
                assert!(found.is_finite(), "{text} at {point:?}: {found}");
                // Overlapping windows share partial sums, which are cut elsewhere once older samples are gone.
                let adds_up = ["sum_", "avg_", "stddev_"].iter().any(|name| text.starts_with(name));
                let is_close = adds_up && (found - wanted).abs() <= 1e-12 * wanted.abs();
                assert!(
                    point.1 < IN_RAW || found.to_bits() == wanted.to_bits() || is_close,
                    "{text} at {point:?}: {found}, not {wanted}"
                );
            }
        }
    }
}

#[test]
fn estimates_over_ten_rows_are_close() {
    let twins = Twins::new("close");
    for (start_ms, window) in [(IN_MINUTES, "615s"), (IN_HOURS, "10h15m")] {
        for (call, error_max) in [
            ("rate(requests_total[@])", 0.01),
            ("increase(requests_total[@])", 0.01),
            ("sum(increase(pod_total[@]))", 0.01),
            ("rate(node_0[@])", 0.01),
            ("count_over_time(level[@])", 0.0),
            ("avg_over_time(level[@])", 0.02),
            ("avg_over_time(filling[@])", 1e-6),
            ("delta(filling[@])", 1e-6),
            ("deriv(filling[@])", 1e-6),
            ("stddev_over_time(filling[@])", 1e-6),
            ("predict_linear(filling[@], 3600)", 1e-6),
            ("last_over_time(filling[@])", 1e-6),
            ("last_over_time(state[@])", 0.0),
            ("changes(state[@])", 0.0),
            ("resets(requests_total[@])", 0.0),
        ] {
            let text = call.replace('@', window);
            let errors = twins.errors(&text, start_ms);
            let p95 = errors[errors.len() * 95 / 100];
            assert!(p95 <= error_max, "{text}: {p95}");
        }
    }
}

/// The last value of a row alone does not show what a counter gained before a restart.
#[test]
fn a_long_window_counts_the_resets_inside_rows_and_ends_with_the_newest_sample() {
    let twins = Twins::new("long");
    for at_ms in [END, END - 77_000, END - 7 * HOUR - 1_001_000] {
        for call in ["increase", "resets", "count_over_time", "last_over_time", "max_over_time"] {
            let text = format!("{call}(requests_total[30d])");
            let [raw, aged] = twins.ask(&text, at_ms, at_ms, 1);
            assert_eq!(raw.points.len(), 2, "{text}");
            for (point, wanted) in &raw.points {
                let found = aged.points[point];
                assert!(
                    (found - wanted).abs() <= 1e-5 * wanted,
                    "{text} at {point:?}: {found}, not {wanted}"
                );
            }
        }
    }
}

#[test]
fn a_spike_is_never_hidden() {
    let twins = Twins::new("spikes");
    let [raw, aged] = twins.ask("max_over_time(level[100s])", START, END, 97_000);
    assert!(raw.points.values().filter(|value| **value > 800.0).count() > 20);
    assert!(raw.points.iter().all(|(point, wanted)| aged.points[point] >= *wanted));
}

/// A lookback of a whole row would count both a pod and its successor for up to an hour.
#[test]
fn series_that_have_ended_do_not_linger_in_sums() {
    let twins = Twins::new("linger");
    let [raw, aged] = twins.ask("count(pod_total)", START, END, MINUTE + 1_000);
    assert!(raw.points.len() > 8000, "only {} points", raw.points.len());
    let extra = raw.points.iter().filter(|(point, wanted)| aged.points[point] > **wanted).count();
    assert!(extra <= 10, "{extra} of {}", raw.points.len());
}

/// A window with only a pod's first or last sample must not have the pod's rate over its whole length.
#[test]
fn a_series_that_begins_or_ends_adds_no_more_than_it_has_counted() {
    let twins = Twins::new("edges");
    for window in ["5m", "1h", "1d"] {
        let query = format!("sum(increase(pod_total[{window}]))");
        let [raw, aged] = twins.ask(&query, START + DAY, END, 2 * MINUTE + 7_000);
        let most = raw.points.values().copied().fold(0.0, f64::max);
        let found = aged.points.values().copied().fold(0.0, f64::max);
        assert!(found > 0.0, "{query} has no increase");
        assert!(found <= 1.3 * most, "{query}: {found} against {most}");
    }
}

#[test]
fn an_info_names_the_resolution_of_each_tier_that_was_read() {
    let twins = Twins::new("infos");
    let resolutions = |start_ms, end_ms| {
        let [_, aged] = twins.ask("sum(rate(requests_total[5m]))", start_ms, end_ms, HOUR);
        Vec::from_iter(aged.infos.iter().map(|info| info.split(' ').nth(2).unwrap().to_owned()))
    };
    assert_eq!(resolutions(IN_RAW, END), [""; 0]);
    assert_eq!(resolutions(IN_MINUTES, END), ["1-minute"]);
    assert_eq!(resolutions(IN_HOURS, IN_HOURS + DAY), ["1-hour"]);
    assert_eq!(resolutions(START, END), ["1-hour", "1-minute"]);
}

#[test]
fn a_query_over_its_limit_reads_the_finest_tier_that_fits() {
    let twins = Twins::new("budget");
    let range = TimeRange { start_ms: START + HOUR, end_ms: END };
    let with_limit = |samples_max| {
        let limits = QueryLimits { samples_max, ..QueryLimits::usual() };
        ask(&twins.raw, PromQlVersion::V3, "avg_over_time(filling[1h])", range, HOUR, &limits)
    };

    let exact = with_limit(40_000).unwrap();
    assert_eq!(exact.infos, [""; 0]);
    assert!(exact.points.len() > 100, "only {} points", exact.points.len());
    for (samples_max, resolution) in [(20_000, "1-minute"), (2_000, "1-hour")] {
        let Answer { points, infos } = with_limit(samples_max).unwrap();
        let [info] = &infos[..] else { panic!("{infos:?}") };
        assert!(info.contains(resolution) && info.contains("broker.query_samples"), "{info}");
        assert!(exact.points.iter().all(|(point, wanted)| (points[point] - wanted).abs() < 1e-6));
    }
    assert!(matches!(with_limit(100), Err(QueryError::Limit { .. })));

    // Less than two days did not get as far as hours.
    let limits = QueryLimits { samples_max: 1_000, ..QueryLimits::usual() };
    let day = TimeRange { start_ms: IN_HOURS, end_ms: IN_HOURS + DAY };
    ask(&twins.raw, PromQlVersion::V3, "avg_over_time(filling[1h])", day, HOUR, &limits).unwrap();
}

/// A source with one sample in the window has no rate of its own, but adds to that of the merged series.
#[test]
fn a_single_sample_of_an_equal_series_counts() {
    let place = Place::new("single-sample");
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(place.config(), START).unwrap();
    let schema = schema(2);
    writer.schema(&schema).unwrap();
    for (seq, host, value) in [(1, 1, 100), (2, 2, 300), (3, 2, 700), (4, 3, 1500)] {
        let host = strobe_wire::ids::HostId(host);
        let time_ms = START + MINUTE * u64::cast_signed(seq);
        writer.host(host, "node", "h", &Labels::default()).unwrap();
        writer.frame(&row(&schema, host, seq, time_ms, &[value, 0])).unwrap();
    }
    writer.commit(START).unwrap();

    for minute in 2..=4 {
        let end_ms = START + minute * MINUTE;
        let values = |text| {
            let range = TimeRange { start_ms: end_ms, end_ms };
            let answer = ask(&store, PromQlVersion::V3, text, range, 1, &QueryLimits::usual());
            Vec::from_iter(answer.unwrap().points.into_values())
        };
        let wanted = values("node_0 - node_0 offset 1m");
        assert_eq!(wanted.len(), 1);
        assert_eq!(values("idelta(node_0[5m])"), wanted, "{minute}");
        assert_eq!(values("sum(idelta(node_0[5m]))"), wanted, "{minute}");
    }
}

/// The last sample of the earlier source must not come back.
#[test]
fn a_series_that_its_later_source_has_ended_stays_ended() {
    let place = Place::new("ended-later");
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(place.config(), START).unwrap();
    for (seq, host, values) in [(1, 1, &[1, 1][..]), (2, 2, &[2, 2]), (3, 2, &[3])] {
        let schema = schema(values.len());
        let host = strobe_wire::ids::HostId(host);
        let time_ms = START + MINUTE * u64::cast_signed(seq);
        writer.schema(&schema).unwrap();
        writer.host(host, "node", "h", &Labels::default()).unwrap();
        writer.frame(&row(&schema, host, seq, time_ms, values)).unwrap();
    }
    writer.commit(START).unwrap();

    for (end_ms, count) in [(START + 2 * MINUTE, 1), (START + 4 * MINUTE, 0)] {
        let range = TimeRange { start_ms: end_ms, end_ms };
        let answer = ask(&store, PromQlVersion::V3, "node_1", range, 1, &QueryLimits::usual());
        assert_eq!(answer.unwrap().points.len(), count);
    }
}

/// A reinstalled host is a second source, and its history must span both.
#[test]
fn rollups_of_two_sources_with_the_same_labels_are_joined() {
    let place = Place::new("reinstalled");
    let config = StoreConfig { raw_retention_ms: HOUR, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, START).unwrap();
    let schema = schema(2);
    writer.schema(&schema).unwrap();
    for (seq, time_ms) in (1..).zip((START + 5_000..START + 2 * HOUR).step_by(10_000)) {
        let host = strobe_wire::ids::HostId(1 + u128::from(time_ms > START + HOUR + 30_000));
        writer.host(host, "node", "h", &Labels::default()).unwrap();
        writer.frame(&row(&schema, host, seq, time_ms, &[seq, 0])).unwrap();
    }
    writer.commit(START).unwrap();
    (3..8).for_each(|hours| settle(&mut writer, START + hours * HOUR));

    let range = TimeRange { start_ms: START + 2 * HOUR, end_ms: START + 2 * HOUR };
    for text in ["count_over_time(node_0[2h])", "sum(count_over_time(node_0[2h]))"] {
        let answer = ask(&store, PromQlVersion::V3, text, range, 1, &QueryLimits::usual()).unwrap();
        assert_eq!(answer.infos.len(), 1);
        assert_eq!(Vec::from_iter(answer.points.into_values()), [720.0], "{text}");
    }
}
