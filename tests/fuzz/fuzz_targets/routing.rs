//! Matchers, durations and `alertmanager.yml`: any text is understood or refused.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_rules::{duration, matcher::MatcherSet, routing::RoutingConfig};

fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    if let Ok(matchers) = MatcherSet::parse(&text) {
        assert_eq!(MatcherSet::parse(&matchers.to_string()), Ok(matchers));
    }
    if let Ok(ms) = duration::parse_ms(&text) {
        assert_eq!(duration::parse_ms(&duration::format_ms(ms)), Ok(ms));
    }
    if let Ok(config) = RoutingConfig::parse("a.yml", data) {
        assert!(config.describe(1_800_000_000_000).starts_with("Routes"));
    }
});
