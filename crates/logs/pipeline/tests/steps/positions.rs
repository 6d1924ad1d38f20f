//! A file is written, read, processed and stored by two real stores, through restarts, failovers and new pipelines.

use super::*;
use proptest::prelude::*;
use std::ops::ControlFlow;
use std::sync::Arc;
use strobe_log_pipeline::{
    DecodedEntry, DecoderState, FileDecoder, PipelineConfig, PipelineOptions, ReadTimes,
};
use strobe_log_store::{LineFilter, LogStoreConfig, OpenedLogStore, ScanRequest, SourceCoverage};
use strobe_test_support::TestDir;
use strobe_wire::logs::PositionSet;

#[derive(Clone, Debug)]
enum WorldEvent {
    /// The writer adds lines, and the agent reads them. The last newline may come with the next write.
    Write {
        lines: usize,
        withholds_newline: bool,
    },
    /// The file is quiet, so the agent sends what it holds.
    Flush,
    /// The agent sends its runs, and may save its position once they are acknowledged.
    Send {
        store: usize,
        saves_position: bool,
    },
    /// The broker stores the runs but its answer is lost.
    SendInVain {
        store: usize,
    },
    Reload {
        set: usize,
    },
    Restart {
        set: usize,
    },
}

struct TestWorld<'a> {
    sets: &'a [PipelineSet],
    stores: [OpenedLogStore; 2],
    file: &'a str,
    written: usize,
    saved: DecoderState,
    decoder: FileDecoder,
    runner: PipelineRunner,
    unsent: Vec<LogRun>,
}

