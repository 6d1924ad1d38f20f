//! The settings of log statistics. They take effect at a start.

use strobe_wire::settings::{Settings, SettingsError, duration_ms};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AnalysisSettings {
    /// The limit on the series of streams, and that on the series of patterns. 0 turns the analysis off.
    pub(crate) series_max: usize,
    /// For how long after a service's first line no pattern of it is new.
    pub(crate) learning_ms: u64,
}

impl AnalysisSettings {
    pub(crate) fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let parse_limit = |text: &str| {
            let limit = text.parse().ok().filter(|&limit| limit <= SERIES_LIMIT_MAX);
            limit.ok_or_else(|| format!("expected 0 to {SERIES_LIMIT_MAX}"))
        };
        Ok(Self {
            series_max: settings.parse("broker.logs.statistics_series_max", parse_limit)?,
            learning_ms: settings.parse("broker.logs.pattern_learning", duration_ms)?,
        })
    }

    pub(crate) fn is_on(self) -> bool {
        self.series_max > 0
    }
}

/// All series are written in one commit of the metric store.
const SERIES_LIMIT_MAX: usize = 100_000;
