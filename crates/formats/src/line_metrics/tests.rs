//! Both line protocols, read back from the messages that they become.

use super::influx::{self, InfluxPolicy, PointMemory};
use super::{DecodedLines, RecentPoints, graphite, influx_writer};
use crate::remote_write::{TimeBounds, WriteTally, WrittenLabel, WrittenSample, read_series};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;

const POLICY: InfluxPolicy<'_> = InfluxPolicy {
    now_ns: 7_000_000,
    memory: None,
    unit_ns: 1,
    label: None,
    plain_field: None,
    expanded_bytes_max: 1 << 20,
};

fn show(decoded: DecodedLines) -> String {
    let mut lines = Vec::new();
    let mut tally =
        WriteTally::new(TimeBounds { now_ms: 0, behind_max_ms: i64::MAX, ahead_max_ms: i64::MAX });
    read_series(&decoded.messages.finish().concat(), &mut tally, |series| {
        let labels =
            Vec::from_iter(series.labels.iter().map(|it| format!("{}={}", it.name, it.value)));
        lines.push(format!(
            "{} {} {}",
            labels.join("|").replacen("__name__=", "", 1),
            series.samples[0].value,
            series.samples[0].at_ms
        ));
    })
    .unwrap();
    [lines, decoded.mistakes].concat().join("; ")
}

#[test]
fn influx_fields_become_series() {
    for [text, expected] in [
        ["m,z=1,a=2 x=1.5,y=-2i 3000000", "m_x|a=2|z=1 1.5 3; m_y|a=2|z=1 -2 3"],
        [
            "\u{feff}# note\r\n\r\n  m  a=t,b=FALSE,c=3u,d=1e3  \r\n",
            "m_a 1 7; m_b 0 7; m_c 3 7; m_d 1000 7",
        ],
        [r"m\ 1\,=,k\=\ =C:\a\,é f\ g=1", r"m 1,=_f g|k= =C:\a,é 1 7"],
        ["m s=\"a, \\\"b\nn x=9\n\\\\\",v=2 -1", "m_v 2 -1"],
    ] {
        assert_eq!(show(influx::decode(text.as_bytes(), POLICY).unwrap()), expected);
    }
}

#[test]
fn a_bad_influx_line_costs_only_itself_and_is_named() {
    let lines = b"m|m 1|m a=|m a=1,b=x|m a=NaN|m a=1.5i|m,t a=1|m,t= a=1|m,t=1,t=2 a=1|m a=\"open|m a=1 x|m a=1 1 1|m,t=\xff a=1|m,t=\\";
    for bad in lines.split(|it| *it == b'|') {
        let shown = show(
            influx::decode(&[b"a v=1\n\n", bad, b"\nb s=\"x\",v=2"].concat(), POLICY).unwrap(),
        );
        assert!(shown.starts_with("a_v 1 7; b_v 2 7; unable to parse 'm"), "{shown}");
        assert!(shown.ends_with(" in line 3"), "{shown}");
    }
}

#[test]
fn points_of_one_millisecond_keep_their_slots_and_the_last_value_counts() {
    let points = RecentPoints::new(0);
    let policy = InfluxPolicy {
        memory: Some(PointMemory { points: &points, seed: 0, is_partial: false }),
        ..POLICY
    };
    for [text, expected] in [
        ["m v=1 3000000\nm v=1 3000100", "m_v 1 3; m_v|strobe_slot=1 1 3"],
        ["m v=1 3000200\nm v=1 3000100", "m_v|strobe_slot=2 1 3; m_v|strobe_slot=1 1 3"],
        ["m v=3,w=4 5000000\nm v=17 5000000", "m_v 17 5; m_w 4 5; m_v 17 5"],
    ] {
        assert_eq!(show(influx::decode(text.as_bytes(), policy).unwrap()), expected);
    }
}

#[test]
fn a_point_with_a_string_becomes_logfmt() {
    let decoded =
        influx::decode(br#"door,room=hall state="a \"b\" C:\d\\",n=2i 5"#, POLICY).unwrap();
    assert_eq!(decoded.texts[0].fields, r#"state="a \"b\" C:\\d\\" n=2"#);
}

#[test]
fn a_tag_cannot_replace_the_added_label() {
    let policy = InfluxPolicy { label: Some(WrittenLabel { name: "db", value: "x" }), ..POLICY };
    assert_eq!(
        show(influx::decode(b"m,db=y v=1\nm,db=x v=2", policy).unwrap()),
        "m_v|db=x|exported_db=y 1 7; m_v|db=x 2 7"
    );
}

#[test]
fn shared_tags_cannot_expand_without_limit() {
    let text = format!("m,t={} {}z=1", "x".repeat(2000), "a=1,".repeat(2000));
    assert!(influx::decode(text.as_bytes(), POLICY).is_err());
}

#[test]
fn graphite_paths_become_series() {
    let text = b"a.b 1 2.5\r\nc;z=1;k=a=b\t2 -1\nd nan 1\nbroken\n\ne 3";
    assert_eq!(
        show(graphite::decode(text, 7)),
        "a.b 1 2500; c|k=a=b|z=1 2 7; e 3 7; unable to parse 'broken': expected a path, a value and a timestamp"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(55), ..ProptestConfig::default() })]

    #[test]
    fn a_written_line_reads_back(text in r#"[a ,="\\é]{0,8}[a ,="]"#, value: f64, at_ms in 0..1_i64 << 42) {
        let labels = BTreeMap::from([("__name__".to_owned(), text.clone()), (format!("k{text}"), text.clone())]);
        let mut series = Vec::new();
        influx_writer::put_series(&mut series, &labels);
        let mut line = Vec::new();
        influx_writer::put_line(&mut line, &series, WrittenSample { at_ms, value });
        let decoded = influx::decode(&line, InfluxPolicy { plain_field: Some("value"), ..POLICY }).unwrap();
        assert_eq!(show(decoded), format!("{text}|k{text}={text} {value} {at_ms}"));
    }

    #[test]
    fn noise_leaves_the_next_line_alone(noise in r#"[a1i ,;="\\é\n\r#\x00]{0,40}"#) {
        let decoded = influx::decode(format!("{noise}\nlast v=5").as_bytes(), POLICY).unwrap();
        assert!(show(decoded).contains("last_v 5 7"));
        assert!(show(graphite::decode(format!("{noise}\nlast 5").as_bytes(), 7)).contains("last 5 7"));
    }
}
