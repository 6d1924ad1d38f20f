//! The configuration that hosts and brokers are meant to run, as a snapshot of the agreed state.

use strobe_cluster::AgreedState;
use strobe_cluster::kinds::versions::{self, ConfigVersion};
use strobe_wire::fleet_config::FleetConfig;
use strobe_wire::ids::HostId;
use strobe_wire::message::Hello;

/// The version in force, and the one on trial.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DesiredConfig {
    /// An empty version 0 until the first is applied.
    in_force: VersionText,
    trial: Option<(Canary, VersionText)>,
    /// The highest version number known here. A host that runs a later one knows more than this broker.
    pub newest: u64,
}

/// One version of the fleet's configuration, parsed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VersionText {
    /// The version's number.
    pub number: u64,
    /// `None` if a newer program wrote it and this one cannot parse it.
    pub document: Option<FleetConfig>,
}

/// The settings that a version gives to one host or broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VersionValues {
    /// The version's number.
    pub version: u64,
    /// Each key that it sets, with its value.
    pub values: Vec<(String, String)>,
}

/// A version that one host or broker runs on trial before all others get it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ConfigTrial {
    /// The version's number.
    pub version: u64,
    /// Who runs it.
    pub canary: Canary,
}

/// The host or broker that runs a version on trial.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Canary {
    /// A host.
    Host(HostId),
    /// A broker, by its id; 0 outside a cluster.
    Broker(u64),
}

impl DesiredConfig {
    /// Reads the versions in force and on trial from the agreed state.
    #[must_use]
    pub fn of(state: &AgreedState) -> Self {
        // Before the first version the document is empty rather than `None`, which would mean unreadable
        // and leave hosts with whatever they run.
        let in_force = versions::in_force(state);
        let in_force = in_force.map_or_else(
            || VersionText { number: 0, document: Some(FleetConfig::default()) },
            |version| VersionText::of(&version),
        );

        let trial = versions::on_trial(state)
            .and_then(|version| Some((version.canary.parse().ok()?, VersionText::of(&version))));
        let newest = versions::last(state).map_or(0, |version| version.number);
        Self { in_force, trial, newest }
    }

    /// Returns what a host is meant to run; `None` if that version cannot be parsed.
    pub fn for_host(&self, hello: &Hello) -> Option<VersionValues> {
        let text = self.version_for_host(HostId(hello.host));
        let document = text.document.as_ref()?;
        Some(VersionValues { version: text.number, values: document.of_host(hello) })
    }

    /// Returns the log pipelines that a host is meant to run, if there are any.
    pub fn pipelines_for_host(&self, host: HostId) -> Option<&str> {
        let document = self.version_for_host(host).document.as_ref()?;
        Some(document.pipelines()).filter(|text| !text.is_empty())
    }

    fn version_for_host(&self, host: HostId) -> &VersionText {
        match &self.trial {
            Some((Canary::Host(canary), text)) if *canary == host => text,
            _ => &self.in_force,
        }
    }

    /// Returns what a broker is meant to run; `None` if that version cannot be parsed.
    pub fn for_broker(&self, me: u64) -> Option<VersionValues> {
        let text = self.version_for_broker(me);
        Some(VersionValues { version: text.number, values: text.document.as_ref()?.of_brokers() })
    }

    /// Returns the whole document that a broker is meant to run, which includes hosts' durability classes.
    pub fn document_for_broker(&self, me: u64) -> Option<&FleetConfig> {
        self.version_for_broker(me).document.as_ref()
    }

    /// Returns false for the placeholder that stands until the control plane has reported.
    pub fn is_known(&self) -> bool {
        self.in_force != VersionText::default()
    }

    /// Returns the version that broker `me` should run, which is the trial's if it is the canary.
    pub fn version_for_broker(&self, me: u64) -> &VersionText {
        match &self.trial {
            Some((Canary::Broker(canary), text)) if *canary == me => text,
            _ => &self.in_force,
        }
    }

    /// Returns the trial that is under way, if any.
    pub fn current_trial(&self) -> Option<ConfigTrial> {
        self.trial
            .as_ref()
            .map(|(canary, text)| ConfigTrial { version: text.number, canary: *canary })
    }
}

impl VersionText {
    fn of(version: &ConfigVersion) -> Self {
        let read = FleetConfig::read(&version.text);
        if let Err(why) = &read {
            log::error!("cannot read fleet configuration version {}: {why}", version.number);
        }
        Self { number: version.number, document: read.ok() }
    }
}

impl std::fmt::Display for Canary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Host(host) => write!(f, "host:{host}"),
            Self::Broker(id) => write!(f, "broker:{id}"),
        }
    }
}

impl std::str::FromStr for Canary {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        match text.split_once(':') {
            Some(("host", id)) => Ok(Self::Host(id.parse().map_err(drop)?)),
            Some(("broker", id)) => Ok(Self::Broker(id.parse().map_err(drop)?)),
            _ => Err(()),
        }
    }
}
