//! The setting that names dashboard files.

use strobe_wire::settings::SettingKey;

/// The settings of provisioned dashboards.
pub const DASHBOARD_KEYS: &[SettingKey] = &[SettingKey {
    name: FILES_KEY,
    flag: "dashboards",
    env: "STROBE_DASHBOARDS",
    default: "",
    help: "Comma-separated Grafana dashboard files to provision: paths, directories or glob patterns such as \
         /etc/strobe/dashboards/*.json.",
}];

pub(super) const FILES_KEY: &str = "broker.dashboards";
