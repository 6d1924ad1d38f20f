//! Log pipelines: the first line of the input has the stages, and the others are log lines.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_logql::stages::Pipeline;
use strobe_logql::syntax::{ast::LogQlExpr, parse};
use strobe_wire::logs::{LogEntry, LogLabel};

fuzz_target!(|data: &[u8]| {
    let mut lines = data.split(|byte| *byte == b'\n');
    let stages = String::from_utf8_lossy(lines.next().unwrap_or_default());
    // Most changes break the query, and the lines should still meet the parsers.
    let query = parse(&format!("{{job=`a`}} {stages}"))
        .or_else(|_| parse("{job=`a`} | json | logfmt | unpack | decolorize != ip(`::1`)"));
    let Ok(LogQlExpr::Log(log)) = query else { panic!("a selector begins a log query") };
    let pipeline = Pipeline::compile(&log, 0).expect("what parses also compiles");

    let stream = [LogLabel { name: "job".to_owned(), value: "a".to_owned() }];
    let mut processor = pipeline.processor();
    for line in lines.filter(|line| pipeline.line_filter().matches(line)) {
        if let Some(line) = processor.process(&stream, &LogEntry::new(0, line)) {
            assert!(line.labels().is_sorted_by(|a, b| a.name < b.name));
        }
    }
});
