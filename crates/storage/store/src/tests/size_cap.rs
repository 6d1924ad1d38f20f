//! A backfill that is larger than the store's size limit must be thinned to rollups, and not be lost.

use super::totals::{ClockedStore, DAY_MS, HOUR_MS};
use crate::test_fixtures::{ALL, LIMITS, Place, T0, dump};
use crate::*;
use proptest::prelude::*;
use strobe_wire::schema::Labels;

/// 10:20 of some day.
const NOW_MS: i64 = T0 + 400 * DAY_MS + 12 * HOUR_MS + 1_200_000;
const INTERVAL_MS: i64 = 120_000;

/// Writes noise for `m`, and a constant for `quiet`. Returns the number of samples of each.
fn write(clocked: &mut ClockedStore, start_ms: i64, end_ms: i64, interval_ms: i64) -> usize {
    let first = start_ms.div_euclid(interval_ms) + 1;
    let times = Vec::from_iter((first..=end_ms / interval_ms).map(|step| step * interval_ms));
    let noise =
        |time: i64| (time.wrapping_mul(time | 1).wrapping_mul(0x2545_f491_4f6c_dd1d) >> 40) as f64;
    let series = |name, value: &dyn Fn(i64) -> f64| RemoteSeries {
        labels: Labels::of(&[("__name__", name), ("instance", "i"), ("job", "j")]),
        samples: times.iter().map(|time| (*time, value(*time))).collect(),
    };
    clocked.writer.samples(&[series("m", &noise), series("quiet", &|_| 1.0)]).unwrap();
    clocked.writer.commit(clocked.now_ms).unwrap();
    times.len()
}

fn open(place: &Place, now_ms: i64, bytes_max: u64) -> ClockedStore {
    let clocked = ClockedStore::open(place, now_ms);
    clocked.store.retune(|config| {
        (config.bytes_max, config.raw_retention_ms) = (bytes_max, 90 * DAY_MS);
    });
    clocked
}

