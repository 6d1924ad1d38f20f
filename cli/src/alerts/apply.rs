//! `strobe alerts apply|reload|resume`: change the routing and the rule files of a running broker.

use crate::ask::LocalBroker;
use crate::error::CliError;
use std::path::PathBuf;

/// `strobe alerts apply`.
#[derive(Debug, clap::Args)]
pub(super) struct RoutingApplyArgs {
    /// Path to an alertmanager.yml. The templates it references are uploaded too.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    broker: LocalBroker,
}

pub(super) fn apply(args: &RoutingApplyArgs) -> Result<String, CliError> {
    // The files are read here, since the broker's user may not be allowed to.
    let body = strobe_broker::routing_request_body(&args.file).map_err(CliError::library)?;
    args.broker.call_with_body("POST", "/api/strobe/v1/alerts/apply", "", &body)
}

pub(super) fn reload(broker: &LocalBroker) -> Result<String, CliError> {
    broker.call("POST", "/api/strobe/v1/alerts/reload", "")
}

pub(super) fn resume(broker: &LocalBroker) -> Result<String, CliError> {
    broker.call("POST", "/api/strobe/v1/alerts/resume", "")
}
