//! Log pipelines of the configuration: the first line of the input has the steps, and the others are log lines.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;
use strobe_log_pipeline::{PipelineRunner, PipelineSet};
use strobe_wire::logs::{EntryBuffer, LogBatch, LogEntry, LogRun, LogSourceId, PositionUnit};

fuzz_target!(|data: &[u8]| {
    let mut lines = data.split(|byte| *byte == b'\n');
    let steps = String::from_utf8_lossy(lines.next().unwrap_or_default());
    // Most changes break the steps, and the lines should still meet the parsers.
    let mut runner = PipelineRunner::new(set_of(&steps).unwrap_or_else(|| USUAL.clone()));

    let mut entries = EntryBuffer::default();
    for line in lines.filter(|line| line.len() < 1 << 16) {
        // A tab stands for a newline within a record, and a final `+` for a line that is unfinished.
        let text: Vec<u8> =
            line.iter().map(|&byte| if byte == b'\t' { b'\n' } else { byte }).collect();
        let span = text.len() as u64 + u64::from(!text.ends_with(b"+"));
        entries.push(&LogEntry { span, ..LogEntry::new(0, &text) });
    }
    let unit = PositionUnit::Bytes;
    let run = LogRun { labels: Vec::new(), source: LogSourceId(1), unit, start: 0, entries };
    let end = run.end();

    let mut batch = LogBatch::default();
    runner.process(run, 0, &mut batch.runs);
    runner.for_each_series(|_, labels, _| assert!(labels.is_sorted_by(|a, b| a.name < b.name)));
    batch.runs.retain(|run| !run.entries.is_empty());
    assert!(batch.runs.is_sorted_by(|first, second| first.end() <= second.start));
    assert!(batch.runs.iter().all(|run| run.end() <= end));

    let mut encoded = Vec::new();
    batch.encode(&mut encoded);
    assert_eq!(LogBatch::decode(&encoded), Ok(batch));
});

fn set_of(steps: &str) -> Option<PipelineSet> {
    PipelineSet::parse(&format!("[[pipeline]]\nname = 'a'\nmatch = '{{}}'\nsteps = [{steps}]")).ok()
}

static USUAL: LazyLock<PipelineSet> = LazyLock::new(|| {
    let steps = "{parse='json'}, {parse='logfmt'}, {parse='nginx'}, {counter='n', labels=['user']}, \
        {redact=['tokens', 'emails', 'cards']}, {redact_fields=['user']}, {drop='status < 300'}";
    set_of(steps).expect("these steps are valid")
});
