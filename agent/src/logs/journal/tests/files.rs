//! Files from systemd-journal-remote: fields, layouts, compression and damage.

use super::super::compression::decompress_lz4;
use super::*;
use crate::logs::record_sink::RunningInput;
use std::fs;
use std::ops::Range;
use strobe_test_support::TestDir;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, LogLevel};
use strobe_wire::random::SeededRandom;

/// Appends entries, given as lines of `NAME=value`, to a journal file.
fn append(file: &Path, entries: &[String], is_compact: bool) {
    let now_us = clock::wall_ns() / 1000;
    let mut export = String::new();
    for (fields, time_us) in entries.iter().zip(now_us - i64::try_from(entries.len()).unwrap()..) {
        // The monotonic time never changes, so positions must not rest on it.
        export += &format!(
            "__REALTIME_TIMESTAMP={time_us}\n__MONOTONIC_TIMESTAMP=1\n_BOOT_ID={:032x}\n{fields}\n\n",
            7
        );
    }
    let input = file.with_extension("export");
    fs::write(&input, export).unwrap();
    let mut command = Command::new("/lib/systemd/systemd-journal-remote");
    command.env("SYSTEMD_JOURNAL_COMPACT", if is_compact { "1" } else { "0" });
    output_of(command.arg("--output").arg(file).arg(input));
}

fn numbered(numbers: Range<usize>) -> Vec<String> {
    numbers
        .map(|number| format!("_SYSTEMD_UNIT=u{}.service\nMESSAGE=line {number}", number % 3))
        .collect()
}

#[test]
fn both_layouts_give_what_journalctl_shows() {
    for is_compact in [false, true] {
        let dir = TestDir::in_memory("journal");
        let mut entries = numbered(0..3000);
        entries.push(format!("MESSAGE={}", "compressed ".repeat(5000)));
        entries.extend(vec!["MESSAGE=same".to_owned(); 3]);
        append(&dir.join("a.journal"), &entries, is_compact);

        let mut reader = TestReader::new(&[&dir]);
        let mut records = reader.read().records.clone();
        records.sort_by_key(|record| record.key);
        let text: String = records.iter().map(|record| format!("{}\n", record.text)).collect();
        assert_eq!(records.len(), 3004);
        assert!(text == journalctl(&dir));
        assert_eq!(reader.counters.errors.value(), 0);
    }
}

#[test]
fn fields_become_labels_a_level_and_metadata() {
    let dir = TestDir::in_memory("journal");
    let entries = [
        "_SYSTEMD_UNIT=getty@tty1.service\nPRIORITY=3\n_PID=7\nPID=8\nCODE_LINE=9\n_CAP_EFFECTIVE=0\nMESSAGE=INFO a",
        "_SYSTEMD_UNIT=init.scope\nUNIT=web.service\n_PID=1\nPRIORITY=6\nMESSAGE=Started",
        "_SYSTEMD_UNIT=session-1.scope\nUNIT=web.service\n_PID=2\nSYSLOG_IDENTIFIER=sudo\nMESSAGE=b",
        "_TRANSPORT=stdout\n_COMM=app\nPRIORITY=6\nMESSAGE=WARN c",
        &format!("MESSAGE={}", "x".repeat(3 << 20)),
    ];
    append(&dir.join("a.journal"), &entries.map(String::from), true);

    let mut records = TestReader::new(&[&dir]).read().records.clone();
    records.sort_by_key(|record| record.key);
    let found: Vec<_> =
        records.iter().map(|record| (record.labels.as_str(), record.level)).collect();
    let expected = [
        ("input=journal service_name=getty unit=getty@tty1.service", LogLevel::Error),
        ("input=journal service_name=web unit=web.service", LogLevel::Info),
        ("input=journal service_name=sudo unit=session-1.scope", LogLevel::Unknown),
        ("input=journal service_name=app", LogLevel::Warn),
        ("input=journal service_name=journal", LogLevel::Unknown),
    ];
    assert_eq!(found, expected);
    assert_eq!(
        ["pid", "field_pid", "code_line"].map(|name| &records[0].fields[name]),
        ["7", "8", "9"]
    );
    assert!(!records[0].fields.contains_key("cap_effective"));
    assert_eq!(records[4].text.len(), ENTRY_TEXT_BYTES_MAX);
    assert!(records[4].marks.is_truncated);
}

