//! `strobe-agent doctor`: what this agent finds on this host, what is denied, and what would change that.
//!
//! The checks use the agent's own configuration. They change nothing and only read the state directory, so
//! a running agent is not disturbed.

mod files;
mod finding;
mod host;
mod json;
#[cfg(feature = "logs")]
mod logs;
mod probe;
#[cfg(feature = "services")]
mod services;
mod state;

pub use finding::{DoctorFinding, FindingSeverity};
#[cfg(feature = "services")]
pub use services::access_logs;

use crate::config::AgentConfig;
use crate::costs::{self, CollectorCost};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::fmt::Write as _;
use std::sync::Arc;
use strobe_wire::foreign;
use strobe_wire::settings::SettingSource;

/// The result of all checks.
#[derive(Clone, PartialEq, Debug)]
pub struct DoctorReport {
    /// The findings, in the order in which they are printed.
    pub findings: Vec<DoctorFinding>,
    /// What each collector costs.
    pub costs: Vec<CollectorCost>,
}

/// Runs all checks. `reached` is the result of [`reach`](crate::run::reach()), if that was tried.
#[must_use]
pub fn examine(
    config: &AgentConfig,
    now: TickTime,
    clock: fn() -> u64,
    reached: Option<&Result<String, String>>,
) -> DoctorReport {
    let config = &config.with_installation_defaults();

    // Measuring runs the collectors, which also shows those that are idle or over their budget.
    let mut sampler = config.sampler(clock, Arc::new(SchemaTableState::new()));
    let costs = costs::measure(&mut sampler, &config.choice, now);

    let mut findings = host::visibility(config);
    let stuck: Vec<&str> = sampler.stuck().collect();
    findings.extend(stuck.iter().map(|name| {
        DoctorFinding::new("collector", *name, "stuck: a read has not returned for 5 s")
            .less("look for a hung driver, device or remote file system in dmesg; the other collectors go on")
    }));

    // The checks below read the collectors' files themselves, and must not hang in the same place.
    findings.extend(files::look(config, &stuck));
    #[cfg(not(feature = "small"))]
    if !stuck.contains(&"container") {
        findings.extend(files::container_names(config));
    }
    #[cfg(not(feature = "small"))]
    findings.extend(files::kernel_probes(config));
    findings.extend(idle(&costs, &stuck));
    findings.extend(sampler.refused().map(|(name, columns)| {
        let found =
            format!("{columns} series or series components exceed the budget and are dropped");
        DoctorFinding::new("collector", name, found)
            .less("the per-host budgets are listed in docs/reference/collectors.md")
    }));
    findings.extend(probe::check(config));
    findings.extend(host::pressure(config));
    findings.extend(host::memory(config));
    findings.extend(host::clock(config));
    findings.extend(state::check(config, now));
    #[cfg(feature = "logs")]
    findings.extend(logs::check(config));
    #[cfg(feature = "services")]
    findings.extend(services::check(config, now));
    findings.push(broker(config, reached));
    findings.extend(settings(config));

    DoctorReport { findings, costs }
}

impl DoctorReport {
    /// Returns the highest severity of all findings.
    #[must_use]
    pub fn worst(&self) -> FindingSeverity {
        self.findings.iter().map(|finding| finding.state).max().unwrap_or(FindingSeverity::Good)
    }

    /// Formats the report for people.
    #[must_use]
    pub fn text(&self) -> String {
        let mut out = String::new();
        for DoctorFinding { state, area, name, found, advice } in &self.findings {
            // Names of mounts and files are untrusted and may contain control characters.
            let (name, found) = (foreign::line(name), foreign::line(found));
            let _ = writeln!(out, "{:<4} {area:<9} {name:<28} {found}", state.word());
            if let Some(advice) = advice {
                let _ = writeln!(out, "{:<14} -> {}", "", foreign::line(advice));
            }
        }

        let _ =
            writeln!(out, "\n{:<20} {:>8} {:>10} {:>10}", "collector", "interval", "us", "us/s");
        let mut sum = 0.0;
        for cost in &self.costs {
            if let (Some(reading_us), Some(second_us)) = (cost.reading_us, cost.second_us()) {
                sum += second_us;
                let (name, every) = (cost.name, cost.interval());
                let _ = writeln!(out, "{name:<20} {every:>8} {reading_us:>10.1} {second_us:>10.2}");
            }
        }

        let _ = writeln!(out, "{:<20} {:>8} {:>10} {sum:>10.2}", "all", "", "");
        let off = self.costs.iter().filter(|cost| cost.reading_us.is_none()).map(|cost| cost.name);
        let _ = writeln!(out, "off: {}", off.collect::<Vec<_>>().join(" "));
        out
    }

    /// Formats the report as JSON.
    #[must_use]
    pub fn json(&self) -> String {
        json::report(self)
    }
}

/// Lists the enabled collectors that find nothing to read. Missing files get findings of their own.
fn idle(costs: &[CollectorCost], stuck: &[&str]) -> Option<DoctorFinding> {
    let idle = costs.iter().filter(|cost| cost.reading_us.is_some() && !cost.success);
    let names: Vec<&str> =
        idle.map(|cost| cost.name).filter(|name| !stuck.contains(name)).collect();
    (!names.is_empty())
        .then(|| DoctorFinding::new("collector", "nothing here for", names.join(" ")))
}

/// Lists the keys that have been set, each with where it was set.
fn settings(config: &AgentConfig) -> impl Iterator<Item = DoctorFinding> {
    let settings = &config.settings;
    let keys = settings.names().filter(|key| key.starts_with("agent."));
    let set = keys.filter(|key| *settings.source(key) != SettingSource::Default);
    set.map(|key| {
        let found = format!("{} ({})", settings.shown(key), settings.origin(key));
        DoctorFinding::new("config", key, found)
    })
}

fn broker(config: &AgentConfig, reached: Option<&Result<String, String>>) -> DoctorFinding {
    let Some(address) = &config.broker else {
        return DoctorFinding::new("broker", "none", "no data is sent")
            .less("set one with --broker HOST:PORT");
    };
    match reached {
        Some(Ok(found)) => DoctorFinding::new("broker", address, found),
        Some(Err(why)) => DoctorFinding::new("broker", address, why).bad(
            "check that the broker is running and that its UDP port is reachable from this host",
        ),
        None => DoctorFinding::new("broker", address, "not checked"),
    }
}

#[cfg(test)]
mod tests;
