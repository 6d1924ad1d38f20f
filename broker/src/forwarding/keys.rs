//! The settings of forwarding, and the file that one of them names.

use crate::scraping::files::read;
use crate::system::error::BrokerError;
use std::path::PathBuf;
use strobe_aggregator::config::AggregatorConfig;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, size_bytes};

pub(crate) fn read_config(settings: &Settings) -> Result<AggregatorConfig, BrokerError> {
    let Some(path) = config_path(settings) else { return Ok(AggregatorConfig::default()) };
    let config =
        read(&path).and_then(|bytes| AggregatorConfig::parse(&path.to_string_lossy(), &bytes));
    let config = config.map_err(|why| BrokerError::Agreed(why.to_string()))?;
    config.warnings.iter().for_each(|warning| log::warn!("{warning}"));
    Ok(config)
}

pub(super) fn config_path(settings: &Settings) -> Option<PathBuf> {
    std::path::absolute(settings.text("broker.aggregator_config")).ok()
}

pub(crate) fn backlog_bytes_max(settings: &Settings) -> Result<u64, SettingsError> {
    settings.parse("broker.output_backlog_max", size_bytes)
}

pub(crate) const FORWARDING_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.aggregator_config",
        flag: "aggregator-config",
        env: "STROBE_AGGREGATOR_CONFIG",
        default: "",
        help: "Path to a file with aggregations, InfluxDB outputs and plug-ins.",
    },
    SettingKey {
        name: "broker.output_backlog_max",
        flag: "output-backlog-max",
        env: "STROBE_OUTPUT_BACKLOG_MAX",
        default: "4GiB",
        help: "Disk space for samples that outputs have not sent yet. Beyond it, the oldest are skipped.",
    },
];
