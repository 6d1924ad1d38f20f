//! CRI and Docker JSON.

use super::*;

fn by_channel(reading: &Reading) -> Vec<String> {
    let mut entries = reading.entries.clone();
    entries.sort_by_key(|entry| (entry.channel, entry.start));
    let show = |entry: &OwnedEntry| {
        format!(
            "{:?} {}..{} {}",
            entry.channel,
            entry.start,
            entry.end,
            String::from_utf8_lossy(&entry.text)
        )
    };
    entries.iter().map(show).collect()
}

#[test]
fn cri_pieces_are_joined_per_stream() {
    let reading = read(
        "2026-01-02T03:04:05.5Z stdout P a\n2026-01-02T03:04:06Z stderr P x\n2026-01-02T03:04:07Z stdout F b\n\
         2026-01-02T03:04:08Z stderr F y\n2026-01-02T05:04:09+02:00 stdout F\n",
    );
    assert_eq!(by_channel(&reading), ["Stdout 0..3 ab", "Stdout 3..4 ", "Stderr 0..3 xy"]);
    assert_eq!(
        reading.times(),
        ["2026-01-02T03:04:05.5Z", "2026-01-02T03:04:09Z", "2026-01-02T03:04:06Z"]
    );
}

#[test]
fn docker_lines_are_unescaped_and_joined() {
    let reading = read(
        r#"{"log":"ERROR \u003ca\u003e \"\ud83e\udd80\\","stream":"stderr","time":"2026-01-02T03:04:05Z"}
{"log":"\tb\ud83e\q\r\n","stream":"stderr","attrs":{"tag":"}"},"time":"2026-01-02T03:04:06Z"}
"#,
    );
    assert_eq!(reading.texts(), ["ERROR <a> \"🦀\\\tb\u{fffd}\\q"]);
    assert_eq!(reading.entries[0].channel, OutputChannel::Stderr);
    assert_eq!(reading.entries[0].level, LogLevel::Error);
}

#[test]
fn a_malformed_line_is_kept_as_plain_text() {
    let reading = read("torn\n2026-01-02T03:04:05Z stdout F a\n2026-01-02T03:04:05Z stdo\n");
    assert_eq!(
        by_channel(&reading),
        ["Plain 0..5 torn", "Plain 37..63 2026-01-02T03:04:05Z stdo", "Stdout 0..2 a"]
    );
}

#[test]
fn an_ordinary_file_is_never_unwrapped() {
    let line = "2026-01-02T03:04:05Z stdout F a";
    assert_eq!(read(format!("one\ntwo\n{line}\n")).texts(), ["one", "two", line]);
    let forwarded = r#"{"log":"a\n","stream":"stdout","time":"2026-01-02T03:04:05Z","pod":"p"}"#;
    assert_eq!(read(format!("{forwarded}\n")).texts(), [forwarded]);
}

#[test]
fn a_trace_is_one_record_although_the_other_stream_interrupts_it() {
    let lines =
        ["stderr F java.io.IOException: x", "stdout F hello", "stderr F \tat a.B.c(B.java:1)"];
    let reading = read(lines.map(|line| format!("2026-01-02T03:04:05Z {line}\n")).concat());
    assert_eq!(reading.texts(), ["hello", "java.io.IOException: x\n\tat a.B.c(B.java:1)"]);
}
