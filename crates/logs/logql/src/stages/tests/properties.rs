//! What must hold for any line.

use super::samples::compile_metric;
use super::{TIME_NS, all_labels, compile, parsed, run};
use crate::stages::labels::is_label_name;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use strobe_wire::logs::{LogEntry, LogMetadata, MetadataField};

fn lines() -> impl Strategy<Value = Vec<u8>> {
    let piece =
        prop_oneof![9 => select(&LINE_PIECES[..]).prop_map(Vec::from), 1 => vec(any::<u8>(), 1..3)];
    vec(piece, 0..12).prop_map(|pieces| pieces.concat())
}

fn pipelines() -> impl Strategy<Value = String> {
    vec(select(&STAGES[..]), 1..6).prop_map(|stages| stages.join(" "))
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(30), ..ProptestConfig::default() })]

    #[test]
    fn json_and_logfmt_read_what_serde_json_quotes(fields in btree_map("k[a-z]{1,3}", "(?s).{1,12}", 0..6)) {
        let expected: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let json = serde_json::to_vec_pretty(&fields).unwrap();
        prop_assert_eq!(parsed("| json", &json), expected.join("; "));

        let pairs = fields.iter().map(|(name, value)| format!("{name}={} ", serde_json::json!(value)));
        prop_assert_eq!(parsed("| logfmt --strict", pairs.collect::<String>().as_bytes()), expected.join("; "));
    }

    #[test]
    fn labels_are_valid_sorted_and_unique(stages in pipelines(), lines in vec(lines(), 8)) {
        let pipeline = compile(&stages);
        for line in &lines {
            run(&pipeline, &LogEntry::new(TIME_NS, line), |line| {
                assert!(line.labels().all(|label| is_label_name(label.name)));
                assert!(line.labels().is_sorted_by(|a, b| a.name < b.name));
            });
        }
    }

    #[test]
    fn extracting_only_the_grouped_labels_changes_nothing(
        stages in pipelines(),
        lines in vec(lines(), 8),
        label in select(&["a", "b", "a_extracted", "job", "job_extracted", "detected_level"][..]),
        field in select(&["a", "b", "job", "a_extracted"][..]),
    ) {
        let grouped = compile_metric(&format!("sum by ({label}) (rate(S {stages}))"));
        let complete = compile_metric(&format!("rate(S {stages} | keep {label})"));
        let mut metadata = Vec::new();
        MetadataField { name: field, value: "7" }.append_to(&mut metadata);
        for line in &lines {
            let entry = LogEntry { metadata: LogMetadata(&metadata), ..LogEntry::new(TIME_NS, line) };
            prop_assert_eq!(run(&grouped, &entry, all_labels), run(&complete, &entry, all_labels));
        }
    }
}

#[rustfmt::skip]
const LINE_PIECES: [&str; 20] = [
    "{\"a\":1,", "{\"b\":\"a=3\",\"job\":2}", "{\"_entry\":\"b=4\",\"a\":\"5\"}", "\"b\":", "{", "}", "[", "\"", "\\",
    "\\ud83d", " a=1 ", " b=2 ", " job=x ", " a_extracted=9 ", "=", " ", "é", "\x1b[", "::1", "1.2.3.4",
];
#[rustfmt::skip]
const STAGES: [&str; 18] = [
    "| json", "| json a=`b`, b=`a[0]`", "| logfmt", "| logfmt --keep-empty", "| logfmt --strict b=`a`", "| unpack",
    "| decolorize", "| pattern `<a> <job>`", "| regexp `(?P<b>\\d)`", "| a > 0", "| b!=`2` or a=`1`", "|= `` != ip(`::/0`)",
    "| drop a, job", "| keep a=`1`, b", "| label_format a=b", "| label_format job=`{{.a}}`, b=job",
    "| line_format `{{.b}} b={{.a | upper}}`", "| label_format b=`{{len .}}`",
];
