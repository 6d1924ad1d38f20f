//! The keys that limit series.

use strobe_wire::settings::SettingKey;

/// The settings that limit series.
pub const SERIES_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.series_max",
        flag: "series-max",
        env: "STROBE_SERIES_MAX",
        default: "auto",
        help: "Maximum active remote-write series on this broker; new series beyond it are rejected. auto: \
             100000 per GiB of available memory; 0 for no limit.",
    },
    SettingKey {
        name: "broker.series_per_hour",
        flag: "series-per-hour",
        env: "STROBE_SERIES_PER_HOUR",
        default: "auto",
        help: "Maximum new remote-write series per hour. auto: twice broker.series_max; 0 for no limit.",
    },
    SettingKey {
        name: "broker.key_series_max",
        flag: "key-series-max",
        env: "STROBE_KEY_SERIES_MAX",
        default: "auto",
        help: "Maximum active series per API key or user. auto: 80 % of broker.series_max; 0 for no limit.",
    },
    SettingKey {
        name: "broker.key_series_per_hour",
        flag: "key-series-per-hour",
        env: "STROBE_KEY_SERIES_PER_HOUR",
        default: "auto",
        help: "Maximum new series per hour for one API key or user. auto: 80 % of broker.series_per_hour; 0 \
             for no limit.",
    },
    SettingKey {
        name: "broker.rule_series_max",
        flag: "rule-series-max",
        env: "STROBE_RULE_SERIES_MAX",
        default: "auto",
        help: "Maximum active series recorded by all rules together. auto: 25000 per GiB of available \
             memory; 0 for no limit.",
    },
];
