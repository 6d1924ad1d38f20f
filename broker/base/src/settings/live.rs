//! The settings that may change while a broker runs, as they are in force now.

use super::config::{BrokerConfig, HotSettings};
use super::desired::DesiredConfig;
use super::durability::{AUTO, Durability, DurabilityClasses, NO_REDIS, WAL_PEER};
use super::running::RunningConfig;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use strobe_promql::QueryLimits;
use strobe_store::StoreConfig;
use strobe_wire::fleet_config::{DURABILITY, DurabilityRule};
use strobe_wire::settings::{SettingSource, Settings};

/// The settings in force at this broker. Clones share them.
#[derive(Clone, Debug)]
pub struct LiveSettings {
    inner: Arc<Mutex<LiveSettingsState>>,
}

/// The settings that are in force, and what is derived from them.
#[derive(Debug)]
pub struct LiveSettingsState {
    pub running: RunningConfig,
    pub hot: HotSettings,
    /// See [`is_answer_limited`].
    pub is_answer_limited: bool,
    pub classes: Arc<DurabilityClasses>,
    pub desired: Arc<DesiredConfig>,
    pub me: u64,
}

impl LiveSettings {
    /// Starts with the broker's own settings.
    #[must_use]
    pub fn new(config: &BrokerConfig) -> Self {
        let running = RunningConfig { managed: true, proven: true, ..RunningConfig::default() };
        let classes = Arc::new(DurabilityClasses::all(config.hot.durability));
        let inner = LiveSettingsState {
            running,
            hot: config.hot,
            is_answer_limited: is_answer_limited(config, &[]),
            classes,
            desired: Arc::default(),
            me: 0,
        };
        Self { inner: Arc::new(Mutex::new(inner)) }
    }

    /// The limits that hold here.
    #[must_use]
    pub fn hot(&self) -> HotSettings {
        self.lock().hot
    }

    /// Returns the durability classes in force.
    pub fn classes(&self) -> Arc<DurabilityClasses> {
        Arc::clone(&self.lock().classes)
    }

    /// Which version this broker runs.
    #[must_use]
    pub fn running(&self) -> RunningConfig {
        self.lock().running.clone()
    }

    /// What hosts and brokers are to run.
    pub fn desired(&self) -> Arc<DesiredConfig> {
        Arc::clone(&self.lock().desired)
    }

    /// Returns this broker's id; 0 outside a cluster.
    pub fn me(&self) -> u64 {
        self.lock().me
    }

    /// Returns the broker's own settings, combined with those of the fleet's version that it runs.
    pub fn combined_with(&self, config: &BrokerConfig) -> Settings {
        let desired = self.desired().for_broker(self.me());
        // A version that this broker has refused is not in force here.
        match desired.filter(|desired| self.running().version == desired.version) {
            Some(it) => {
                config.settings.overlay_fleet(it.version, &it.values, &config.locked).settings
            }
            None => config.settings.clone(),
        }
    }

    /// What one query may use.
    pub fn limits(&self) -> QueryLimits {
        let hot = self.lock().hot;
        QueryLimits {
            time_ms_max: hot.query_ms_max,
            samples_max: hot.query_samples_max,
            series_max: hot.query_series_max,
            memory_max: hot.query_bytes_max,
            output_bytes_max: hot.query_answer_bytes_max,
            ..QueryLimits::usual()
        }
    }

    /// Returns whether `broker.query_answer` is set.
    pub fn is_answer_limited(&self) -> bool {
        self.lock().is_answer_limited
    }

    /// Locks the settings, to read or replace several together.
    pub fn lock(&self) -> MutexGuard<'_, LiveSettingsState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether `broker.query_answer` is set, locally or among a version's `values`.
pub fn is_answer_limited(config: &BrokerConfig, values: &[(String, String)]) -> bool {
    let settings = config.settings.overlay_fleet(0, values, &config.locked).settings;
    *settings.source("broker.query_answer") != SettingSource::Default
}

/// Builds the durability classes from the broker's own and the fleet's rules for particular hosts.
///
/// # Errors
/// A class is unknown, or needs a Redis and there is none.
pub fn durability_classes(
    config: &BrokerConfig,
    hot: &HotSettings,
    rules: &[DurabilityRule],
    has_redis: bool,
) -> Result<DurabilityClasses, String> {
    let mut classes = DurabilityClasses::all(hot.durability);

    // Locking the key also shuts out the fleet's rules for particular hosts.
    if !config.locked.iter().any(|lock| lock == "*" || lock == DURABILITY) {
        for rule in rules {
            if let whole @ (AUTO | WAL_PEER) = rule.durability.as_str() {
                return Err(format!(
                    "broker.durability = {whole:?} applies to all hosts: set it in [broker]"
                ));
            }
            classes.some.push((rule.scope.clone(), rule.durability.parse::<Durability>()?));
        }
    }

    if classes.any_is_copied() && !has_redis {
        return Err(NO_REDIS.to_owned());
    }
    Ok(classes)
}

/// Copies the retentions and size limits into a store's configuration.
pub fn retune(config: &mut StoreConfig, hot: &HotSettings) {
    config.raw_retention_ms = hot.raw_retention_ms;
    config.minute_retention_ms = hot.minute_retention_ms;
    config.hour_retention_ms = hot.hour_retention_ms;
    config.bytes_max = hot.bytes_max;
    config.free_bytes_min = hot.free_bytes_min;
    config.head_bytes_max = hot.head_bytes_max;
}

/// Returns whether raw samples may outlast `broker.retention`: nobody has set it, and no paid space would hold them.
pub fn is_retention_minimum(settings: &Settings) -> bool {
    *settings.source("broker.retention") == SettingSource::Default
        && settings.text("broker.archive").is_empty()
        && settings.text("broker.store") == "local"
}

/// Returns the configuration with which the store is opened.
pub fn store_config(config: &BrokerConfig) -> StoreConfig {
    let mut store = StoreConfig::at(config.dir.join("store"));
    retune(&mut store, &config.hot);
    store
}