/// Lets the next seal pass, and the work that follows it.
fn rest(clocked: &mut ClockedStore) {
    clocked.pass(660_000);
    (0..6).for_each(|_| clocked.pass(0));
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is a count")]
fn count_from(clocked: &ClockedStore, start_ms: i64) -> usize {
    clocked.total(start_ms).count as usize
}

fn level_bytes(store: &Store) -> [u64; 3] {
    let segments = store.shared.segments();
    let of_step = |step_ms| segments.iter().filter(move |it| it.step_ms == step_ms);
    [0, 60_000, 3_600_000].map(|step_ms| of_step(step_ms).map(|it| it.bytes).sum())
}

/// Returns the sizes of the levels of 30 days that no cap has cut.
fn full_sizes(interval_ms: i64) -> [u64; 3] {
    let place = Place::new("cap-sizes");
    let mut clocked = open(&place, NOW_MS, u64::MAX);
    write(&mut clocked, NOW_MS - 30 * DAY_MS, NOW_MS, interval_ms);
    rest(&mut clocked);
    level_bytes(&clocked.store)
}

/// Returns how many whole days of raw samples and of minutes are left.
fn days_left(store: &Store) -> [i64; 2] {
    let WholeFrom { raw_ms, minutes_ms } = store.whole_from();
    [raw_ms, minutes_ms].map(|from_ms| (NOW_MS.saturating_sub(from_ms) / DAY_MS).min(30))
}

#[test]
fn a_backfill_is_thinned_from_its_old_end_and_from_fine_to_coarse() {
    let [raw, minutes, hours] = full_sizes(INTERVAL_MS);
    for (bytes_max, raw_days, minute_days) in [
        (raw / 2 + minutes + hours, 9..=15, 30..=30),
        (raw / 8 + minutes / 2 + hours, 1..=2, 9..=17),
    ] {
        let place = Place::new("cap-backfill");
        let mut clocked = open(&place, NOW_MS, bytes_max);
        let written = write(&mut clocked, NOW_MS - 30 * DAY_MS, NOW_MS, INTERVAL_MS);
        rest(&mut clocked);

        for _ in 0..2 {
            let days = days_left(&clocked.store);
            assert!(raw_days.contains(&days[0]) && minute_days.contains(&days[1]), "{days:?}");
            assert_eq!(count_from(&clocked, NOW_MS - 31 * DAY_MS), written);
            assert!(clocked.store.counts().segment_bytes <= bytes_max);

            let cut = clocked.store.retention_cut(ALL).unwrap();
            assert!(cut.is_ongoing && cut.largest == "m", "{cut:?}");
            assert_eq!(cut.note.to_string().contains("1-minute"), days[1] < 30, "{cut:?}");

            let now_ms = clocked.now_ms;
            drop(clocked);
            clocked = open(&place, now_ms, bytes_max);
            clocked.pass(0);
        }
    }
}

#[test]
fn a_backfill_that_is_sent_again_displaces_nothing() {
    let [raw, minutes, hours] = full_sizes(INTERVAL_MS);
    let place = Place::new("cap-resend");
    let mut clocked = open(&place, NOW_MS, raw + raw / 4 + minutes + hours);
    write(&mut clocked, NOW_MS - 30 * DAY_MS, NOW_MS, INTERVAL_MS);
    rest(&mut clocked);

    // All is sent again, with one new sample.
    let mut stored = dump(&clocked.store);
    stored[0].1.push((NOW_MS + 1, 0));
    let mut batch = SampleBatch::default();
    for (labels, samples) in &stored {
        let handle =
            clocked.store.series_handle(labels.0.iter().map(|(name, value)| (&**name, &**value)));
        batch.push(handle, samples.iter().map(|&(time_ms, bits)| (time_ms, f64::from_bits(bits))));
    }
    let batch = clocked.store.without_repeats(batch, clocked.now_ms);
    clocked.writer.append_batch(batch, Durability::Wal).unwrap();
    clocked.writer.commit(clocked.now_ms).unwrap();
    rest(&mut clocked);

    assert_eq!(days_left(&clocked.store), [30, 30]);
    assert!(dump(&clocked.store) == stored);
}

#[test]
fn minutes_that_are_larger_than_their_samples_go_first_on_a_standalone_broker() {
    let [raw, minutes, hours] = full_sizes(INTERVAL_MS);
    let place = Place::new("cap-wasteful");
    let mut clocked = ClockedStore::open(&place, NOW_MS);
    clocked.store.set_standalone(true);
    clocked.store.retune(|config| {
        config.bytes_max = raw + minutes / 2 + hours;
        config.is_raw_retention_minimum = true;
    });
    write(&mut clocked, NOW_MS - 30 * DAY_MS, NOW_MS, INTERVAL_MS);
    rest(&mut clocked);

    assert_eq!(days_left(&clocked.store), [30, 0]);
    assert!(clocked.store.retention_cut(ALL).is_none());
}

#[test]
fn only_queries_of_the_removed_time_get_a_notice_and_it_is_no_warning() {
    let [raw, minutes, hours] = full_sizes(INTERVAL_MS);
    let place = Place::new("cap-notice");
    let mut clocked = open(&place, NOW_MS, raw / 2 + minutes + hours);
    write(&mut clocked, NOW_MS - 30 * DAY_MS, NOW_MS, INTERVAL_MS);
    rest(&mut clocked);

    let notices = |store: &Store, days_ago: i64| {
        let (query, start_ms) = (store.for_query(), NOW_MS - days_ago * DAY_MS);
        query.select(&[], TimeRange::new(start_ms, start_ms + HOUR_MS), &LIMITS).unwrap();
        assert_eq!(query.warning_texts(), [""; 0]);
        query.notices().len()
    };
    assert_eq!([40, 25, 1].map(|days_ago| notices(&clocked.store, days_ago)), [0, 1, 0]);

    clocked.store.retune(|config| config.bytes_max *= 2);
    assert!(!clocked.store.retention_cut(ALL).unwrap().is_ongoing);
    clocked.store.retune(|config| config.raw_retention_ms = 2 * DAY_MS);
    assert_eq!(notices(&clocked.store, 25), 0);
}

#[test]
fn the_space_of_each_metric_is_estimated() {
    let place = Place::new("cap-space");
    let mut clocked = open(&place, NOW_MS, u64::MAX);
    assert_eq!(clocked.store.metric_bytes(), []);
    write(&mut clocked, NOW_MS - DAY_MS, NOW_MS, 5_000);
    rest(&mut clocked);

    let total_bytes = clocked.store.counts().segment_bytes;
    let metrics = clocked.store.metric_bytes();
    assert_eq!(metrics[0].name, "m");
    assert!((total_bytes * 8 / 10..=total_bytes).contains(&metrics[0].bytes), "{metrics:?}");
}

/// Backfills six weeks in some order. After each, `steps` has the thirds of an hour of live samples, and whether the
/// store restarts.
fn check_backfills(order: &[i64], steps: &[(i64, bool)], bytes_max: u64) {
    let place = Place::new(&format!("cap-model-{bytes_max}"));
    let mut clocked = open(&place, NOW_MS, bytes_max);
    let mut written = 0;
    for (week, &(thirds, restarts)) in order.iter().zip(steps) {
        let end_ms = NOW_MS - week * 7 * DAY_MS;
        written += write(&mut clocked, end_ms - 7 * DAY_MS, end_ms, INTERVAL_MS);

        let (from_ms, until_ms) = (clocked.now_ms, clocked.now_ms + thirds * HOUR_MS / 3);
        clocked.now_ms = until_ms;
        written += write(&mut clocked, from_ms, until_ms, INTERVAL_MS);
        clocked.pass(660_000);
        if restarts {
            let now_ms = clocked.now_ms;
            drop(clocked);
            clocked = open(&place, now_ms, bytes_max);
        }
        assert_eq!(count_from(&clocked, NOW_MS - 50 * DAY_MS), written, "week {week}");
    }

    rest(&mut clocked);
    assert_eq!(count_from(&clocked, NOW_MS - 50 * DAY_MS), written);
    let WholeFrom { raw_ms, minutes_ms } = clocked.store.whole_from();
    assert!((NOW_MS - 40 * DAY_MS..=clocked.now_ms - DAY_MS).contains(&raw_ms), "the cap binds");
    assert!(minutes_ms <= raw_ms + HOUR_MS);
    assert!(clocked.store.counts().segment_bytes <= bytes_max, "{:?}", level_bytes(&clocked.store));
}

/// A trim may take minutes on which a later backfill has built.
#[test]
fn an_hour_that_two_backfills_share_counts_once_while_it_is_trimmed() {
    let mut steps = [(0, false); 6];
    steps[3].0 = 1;
    for bytes_max in [86_667, 130_000] {
        check_backfills(&[2, 0, 4, 1, 5, 3], &steps, bytes_max);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: if std::env::var_os("STROBE_ALL_SEEDS").is_some() { 300 } else { 8 },
        rng_seed: proptest::test_runner::RngSeed::Fixed(83),
        max_shrink_iters: 20,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// Hours and the newest day take some 56 KB, and the WAL of a backfill counts for a quarter of the cap.
    #[test]
    fn while_the_hours_fit_no_sample_is_uncounted_and_the_newest_day_is_raw(
        order in Just(Vec::from_iter(0..6_i64)).prop_shuffle(),
        steps in prop::collection::vec((0..30_i64, any::<bool>()), 6),
        bytes_max in 85_000..200_000_u64,
    ) {
        check_backfills(&order, &steps, bytes_max);
    }
}
