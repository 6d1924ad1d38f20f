//! Parses the settings `broker.logs.redis_*`.

use strobe_broker_base::settings::config::retention_ms;
use strobe_wire::settings::{Settings, SettingsError, size_within};

/// How much of the logs is kept in Redis.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogRedisSettings {
    /// The length of a service's stream; 0 turns the hot tier off.
    pub(super) recent_lines: usize,
    /// How long lines of the class `wal+redis` are kept; 0 gives all logs the class `wal`.
    pub(super) copy_retention_ms: i64,
    /// The size of all brokers' copies together.
    pub(super) copy_bytes_max: u64,
}

impl LogRedisSettings {
    pub(crate) fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let parse_lines = |text: &str| {
            let lines = text.parse().ok().filter(|&lines| lines <= RECENT_LINES_MAX);
            lines.ok_or_else(|| format!("expected 0 to {RECENT_LINES_MAX}"))
        };
        let parse_retention = |text: &str| match text {
            "0" => Ok(0),
            _ => retention_ms(text, 3_600_000),
        };
        let parse_size = |text: &str| size_within(text, 1 << 20, u64::MAX);

        Ok(Self {
            recent_lines: settings.parse("broker.logs.redis_lines", parse_lines)?,
            copy_retention_ms: settings.parse("broker.logs.redis_retention", parse_retention)?,
            copy_bytes_max: settings.parse("broker.logs.redis_size_max", parse_size)?,
        })
    }
}

const RECENT_LINES_MAX: usize = 100_000;
