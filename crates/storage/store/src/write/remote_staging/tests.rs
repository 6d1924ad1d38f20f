//! Scrapes in, in pieces and with holes; every sample out, once, bit for bit.

use super::super::head::SeriesSource;
use super::*;
use crate::tests::{Place, T0, dump};
use crate::{OpenedStore, RemoteSeries, Store, StoreConfig, StoreWriter};
use proptest::prelude::*;
use strobe_wire::schema::Labels;

type Samples = Vec<(i64, f64)>;

fn series(job: &str, number: usize, samples: Samples) -> RemoteSeries {
    let (name, z) = (format!("m{number:03}"), number.to_string());
    let labels = [("__name__", &*name), ("instance", "i"), ("job", job), ("z", &*z)];
    RemoteSeries { labels: Labels::of(&labels), samples }
}

fn value(number: usize, time: i64) -> f64 {
    let number = f64::from(u32::try_from(number).unwrap());
    number * 1000.0 + f64::from(u32::try_from(time - T0).unwrap())
}

/// What a store that was told all of these answers.
fn wanted(all: &[RemoteSeries]) -> Vec<(Labels, Vec<(i64, u64)>)> {
    let mut by_labels: BTreeMap<Labels, BTreeMap<i64, u64>> = BTreeMap::new();
    for one in all {
        let known = by_labels.entry(one.labels.clone()).or_default();
        one.samples
            .iter()
            .for_each(|(time, value)| _ = known.entry(*time).or_insert_with(|| value.to_bits()));
    }
    by_labels.into_iter().map(|(labels, samples)| (labels, samples.into_iter().collect())).collect()
}

fn found(store: &Store) -> Vec<(Labels, Vec<(i64, u64)>)> {
    let mut found = dump(store);
    found.sort_by(|a, b| a.0.cmp(&b.0));
    found
}

fn send(writer: &mut StoreWriter, all: &mut Vec<RemoteSeries>, request: Vec<RemoteSeries>) {
    writer.samples(&request).unwrap();
    writer.commit(T0).unwrap();
    all.extend(request);
}

/// Sections of the only source: their names and columns.
fn sections(store: &Store) -> Vec<(String, usize)> {
    let sources = store.shared.sources();
    let source: &SeriesSource = &sources[0];
    let state = source.read();
    state.sections.values().map(|s| (s.schema.section().to_owned(), s.schema.width())).collect()
}

/// Ten minutes of a target of 40 series at 15 s, sealed: one block with one time column, a tenth of what times of their
/// own would take (2.5 bytes a sample for this).
#[test]
fn series_of_one_scrape_share_their_times() {
    let place = Place::new("scrape");
    let (store, mut writer, _) = place.open();
    let mut all = Vec::new();
    for scrape in 0..40 {
        // Not to the millisecond: jitter is what a time column of each series costs most for.
        let time = T0 + scrape * 15_000 + scrape * scrape * 7 % 13;
        let request = (0..40).filter(|number| *number != 7 || scrape % 5 != 0);
        let request = request.map(|n| series("j", n, vec![(time, value(n, time))])).collect();
        send(&mut writer, &mut all, request);
        assert_eq!(found(&store), wanted(&all), "scrape {scrape}");
    }
    assert_eq!(sections(&store), [("remote-write-rows".to_owned(), 40)]);
    assert_eq!(store.shared.sources()[0].read().remote.homeless, 0);
    let held: usize = store.shared.sources()[0].read().remote.bytes();
    assert!(held <= 40 * 16 * 2 * FOLD_ROWS, "{held} bytes wait");
    writer.settle(T0 + 1_300_000).unwrap();
    assert_eq!(found(&store), wanted(&all));
    let samples: usize = all.iter().map(|one| one.samples.len()).sum();
    let counts = store.counts();
    assert_eq!(counts.blocks_sealed, 1, "a window's rows are a block");
    let bytes = usize::try_from(counts.segment_bytes).unwrap();
    assert!(bytes < samples * 3, "{bytes} bytes for {samples} samples");
    drop((store, writer));
    assert_eq!(found(&place.open().0), wanted(&all));
}

/// A request ends in the middle of a scrape, and what is there is folded before the rest comes.
#[test]
fn a_row_that_comes_in_two_parts_is_one() {
    let place = Place::new("parts");
    let (store, mut writer, _) = place.open();
    let mut all = Vec::new();
    let times: Vec<i64> = (0..30).map(|scrape| T0 + scrape * 1000).collect();
    for part in [0..20, 20..40] {
        let of = |n| times.iter().map(|time| (*time, value(n, *time))).collect();
        // Twice, so that the first is folded when the second comes.
        send(&mut writer, &mut all, part.clone().map(|n| series("j", n, of(n))).collect());
        let late = |n| series("j", n, vec![(T0 + 40_000, value(n, T0 + 40_000))]);
        send(&mut writer, &mut all, part.map(late).collect());
    }
    assert_eq!(found(&store), wanted(&all));
    writer.settle(T0 + 1_300_000).unwrap();
    assert_eq!(found(&store), wanted(&all));
}

