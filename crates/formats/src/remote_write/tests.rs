//! What is stored of a request, what is not, and what the sender is told.

use super::*;
use proptest::prelude::*;

const NOW_MS: i64 = 1_700_000_000_000;
const DAY_MS: i64 = 86_400_000;
const TIMES: TimeBounds =
    TimeBounds { now_ms: NOW_MS, behind_max_ms: 7 * DAY_MS, ahead_max_ms: 600_000 };

/// A label's name and value.
type LabelPair<'l> = (&'l [u8], &'l [u8]);

/// A series as a careless sender writes it: any bytes, in any order.
fn series(labels: &[LabelPair<'_>], times: &[i64]) -> Vec<u8> {
    let (mut series, mut message) = (Vec::new(), Vec::new());
    for (name, value) in labels {
        let mut label = Vec::new();
        put_bytes(&mut label, 1, name);
        put_bytes(&mut label, 2, value);
        put_bytes(&mut series, 1, &label);
    }
    for at_ms in times {
        let mut sample = Vec::new();
        put_double(&mut sample, 1, 1.5);
        put_int64(&mut sample, 2, *at_ms);
        put_bytes(&mut series, 2, &sample);
    }
    put_bytes(&mut message, 1, &series);
    message
}

/// The names of what can be stored, with how many samples, and the tally.
fn read(message: &[u8]) -> (Vec<(String, usize)>, WriteTally) {
    let (mut taken, mut tally) = (Vec::new(), WriteTally::new(TIMES));
    let read = read_series(message, &mut tally, |series| {
        let labels = series.labels.iter().map(|label| format!("{}={}", label.name, label.value));
        taken.push((labels.collect::<Vec<_>>().join(","), series.samples.len()));
    });
    read.expect("it is a message");
    (taken, tally)
}

/// The other series of the request are stored.
#[test]
fn a_series_that_cannot_be_stored_costs_itself_alone() {
    let (name, long) = (&b"__name__"[..], [b'x'; 5000]);
    let numbers: Vec<String> = (0..SERIES_LABELS_MAX).map(|number| format!("l{number}")).collect();
    let mut many: Vec<LabelPair<'_>> =
        numbers.iter().map(|label| (label.as_bytes(), &b"1"[..])).collect();
    many.push((name, b"a"));
    let cases: [(&[LabelPair<'_>], RefusalReason); 8] = [
        (&[(name, b"a"), (b"l", &long)], RefusalReason::LongLabel),
        (&[(name, b"a"), (&long[..257], b"1")], RefusalReason::LongLabel),
        (&many, RefusalReason::TooManyLabels),
        (&[(name, b"a"), (b"l", b"1"), (b"l", b"2")], RefusalReason::RepeatedLabel),
        (&[(name, b"a"), (b"l", b"\xff")], RefusalReason::NotUtf8),
        (&[(name, b"a"), (b"\xff", b"1")], RefusalReason::NotUtf8),
        (&[(name, b"a"), (b"", b"1")], RefusalReason::UnnamedLabel),
        (&[(b"job", b"x")], RefusalReason::NoMetricName),
    ];
    let good = series(&[(b"job", b"x"), (name, b"up"), (b"gone", b"")], &[NOW_MS]);
    for (labels, reason) in cases {
        let message = [good.clone(), series(labels, &[NOW_MS, NOW_MS + 1]), good.clone()].concat();
        let (taken, tally) = read(&message);
        assert_eq!(taken, vec![("__name__=up,job=x".to_owned(), 1); 2], "{reason:?}");
        assert_eq!(tally.refused().collect::<Vec<_>>(), [(reason, 2)]);
        assert!(tally.to_string().starts_with("rejected 2 of 4 samples"), "{tally}");
    }
}

/// The names of OpenTelemetry, which Prometheus has taken since version 3.
#[test]
fn names_are_any_text() {
    let message =
        series(&[("größe".as_bytes(), b"1"), (b"__name__", b"a.b"), (b"x y", b"2")], &[5]);
    let mut tally = WriteTally::new(TimeBounds { now_ms: 5, ..TIMES });
    let mut names = Vec::new();
    read_series(&message, &mut tally, |series| {
        names.extend(series.labels.iter().map(|label| label.name.to_owned()));
    })
    .unwrap();
    assert_eq!(names, ["__name__", "größe", "x y"]);
    assert!(tally.is_whole());
}

#[test]
fn samples_out_of_time_and_histograms_are_counted_and_the_rest_is_stored() {
    let name = [(&b"__name__"[..], &b"a\x1b[2J"[..])];
    let oldest_ms = NOW_MS - 7 * DAY_MS;
    let newest_ms = NOW_MS + 600_000;
    let times = [0, i64::MIN, oldest_ms - 1, oldest_ms, newest_ms, newest_ms + 1, i64::MAX];
    let mut histogram = Vec::new();
    put_bytes(&mut histogram, 1, &{
        let mut series = Vec::new();
        put_bytes(&mut series, 1, b"\x0a\x08__name__\x12\x01h");
        put_bytes(&mut series, 4, b"whatever a histogram holds");
        series
    });
    let (taken, tally) = read(&[series(&name, &times), histogram].concat());
    assert_eq!(taken.iter().map(|series| series.1).collect::<Vec<_>>(), [2]);
    assert_eq!(
        tally.to_string(),
        "rejected 6 of 8 samples and stored the rest: 3 older than 7 days (first: a\\u{1b}[2J{}); \
         2 more than 10 minutes ahead (first: a\\u{1b}[2J{}); 1 native histograms, which are not \
         stored (first: h{})"
    );
    let (taken, tally) = read(&series(&name, &[0]));
    assert_eq!((taken.len(), tally.accepted()), (0, 0));
    assert!(tally.to_string().starts_with("rejected all 1 samples: 1 older"), "{tally}");
}

#[test]
fn headers_of_another_version_are_named() {
    for (content_type, encoding, is_right) in [
        ("", "", true),
        ("application/x-protobuf", "snappy", true),
        ("Application/X-Protobuf ; proto=prometheus.WriteRequest", "Snappy", true),
        ("application/x-protobuf;proto=\"prometheus.WriteRequest\"", "snappy", true),
        ("application/x-protobuf;proto=io.prometheus.write.v2.Request", "snappy", false),
        ("application/json", "snappy", false),
        ("application/x-protobuffer", "snappy", false),
        ("application/x-protobuf", "zstd", false),
    ] {
        let checked = check_media_type(content_type, encoding);
        assert_eq!(checked.is_ok(), is_right, "{content_type} {encoding}: {checked:?}");
    }
}

/// Read as 1.0, its message is empty, so it would get a 204 with nothing stored.
#[test]
fn a_second_version_without_its_header_is_known() {
    let mut message = Vec::new();
    put_bytes(&mut message, 4, b"");
    put_bytes(&mut message, 5, b"\x0a\x02\x01\x02");
    let read = read_series(&message, &mut WriteTally::new(TIMES), |_| ());
    assert!(matches!(read, Err(WriteBodyError::SecondVersion)));
    assert!(read_series(b"", &mut WriteTally::new(TIMES), |_| ()).is_ok(), "a sender's question");
}

#[test]
fn bodies_that_are_none_are_named() {
    let check = |body: &[u8], wanted: &str| {
        let found = decompress(body, 1 << 20).and_then(|message| {
            read_series(&message, &mut WriteTally::new(TIMES), |_| ())?;
            Ok(())
        });
        assert!(found.as_ref().is_err_and(|why| why.to_string().contains(wanted)), "{found:?}");
    };
    check(b"", "not valid snappy");
    check(&[0xff, 0xff, 0xff, 0x7f, 0], "at most 1048576 are allowed");
    check(&snap::raw::Encoder::new().compress_vec(b"\xff\xff").unwrap(), "not a WriteRequest");
}

fn any_label() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
    let names = prop::sample::select(vec![&b"__name__"[..], b"a", b"b.c", b"", b"\xff"]);
    let values = prop::sample::select(vec![&b"x"[..], b"", b"\xfe", b"\0"]);
    (names, values).prop_map(|(name, value)| (name.to_vec(), value.to_vec()))
}

proptest! {
    #[test]
    fn no_bytes_panic(body in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decompress(&body, 1 << 20);
        let _ = read_series(&body, &mut WriteTally::new(TIMES), |_| ());
    }

    /// Every sample is either handed on or counted with a reason, and what is handed on is right.
    #[test]
    fn nothing_is_lost_without_a_reason(
        all in prop::collection::vec(
            (prop::collection::vec(any_label(), 0..5), prop::collection::vec(-2_i64..9, 0..4)),
            0..8,
        ),
    ) {
        let days = |times: &[i64]| times.iter().map(|day| NOW_MS - day * DAY_MS).collect::<Vec<_>>();
        let mut message = Vec::new();
        for (labels, times) in &all {
            let labels: Vec<_> = labels.iter().map(|(name, value)| (&name[..], &value[..])).collect();
            message.extend(series(&labels, &days(times)));
        }
        let (mut handed_on, mut tally) = (0, WriteTally::new(TIMES));
        read_series(&message, &mut tally, |series| {
            handed_on += series.samples.len() as u64;
            assert!(series.labels.is_sorted_by(|a, b| a.name < b.name));
            assert!(series.labels.iter().all(|l| !l.name.is_empty() && !l.value.is_empty()));
            assert!(series.samples.iter().all(|sample| TIMES.fault(sample.at_ms).is_none()));
        }).unwrap();
        let sent: usize = all.iter().map(|(_, times)| times.len()).sum();
        let refused: u64 = tally.refused().map(|(_, count)| count).sum();
        prop_assert_eq!((handed_on, handed_on + refused), (tally.accepted(), sent as u64));
    }

    #[test]
    fn what_is_encoded_comes_back(value: u64, day in 0_i64..7, text in "\\PC{1,20}") {
        let label = |name, value| WrittenLabel { name, value };
        let samples = vec![WrittenSample { at_ms: NOW_MS - day * DAY_MS, value: f64::from_bits(value) }];
        let labels = vec![label("__name__", &text), label("a", "b")];
        let body = encode_body(&[WrittenSeries { labels: labels.clone(), samples: samples.clone() }]);
        let message = decompress(&body, 1 << 20).unwrap();
        let mut found = Vec::new();
        read_series(&message, &mut WriteTally::new(TIMES), |series| found.push(series)).unwrap();
        prop_assert_eq!(&found[0].labels, &labels);
        prop_assert_eq!(found[0].samples[0].value.to_bits(), value);
        prop_assert_eq!(found[0].samples[0].at_ms, samples[0].at_ms);
    }
}
