//! The settings of copies.

use strobe_wire::settings::{
    SettingKey, Settings, SettingsError, duration_within, size_bytes, size_within,
};

/// How many copies there are, and what they may cost.
#[derive(Debug)]
pub struct CopySettings {
    /// For a cluster that this broker creates.
    pub(super) count: u32,
    pub(super) rack: String,
    pub(super) bytes_max: u64,
    pub(super) bytes_per_s: u64,
    pub(super) scrub_every_ms: u64,
}

impl CopySettings {
    /// Parses and checks the settings.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        Ok(Self {
            count: settings.parse("broker.copies", |text| {
                text.parse()
                    .ok()
                    .filter(|count| matches!(count, 1 | 2))
                    .ok_or_else(|| "expected 1 or 2".to_owned())
            })?,
            rack: settings.parse("broker.rack", |text| match text.len() {
                ..=RACK_BYTES_MAX => Ok(text.to_owned()),
                _ => Err(format!("expected at most {RACK_BYTES_MAX} bytes")),
            })?,
            bytes_max: Some(settings.parse("broker.copies_size_max", size_bytes)?)
                .filter(|bytes| *bytes > 0)
                .unwrap_or(u64::MAX),
            bytes_per_s: settings
                .parse("broker.copies_rate", |text| size_within(text, 1 << 20, u64::MAX))?,
            scrub_every_ms: settings.parse("broker.copies_scrub", |text| {
                duration_within(text, 1000, 365 * 86_400_000)
            })?,
        })
    }
}

/// The settings of copies.
pub const COPY_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.copies",
        flag: "copies",
        env: "STROBE_COPIES",
        default: "2",
        help: "Copies of all data, 1 or 2, in a cluster that this broker creates. Change it later with `strobe cluster copies`.",
    },
    SettingKey {
        name: "broker.rack",
        flag: "rack",
        env: "STROBE_RACK",
        default: "",
        help: "This broker's rack or zone. Its second copy goes to another one if possible.",
    },
    SettingKey {
        name: "broker.copies_size_max",
        flag: "copies-size-max",
        env: "STROBE_COPIES_SIZE_MAX",
        default: "0",
        help: "Limit on other brokers' copies on this disk; 0 for no limit. They always leave twice broker.free_min free.",
    },
    SettingKey {
        name: "broker.copies_rate",
        flag: "copies-rate",
        env: "STROBE_COPIES_RATE",
        default: "32MiB",
        help: "Bytes per second at which this broker's segments are copied and verified (1MiB or more).",
    },
    SettingKey {
        name: "broker.copies_scrub",
        flag: "copies-scrub",
        env: "STROBE_COPIES_SCRUB",
        default: "1d",
        help: "How often this broker's files and their copies are verified and repaired (1s to 365d).",
    },
];
const RACK_BYTES_MAX: usize = 64;
