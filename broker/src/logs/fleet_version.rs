//! The version of the fleet's configuration that logs follow at this broker.
//!
//! A member of a cluster puts no version in force until a quorum has confirmed its state. Logs cannot wait for that,
//! nor use the broker's own settings meanwhile: those may lack a redaction, or have a shorter retention. So they start
//! from the version that this broker has stored.

use crate::cluster::run::PlaneHandle;
use crate::parts::BrokerParts;
use crate::settings::desired::{DesiredConfig, VersionText};
use crate::settings::live::LiveSettings;
use std::sync::{Arc, OnceLock};

/// Finds the current version.
#[derive(Debug)]
pub(crate) struct FleetVersionSource {
    settings: LiveSettings,
    plane: Arc<PlaneHandle>,
    stored: OnceLock<Arc<DesiredConfig>>,
}

/// A version, as it applies to this broker.
#[derive(Clone, Debug)]
pub(crate) struct FleetVersion {
    desired: Arc<DesiredConfig>,
    me: u64,
}

impl FleetVersionSource {
    pub(crate) fn new(parts: &BrokerParts) -> Self {
        let settings = parts.settings.clone();
        Self { settings, plane: Arc::clone(&parts.plane), stored: OnceLock::new() }
    }

    /// Returns `None` only while the broker starts.
    pub(crate) fn current(&self) -> Option<FleetVersion> {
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
    pub(crate) fn is_rejected(&self, number: u64) -> bool {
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
    pub(crate) fn text(&self) -> &VersionText {
        self.desired.version_for_broker(self.me)
    }

    /// Numbers would not do for this: a broker that joins a cluster takes on that cluster's versions.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.desired, &other.desired)
    }
}