/// A fold may find one shard a scrape ahead of the others. That must not split the section, and so its schema, by shard.
#[test]
fn shards_that_take_turns_to_lead_fill_one_section() {
    let place = Place::new("shards");
    let (store, mut writer, _) = place.open();
    let mut all = Vec::new();
    for round in 0..12 {
        for shard in (0..4).map(|turn| (turn + round) % 4) {
            for scrape in [0, 1, 2] {
                let time = T0 + i64::try_from(3 * round + scrape).unwrap() * 15_000;
                let request =
                    (shard..40).step_by(4).map(|n| series("j", n, vec![(time, value(n, time))]));
                send(&mut writer, &mut all, request.collect());
            }
        }
    }
    assert_eq!(found(&store), wanted(&all));
    assert_eq!(sections(&store), [("remote-write-rows".to_owned(), 40)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    /// Both skip sources, by a hash of their metrics and by a filter of their labels.
    #[test]
    fn metric_names_and_selections_agree_with_a_full_search(
        jobs in prop::collection::vec((1..8_usize, 0..40_i64, 1..12_i64), 1..9),
        end in 0..50_i64,
    ) {
        use crate::{LabelMatcher, MatchOp, ScanLimits};
        let place = Place::new("skipped");
        let (mut store, mut writer, _) = place.open();
        for (job, (metrics, first, count)) in jobs.into_iter().enumerate() {
            for time in (first..first + count).map(|scrape| T0 + scrape * 1000) {
                let numbers = (0..3).filter(|n| metrics >> n & 1 == 1);
                let request = numbers.map(|n| series(&job.to_string(), n, vec![(time, 1.0)]));
                send(&mut writer, &mut Vec::new(), request.collect());
            }
        }

        let range = TimeRange::new(T0, T0 + end * 1000);
        let limits = ScanLimits { series_max: 100, samples_max: 0 };
        for _ in ["in the head", "sealed"] {
            let all = store.series(&[], range, &limits).unwrap();
            let names: std::collections::BTreeSet<_> = all.iter().filter_map(|it| it.value("__name__")).collect();
            prop_assert_eq!(store.label_values("__name__", &[], range, &limits).unwrap(), Vec::from_iter(names));
            for (name, value) in all.iter().flat_map(|labels| labels.0.clone()) {
                let count = all.iter().filter(|it| it.value(&name) == Some(&value)).count();
                let matcher = LabelMatcher { name, op: MatchOp::Equal, value };
                prop_assert_eq!(store.series(&[matcher], range, &limits).unwrap().len(), count);
            }
            writer.settle(T0 + 1_300_000).unwrap();
            drop((store, writer));
            (store, writer, _) = place.open();
        }
    }
}

/// Copied history comes one series after the other, each at its own times. Examining such series again every few
/// samples would make a start take quadratic time.
#[test]
fn series_without_company_are_looked_at_in_proportion() {
    let spill = SpillFile::new("/nonexistent/young".into());
    let (mut state, mut looked_at) = (SourceState::default(), 0);
    for number in 0..5 {
        let name =
            crate::names::NameInterner::default().key_of(&format!("m{number}"), [].into_iter());
        let mut left = 0;
        for at in 0..1000 {
            let samples = vec![(T0 + at * 1000 + number, 1)];
            push(
                1,
                &mut state,
                IncomingSamples { key: &name, slot: 0, samples: &samples, seals: 0 },
                &spill,
            );
            let now = state.remote.columns.get(&name).map_or(0, |column| column.unaligned);
            looked_at += if now == left { 0 } else { now };
            left = now;
        }
    }
    assert!(looked_at <= 2 * 5 * 1000, "{looked_at} samples of 5,000");
}

/// Series that nothing has in common keep their own times, and cost no section each.
#[test]
fn series_without_common_times_stay_apart() {
    let place = Place::new("apart");
    let (store, mut writer, _) = place.open();
    let mut all = Vec::new();
    for round in 0..60 {
        let at = |n: usize| T0 + round * 5_000 + i64::try_from(n * 31).unwrap();
        let request = (0..50).map(|n| series("j", n, vec![(at(n), value(n, at(n)))])).collect();
        send(&mut writer, &mut all, request);
    }
    assert_eq!(found(&store), wanted(&all));
    assert_eq!(sections(&store), []);
    writer.settle(T0 + 1_300_000).unwrap();
    assert_eq!(sections(&store), [("remote-write".to_owned(), 50)]);
    assert_eq!(found(&store), wanted(&all));
}

/// Targets come and go: what is gone is forgotten here and found in its blocks.
#[test]
fn a_series_that_ended_leaves_memory() {
    let place = Place::new("ended");
    let (store, mut writer, _) = place.open();
    let mut all = Vec::new();
    for scrape in 0..200 {
        let time = T0 + scrape * 15_000;
        let living = if scrape < 60 { 0..20 } else { 10..30 };
        let request = living.map(|n| series("j", n, vec![(time, value(n, time))])).collect();
        send(&mut writer, &mut all, request);
        writer.settle(time).unwrap();
    }
    assert_eq!(found(&store), wanted(&all));
    let sources = store.shared.sources();
    assert_eq!(sources[0].read().remote.columns.len(), 20);
    drop(sources);
    drop((store, writer));
    assert_eq!(found(&place.open().0), wanted(&all));
}

/// Seals under memory pressure begin at any sample: what is folded while one runs is in it, or in
/// the WAL that it leaves, and never in both.
#[test]
fn what_is_folded_while_a_seal_runs_is_stored_once() {
    let place = Place::new("fold-seal");
    let config = StoreConfig { head_bytes_max: 5_000, ..place.config() };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, T0).unwrap();
    let mut all = Vec::new();
    for scrape in 0..120 {
        let time = T0 + scrape * 5_000;
        let job = |job: usize| format!("j{job:02}");
        let of = |j| (0..3).map(move |n| series(&job(j), n, vec![(time, value(n, time))]));
        send(&mut writer, &mut all, (0..40).flat_map(of).collect());
        writer.tick(time).unwrap();
    }
    assert!(3 < store.counts().blocks_sealed / 40, "{:?}", store.counts());
    assert_eq!(found(&store), wanted(&all));
    drop((store, writer));
    let (store, mut writer, _) = place.open();
    assert_eq!(found(&store), wanted(&all));
    writer.settle(T0 + 3_600_000).unwrap();
    assert_eq!(found(&store), wanted(&all));
    drop((store, writer));
    let report = crate::segment::check::check(&place.0).unwrap();
    let raw = report.files.iter().filter(|file| file.step_ms == 0);
    assert_eq!(raw.map(|file| file.samples).sum::<u64>(), 120 * 40 * 3);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]
    #[test]
    fn nothing_is_lost_whatever_comes_when(
        steps in prop::collection::vec((0..5_usize, 0..60_i64, 1..12_i64, any::<u8>()), 1..120),
    ) {
        let place = Place::new("any");
        let (store, mut writer, _) = place.open();
        let mut all = Vec::new();
        for (kind, start, count, mask) in steps {
            let at = |step: i64| T0 + (start + step) * 10_000;
            match kind {
                // A seal of what there is.
                0 => writer.settle(T0 + start * 20_000).unwrap(),
                1 => {
                    let n = usize::from(mask % 8);
                    let samples = (0..count).map(|s| (at(s), value(n, at(s)))).collect();
                    send(&mut writer, &mut all, vec![series("j", n, samples)]);
                }
                _ => {
                    let some = (0..8).filter(|n| mask >> n & 1 == 1);
                    let of = |n| (0..count).map(|s| (at(s), value(n, at(s)))).collect();
                    let request = some.map(|n| series("j", n, of(n))).collect();
                    send(&mut writer, &mut all, request);
                }
            }
        }
        prop_assert_eq!(found(&store), wanted(&all));
        writer.settle(T0 + 5_000_000).unwrap();
        prop_assert_eq!(found(&store), wanted(&all));
        drop((store, writer));
        prop_assert_eq!(found(&place.open().0), wanted(&all));
    }
}

