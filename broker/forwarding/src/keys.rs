//! The settings of forwarding, and the file that one of them names.

use std::path::{Path, PathBuf};
use strobe_aggregator::config::{AggregatorConfig, SECTIONS};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_scraping::files::read;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, size_bytes};

/// Reads the file of `broker.aggregator_config`. Without one, the configuration is empty.
pub fn read_config(settings: &Settings) -> Result<AggregatorConfig, BrokerError> {
    let Some(path) = config_path(settings) else { return Ok(AggregatorConfig::default()) };
    let config = read_file(&path).map_err(BrokerError::Agreed)?;
    config.warnings.iter().for_each(|warning| log::warn!("{warning}"));
    Ok(config)
}

/// Returns whether a YAML file has a section of the aggregator's.
#[must_use]
pub fn is_aggregator_config(path: &Path) -> bool {
    let root = read(path).and_then(|bytes| strobe_config::yaml::parse("", &bytes));
    root.is_ok_and(|root| SECTIONS.iter().any(|key| root.field(key).is_some()))
}

/// Returns the warnings about the aggregator's file.
///
/// # Errors
/// A broker would not start with it.
pub fn check_aggregator_config(path: &Path) -> Result<Vec<String>, String> {
    Ok(read_file(path)?.warnings.iter().map(ToString::to_string).collect())
}

fn read_file(path: &Path) -> Result<AggregatorConfig, String> {
    read(path)
        .and_then(|bytes| AggregatorConfig::parse(&path.to_string_lossy(), &bytes))
        .map_err(|why| why.to_string())
}

pub(super) fn config_path(settings: &Settings) -> Option<PathBuf> {
    std::path::absolute(settings.text("broker.aggregator_config")).ok()
}

/// Returns how much WAL is kept for an output that is behind.
pub fn backlog_bytes_max(settings: &Settings) -> Result<u64, SettingsError> {
    settings.parse("broker.output_backlog_max", size_bytes)
}

/// The settings of outputs and aggregation.
pub const FORWARDING_KEYS: &[SettingKey] = &[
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
