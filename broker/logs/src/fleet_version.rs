//! The version of the fleet's configuration that logs follow at this broker.
//!
//! A member of a cluster puts no version in force until a quorum has confirmed its state. Logs cannot wait for that,
//! nor use the broker's own settings meanwhile: those may lack a redaction, or have a shorter retention. So they start
//! from the version that this broker has stored.

use std::sync::{Arc, OnceLock};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::desired::{DesiredConfig, VersionText};
use strobe_broker_base::settings::live::LiveSettings;

/// Finds the current version.
#[derive(Debug)]
pub struct FleetVersionSource {
    settings: LiveSettings,
    plane: Arc<PlaneHandle>,
    stored: OnceLock<Arc<DesiredConfig>>,
}

/// A version, as it applies to this broker.
#[derive(Clone, Debug)]
pub struct FleetVersion {
    desired: Arc<DesiredConfig>,
    me: u64,
}

impl FleetVersionSource {
    /// Creates the source, which has read nothing yet.
    pub fn new(parts: &BrokerParts) -> Self {
        let settings = parts.settings.clone();
        Self { settings, plane: Arc::clone(&parts.plane), stored: OnceLock::new() }
    }

    /// Returns `None` only while the broker starts.
    pub fn current(&self) -> Option<FleetVersion> {
        let live = self.settings.lock();
        if live.desired.is_known() {
            return Some(FleetVersion { desired: Arc::clone(&live.desired), me: live.me });
        }
        drop(live);

        if self.stored.get().is_none() {
            let stored = self.plane.read(DesiredConfig::of).ok()?;
            self.stored.get_or_init(|| Arc::new(stored));
        }
        Some(FleetVersion { desired: Arc::clone(self.stored.get()?), me: 0 })
    }

    /// Returns whether this broker has rejected a version, for any of its settings.
    pub fn is_rejected(&self, number: u64) -> bool {
        number != 0 && self.settings.running().refused == number
    }

    /// Rejects a version, which fails its trial here and shows in `strobe config status`.
    pub(crate) fn reject(&self, number: u64, why: String) {
        log::error!("cannot apply fleet configuration version {number}: {why}");
        let mut live = self.settings.lock();
        live.running.refused = number;
        live.running.why = why;
    }
}

impl FleetVersion {
    /// Returns the text that this broker should run.
    pub fn text(&self) -> &VersionText {
        self.desired.version_for_broker(self.me)
    }

    /// Numbers would not do for this: a broker that joins a cluster takes on that cluster's versions.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.desired, &other.desired)
    }
}
