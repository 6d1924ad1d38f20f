//! The limits on series, and their defaults.

use strobe_store::staged_series_bytes;
use strobe_wire::schema::Labels;
use strobe_wire::settings::{Settings, SettingsError};

/// One of the limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeriesLimit {
    Active,
    PerHour,
    KeyActive,
    KeyPerHour,
    RuleActive,
}

/// The value of each limit. No limit is `u64::MAX`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SeriesLimits([u64; SeriesLimit::ALL.len()]);

impl SeriesLimit {
    /// In the order of declaration.
    pub const ALL: [Self; 5] =
        [Self::Active, Self::PerHour, Self::KeyActive, Self::KeyPerHour, Self::RuleActive];

    /// Returns the name of the setting for this limit.
    pub fn setting(self) -> &'static str {
        match self {
            Self::Active => "broker.series_max",
            Self::PerHour => "broker.series_per_hour",
            Self::KeyActive => "broker.key_series_max",
            Self::KeyPerHour => "broker.key_series_per_hour",
            Self::RuleActive => "broker.rule_series_max",
        }
    }

    /// Says what is counted, to follow the limit's value.
    pub(super) fn unit(self) -> &'static str {
        match self {
            Self::Active => "active series",
            Self::PerHour => "new series per hour",
            Self::KeyActive => "active series for one key",
            Self::KeyPerHour => "new series per hour for one key",
            Self::RuleActive => "active series from rules",
        }
    }
}

impl SeriesLimits {
    /// Parses the settings. `auto` is derived from `memory_bytes`, or from the limit above it.
    pub fn of(settings: &Settings, memory_bytes: u64) -> Result<Self, SettingsError> {
        let parse = |limit: SeriesLimit, auto: u64| {
            settings.parse(limit.setting(), |text| match (text, text.parse()) {
                ("auto", _) => Ok(auto),
                (_, Ok(0)) => Ok(u64::MAX),
                (_, Ok(count)) => Ok(count),
                _ => Err("expected a number of series, 0 for no limit, or auto".to_owned()),
            })
        };

        // One key leaves a fifth to the others.
        let key_share = |all: u64| if all == u64::MAX { all } else { all - all / 5 };
        let fitting = (memory_bytes >> 20).saturating_mul(SERIES_PER_GIB) >> 10;

        // Every series may be replaced once an hour, as by a deployment that renames all pods.
        let active = parse(SeriesLimit::Active, fitting)?;
        let per_hour = parse(SeriesLimit::PerHour, active.saturating_mul(2))?;
        Ok(Self([
            active,
            per_hour,
            parse(SeriesLimit::KeyActive, key_share(active))?,
            parse(SeriesLimit::KeyPerHour, key_share(per_hour))?,
            parse(SeriesLimit::RuleActive, fitting / 4)?,
        ]))
    }

    /// Returns the value of one limit.
    pub fn value(&self, limit: SeriesLimit) -> u64 {
        self.0[limit as usize]
    }
}

/// Returns as how many series one with these labels counts.
pub(super) fn weight(labels: &Labels) -> u16 {
    u16::try_from(staged_series_bytes("", labels).div_ceil(SERIES_BYTES)).unwrap_or(u16::MAX)
}

/// A series of 12 labels, each with 35 bytes of text, takes this much. One of 3 short labels takes a third.
const SERIES_BYTES: usize = 4096;
/// At most 38 % of the memory. Rules, ended series, sources, samples and queries need the rest.
const SERIES_PER_GIB: u64 = 100_000;
