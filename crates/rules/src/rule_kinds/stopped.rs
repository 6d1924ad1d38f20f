//! `stopped`: fires for each of some hosts on which a container, a systemd service or a process is not running, or a
//! port is not open.
//!
//! What has stopped leaves no series, so the hosts are named, and each counts as 0 while it has the collector. Thus the
//! alert lasts however long the outage does, has the host's labels, and is unknown while the host is lost.

use super::condition::{CompiledCondition, one_key_of, quote, text_list};
use crate::yaml::{FileProblem, YamlNode};

pub(super) fn compile(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("`stopped`", &["container", "service", "process", "port", "hosts"])?;
    let kind = one_key_of(node, &["container", "service", "process", "port"])?;
    let name = node.required(kind)?.text()?.trim();
    if name.is_empty() {
        return Err(node.problem(format!("`{kind}` needs a name")));
    }
    let hosts = Vec::from_iter(
        text_list(node.required("hosts")?)?
            .iter()
            .map(|host| regex::escape(host).replace("\\-", "-")),
    );
    let hosts = format!("instance=~{}", quote(&hosts.join("|")));

    if kind == "port" && !name.parse::<u16>().is_ok_and(|port| port > 0) {
        return Err(node.problem("`port` needs a number from 1 to 65535"));
    }

    // A collector that fails shows nothing running. That must not end the alert, nor leave the rule blind.
    let collector = if kind == "container" { "container" } else { "systemd" };
    let zero = format!(
        r#"0 * max without (collector) (node_scrape_collector_success{{collector="{collector}", {hosts}}})"#
    );
    let (zero, running) = if matches!(kind, "process" | "port") {
        let series = match kind {
            "process" => format!("strobe_service_processes{{service={}, {hosts}}}", quote(name)),
            _ => format!("strobe_service_listener{{port={}, {hosts}}}", quote(name)),
        };
        let zero = format!("0 * max without (service) (strobe_service_processes{{{hosts}}})");
        (zero, format!("group by (instance) ({series})"))
    } else if kind == "container" {
        let running =
            format!("group by (instance) (container_last_seen{{name={}, {hosts}}})", quote(name));
        (zero, running)
    } else {
        let has_type = UNIT_TYPES.iter().any(|suffix| name.ends_with(suffix));
        let unit = quote(&format!("{name}{}", if has_type { "" } else { ".service" }));
        let running = format!(
            r#"max by (instance) (node_systemd_unit_state{{name={unit}, state="active", {hosts}}})"#
        );
        (format!("({zero} or 0 * max without (state) (node_systemd_units{{{hosts}}}))"), running)
    };
    Ok(CompiledCondition::new(format!(
        "({zero} + on (instance) group_left () {running} or {zero}) < 1"
    )))
}

/// Those of which the collector `systemd` names each unit.
const UNIT_TYPES: [&str; 6] = [".service", ".socket", ".timer", ".target", ".path", ".swap"];
