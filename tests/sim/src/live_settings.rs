//! A broker's live settings: the real state machine that applies a version, and the checks on it.

use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Instant;
use strobe_broker::BrokerConfig;
use strobe_broker::cluster::{DesiredConfig, PlaneCommand};
use strobe_broker::config::{HotSettings, KEYS};
use strobe_broker::live_settings::{LiveSettings, SettingsApplier, merge_settings, retune};
use strobe_broker::remote_config::RunningConfig;
use strobe_store::{Store, StoreConfig};
use strobe_wire::fleet_config::FleetConfig;
use strobe_wire::settings::Settings;

/// The settings of one life of a broker.
pub(crate) struct SimSettings {
    config: BrokerConfig,
    store: Store,
    live: LiveSettings,
    applier: SettingsApplier,
    /// Whether the bug is planted that leaves one of the limits unchanged.
    pub(crate) applies_partly: bool,
    /// The version that was checked last.
    checked_version: u64,
}

impl SimSettings {
    pub(crate) fn new(store: &Store, me: u64, agreed: SyncSender<PlaneCommand>) -> Self {
        let settings = ["--dir".to_owned(), "/nowhere".to_owned()];
        let settings =
            Settings::from_sources(KEYS, None, &|_| None, &settings).expect("good settings");
        let config = strobe_broker::config::parse(&settings, None, false).expect("good settings");

        let live = LiveSettings::new(&config);
        let mut applier = SettingsApplier::new(&config, store, &live);
        applier.set_agreed(me, agreed);
        Self {
            config,
            store: store.clone(),
            live,
            applier,
            applies_partly: false,
            checked_version: 0,
        }
    }

    pub(crate) fn on_desired(&mut self, now: Instant, desired: &Arc<DesiredConfig>) {
        let before = self.live.hot();
        self.applier.on_desired(now, desired);
        if self.applies_partly {
            self.store.retune(|config| config.head_bytes_max = before.head_bytes_max);
        }
    }

    pub(crate) fn on_timeout(&mut self, now: Instant, storing: bool) {
        self.applier.on_timeout(now, storing);
    }

    pub(crate) fn running(&self) -> RunningConfig {
        self.live.running()
    }

    /// Returns the running version if it has changed since the last call.
    pub(crate) fn poll_new_version(&mut self) -> Option<u64> {
        let version = self.running().version;
        (std::mem::replace(&mut self.checked_version, version) != version).then_some(version)
    }

    /// Checks that both the live settings and the store have all values of the version `text`.
    pub(crate) fn check(&self, id: u64, text: &str) {
        let document = FleetConfig::read(text).expect("it was read before");
        let version = self.checked_version;
        let wanted = merge_settings(&self.config, version, &document.of_brokers());
        let hot = wanted.expect("nobody runs what nobody can").hot;
        assert_eq!(self.live.hot(), hot, "broker {id} runs half of version {version}");

        // Applying the version once more to a copy of the store's configuration must change nothing.
        let mut held = StoreConfig::at("/nowhere".into());
        self.store.retune(|config| held = config.clone());
        let mut whole = held.clone();
        retune(&mut whole, &hot);

        // Until a version sets something for brokers, the store keeps the limits drawn for this run.
        let own = hot == self.local();
        assert!(own || held == whole, "the store of broker {id} has half of version {version}");
    }

    fn local(&self) -> HotSettings {
        self.config.hot
    }
}
