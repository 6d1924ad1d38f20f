//! Lists the databases and web servers that the agent finds, with the command for each that it may not read.

use super::DoctorFinding;
use crate::config::AgentConfig;
use crate::inputs::RowOutbox;
use crate::sampler::TickTime;
use crate::services::{AccessProblem, ServiceMonitor};
use std::sync::Arc;

pub(super) fn check(config: &AgentConfig, now: TickTime) -> Vec<DoctorFinding> {
    let Some(mut monitor) = ServiceMonitor::of(config, &Arc::default()) else { return Vec::new() };
    monitor.round(now, &RowOutbox::default());

    let findings = monitor.summaries().map(|summary| match summary.problem {
        None if summary.is_well => DoctorFinding::new("service", summary.name, summary.state),
        None => DoctorFinding::new("service", summary.name, summary.state).less(
            "check the server, or name it under [agent.service]; see docs/metrics/services.md",
        ),
        Some(AccessProblem { reason, command }) => {
            DoctorFinding::new("service", summary.name, reason).less(command)
        }
    });
    findings.collect()
}

/// Returns the access logs of the host's web servers. It connects to nothing.
#[must_use]
pub fn access_logs(config: &AgentConfig) -> Vec<String> {
    ServiceMonitor::of(config, &Arc::default())
        .map(ServiceMonitor::find_access_logs)
        .unwrap_or_default()
}
