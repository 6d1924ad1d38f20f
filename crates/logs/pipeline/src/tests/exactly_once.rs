//! For any bytes, any splitting into pushes, any flushes and any restarts, every line arrives exactly once.
//!
//! `STROBE_SEEDS` sets the number of seeds.

use super::*;
use std::collections::BTreeMap;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, PositionSet, PositionUnit};
use strobe_wire::random::SeededRandom;

/// What a broker keeps of the entries that it is sent.
#[derive(Default)]
struct Stored {
    coverage: BTreeMap<OutputChannel, PositionSet>,
    entries: Vec<OwnedEntry>,
}

#[test]
fn every_line_arrives_exactly_once() {
    let seeds = std::env::var("STROBE_SEEDS").map_or(250, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        let mut random = SeededRandom::new(seed);
        let file = random_file(&mut random);
        let multiline = random.pick(&["auto", "auto", "auto", "off", "^2"]);
        let options = PipelineOptions { multiline: Some(multiline.into()), ..Default::default() };
        let mut whole = read_with(&options, &file);
        if whole.decoder.take_counts().is_binary {
            continue;
        }

        let flushes_lines = random.index(2) == 0;
        let stored = read_with_restarts(&options, &file, flushes_lines, &mut random);
        let mut expected = lines_of(&whole.entries);
        let mut actual = lines_of(&stored.entries);
        if flushes_lines {
            actual = rejoin(actual, &expected, &whole.entries, seed);
        }
        expected.sort();
        actual.sort();
        assert!(
            actual == expected,
            "seed {seed}: {:?}",
            actual.iter().zip(&expected).find(|(a, b)| a != b)
        );
    }
}

#[test]
fn one_reading_gives_the_lines_that_were_written() {
    for seed in 0..100 {
        let mut random = SeededRandom::new(seed);
        let written: Vec<_> = (0..50).map(|_| random.pick(LINES)).collect();
        let lines = lines_of(&read(written.join("\r\n") + "\n").entries);
        let texts: Vec<_> = lines.iter().map(|line| str::from_utf8(&line.text).unwrap()).collect();
        assert_eq!(texts, written, "seed {seed}");
    }
}

#[test]
fn a_malformed_state_is_refused_or_harmless() {
    let mut encoded = Vec::new();
    read("2026-01-02T03:04:05Z stdout P a\n").decoder.state().encode(&mut encoded);
    for length in 0..encoded.len() {
        assert_eq!(DecoderState::decode(&mut &encoded[..length]), None);
    }

    let mut random = SeededRandom::new(0);
    for _ in 0..500 {
        let mut damaged = encoded.clone();
        damaged[random.index(encoded.len())] = random.byte();
        if let Some(state) = DecoderState::decode(&mut damaged.as_slice()) {
            let mut decoder = FileDecoder::new(config(&PipelineOptions::default()), state);
            decoder.push(b"2026-01-02T03:04:05Z stdout F b\nc\n", backlog(), &mut |_| {});
        }
    }
}

fn read_with_restarts(
    options: &PipelineOptions,
    file: &[u8],
    flushes_lines: bool,
    random: &mut SeededRandom,
) -> Stored {
    let config = config(options);
    let mut stored = Stored::default();
    let mut states = vec![DecoderState::default()];
    let mut decoder = FileDecoder::new(config.clone(), states[0]);
    let mut offset = 0;
    let mut restarts = 8;
    // What was emitted since the last state may be lost in a crash, or may have arrived.
    let mut in_flight = Vec::new();

    let piece_max = random.pick(&[3, 40, 400]).max(file.len() / 50);
    while offset < file.len() {
        let times = ReadTimes { is_live: random.index(2) == 0, ..backlog() };
        let mut emit = |decoded: DecodedEntry<'_>| {
            in_flight.push(OwnedEntry::new(decoded.channel, decoded.placed));
        };
        let end = file.len().min(offset + random.index(piece_max + 1));
        decoder.push(&file[offset..end], times, &mut emit);
        offset = end;

        match random.index(12) {
            0 => decoder.flush_record(&mut emit),
            1 if flushes_lines => decoder.flush_line(times, &mut emit),
            2..5 => {
                in_flight.drain(..).for_each(|entry| stored.append(&entry));
                let mut encoded = Vec::new();
                decoder.state().encode(&mut encoded);
                states.push(DecoderState::decode(&mut encoded.as_slice()).unwrap());
                assert_eq!(states.last(), Some(&decoder.state()));
            }
            5 if restarts > 0 && random.index(file.len() / piece_max / 40 + 1) == 0 => {
                restarts -= 1;
                in_flight
                    .drain(..)
                    .filter(|_| random.index(2) == 0)
                    .for_each(|entry| stored.append(&entry));
                let back = if random.index(2) == 0 { 0 } else { random.index(states.len()) };
                let state = states[states.len() - 1 - back];
                decoder = FileDecoder::new(config.clone(), state);
                offset = state.file_offset().try_into().unwrap();
            }
            _ => {}
        }
    }
    decoder.flush_line(backlog(), &mut |decoded| {
        in_flight.push(OwnedEntry::new(decoded.channel, decoded.placed));
    });
    in_flight.iter().for_each(|entry| stored.append(entry));
    stored
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Line {
    channel: OutputChannel,
    start: u64,
    text: Vec<u8>,
}

fn lines_of(entries: &[OwnedEntry]) -> Vec<Line> {
    let mut lines = Vec::new();
    for entry in entries {
        let mut start = entry.start;
        for text in entry.text.split(|&byte| byte == b'\n') {
            lines.push(Line { channel: entry.channel, start, text: text.to_vec() });
            start += text.len() as u64 + 1;
        }
    }
    lines
}