impl TestWorld<'_> {
    fn apply(&mut self, event: &WorldEvent) {
        match *event {
            WorldEvent::Write { lines, withholds_newline } => {
                let from = self.written;
                let added: usize = self
                    .file
                    .split_at(from)
                    .1
                    .split_inclusive('\n')
                    .take(lines)
                    .map(str::len)
                    .sum();
                self.written += added.saturating_sub(withholds_newline.into());
                self.read(from);
            }
            WorldEvent::Flush => self.decode(|decoder, emit| decoder.flush_line(TIMES, emit)),
            WorldEvent::Send { store, saves_position } => {
                self.apply(&WorldEvent::SendInVain { store });
                self.unsent.clear();
                if saves_position {
                    self.saved = self.decoder.state();
                }
            }
            WorldEvent::SendInVain { store } => {
                let writer = &mut self.stores[store].writer;
                self.unsent.iter().for_each(|run| _ = writer.append(run).unwrap());
                writer.commit().unwrap();
            }
            WorldEvent::Reload { set } => self.runner.replace(self.sets[set].clone()),
            WorldEvent::Restart { set } => {
                self.unsent.clear();
                self.runner = PipelineRunner::new(self.sets[set].clone());
                self.decoder = decoder(self.saved);
                self.read(usize::try_from(self.saved.file_offset()).unwrap());
            }
        }
    }

    fn read(&mut self, from: usize) {
        let bytes = &self.file.as_bytes()[from..self.written];
        self.decode(|decoder, emit| decoder.push(bytes, TIMES, emit));
    }

    fn decode(&mut self, act: impl FnOnce(&mut FileDecoder, &mut dyn FnMut(DecodedEntry<'_>))) {
        let mut runs: Vec<LogRun> = Vec::new();
        act(&mut self.decoder, &mut |DecodedEntry { placed, .. }| {
            if runs.last().is_none_or(|run| run.end() != placed.start) {
                runs.push(LogRun { start: placed.start, ..file_run([""; 0]) });
            }
            runs.last_mut().unwrap().entries.push(&placed.entry);
        });
        runs.into_iter().for_each(|run| self.runner.process(run, NOW_NS, &mut self.unsent));
    }

    /// Returns the lines as a query finds them: the first store answers for all positions that it has.
    fn stored_lines(&self, first: usize) -> Vec<String> {
        let [first, second] = [first, 1 - first].map(|index| self.stores[index].store.snapshot());
        let taken: Vec<SourceCoverage> = first.coverage(&[], 0..i64::MAX).unwrap();
        let filter = LineFilter::default();
        let mut lines = Vec::new();
        for (snapshot, excluded) in [(&first, &[][..]), (&second, &taken[..])] {
            let request = ScanRequest { excluded, ..ScanRequest::all(&filter) };
            let summary = snapshot.scan(&request, &mut |found| {
                lines
                    .extend(StoredLine::of(found.placed.entry).text.split('\n').map(str::to_owned));
                ControlFlow::Continue(())
            });
            assert_eq!(summary.unwrap().warnings, [""; 0]);
        }
        lines
    }
}

fn decoder(state: DecoderState) -> FileDecoder {
    let options = PipelineOptions { zone: Some("UTC".into()), ..PipelineOptions::default() };
    FileDecoder::new(Arc::new(PipelineConfig::new(&options).unwrap()), state)
}

fn open_store(dir: &TestDir, name: &str) -> OpenedLogStore {
    let config = LogStoreConfig {
        retention_ms: 0,
        bytes_max: 0,
        free_bytes_min: 0,
        retention_rules: Vec::new(),
        streams_max: 10,
    };
    strobe_log_store::open(&dir.join(name), config, NOW_NS).unwrap()
}

/// Returns a file of distinct lines, but for the empty ones. Only debug lines, which begin no record, may be dropped.
fn file_of(kinds: &[u8]) -> String {
    let line_of = |(n, kind): (usize, &u8)| match kind {
        0 => format!("{TIME} INFO plain {n}\n"),
        1 => format!("{TIME} INFO mail {n} {MAIL} sent\n"),
        2 => format!("{TIME} ERROR failed {n} {MAIL}\n  at first {n}\n  at {MAIL} second {n}\n"),
        3 => format!("{TIME} ERROR broke {n}\n  at first {n}\n\n  at {MAIL} second {n}\n"),
        4 => format!("{TIME} INFO before nothing {n}\n\n"),
        _ => format!("{TIME} DEBUG noise {n}\n"),
    };
    kinds.iter().enumerate().map(line_of).collect()
}

fn events() -> impl Strategy<Value = Vec<WorldEvent>> {
    let event = prop_oneof![
        6 => (1..4_usize, prop::bool::weighted(0.3))
            .prop_map(|(lines, withholds_newline)| WorldEvent::Write { lines, withholds_newline }),
        3 => Just(WorldEvent::Flush),
        3 => (0..2_usize, prop::bool::weighted(0.3))
            .prop_map(|(store, saves_position)| WorldEvent::Send { store, saves_position }),
        1 => (0..2_usize).prop_map(|store| WorldEvent::SendInVain { store }),
        1 => (0..STEPS.len()).prop_map(|set| WorldEvent::Reload { set }),
        2 => (0..STEPS.len()).prop_map(|set| WorldEvent::Restart { set }),
    ];
    prop::collection::vec(event, 0..60)
}

#[test]
fn no_line_is_lost_doubled_garbled_or_left_unredacted() {
    let sets = STEPS.map(set);
    check_property(300, &(prop::collection::vec(0..8_u8, 1..16), events()), |(kinds, events)| {
        let dir = TestDir::in_memory("pipeline-positions");
        let file = file_of(&kinds);
        let mut world = TestWorld {
            sets: &sets,
            stores: ["a", "b"].map(|name| open_store(&dir, name)),
            file: &file,
            written: 0,
            saved: DecoderState::default(),
            decoder: decoder(DecoderState::default()),
            runner: PipelineRunner::new(sets[1].clone()),
            unsent: Vec::new(),
        };
        let ending = [
            WorldEvent::Write { lines: usize::MAX, withholds_newline: false },
            WorldEvent::Flush,
            WorldEvent::Send { store: 0, saves_position: true },
        ];
        events.iter().chain(&ending).for_each(|event| world.apply(event));

        for first in [0, 1] {
            let stored = world.stored_lines(first);
            assert!(stored.iter().all(|line| !line.contains(MAIL)), "{stored:#?}");

            let forms = ["[email]", LONG, &"*".repeat(MAIL.len())];
            let restore = |line: &String| {
                let line = line.trim_start_matches("> ").to_owned();
                forms.iter().fold(line, |line, form| line.replace(form, MAIL))
            };
            let mut stored: Vec<_> = stored.iter().map(restore).collect();
            let is_due =
                |line: &&str| !line.contains("DEBUG") || stored.iter().any(|it| it == line);
            let mut expected: Vec<_> = file.lines().filter(is_due).collect();
            expected.sort_unstable();
            stored.sort_unstable();
            assert_eq!(stored, expected);
        }
    });
}

#[test]
fn dropped_lines_leave_no_holes_in_the_coverage() {
    for unit in [PositionUnit::Bytes, PositionUnit::Records] {
        let mut runner = runner("{sample=0.2}, {redact='emails'}");
        let mut covered = PositionSet::default();
        let mut start = 0;
        for number in 0..500 {
            let lines = ["plain", MAIL, ""].into_iter().cycle().skip(number).take(1 + number % 4);
            let run = LogRun { start, unit, ..file_run(lines) };
            start = run.end();
            let mut out = Vec::new();
            runner.process(run, NOW_NS, &mut out);
            out.iter().for_each(|run| covered.insert(run.start..run.end()));
        }
        assert_eq!(covered.ranges().len(), 1, "{unit:?}");
    }
}

#[test]
fn positions_that_a_runner_has_not_seen_are_not_covered() {
    let mut runner = runner(r#"{drop='|= "x"'}"#);
    let mut out = Vec::new();
    runner.process(file_run(["x"]), NOW_NS, &mut out);
    runner.process(LogRun { start: 50, ..file_run(["x", "kept"]) }, NOW_NS, &mut out);
    assert_eq!(out[0].start, 50);
}

#[test]
fn a_run_that_grows_is_split() {
    let mut out = Vec::new();
    let steps = format!("{{set={{a='{}'}}}}", "x".repeat(1000));
    runner(&steps).process(file_run(vec!["a"; 3000]), NOW_NS, &mut out);
    assert_eq!(out.iter().map(|run| run.entries.len()).sum::<usize>(), 3000);
    assert!(out.iter().all(|run| run.entries.as_bytes().len() < 1 << 20));
}

const TIME: &str = "2027-01-15T07:00:00Z";
const MAIL: &str = "ann@example.org";
const LONG: &str = "[an address that was removed]";
const TIMES: ReadTimes = ReadTimes { now_ns: NOW_NS, modified_ns: NOW_NS, is_live: true };
const STEPS: [&str; 5] = [
    "{redact='emails'}",
    "{redact='emails'}, {drop='level < info'}",
    "{redact='emails', with='[an address that was removed]'}, {sample=0.5, when='level < info'}",
    "{redact='emails'}, {line='> ${__line__}'}",
    "{parse='json'}, {rate_limit=1, when='level < info'}, {redact='emails'}",
];
