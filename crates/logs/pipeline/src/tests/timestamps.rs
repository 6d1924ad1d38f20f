//! Timestamps.

use super::*;

fn in_zone(zone: &str) -> PipelineOptions {
    PipelineOptions { zone: Some(zone.into()), ..Default::default() }
}

#[test]
fn the_common_forms_are_detected() {
    let whole = [
        "2026-01-02T03:04:05Z x",
        "2026-01-02T05:04:05+02:00 x",
        "2026-01-01 23:34:05 -0330 x",
        "2026-01-02 04:04:05+01 x",
        "2026-01-02 03:04:05 -10 degrees",
        "2026-01-02 00:04:05 -03 [77] LOG:  x",
        "2026-01-02 14:04:05 +11:10.0.0.1(5):ann@db",
        "2026-01-02 04:04:05 CET [77] LOG:  x",
        "2026-01-02 03:04:05 ESTABLISHED x",
        "2026-01-02 11:04:05 GMT+8 x",
        "2026/01/02 03:04:05 [error] x",
        "20260102T030405Z x",
        "[GIN] 2026/01/02 - 03:04:05 | 200",
        "INFO  [main] 2026-01-02 03:04:05 x",
        "Jan  2 03:04:05 web x",
        "<13>Jan 02 03:04:05 2020 x",
        "<13>1 2026-01-02T03:04:05Z web x",
        "Fri Jan  2 03:04:05 UTC 2026 x",
        "Fri, 02 Jan 2026 03:04:05 GMT x",
        "Jan 02, 2026 3:04:05 AM a.B c",
        "::1 - bob [02/Jan/2026:04:04:05 +0100] \"GET /2020-01-01T00:00:00Z\"",
        "[1767323045] x",
        r#"{"born":"2020-01-01T00:00:00Z","a":{"time":1577836800},"ts":1767323045}"#,
        r#"level=info time="2026-01-02 03:04:05" x=1"#,
    ];
    let fractional = [
        "2026-01-02 03:04:05,678 x",
        "2026-01-02T03:04:05.678000000123+0000 x",
        "[Fri Jan 02 03:04:05.678000 2026] [core:error] x",
        "02-Jan-2026 03:04:05.678 INFO x",
        "I0102 03:04:05.678000       7 a.go:1] x",
        "E20260102 03:04:05.678000 7 a.cc:1] x",
        "I, [2026-01-02T03:04:05.678000 #7]  INFO -- : x",
        "7:M 02 Jan 2026 03:04:05.678 * x",
        "\x1b[2m2026-01-02T03:04:05.678Z\x1b[0m x",
        "1767323045.678 12 10.0.0.1 TCP_MISS",
        "type=SYSCALL msg=audit(1767323045.678:9): x",
        r#"{"time":1767323045678}"#,
        r#"{"kind":"Event","requestReceivedTimestamp":"2026-01-02T03:00:00Z","stageTimestamp":"2026-01-02T03:04:05.678000Z"}"#,
        r#"{"instant":{"epochSecond":1767323045,"nanoOfSecond":678000000},"level":"INFO"}"#,
        r#"{"start_time":"2026-01-02T03:04:05.678Z","response_flags":"-"}"#,
        r#"{"text":"x","record":{"elapsed":{"seconds":1.5},"time":{"repr":"…","timestamp":1767323045.678}}}"#,
        r#"{"time":"1767323045678000"}"#,
        r#"{"msg":"\\","@timestamp": "2026-01-02T03:04:05.678Z"}"#,
        r#"{"t":{"$date":"2026-01-02T03:04:05.678+00:00"}}"#,
    ];
    for line in whole {
        assert_eq!(read(line).times(), ["2026-01-02T03:04:05Z"], "{line}");
    }
    for line in fractional {
        assert_eq!(read(line).times(), ["2026-01-02T03:04:05.678Z"], "{line}");
    }
}

#[test]
fn the_loggers_time_wins_over_other_fields() {
    const OTHER: &str = "2025-12-31T00:00:00Z";
    let keys = ["@timestamp", "ts", "time", "timestamp", "t", "datetime"];
    for (own_rank, own) in keys.into_iter().enumerate() {
        for (rank, other) in keys.into_iter().enumerate().filter(|(_, other)| *other != own) {
            let plain = format!("{{\"{own}\":\"{NOW}\"}}\n");
            for line in [
                format!("{{\"{other}\":\"{OTHER}\",\"msg\":\"x\",\"{own}\":\"{NOW}\"}}\n"),
                format!("{own}={NOW} msg=x {other}={OTHER}\n"),
            ] {
                let mut live = Reading::new(&PipelineOptions::default());
                live.times.is_live = true;
                assert_eq!(live.push(line.repeat(6)).flush().times(), [NOW; 6], "new: {line}");

                // A new line is dated rightly whatever key the lines before it had.
                let others = format!("{other}={NOW}\n").repeat(6);
                assert_eq!(
                    live.push(others.repeat(2) + &line).flush().times(),
                    [NOW; 19],
                    "{line}"
                );
                assert_eq!(read(format!("{plain}{}", line.repeat(6))).times(), [NOW; 7], "{line}");
                if own_rank < rank || line.starts_with(own) {
                    assert_eq!(read(&line).times(), [NOW], "alone: {line}");
                }
            }
        }
    }
}

#[test]
fn a_date_in_a_message_is_not_the_time() {
    for line in [
        r#"{"msg":"booked","start_time":"2026-01-02T03:04:05Z"}"#,
        "expires 2026-01-02T03:04:05Z",
        "last seen [02/Jan/2026:03:04:05 +0000]",
        "user=a expires=2026-01-02T03:04:05Z",
        "next run at time=2026-01-02T03:04:05Z",
        "1234567890 is a number",
        "2026-01-02 is a day",
        r#"{"msg":"2026-01-02T03:04:05Z","time":12}"#,
    ] {
        let reading = read(line);
        assert_eq!(reading.times(), [MODIFIED], "{line}");
        assert!(!reading.entries[0].marks.is_restamped, "{line}");
    }
}

