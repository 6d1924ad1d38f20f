//! Formats the broker's list of hosts as the rows of a table.

use serde_json::Value;
use std::time::{SystemTime, UNIX_EPOCH};

/// Formats the rows of `strobe hosts`.
pub(crate) fn host_rows(hosts: &[Value]) -> Vec<Vec<String>> {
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
fn checks(host: &Value) -> String {
    let all = host.get("checks").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    let in_state = |state: &'static str| {
        all.iter().filter(move |one| one.get("state").and_then(Value::as_str) == Some(state))
    };

    // Checks that are down are named. The others are only counted.
    let down = in_state("down").filter_map(|one| one.get("check").and_then(Value::as_str));
    let down: Vec<String> = down.map(|check| format!("{check} down")).collect();
    let counted = [(in_state("up").count(), "up"), (in_state("failing").count(), "failing")];
    let counted = counted.iter().filter(|(count, _)| 0 < *count);

    let parts = counted.map(|(count, word)| format!("{count} {word}")).chain(down);
    let parts: Vec<String> = parts.collect();
    if parts.is_empty() { "-".to_owned() } else { parts.join(", ") }
}

/// Says which version of the fleet's configuration a host runs, and whether it should run another.
pub(crate) fn configuration(status: Option<&Value>) -> String {
    let Some(status) = status.filter(|status| status.is_object()) else { return "-".to_owned() };
    if status.get("managed").and_then(Value::as_bool) != Some(true) {
        return "unmanaged".to_owned();
    }

    let number = |key: &str| status.get(key).and_then(Value::as_u64).unwrap_or_default();
    let version = number("version");
    match (status.get("lags").and_then(Value::as_bool), number("refused")) {
        // The refusal of some earlier version does not explain why the host lags now.
        (Some(true), refused) if refused == number("wanted") => {
            format!("{version} (refuses {refused})")
        }
        (Some(true), _) => format!("{version} (lags {})", number("wanted")),
        _ if status.get("proven").and_then(Value::as_bool) == Some(false) => {
            format!("{version} (trying)")
        }
        _ => version.to_string(),
    }
}

/// Says how long a host's certificate is still valid.
fn certificate(host: &Value, now_s: u64) -> String {
    if host.get("revoked").and_then(Value::as_bool) == Some(true) {
        return "revoked".to_owned();
    }
    let Some(end_s) = host.get("certificate_expires_s").and_then(Value::as_u64) else {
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

fn row(host: &Value, now_s: u64) -> Vec<String> {
    let text = |key: &str| host.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
    let labels = host.get("labels").and_then(Value::as_object).map(|labels| {
        let pair = |(k, v): (&String, &Value)| format!("{k}={}", v.as_str().unwrap_or_default());
        labels.iter().map(pair).collect::<Vec<_>>().join(",")
    });
    let tags = host
        .get("tags")
        .and_then(Value::as_array)
        .map(|tags| tags.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(","));

    vec![
        text("instance"),
        // The API calls it `fresh`, and the dashboard "Up".
        text("state").replace("fresh", "up"),
        checks(host),
        text("group"),
        tags.unwrap_or_default(),
        text("version"),
        text("kernel"),
        configuration(host.get("configuration")),
        certificate(host, now_s),
        labels.unwrap_or_default(),
        text("id"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_a_row() {
        let mut host = serde_json::json!({
            "id": "07", "instance": "web1", "state": "late", "version": "0.1.0", "kernel": "6.18",
            "labels": {"site": "berlin"}, "certificate_expires_s": 2_600_000, "group": "web",
            "tags": ["eu", "new"], "checks": [
                { "check": "tcp:22", "state": "down" }, { "check": "tcp:80", "state": "up" }],
        });
        let printed = |host: &Value, now_s: u64| row(host, now_s).join("|");
        assert_eq!(
            printed(&host, 0),
            "web1|late|1 up, tcp:22 down|web|eu,new|0.1.0|6.18|-|30d|site=berlin|07"
        );
        let mut of = serde_json::json!({"managed": true, "version": 3, "proven": true});
        assert_eq!(configuration(Some(&of)), "3");
        (of["wanted"], of["lags"]) = (4.into(), true.into());
        assert_eq!(configuration(Some(&of)), "3 (lags 4)");
        of["refused"] = 4.into();
        assert_eq!(configuration(Some(&of)), "3 (refuses 4)");
        assert_eq!(configuration(Some(&serde_json::json!({"managed": false}))), "unmanaged");
        assert!(
            printed(&host, 2_599_000).contains("|17min|")
                && printed(&host, 1 << 40).contains("expired")
        );
        host["revoked"] = true.into();
        assert!(printed(&host, 0).contains("|revoked|"));
    }
}