/// Joins the pieces of lines that were flushed before they were finished.
fn rejoin(mut pieces: Vec<Line>, expected: &[Line], whole: &[OwnedEntry], seed: u64) -> Vec<Line> {
    let is_container = whole.iter().any(|entry| entry.channel != OutputChannel::Plain);
    pieces.sort();
    let mut lines: Vec<Line> = Vec::new();
    for piece in pieces {
        let holds = |line: &Line| {
            line.channel == piece.channel
                && (line.start..=line.start + line.text.len() as u64).contains(&piece.start)
        };
        if !expected.iter().any(holds) {
            // The beginning of a container's line that was flushed as plain text.
            assert!(
                is_container && piece.channel == OutputChannel::Plain,
                "seed {seed}: {piece:?}"
            );
            continue;
        }
        match lines.last_mut() {
            Some(line) if holds(line) => {
                assert_eq!(line.start + line.text.len() as u64, piece.start, "seed {seed}");
                assert!(!piece.text.is_empty(), "seed {seed}: an empty line that was not written");
                line.text.extend(piece.text);
            }
            _ => lines.push(piece),
        }
    }
    lines
}

fn random_file(random: &mut SeededRandom) -> Vec<u8> {
    let kind = random.index(6);
    let has_long_lines = random.index(12) == 0;
    let mut file = Vec::new();
    for _ in 0..random.index(40) {
        let mut line = random.pick(LINES).to_owned();
        if has_long_lines && random.index(8) == 0 {
            let share = random.pick(&[1, 1, 2]);
            line = "x"
                .repeat(ENTRY_TEXT_BYTES_MAX / share - 2 + random.pick(&[0, 1, 2, 3, 4, 5, 9000]));
        }
        let stream = random.pick(&["stdout", "stderr"]);
        let is_partial = random.index(3) == 0;
        match kind {
            0 if random.index(10) > 0 => {
                let tag = if is_partial { 'P' } else { 'F' };
                line = format!("2026-01-02T03:04:05Z {stream} {tag} {line}");
            }
            1 if random.index(10) > 0 => {
                let end =
                    if is_partial { "" } else { random.pick(&["\\n", "\\r\\n", "\\nmore\\n"]) };
                let log = line.replace('"', "\\\"").replace('\t', "\\t");
                line = format!(
                    r#"{{"log":"{log}{end}","stream":"{stream}","time":"2026-01-02T03:04:05Z"}}"#
                );
            }
            _ => {}
        }
        file.extend(line.bytes());
        file.extend(
            random
                .pick(&[
                    "\n",
                    "\n",
                    "\n",
                    "\n",
                    "\n",
                    "\r\n",
                    "\r\r\n",
                    "\0\0\0\0",
                    "\0\0\0\0\0\0\0\0\0",
                ])
                .bytes(),
        );
    }

    file.truncate(file.len().saturating_sub(random.index(3)));
    if kind == 2 {
        let mark = random.pick(&["\u{feff}", "ab"]);
        file = utf16(&format!("{mark}{}", String::from_utf8_lossy(&file)), random.index(2) == 0);
    } else if random.index(5) == 0 {
        file.splice(
            0..0,
            random.pick(&[&b"\xef\xbb\xbf"[..], b"\xef\xbb", b"\0\0\0", b"a\0b"]).iter().copied(),
        );
    }
    for _ in 0..random.pick(&[0, 0, 3, 30]).min(file.len()) {
        let at = random.index(file.len());
        file[at] = random.byte();
    }
    file
}

pub(super) fn utf16(text: &str, is_big_endian: bool) -> Vec<u8> {
    text.encode_utf16()
        .flat_map(|unit| if is_big_endian { unit.to_be_bytes() } else { unit.to_le_bytes() })
        .collect()
}

impl Stored {
    fn append(&mut self, sent: &OwnedEntry) {
        assert!(sent.end > sent.start && sent.text.len() <= ENTRY_TEXT_BYTES_MAX);
        let entry = strobe_wire::logs::LogEntry {
            span: sent.end - sent.start,
            ..strobe_wire::logs::LogEntry::new(0, &sent.text)
        };
        let coverage = self.coverage.entry(sent.channel).or_default();
        let first_new = self.entries.len();
        coverage.subtract_from(
            PlacedEntry { start: sent.start, entry },
            PositionUnit::Bytes,
            |piece| {
                self.entries.push(OwnedEntry::new(sent.channel, piece));
            },
        );
        self.entries[first_new..].iter().for_each(|piece| coverage.insert(piece.start..piece.end));
    }
}

const LINES: &[&str] = &[
    "",
    "",
    "a",
    "same",
    "same",
    "größe 🦀",
    "  indented",
    "{\"level\":\"info\",\"time\":1767323045}",
    "2026-01-02 03:04:05,678 ERROR failed",
    "Jan  2 03:04:05 web app[7]: x",
    "I0102 03:04:05.678901 7 a.go:1] x",
    "::1 - - [02/Jan/2026:03:04:05 +0100] \"GET /\"",
    "ts=1767323045.5 level=warn",
    "java.io.IOException: x",
    "\tat a.B.c(B.java:1)",
    "\tat a.B.c(B.java:1)",
    "Caused by: a.B",
    "Traceback (most recent call last):",
    "KeyError: 1",
    "panic: x",
    "goroutine 1 [running]:",
    "main.f()",
    "thread 'main' panicked at a.rs:1:1:",
    "# Time: 2026-01-02T03:04:05Z",
    "# Query_time: 1.5  Lock_time: 0.0",
    "SET timestamp=1767323045;",
];
