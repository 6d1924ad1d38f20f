//! Parses the settings of logs.

use super::analysis::settings::AnalysisSettings;
use super::query_service::LogQueryConfig;
use super::redis::settings::LogRedisSettings;
use strobe_broker_base::settings::config::retention_ms;
use strobe_log_store::{LogStoreConfig, RetentionRule};
use strobe_logql::LogQueryLimits;

use strobe_wire::settings::{Settings, SettingsError, duration_ms, size_bytes, size_within};

/// The settings of ingest, storage and queries.
#[derive(Clone, Debug)]
pub struct LogSettings {
    pub store: LogStoreConfig,
    pub(crate) label_values_max: usize,
    pub(crate) queries: LogQueryConfig,
    pub(crate) redis: LogRedisSettings,
    pub(crate) analysis: AnalysisSettings,
}

/// Logs stop at so many times `broker.free_min`, so that a log storm cannot take the space that metrics need.
pub const FREE_MIN_FACTOR: u64 = 2;

impl LogSettings {
    /// Parses and checks the settings.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let metrics_free_bytes = settings.parse("broker.free_min", size_bytes)?;
        let store = LogStoreConfig {
            retention_ms: settings.parse("broker.logs.retention", parse_retention)?,
            bytes_max: settings
                .parse("broker.logs.size_max", |text| size_within(text, 16 << 20, u64::MAX))?,
            free_bytes_min: metrics_free_bytes.saturating_mul(FREE_MIN_FACTOR),
            retention_rules: settings.parse_list("broker.logs.retention_rules", parse_rules)?,
            streams_max: settings.parse("broker.logs.streams_max", parse_count)?,
        };
        let label_values_max = settings.parse("broker.logs.label_values_max", parse_count)?;
        let analysis = AnalysisSettings::of(settings)?;
        let redis = LogRedisSettings::of(settings)?;
        Ok(Self { store, label_values_max, queries: query_config(settings)?, redis, analysis })
    }

    /// Returns the settings for a writer that nobody queries through.
    pub fn for_writing(store: LogStoreConfig, label_values_max: usize) -> Self {
        let queries = LogQueryConfig { time_ms_max: 0, limits: LogQueryLimits::usual() };
        Self {
            store,
            label_values_max,
            queries,
            redis: LogRedisSettings::default(),
            analysis: AnalysisSettings::default(),
        }
    }
}

fn query_config(settings: &Settings) -> Result<LogQueryConfig, SettingsError> {
    let parse_time = |text: &str| match duration_ms(text)? {
        ms @ 100..=600_000 => Ok(ms),
        _ => Err("expected 100ms to 10m".to_owned()),
    };
    let memory_max = settings
        .parse("broker.logs.query_memory_max", |text| size_within(text, 16 << 20, u64::MAX))?;
    Ok(LogQueryConfig {
        time_ms_max: settings.parse("broker.logs.query_time", parse_time)?,
        limits: LogQueryLimits {
            lines_max: settings.parse("broker.logs.query_lines_max", parse_count)?,
            series_max: settings.parse("broker.logs.query_series_max", parse_count)?,
            memory_max: usize::try_from(memory_max).unwrap_or(usize::MAX),
            ..LogQueryLimits::usual()
        },
    })
}

fn parse_retention(text: &str) -> Result<i64, String> {
    retention_ms(text, 3_600_000)
}

fn parse_count(text: &str) -> Result<usize, String> {
    text.parse().ok().filter(|&count| count > 0).ok_or_else(|| "expected 1 or more".to_owned())
}

fn parse_rules(text: &str) -> Result<Vec<RetentionRule>, String> {
    let mut rules = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        // A selector may have commas and braces of its own, so it ends at the first brace at which it parses.
        let mut last_error = EXPECTED_RULE.to_owned();
        let mut candidates =
            rest.match_indices('}').filter_map(|(at, _)| rest.split_at_checked(at + 1));
        let found = candidates.find_map(|(selector, after)| {
            let matchers = strobe_logql::syntax::parse_selector(selector);
            Some((matchers.map_err(|why| last_error = why.to_string()).ok()?, after))
        });
        let (matchers, after) = found.ok_or(last_error)?;

        let after = after.trim_start().strip_prefix('=').ok_or(EXPECTED_RULE)?;
        let (duration, later) = after.split_once(',').unwrap_or((after, ""));
        rules.push(RetentionRule { matchers, retention_ms: parse_retention(duration.trim())? });
        rest = later.trim_start();
    }
    Ok(rules)
}

const EXPECTED_RULE: &str = r#"expected SELECTOR=DURATION, such as {service_name="nginx"}=7d"#;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_may_have_commas_and_braces_in_their_selectors() {
        let rules = parse_rules(r#"{a="x}=1d,", b=~"y{1,2}"}=2h, {c="z"} = 1d"#).unwrap();
        let shapes: Vec<_> = rules.iter().map(|it| (it.matchers.len(), it.retention_ms)).collect();
        assert_eq!(shapes, [(2, 7_200_000), (1, 86_400_000)]);
    }

    #[test]
    fn a_malformed_rule_says_what_is_expected() {
        assert_eq!(parse_rules("7d").unwrap_err(), EXPECTED_RULE);
        assert_eq!(parse_rules(r#"{a="b"}"#).unwrap_err(), EXPECTED_RULE);
        assert_eq!(parse_rules(r#"{a="b"}=5m"#).unwrap_err(), "expected 1h or more");
        assert!(parse_rules("{a=b}=7d").unwrap_err().contains("parse error"));
    }
}