/// Such a series must be readable, and must not make seals fail.
#[test]
fn a_series_may_have_more_unsealed_samples_than_a_block_has_rows() {
    let count = i64::try_from(crate::block::ROWS_MAX).unwrap() + 1000;
    let long = |number, from| {
        series(
            "j",
            number,
            (from..from + count).map(|at| (T0 + at, value(number, T0 + at))).collect(),
        )
    };
    let short = |number| series("j", number, vec![(T0 + 2 * count, 1.0)]);

    // One series keeps its own times, and two with the same times become rows.
    let own_times = vec![vec![short(0), long(1, 0)]];
    let rows = vec![vec![long(0, 0), long(1, 0)], vec![short(0), short(1)]];
    for requests in [own_times, rows] {
        let place = Place::new("long");
        let (store, mut writer, _) = place.open();
        let mut all = Vec::new();
        requests.into_iter().for_each(|request| send(&mut writer, &mut all, request));
        assert!(found(&store) == wanted(&all));
        writer.settle(T0 + 1_300_000).unwrap();
        assert!(found(&store) == wanted(&all) && store.counts().blocks_sealed > 1);
    }
}

/// The answer is the same before and after a seal.
#[test]
fn the_first_value_of_a_time_is_returned_wherever_it_is() {
    for is_sealed in [false, true] {
        let place = Place::new("first-value");
        let (store, mut writer, _) = place.open();
        let mut all = Vec::new();
        let of = |value| vec![series("j", 0, (0..200).map(|at| (T0 + at * 1000, value)).collect())];
        send(&mut writer, &mut all, of(1.0));
        if is_sealed {
            writer.settle(T0 + 1_300_000).unwrap();
        }
        for value in [2.0, 3.0] {
            send(&mut writer, &mut all, of(value));
            assert_eq!(found(&store), wanted(&all), "{is_sealed}");
        }
        writer.settle(T0 + 2_000_000).unwrap();
        assert_eq!(found(&store), wanted(&all));
    }
}
