//! Numbered samples, by themselves and through a store.

#![expect(clippy::indexing_slicing, reason = "a test may panic")]

use super::*;
use crate::tests::{Place, T0, dump};
use crate::{Durability, Store};
use proptest::prelude::*;
use std::collections::BTreeMap;

fn handle(store: &Store, number: usize) -> SeriesHandle {
    let labels = labels(number);
    store.series_handle(labels.0.iter().map(|(name, value)| (&**name, &**value)))
}

fn labels(number: usize) -> Labels {
    let instance = ["a", "b", "", &"too long for a source".repeat(30)][number % 4].to_owned();
    Labels::of(&[
        ("__name__", "m"),
        ("Z", "é"),
        ("instance", &instance),
        ("n", &(number / 4).to_string()),
    ])
}

fn records(
    logged: &mut LoggedSeries,
    series: &SeriesHandle,
    samples: &[(i64, u64)],
) -> Vec<Vec<u8>> {
    let mut batch = SampleBatch::default();
    batch.push_raw(series.clone(), samples.iter().copied());
    let mut records = Vec::new();
    let mut keep = |_, body: &[u8]| {
        records.push(body.to_vec());
        Ok(())
    };
    logged.log(&batch, &mut keep).unwrap();
    records
}

#[test]
fn any_time_and_value_comes_back_bit_for_bit_over_several_records() {
    let place = Place::new("numbered-values");
    let values =
        [0.0, -0.0, -1.0, 0.1, 9_007_199_254_740_991.0, 9.3e18, -9.3e18, f64::INFINITY, f64::NAN];
    let raws = values.map(f64::to_bits).into_iter().chain([strobe_wire::schema::STALE]);
    let samples: Vec<_> =
        [i64::MIN, i64::MAX, T0].into_iter().cycle().zip(raws.cycle()).take(60_000).collect();
    let records = records(&mut LoggedSeries::new(0), &handle(&place.open().0, 0), &samples);
    assert!(records.len() > 2);

    let mut defined = DefinedSeries::default();
    defined.define(&records[0], &mut NameInterner::default()).unwrap();
    let mut found = Vec::new();
    for record in &records[1..] {
        defined.read(record, &mut |_, sample| found.push(sample)).unwrap();
    }
    assert!(found == samples);
}

#[test]
fn samples_without_their_definition_go_to_no_other_series() {
    let place = Place::new("numbered-damage");
    let store = place.open().0;
    let [first, second] =
        [0, 1].map(|it| records(&mut LoggedSeries::new(0), &handle(&store, it), &[(T0, 0)]));

    let mut defined = DefinedSeries::default();
    defined.define(&first[0], &mut NameInterner::default()).unwrap();
    let read = defined.read(&second[1], &mut |series, _| panic!("taken for {series:?}"));
    assert_eq!(read.unwrap_err().to_string(), "the names of 1 samples are missing");
}

#[test]
fn a_known_series_is_not_defined_again() {
    let place = Place::new("numbered-once");
    let series = handle(&place.open().0, 0);
    let mut logged = LoggedSeries::new(0);
    assert_eq!([0, 1].map(|time| records(&mut logged, &series, &[(time, 0)]).len()), [2, 1]);
}

#[test]
fn a_sender_encodes_only_series_that_have_numbers_and_only_for_their_numbering() {
    let place = Place::new("numbered-early");
    let store = place.open().0;
    let series = [0, 1].map(|number| handle(&store, number));
    let mut logged = LoggedSeries::new(0);
    records(&mut logged, &series[0], &[(T0, 0)]);

    let mut batch = SampleBatch::default();
    batch.push_raw(series[0].clone(), [(T0 + 1, 1)]);
    batch.encoded = logged.numbering().encode(&batch);
    assert!(logged.accepts(&batch));
    assert!(!LoggedSeries::new(0).accepts(&batch));

    batch.push_raw(series[1].clone(), [(T0 + 1, 1)]);
    assert!(!logged.accepts(&batch));
    assert!(logged.numbering().encode(&batch).is_none());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn handles_outlive_discards_seals_new_files_and_restarts(
        steps in prop::collection::vec((0..16_u8, any::<u16>(), any::<u16>()), 1..60),
    ) {
        let place = Place::new("numbered-steps");
        let (mut store, mut writer, _) = place.open();
        let handles: Vec<_> = (0..16).map(|number| handle(&store, number)).collect();
        let mut expected: BTreeMap<Labels, Vec<(i64, u64)>> = BTreeMap::new();
        let mut now_ms = T0;

        for (step, some, more) in steps {
            now_ms += 15_000;
            let numbers = (0..16).filter(|number| (some | more) >> number & 1 == 1);
            let sample = |number: usize| (now_ms, number as u64 + u64::from(some));
            let mut batch = SampleBatch::default();
            numbers.clone().for_each(|it| batch.push_raw(handles[it].clone(), [sample(it)]));

            // A sender encodes its batch, and the numbering may end before the writer gets it.
            if more % 3 != 0 {
                store.encode_batch(&mut batch);
            }
            match step {
                5 => {
                    writer.commit(now_ms).unwrap();
                    writer.rotate().unwrap();
                }
                6 => writer.discard(),
                _ => {}
            }
            writer.append_batch(batch, if step == 4 { Durability::WalRedis } else { Durability::Wal }).unwrap();
            if step == 0 {
                writer.discard();
                continue;
            }
            writer.commit(now_ms).unwrap();
            numbers.for_each(|it| expected.entry(labels(it)).or_default().push(sample(it)));

            match step {
                1 => _ = writer.rotate().unwrap(),
                2 => {
                    now_ms += i64::from(some) * 10;
                    writer.settle(now_ms).unwrap();
                }
                3 => {
                    drop((store, writer));
                    (store, writer, _) = place.open();
                }
                _ => {}
            }
        }
        prop_assert_eq!(&BTreeMap::from_iter(dump(&store)), &expected);
        drop((store, writer));
        prop_assert_eq!(BTreeMap::from_iter(dump(&place.open().0)), expected);
    }
}
