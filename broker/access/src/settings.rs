//! The keys under `broker.auth`. They are read at the start.

use strobe_broker_base::http::account::AccountRole;
use strobe_broker_base::http::rate::RateLimit;
use strobe_wire::settings::{Settings, SettingsError, duration_within};

/// The parsed and checked settings of sessions and rate limits.
#[derive(Clone, Copy, Debug)]
pub struct AuthSettings {
    pub(crate) session_idle_ms: i64,
    pub(crate) session_max_ms: i64,
    pub(crate) key_rate: RateLimit,
    pub(crate) user_rate: RateLimit,
    pub(crate) address_rate: RateLimit,
    pub(crate) proxy_role: Option<AccountRole>,
}

impl AuthSettings {
    /// Parses and checks the settings.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        Ok(Self {
            session_idle_ms: settings.parse("broker.auth.session_idle", lifetime_ms)?,
            session_max_ms: settings.parse("broker.auth.session_max", lifetime_ms)?,
            key_rate: settings.parse(KEY_RATE_KEY, rate)?,
            user_rate: settings.parse(USER_RATE_KEY, rate)?,
            address_rate: settings.parse(ADDRESS_RATE_KEY, rate)?,
            proxy_role: settings.parse("broker.auth.proxy_role", |text| {
                (!text.is_empty()).then(|| text.parse()).transpose()
            })?,
        })
    }
}

fn lifetime_ms(text: &str) -> Result<i64, String> {
    // A token's times are whole seconds, so one of a single second could be over when it arrives.
    duration_within(text, 2_000, 365 * 86_400_000).map(u64::cast_signed)
}

fn rate(text: &str) -> Result<RateLimit, String> {
    match text.trim().parse() {
        Ok(rate @ 0..=RATE_MAX) => Ok(RateLimit::per_second(rate)),
        _ => Err(format!("expected requests per second, up to {RATE_MAX}, or 0 for no limit")),
    }
}

pub(crate) const KEY_RATE_KEY: &str = "broker.auth.key_rate";
pub(crate) const USER_RATE_KEY: &str = "broker.auth.user_rate";
pub(crate) const ADDRESS_RATE_KEY: &str = "broker.auth.address_rate";
const RATE_MAX: u64 = 1_000_000;
