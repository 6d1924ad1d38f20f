//! Released functions, each in terms of the one that is to be used instead.

use crate::config::AgentConfig;
use crate::recorder::{BurstReason, BurstTrigger, FlightRecorder};
use crate::remote_config::{PushedVersion, RemoteConfig};
use crate::ring::RingReader;
use crate::sampler::SamplerConfig;
use crate::spool::{Spool, SpoolConfig, SpoolCounters};
use crate::uplink::Uplink;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Instant;
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::link::{LinkEvent, QuicLink};
use strobe_wire::message::{ControlMessage, HostQuestionKind};
use strobe_wire::settings::SettingsError;

impl AgentConfig {
    /// Returns the sampler's part of the configuration.
    #[deprecated = "use `sampler_config`"]
    #[must_use]
    pub fn trees(&self) -> SamplerConfig {
        self.sampler_config()
    }

    /// Returns the configuration overridden by the fleet's, and the keys that are locked against that.
    ///
    /// # Errors
    /// Returns the first invalid value.
    #[deprecated = "use `apply_fleet`"]
    pub fn with_fleet(
        &self,
        version: u64,
        values: &[(String, String)],
    ) -> Result<(Self, Vec<String>), SettingsError> {
        self.apply_fleet(version, values).map(|applied| (applied.config, applied.locked_keys))
    }
}

impl RemoteConfig {
    /// Starts from the saved version. Also returns the configuration to run.
    #[deprecated = "use `restore`"]
    #[must_use]
    pub fn new(own: AgentConfig, kept: PushedVersion) -> (Self, AgentConfig) {
        let restored = Self::restore(own, kept);
        (restored.remote_config, restored.config)
    }
}

impl Spool {
    /// Opens the spool for one boot of a host.
    #[deprecated = "use `open_for_boot`"]
    #[must_use]
    pub fn open(
        config: SpoolConfig,
        (host, boot): (HostId, BootId),
        counters: Arc<SpoolCounters>,
    ) -> Self {
        Self::open_for_boot(config, host, boot, counters)
    }

    /// Returns the first and last sequence number of this boot's frames.
    #[deprecated = "use `boot_range`"]
    #[must_use]
    pub fn mine(&self) -> Option<(u64, u64)> {
        self.boot_range().map(RangeInclusive::into_inner)
    }
}

impl Uplink {
    /// Handles an event of the link.
    #[deprecated = "use `handle_event`"]
    pub fn told(
        &mut self,
        now: Instant,
        event: &LinkEvent,
        link: &mut QuicLink,
        ring: &mut RingReader,
    ) {
        self.handle_event(now, event, link, ring);
    }

    /// Takes the id and kind of the broker's next question.
    #[deprecated = "use `next_question`"]
    pub fn asked(&mut self) -> Option<(u64, HostQuestionKind)> {
        self.next_question().map(|question| (question.id, question.kind))
    }

    /// Sets the configuration status that brokers are sent.
    #[deprecated = "use `set_config_status`"]
    pub fn stands(&mut self, standing: ControlMessage) {
        self.set_config_status(standing);
    }
}

impl BurstTrigger {
    /// Asks for a burst.
    #[deprecated = "use `fire`"]
    pub fn ring(&self, reason: BurstReason) {
        self.fire(reason);
    }
}

impl FlightRecorder {
    /// Sets whether the kernel watches `resource`.
    #[deprecated = "use `set_watched`"]
    pub fn is_watched(&mut self, resource: usize, watched: bool) {
        self.set_watched(resource, watched);
    }
}
