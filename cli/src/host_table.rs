//! Formats the broker's list of hosts as the rows of a table.

use std::time::{SystemTime, UNIX_EPOCH};
use strobe_broker::answers::{AgentDetails, CheckState, HostConfigStatus, ListedMachine};

/// Formats the rows of `strobe hosts`.
pub(crate) fn host_rows(hosts: &[ListedMachine]) -> Vec<Vec<String>> {
    let now_s = now_s();
    hosts.iter().map(|host| row(host, now_s)).collect()
}

/// The column headings of those rows.
pub(crate) const HOSTS_HEAD: [&str; 11] = [
    "INSTANCE",
    "STATE",
    "CHECKS",
    "GROUP",
    "TAGS",
    "VERSION",
    "KERNEL",
    "CONFIG",
    "CERTIFICATE",
    "LABELS",
    "ID",
];

/// Summarises a host's checks, as in `2 up, tcp:22 down`.
fn checks(host: &ListedMachine) -> String {
    let in_state = |state| host.checks.iter().flatten().filter(move |check| check.state == state);

    // Checks that are down are named. The others are only counted.
    let down = in_state(CheckState::Down).map(|status| format!("{} down", status.check));
    let counted = [
        (in_state(CheckState::Up).count(), "up"),
        (in_state(CheckState::Failing).count(), "failing"),
    ];
    let counted = counted.iter().filter(|(count, _)| 0 < *count);

    let parts = counted.map(|(count, word)| format!("{count} {word}")).chain(down);
    let parts: Vec<String> = parts.collect();
    if parts.is_empty() { "-".to_owned() } else { parts.join(", ") }
}

/// Says which version of the fleet's configuration a host runs, and whether it should run another.
pub(crate) fn configuration(status: Option<&HostConfigStatus>) -> String {
    let Some(HostConfigStatus { running, wanted, lags }) = status else { return "-".to_owned() };
    let version = running.version;
    match wanted.filter(|_| *lags) {
        // The refusal of some earlier version does not explain why the host lags now.
        Some(wanted) if running.refused == wanted => format!("{version} (refuses {wanted})"),
        Some(wanted) => format!("{version} (lags {wanted})"),
        None if !running.proven => format!("{version} (trying)"),
        None => version.to_string(),
    }
}

/// Says how long a host's certificate is still valid.
fn certificate(agent: Option<&AgentDetails>, now_s: u64) -> String {
    if agent.is_some_and(|agent| agent.revoked) {
        return "revoked".to_owned();
    }
    let Some(end_s) = agent.and_then(|agent| agent.certificate_expires_s) else {
        return "-".to_owned();
    };

    match end_s.saturating_sub(now_s) {
        0 => "expired".to_owned(),
        // Rounded up, so that a valid certificate never shows `0min`.
        left_s if left_s < 3_600 => format!("{}min", left_s.div_ceil(60)),
        left_s if left_s < 172_800 => format!("{}h", left_s / 3_600),
        left_s => format!("{}d", left_s / 86_400),
    }
}

#[expect(clippy::disallowed_methods, reason = "the command is where time comes from")]
fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

fn row(host: &ListedMachine, now_s: u64) -> Vec<String> {
    let (agent, target) = (host.agent.as_ref(), host.target.as_ref());
    let labels = agent.iter().flat_map(|agent| &agent.labels);
    vec![
        host.instance.clone(),
        // The API calls it `fresh`, and the dashboard "Up".
        host.state.replace("fresh", "up"),
        checks(host),
        target.map(|target| target.group.clone()).unwrap_or_default(),
        target.map(|target| target.tags.join(",")).unwrap_or_default(),
        agent.map(|agent| agent.version.clone()).unwrap_or_default(),
        agent.map(|agent| agent.kernel.clone()).unwrap_or_default(),
        configuration(agent.and_then(|agent| agent.configuration.as_ref())),
        certificate(agent, now_s),
        Vec::from_iter(labels.map(|(name, value)| format!("{name}={value}"))).join(","),
        host.id.clone().unwrap_or_default(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker::remote_config::RunningConfig;

    #[test]
    fn a_host_is_a_row() {
        let mut host = serde_json::json!({
            "id": "07", "instance": "web1", "state": "late", "version": "0.1.0", "kernel": "6.18",
            "labels": {"site": "berlin"}, "certificate_expires_s": 2_600_000, "group": "web",
            "job": "node", "interval_ms": 1000, "last_seen_ms": 0, "revoked": false, "events": [],
            "source": "", "address": "", "note": "", "link": "", "tags": ["eu", "new"], "checks": [
                { "check": "tcp:22", "state": "down" }, { "check": "tcp:80", "state": "up" }],
        });
        let printed = |host: &serde_json::Value, now_s: u64| {
            row(&serde_json::from_value(host.clone()).unwrap(), now_s).join("|")
        };
        assert_eq!(
            printed(&host, 0),
            "web1|late|1 up, tcp:22 down|web|eu,new|0.1.0|6.18|-|30d|site=berlin|07"
        );
        let running = RunningConfig { version: 3, proven: true, ..RunningConfig::default() };
        let mut status = HostConfigStatus { running, wanted: None, lags: false };
        assert_eq!(configuration(Some(&status)), "3");
        (status.wanted, status.lags) = (Some(4), true);
        assert_eq!(configuration(Some(&status)), "3 (lags 4)");
        status.running.refused = 4;
        assert_eq!(configuration(Some(&status)), "3 (refuses 4)");
        assert!(
            printed(&host, 2_599_000).contains("|17min|")
                && printed(&host, 1 << 40).contains("expired")
        );
        host["revoked"] = true.into();
        assert!(printed(&host, 0).contains("|revoked|"));
    }
}
