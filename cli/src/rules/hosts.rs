//! Looks up the hosts that a rule is about.

use crate::ask::BrokerTarget;
use crate::error::CliError;
use crate::output::complain;
use crate::query_answer::query_now;
use serde_json::json;

/// Returns the hosts for which an expression has a series now.
pub(super) fn hosts_with(to: &BrokerTarget, promql: &str) -> Result<Vec<String>, CliError> {
    let answer = query_now(to, &format!("group by (instance) ({promql})"))?;
    Ok(answer.data.series().iter().map(|series| series.label("instance").to_owned()).collect())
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