#[test]
fn the_year_is_the_nearest_to_the_files_modification() {
    let lines = "Dec 31 23:59:59 a\nJan  1 00:00:00 b\nFeb 29 00:00:00 c\n";
    assert_eq!(
        read(lines).times(),
        ["2025-12-31T23:59:59Z", "2026-01-01T00:00:00Z", "2024-02-29T00:00:00Z"]
    );

    let mut reading = Reading::new(&in_zone("+13:00"));
    reading.times.modified_ns = instant("2022-12-31T11:00:01Z");
    assert_eq!(reading.push("Jan  1 00:00:00 a").flush().times(), ["2022-12-31T11:00:00Z"]);
}

#[test]
fn the_hour_that_comes_twice_stays_in_order() {
    let lines = ["01:59", "02:30", "02:29", "02:59", "02:00", "02:59", "03:00"];
    let text = lines.map(|time| format!("2025-10-26 {time}:00 x\n")).concat();
    let times = read_with(&in_zone("Europe/Berlin"), text).times();
    let expected =
        ["25T23:59", "26T00:30", "26T00:29", "26T00:59", "26T01:00", "26T01:59", "26T02:00"];
    assert_eq!(times, expected.map(|time| format!("2025-10-{time}:00Z")));

    for now in ["2025-10-26T00:30:00Z", "2025-10-26T01:30:00Z"] {
        let mut live = Reading::new(&in_zone("Europe/Berlin"));
        live.times = ReadTimes { now_ns: instant(now), modified_ns: 0, is_live: true };
        assert_eq!(live.push("2025-10-26 02:30:00 x\n").flush().times(), [now]);
    }
}

#[test]
fn lines_without_a_time_keep_their_place_in_a_backlog_and_get_the_read_time_when_live() {
    let mut reading = read("banner\n2026-01-01T00:00:00Z a\nb\n2026-01-02T00:00:00Z c\n");
    reading.times.now_ns += 1_000_000_000;
    reading.push("d\n");
    reading.times.is_live = true;
    reading.push("e\n").flush();

    let [first, second] = ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"];
    assert_eq!(reading.times(), [first, first, first, second, second, "2026-01-03T12:00:01Z"]);
}

#[test]
fn implausible_times_are_replaced_marked_and_counted() {
    let mut reading = read(
        "2026-01-01T00:00:00Z a\n2036-01-01T00:00:00Z b\n1970-01-01 00:00:07 c\n9999-02-30 00:00:00 d\n",
    );
    assert_eq!(reading.times(), ["2026-01-01T00:00:00Z"; 4]);
    let marks: Vec<_> = reading.entries.iter().map(|entry| entry.marks.is_restamped).collect();
    assert_eq!(marks, [false, true, true, true]);
    assert_eq!(reading.decoder.take_counts().implausible_times, 3);
}

#[test]
fn a_pattern_and_a_format_override_the_detection() {
    let time = |pattern: Option<&str>, format: Option<&str>, line: &str| {
        let options = PipelineOptions {
            timestamp_pattern: pattern.map(Into::into),
            timestamp_format: format.map(Into::into),
            ..in_zone("+01:00")
        };
        read_with(&options, line).times().remove(0)
    };
    let expected = "2026-01-02T03:04:05Z";
    assert_eq!(
        time(Some(r"at (\S+)"), None, "2020-01-01T00:00:00Z at 2026-01-02T04:04:05 x"),
        expected
    );
    assert_eq!(time(None, Some("%d.%m.%Y %H:%M:%S"), "02.01.2026 04:04:05 x"), expected);
    assert_eq!(time(Some("<(.*)>"), Some("%m/%d %I:%M:%S %p"), "x <01/02 04:04:05 AM>"), expected);
    assert_eq!(time(Some("off"), None, "2026-01-02T03:04:05Z x"), MODIFIED);
}

#[test]
fn invalid_settings_say_what_is_wrong() {
    let error = |options| PipelineConfig::new(&options).unwrap_err().to_string();
    assert!(error(in_zone("Mars/Olympus")).starts_with("unknown time zone \"Mars/Olympus\""));
    let none = PipelineOptions::default;
    assert!(
        error(PipelineOptions { multiline: Some("(".into()), ..none() })
            .starts_with("invalid multi-line pattern")
    );
    assert!(
        error(PipelineOptions { timestamp_format: Some("%H:%M".into()), ..none() })
            .contains("needs a month")
    );
    assert!(
        error(PipelineOptions { format: Some("xml".into()), ..none() }).contains("cri or docker")
    );
}

#[test]
fn a_syslog_sender_in_another_zone_is_corrected_but_a_replay_is_not() {
    let config =
        PipelineConfig { detects_zone: true, ..PipelineConfig::new(&in_zone("+02:00")).unwrap() };
    let mut clock = SenderClock::default();
    for [sent, expected] in [
        ["14:00:00", "12:00:00"],
        ["11:59:50", "11:59:50"],
        ["07:00:00", "05:00:00"],
        ["07:00:05", "12:00:05"],
        ["12:50:00", "10:50:00"],
        ["13:00:00", "11:00:00"],
    ] {
        let found = clock.parse(&config, format!("Jan  3 {sent}").as_bytes(), instant(NOW));
        assert_eq!(found, Some(instant(&format!("2026-01-03T{expected}Z"))), "{sent}");
    }
}
