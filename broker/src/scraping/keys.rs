//! The setting that turns scraping on.

use std::path::PathBuf;
use strobe_wire::settings::{SettingKey, Settings};

pub(crate) fn config_path(settings: &Settings) -> Option<PathBuf> {
    std::path::absolute(settings.text("broker.prometheus_config")).ok()
}

pub(crate) const SCRAPE_KEYS: &[SettingKey] = &[SettingKey {
    name: "broker.prometheus_config",
    flag: "prometheus-config",
    env: "STROBE_PROMETHEUS_CONFIG",
    default: "",
    help: "Path to a prometheus.yml with targets to scrape, rule files and Alertmanagers.",
}];