#[test]
fn a_growing_file_is_followed_and_a_restart_repeats_only_what_was_not_acknowledged() {
    let dir = TestDir::in_memory("journal");
    let file = dir.join("a.journal");
    let config = TestReader::new(&[&dir]).config;
    let start =
        || RunningInput::start(&dir.join("state"), |context| super::super::start(&config, context));
    let mut sink = RecordSink::default();

    let input = start();
    append(&file, &numbered(0..10), true);
    input.deliver_until(&mut sink, |sink| sink.records.len() == 10);
    append(&file, &numbered(10..20), true);
    input.deliver_until(&mut sink, |sink| sink.records.len() == 20);
    drop(input);

    append(&file, &numbered(20..25), true);
    start().deliver_unacknowledged(&mut sink);
    assert_eq!(sink.duplicates, 0);
    append(&file, &numbered(25..30), true);
    start().deliver_until(&mut sink, |sink| sink.records.len() == 30);
    assert_eq!(sink.duplicates, 5);
}

#[test]
fn starting_at_the_end_skips_only_what_is_there_at_first() {
    let dir = TestDir::in_memory("journal");
    append(&dir.join("a.journal"), &numbered(0..5), true);
    let mut reader = TestReader::new(&[&dir]);
    reader.config.starts_at_end = true;
    reader.read();

    append(&dir.join("a.journal"), &numbered(5..6), true);
    append(&dir.join("b.journal"), &numbered(6..7), true);
    assert_eq!(reader.read().texts(), ["line 5", "line 6"]);
}

/// An agent that joins the journal's group only after its first start must not read the whole journal.
#[test]
fn starting_at_the_end_holds_when_the_journal_becomes_readable_later() {
    let dir = TestDir::in_memory("journal");
    fs::create_dir(dir.join("hidden")).unwrap();
    append(&dir.join("hidden/a.journal"), &numbered(0..5), true);
    let mut reader = TestReader::new(&[&dir.join("shown")]);
    reader.config.starts_at_end = true;
    reader.read();

    fs::rename(dir.join("hidden"), dir.join("shown")).unwrap();
    reader.read();
    append(&dir.join("shown/a.journal"), &numbered(5..6), true);
    assert_eq!(reader.read().texts(), ["line 5"]);
}

#[test]
fn damage_is_reported_and_the_rest_is_read() {
    let dir = TestDir::in_memory("journal");
    let file = dir.join("a.journal");
    append(&file, &numbered(0..9), true);
    let mut bytes = fs::read(&file).unwrap();
    // The entry follows its message, since all its other fields exist already.
    let message = memchr::memmem::find(&bytes, b"MESSAGE=line 6").unwrap();
    assert_eq!(std::mem::replace(&mut bytes[message + 16], 0), 3);
    fs::write(&file, bytes).unwrap();
    fs::write(dir.join("b.journal"), "not a journal").unwrap();

    let mut reader = TestReader::new(&[&dir]);
    let sink = reader.read();
    assert_eq!(sink.records.len(), 8);
    assert_eq!(sink.gaps.len(), 2, "in the two streams that go on");
    assert!(sink.gaps[0].text.starts_with("strobe: 1 journal entries"));
    assert_eq!(reader.counters.lost_records.value(), 1);
    assert_eq!(reader.counters.skipped_sources.value(), 1);
}

