//! Looks up the hosts that a rule is about.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::{cell, items, parse_answer};
use crate::error::CliError;
use crate::output::complain;
use serde_json::json;

/// Returns the hosts for which an expression has a series now.
pub(super) fn hosts_with(to: &BrokerTarget, promql: &str) -> Result<Vec<String>, CliError> {
    let query = format!("query={}", percent_encode(&format!("group by (instance) ({promql})")));
    let answer: serde_json::Value = parse_answer(&call(to, "GET", "/api/v1/query", &query)?)?;
    Ok(items(&answer["data"]["result"])
        .iter()
        .map(|series| cell(&series["metric"]["instance"]))
        .collect())
}

/// Such a name is probably mistyped, but may be that of a host that is still to come.
pub(super) fn warn_of_unknown_hosts(
    to: &BrokerTarget,
    hosts: impl Iterator<Item: AsRef<str>>,
) -> Result<(), CliError> {
    for host in hosts.map(|host| json!(host.as_ref())) {
        if hosts_with(to, &format!("{{instance={host}}}"))?.is_empty() {
            complain(&format!(
                "warning: no host named {host} has recent samples; see `strobe hosts`"
            ));
        }
    }
    Ok(())
}
