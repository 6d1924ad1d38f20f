//! The settings for PromQL and OpenTelemetry's metrics.

use strobe_promql::PromQlVersion;
use strobe_wire::settings::{SettingKey, Settings, SettingsError};

#[derive(Debug)]
pub(crate) struct MetricSettings {
    pub(super) promql: PromQlVersion,
    pub(super) promoted_attributes: Vec<String>,
}

impl MetricSettings {
    pub(crate) fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let names = settings
            .text("broker.otlp_promote")
            .split([',', '\n'])
            .map(str::trim)
            .filter(|it| !it.is_empty());
        Ok(Self {
            promql: settings.parse("broker.promql", str::parse)?,
            promoted_attributes: names.map(str::to_owned).collect(),
        })
    }
}

pub(crate) const METRIC_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.promql",
        flag: "promql",
        env: "STROBE_PROMQL",
        default: "2",
        help: "Major version of Prometheus whose results queries and rules have: 2 or 3. Use the same on all brokers.",
    },
    SettingKey {
        name: "broker.otlp_promote",
        flag: "otlp-promote",
        env: "STROBE_OTLP_PROMOTE",
        default: "",
        help: "Comma-separated OpenTelemetry resource attributes that become labels of every series.",
    },
];