/// An old journald compresses with XZ. Such a message must not be stored as an empty line.
#[test]
fn a_message_compressed_with_xz_leaves_a_gap_marker() {
    let dir = TestDir::in_memory("journal");
    let file = dir.join("a.journal");
    append(&file, &numbered(0..3), true);
    let mut bytes = fs::read(&file).unwrap();
    // The flags are the second byte of the data object.
    let message = memchr::memmem::find(&bytes, b"MESSAGE=line 1").unwrap();
    bytes[message - 71] = 1;
    fs::write(&file, bytes).unwrap();

    let mut reader = TestReader::new(&[&dir]);
    let sink = reader.read();
    assert_eq!(sink.texts(), ["line 0", "line 2"]);
    assert!(matches!(&sink.gaps[..], [gap] if gap.text.contains("XZ")));
    assert_eq!(sink.gaps[0].fields["unit"], "u1.service");
    assert_eq!(reader.counters.lost_records.value(), 1);
}

#[test]
fn any_damage_is_survived() {
    let dir = TestDir::in_memory("journal");
    let file = dir.join("a.journal");
    append(
        &file,
        &[numbered(0..30), vec![format!("MESSAGE={}", "long ".repeat(200))]].concat(),
        true,
    );
    let bytes = fs::read(&file).unwrap();
    let objects = memchr::memmem::find(&bytes, b"_BOOT_ID=").unwrap() - 72;
    let used = bytes.iter().rposition(|&byte| byte != 0).unwrap() + 64;
    let opened = fs::File::options().write(true).open(&file).unwrap();
    opened.set_len(used as u64).unwrap();

    let mut random = SeededRandom::new(1);
    for round in 0..300 {
        let at =
            if round % 4 == 0 { random.index(208) } else { objects + random.index(used - objects) };
        let write =
            |byte| std::os::unix::fs::FileExt::write_all_at(&opened, &[byte], at as u64).unwrap();
        write([0, 1, 0x80, 0xff, 0x10][round % 5]);
        assert!(TestReader::new(&[&dir]).read().records.len() <= 31, "byte {at}");
        write(bytes[at]);
    }
}

#[test]
fn lz4_is_decoded_up_to_a_limit() {
    // The block is what `lz4` makes of the text.
    let text = b"MESSAGE=abcabcabcabcabcabcabcabcabcabcabcabc and the end";
    let stored =
        [&(text.len() as u64).to_le_bytes()[..], b"\xbfMESSAGE=abc\x03\x00\x0e\xc0 and the end"]
            .concat();
    for limit in 1..70 {
        assert_eq!(decompress_lz4(&stored, limit).unwrap(), text[..limit.min(text.len())]);
    }
    assert_eq!(decompress_lz4(&stored[..stored.len() - 1], 100), None);
}

#[test]
fn stack_traces_and_the_pieces_of_long_lines_are_joined() {
    let dir = TestDir::in_memory("journal");
    let output = |unit: &str, text: &str| {
        format!("_TRANSPORT=stdout\n_COMM={unit}\nPRIORITY=6\nMESSAGE={text}")
    };
    let piece = |text: &str, is_last: bool| {
        format!("CONTAINER_ID=1\nCONTAINER_PARTIAL_LAST={is_last}\nMESSAGE={text}")
    };
    let entries = [
        output("py", "Traceback (most recent call last):"),
        output("js", "TypeError: x"),
        piece("a", false),
        output("py", "  File \"a.py\", line 1"),
        output("js", "    at f (/a.js:1:2)"),
        piece("b", false),
        piece("c", true),
        output("py", "KeyError: 1"),
        output("py", "next"),
        output("long", "x\n_LINE_BREAK=line-max"),
        output("long", "y"),
        output("java", "a.BException: no frames"),
        output("java", "other"),
    ];
    append(&dir.join("a.journal"), &entries, true);

    // The second reading is that after a crash.
    let mut reader = TestReader::new(&[&dir]);
    reader.read();
    reader.saved = None;
    let mut texts = reader.read().texts();
    texts.sort_unstable();
    let python = "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 1";
    assert_eq!(
        texts,
        [
            python,
            "TypeError: x\n    at f (/a.js:1:2)",
            "a.BException: no frames",
            "abc",
            "next",
            "other",
            "xy"
        ]
    );
}
