//! Rule files and their templates: any bytes are refused, or give rules that can be evaluated.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_rules::rule_file::{RuleFile, check_together};
use strobe_rules::rule_state::{
    QueryAnswer, RecordedSample, RuleDataSource, RuleGroupState, RuleSettings,
};

/// Has one series at the time 0, and none later.
struct VanishingSource;

impl RuleDataSource for VanishingSource {
    fn query(&mut self, _: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let sample = RecordedSample { labels: Default::default(), value: 1234.5 };
        let samples = if at_ms == 0 { vec![sample] } else { Vec::new() };
        Ok(QueryAnswer { samples, partial_reason: None })
    }

    fn record(&mut self, _: Vec<RecordedSample>, _: i64) -> Result<(), String> {
        Ok(())
    }
}

fuzz_target!(|data: &[u8]| {
    let Ok(file) = RuleFile::parse("rules.yml", data) else { return };
    drop(check_together(std::slice::from_ref(&file)));

    for group in file.groups {
        let mut state = RuleGroupState::new(group, RuleSettings::default());
        for now_ms in [0, 1 << 50, 1 << 51] {
            state.evaluate(now_ms, &mut VanishingSource);
        }
        assert!(state.firing().is_empty(), "an alert stays unknown for ever");
    }
});
