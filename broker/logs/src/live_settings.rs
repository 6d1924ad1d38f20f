//! The retention and the limits of logs that are in force: the broker's own, overridden by the fleet's.

use super::fleet_version::{FleetVersion, FleetVersionSource};
use super::query_service::LogQueryService;
use super::settings::LogSettings;
use std::sync::{Arc, Mutex};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::LogStore;

/// Follows the fleet's configuration, and passes changes on to the store and to queries.
#[derive(Debug)]
pub struct LiveLogSettings {
    config: Arc<BrokerConfig>,
    versions: FleetVersionSource,
    store: LogStore,
    queries: LogQueryService,
    state: Mutex<AppliedLogSettings>,
}

#[derive(Debug)]
struct AppliedLogSettings {
    version: Option<FleetVersion>,
    settings: Arc<LogSettings>,
}

impl LiveLogSettings {
    pub(super) fn new(parts: &BrokerParts, own: LogSettings, queries: LogQueryService) -> Self {
        Self {
            config: Arc::clone(&parts.config),
            versions: FleetVersionSource::new(parts),
            store: parts.logs.clone(),
            queries,
            state: Mutex::new(AppliedLogSettings { version: None, settings: Arc::new(own) }),
        }
    }

    /// Returns the settings in force.
    pub fn current(&self) -> Arc<LogSettings> {
        self.refresh();
        Arc::clone(&lock(&self.state).settings)
    }

    /// Applies the fleet's current version. Returns false while that is unknown, when nothing may expire.
    pub fn refresh(&self) -> bool {
        // The version is read under the lock, so that an older one never follows a newer.
        let mut state = lock(&self.state);
        let Some(version) = self.versions.current() else { return false };
        let previous = state.version.replace(version.clone());
        let number = version.text().number;
        if previous.is_some_and(|it| it.is_same(&version) || self.versions.is_rejected(number)) {
            return true;
        }

        // A version with invalid values is rejected by the broker as a whole, and reported there.
        let Some(document) = &version.text().document else { return true };
        let BrokerConfig { settings: own, locked, .. } = &*self.config;
        let overlay = own.overlay_fleet(number, &document.of_brokers(), locked);
        if let Ok(settings) = LogSettings::of(&overlay.settings) {
            self.store.set_config(settings.store.clone());
            self.queries.set_config(settings.queries);
            state.settings = Arc::new(settings);
        }
        true
    }
}
