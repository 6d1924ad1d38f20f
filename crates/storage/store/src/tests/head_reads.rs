//! The head gives the same samples however few series, and whichever range, a query asks for.

use crate::tests::{ALL, HOST, LIMITS, Place, T0, row, schema};
use crate::*;
use strobe_wire::schema::Labels;

/// Returns the samples of each series that has this label.
fn samples_of(
    store: &Store,
    (name, value): (&str, &str),
    range: TimeRange,
) -> Vec<Vec<(i64, f64)>> {
    let matchers = [LabelMatcher { name: name.into(), op: MatchOp::Equal, value: value.into() }];
    let mut found = Vec::new();
    for part in store.select(&matchers, range, &LIMITS).unwrap() {
        let visit = &mut |_: &Labels, times: &[i64], values: &[f64]| {
            found.push(times.iter().copied().zip(values.iter().copied()).collect());
            Ok(())
        };
        store.scan(&part, range, &mut ScanBuffers::new(&LIMITS), visit).unwrap();
    }
    found
}

#[test]
fn one_column_or_all_of_packed_rows_are_read_in_any_range() {
    let place = Place::new("packed-reads");
    let (store, mut writer, _) = place.open();
    let schema = schema(40);
    writer.schema(&schema).unwrap();
    writer.host(HOST, "node", "h7", &Labels::default()).unwrap();

    // The earliest row arrives last.
    for (seq, second) in (1..).zip([2_u8, 3, 1]) {
        let (time_ms, raw) = (T0 + 1000 * i64::from(second), 100 * u64::from(second));
        writer.frame(&row(&schema, HOST, seq, time_ms, &[raw; 40])).unwrap();
    }
    writer.commit(T0).unwrap();

    for (first, last) in [(1_u8, 1), (2, 2), (3, 3), (1, 3)] {
        let time_ms = |second: u8| T0 + 1000 * i64::from(second);
        let range = TimeRange::new(time_ms(first), time_ms(last));
        let wanted: Vec<_> = (first..=last).map(|at| (time_ms(at), f64::from(at))).collect();

        assert_eq!(samples_of(&store, ("instance", "h7"), range).first(), Some(&wanted));
        assert_eq!(samples_of(&store, ("cpu", "10"), range), [wanted]);
    }
}

#[test]
fn staged_series_of_one_name_are_told_apart_by_their_labels() {
    let place = Place::new("staged-reads");
    let (store, mut writer, _) = place.open();
    let codes = [("200", 1.0), ("500", 2.0)];
    let series = codes.map(|(code, value)| RemoteSeries {
        labels: Labels::of(&[("__name__", "requests"), ("code", code), ("job", "web")]),
        samples: vec![(T0, value)],
    });
    writer.samples(&series).unwrap();
    writer.commit(T0).unwrap();

    for (code, value) in codes {
        assert_eq!(samples_of(&store, ("code", code), ALL), [[(T0, value)]]);
    }
}
