//! Tests of pipelines through their public interface, and short ways to write them.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

mod definitions;
mod fields;
mod limiting;
mod metrics;
mod parsers;
mod positions;
mod redaction;

use std::collections::BTreeMap;
use strobe_log_pipeline::{PipelineRunner, PipelineSet, detect_level};
use strobe_wire::logs::{
    EntryBuffer, LogEntry, LogLabel, LogLevel, LogRun, LogSourceId, PositionUnit,
};

#[derive(Clone, PartialEq, Eq, Debug)]
struct StoredLine {
    text: String,
    level: LogLevel,
    is_truncated: bool,
    fields: BTreeMap<String, String>,
}

impl StoredLine {
    fn of(entry: LogEntry<'_>) -> Self {
        Self {
            text: String::from_utf8_lossy(entry.text).into_owned(),
            level: entry.level,
            is_truncated: entry.marks.is_truncated,
            fields: entry.metadata.fields().map(|it| (it.name.into(), it.value.into())).collect(),
        }
    }

    /// Returns `name=value|name=value`, sorted.
    fn listed_fields(&self) -> String {
        let pairs: Vec<_> =
            self.fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
        pairs.join("|")
    }
}

/// Returns one pipeline `p` for all streams. Its steps begin on line 4.
fn definition(steps: &str) -> String {
    format!("[[pipeline]]\nname = 'p'\nmatch = '{{}}'\nsteps = [{steps}]\n")
}

fn set(steps: &str) -> PipelineSet {
    PipelineSet::parse(&definition(steps)).unwrap_or_else(|error| panic!("{error}"))
}

fn runner(steps: &str) -> PipelineRunner {
    PipelineRunner::new(set(steps))
}

/// Returns the beginning of a file of the service `app`.
fn file_run<T: AsRef<str>>(lines: impl IntoIterator<Item = T>) -> LogRun {
    let mut entries = EntryBuffer::default();
    for line in lines {
        let text = line.as_ref().as_bytes();
        let span = text.len() as u64 + 1;
        entries.push(&LogEntry { span, level: detect_level(text), ..LogEntry::new(NOW_NS, text) });
    }
    let labels = vec![LogLabel::new("service_name", "app")];
    LogRun { labels, source: LogSourceId(1), unit: PositionUnit::Bytes, start: 0, entries }
}

fn process(runner: &mut PipelineRunner, run: LogRun, now_ns: i64) -> Vec<StoredLine> {
    let mut out = Vec::new();
    runner.process(run, now_ns, &mut out);
    out.iter().flat_map(|run| run.entries.iter()).map(StoredLine::of).collect()
}

fn stored(steps: &str, line: &str) -> StoredLine {
    process(&mut runner(steps), file_run([line]), NOW_NS).pop().expect("the line is kept")
}

/// Returns the series in Prometheus's text format, without quotes, sorted.
fn series(runner: &PipelineRunner, prefix: &str) -> Vec<String> {
    let mut all = Vec::new();
    runner.for_each_series(|name, labels, value| {
        let pairs: Vec<_> = labels.iter().map(|it| format!("{}={}", it.name, it.value)).collect();
        all.push(format!("{name}{{{}}} {value}", pairs.join(",")));
    });
    all.retain(|line| line.starts_with(prefix));
    all.sort();
    all
}

/// Runs a property with a fixed seed, unless `STROBE_SEED` gives another. `STROBE_SEEDS` sets the number of cases.
fn check_property<S: proptest::strategy::Strategy>(
    cases: u32,
    inputs: &S,
    test: impl Fn(S::Value),
) {
    use proptest::test_runner::{Config, RngSeed, TestRunner};
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let config = Config {
        cases: number("STROBE_SEEDS").map_or(cases, |cases| cases.try_into().unwrap()),
        rng_seed: RngSeed::Fixed(number("STROBE_SEED").unwrap_or(1)),
        failure_persistence: None,
        ..Config::default()
    };
    let result = TestRunner::new(config).run(inputs, |input| {
        test(input);
        Ok(())
    });
    result.unwrap_or_else(|failure| panic!("{failure}"));
}

const SECOND_NS: i64 = 1_000_000_000;
const NOW_NS: i64 = 1_800_000_000 * SECOND_NS;
