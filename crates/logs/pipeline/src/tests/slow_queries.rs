//! Each query in MySQL's slow query log becomes one entry, with its own time.
//!
//! The files were written by the servers and with the settings in their names. Only paths and build names are changed.

use super::*;
use std::fs;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/fixtures/slow-logs");

fn fixture(name: &str) -> String {
    fs::read_to_string(format!("{FIXTURES}/{name}.txt")).unwrap()
}

/// Reads `text` a day after the fixtures were written. Returns the time and text of each entry but the banner's.
fn queries(options: &PipelineOptions, text: &str, is_live: bool) -> Vec<(String, String)> {
    let mut reading = Reading::new(options);
    let now_ns = instant("2027-01-02T12:00:00Z");
    reading.times = ReadTimes { now_ns, modified_ns: now_ns, is_live };
    reading.push(text).flush();

    let is_banner = |text: &str| {
        let is_one_line = !text.contains('\n');
        is_one_line && ["/usr/sbin/", "Tcp port:", "Time"].iter().any(|word| text.starts_with(word))
    };
    reading.times().into_iter().zip(reading.texts()).filter(|(_, text)| !is_banner(text)).collect()
}

#[test]
fn each_query_is_one_record_with_its_own_header() {
    for file in fs::read_dir(FIXTURES).unwrap() {
        let path = file.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let records = queries(&PipelineOptions::default(), &text, false);
        assert_eq!(records.len(), text.matches("# Query_time: ").count(), "{path:?}");
        for (_, record) in records {
            assert!(record.starts_with("# ") && record.ends_with(';'), "{path:?}: {record}");
            assert_eq!(record.matches("# Query_time: ").count(), 1, "{path:?}: {record}");
        }
    }
}

#[test]
fn a_query_has_its_own_time_whatever_the_zone_and_the_dates_that_it_quotes() {
    for (name, wanted) in [
        ("mysql-9.6.0-multiline", &["12:05:05.89949Z", "12:05:05.902287Z"][..]),
        ("mysql-9.6.0-log-short-format", &["12:05:28Z", "12:05:28Z", "12:05:28Z", "12:05:30Z"]),
        ("mariadb-10.11.19-multiline", &["12:07:57Z", "12:07:57Z"]),
        ("mariadb-10.11.19-tz-St_Johns", &["12:08:06Z", "12:08:06Z", "12:08:06Z", "12:08:08Z"]),
    ] {
        let wanted: Vec<_> = wanted.iter().map(|time| format!("2027-01-01T{time}")).collect();
        for is_live in [false, true] {
            let records = queries(&PipelineOptions::default(), &fixture(name), is_live);
            let times: Vec<_> = records.into_iter().map(|(time, _)| time).collect();
            assert_eq!(times[..wanted.len()], wanted, "{name}");
        }
    }
}

#[test]
fn windows_line_ends_and_the_pattern_for_user_lines_change_nothing() {
    let text = fixture("mariadb-10.11.19-tz-St_Johns");
    let wanted = queries(&PipelineOptions::default(), &text, false);
    assert!(wanted[0].1.starts_with("# Time: "));
    assert_eq!(queries(&PipelineOptions::default(), &text.replace('\n', "\r\n"), false), wanted);

    let options = PipelineOptions { multiline: Some("^# User@Host".into()), ..Default::default() };
    assert_eq!(queries(&options, &text, false), wanted);
}

#[test]
fn a_container_s_queries_are_joined_beside_its_other_lines() {
    let query = "# Query_time: 2.0  Lock_time: 0.0\nSET timestamp=1767323043;\nSELECT\n1;";
    let warning = "2026-01-02T03:04:05.1Z 0 [Warning] [MY-010055] [Server] x";
    let lines = query.lines().chain([warning, "done"]);
    let file: Vec<_> =
        lines.map(|line| format!("2026-01-02T03:04:05Z stderr F {line}\n")).collect();
    assert_eq!(read(file.concat()).texts(), [query, warning, "done"]);
}

#[test]
fn a_comment_that_looks_like_a_header_joins_nothing() {
    let lines = ["# Time: 2026-01-02T03:04:05Z", "one", "two", "# User@Host: unknown", "three"];
    assert_eq!(read(lines.join("\n") + "\n").texts(), lines);
}
