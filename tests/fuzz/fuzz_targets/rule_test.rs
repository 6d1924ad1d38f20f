//! Unit tests of rules: any bytes are read or refused, as a whole file and as a series with its values.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_rules::unit_test::RuleTestFile;

fuzz_target!(|data: &[u8]| {
    drop(RuleTestFile::parse("test.yml", data));

    let text = String::from_utf8_lossy(data).replace('\'', "''");
    let (series, values) = text.split_once('\n').unwrap_or(("a", &text));
    let input = format!("input_series: [{{series: '{series}', values: '{}'}}]", values.trim());
    let file = format!("tests: [{{{input}, promql_expr_test: [{{expr: a, eval_time: 9m}}]}}]");
    if let Ok(tests) = RuleTestFile::parse("test.yml", file.as_bytes()) {
        drop(tests.run(&[], &|_| true));
    }
});
