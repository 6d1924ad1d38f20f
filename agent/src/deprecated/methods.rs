//! Released names of methods, each of which calls the method by its present name.

use crate::recorder::FlightRecorder;
use crate::remote_config::RemoteConfig;
use crate::ring::RingReader;
use crate::sampler::Sampler;
use crate::spool::Spool;
use crate::uplink::Uplink;
use std::time::{Duration, Instant};
use strobe_wire::link::QuicLink;
use strobe_wire::message::Hello;

impl FlightRecorder {
    /// Calls [`Self::on_pressure`].
    #[deprecated = "use `on_pressure`"]
    pub fn pressed(&mut self, resource: usize) {
        self.on_pressure(resource);
    }
}

impl RemoteConfig {
    /// Calls [`Self::is_on_trial`].
    #[deprecated = "use `is_on_trial`"]
    pub fn is_proving(&self) -> bool {
        self.is_on_trial()
    }
}

impl Sampler {
    /// Calls [`Self::costs_ns`].
    #[deprecated = "use `costs_ns`"]
    pub fn spent(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.costs_ns()
    }
}

impl Spool {
    /// Calls [`Self::take_warning`].
    #[deprecated = "use `take_warning`"]
    pub fn complaint(&mut self) -> Option<String> {
        self.take_warning()
    }
}

impl Uplink {
    /// Calls [`Self::take_warning`].
    #[deprecated = "use `take_warning`"]
    pub fn complaint(&mut self) -> Option<String> {
        self.take_warning()
    }

    /// Calls [`Self::is_keeping_up`].
    #[deprecated = "use `is_keeping_up`"]
    pub fn is_calm(&self, now: Instant, late: Duration) -> bool {
        self.is_keeping_up(now, late)
    }

    /// Calls [`Self::set_hello`].
    #[deprecated = "use `set_hello`"]
    pub fn introduce(
        &mut self,
        now: Instant,
        hello: Hello,
        link: &mut QuicLink,
        ring: &mut RingReader,
    ) {
        self.set_hello(now, hello, link, ring);
    }
}
