//! The settings for PromQL, OpenTelemetry's metrics and Graphite.

use std::net::SocketAddr;
use strobe_promql::{LabelScope, PromQlVersion};
use strobe_wire::settings::{SettingKey, SettingSource, Settings, SettingsError};

/// The settings of PromQL and of the push protocols.
#[derive(Debug)]
pub struct MetricSettings {
    pub prometheus: PromQlVersion,
    pub promql: PromQlVersion,
    pub(super) promoted_attributes: Vec<String>,
    pub(super) graphite: Option<SocketAddr>,
    pub(super) graphite_scope: LabelScope,
}

impl MetricSettings {
    /// Parses and checks the settings.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let names = settings
            .text("broker.otlp_promote")
            .split([',', '\n'])
            .map(str::trim)
            .filter(|it| !it.is_empty());
        let prometheus = settings.parse("broker.prometheus_version", str::parse)?;
        let promql = match settings.source("broker.promql") {
            SettingSource::Default => prometheus,
            _ => settings.parse("broker.promql", str::parse)?,
        };
        Ok(Self {
            prometheus,
            promql,
            promoted_attributes: names.map(str::to_owned).collect(),
            graphite: settings.parse("broker.graphite", |text| {
                (!text.is_empty())
                    .then(|| text.parse())
                    .transpose()
                    .map_err(|_| "expected an address such as 127.0.0.1:2003".to_owned())
            })?,
            graphite_scope: settings.parse("broker.graphite_scope", |text| {
                LabelScope::from_stored(text).map_err(|why| why.to_string())
            })?,
        })
    }
}

/// The settings of PromQL and of the push protocols.
pub const METRIC_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.prometheus_version",
        flag: "prometheus-version",
        env: "STROBE_PROMETHEUS_VERSION",
        default: "2",
        help: "Major version of Prometheus that scraping follows, and by default PromQL: 2 or 3. Use the same on all brokers.",
    },
    SettingKey {
        name: "broker.promql",
        flag: "promql",
        env: "STROBE_PROMQL",
        default: "2",
        help: "Major version of Prometheus whose results queries and rules have: 2 or 3. By default broker.prometheus_version.",
    },
    SettingKey {
        name: "broker.otlp_promote",
        flag: "otlp-promote",
        env: "STROBE_OTLP_PROMOTE",
        default: "",
        help: "Comma-separated OpenTelemetry resource attributes that become labels of every series.",
    },
    SettingKey {
        name: "broker.graphite",
        flag: "graphite",
        env: "STROBE_GRAPHITE",
        default: "",
        help: "Address on which to accept Graphite plaintext over TCP and UDP. It has no authentication.",
    },
    SettingKey {
        name: "broker.graphite_scope",
        flag: "graphite-scope",
        env: "STROBE_GRAPHITE_SCOPE",
        default: "",
        help: "Label matchers that every series sent to the Graphite port must match.",
    },
];
