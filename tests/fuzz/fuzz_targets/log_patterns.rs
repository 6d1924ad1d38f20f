//! Log patterns: each line of the input must pass its own pattern as a LogQL filter. The input is also loaded as a miner.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_log_patterns::{CountedShape, LineShape, MinerConfig, PatternMiner, group};
use strobe_logql::stages::Pipeline;
use strobe_logql::syntax::{ast::LogQlExpr, parse};
use strobe_wire::logs::LogEntry;

fuzz_target!(|data: &[u8]| {
    let config = MinerConfig { shapes_max: 8, learning_ms: 0 };
    let mut miner = PatternMiner::load(config, data).unwrap_or_else(|_| PatternMiner::new(config));
    let lines: Vec<_> = data.split(|byte| *byte == b'\n').take(16).chain([data]).collect();

    let mut shapes = Vec::new();
    for line in &lines {
        let shape = LineShape::of(line);
        let id = miner.observe_shape(&shape, 0).id;
        assert!(miner.pattern(id).is_some());
        shapes.push(CountedShape { shape, count: 1 });
    }
    assert!(PatternMiner::load(config, &miner.save()).is_ok());

    for pattern in group(&shapes) {
        let literal = pattern.text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let Ok(LogQlExpr::Log(query)) = parse(&format!("{{job=`a`}} |> \"{literal}\"")) else {
            panic!("not a filter: {:?}", pattern.text);
        };
        let pipeline = Pipeline::compile(&query, 0).expect("what parses also compiles");
        for line in pattern.members.iter().map(|index| lines[*index]) {
            assert!(pipeline.line_filter().matches(line), "{:?}", pattern.text);
            assert!(
                pipeline.processor().process(&[], &LogEntry::new(0, line)).is_some(),
                "{:?}",
                pattern.text
            );
        }
    }
});
