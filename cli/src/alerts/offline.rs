//! `strobe alerts check|route`: what an `alertmanager.yml` means. Given a file, they need no broker.

use crate::ask::{LocalBroker, percent_encode};
use crate::error::CliError;
use crate::up::wall_ms;
use std::path::PathBuf;
use strobe_broker::read_routing;
use strobe_rules::matcher::parse_labels;

/// `strobe alerts check`.
#[derive(Debug, clap::Args)]
pub(super) struct RoutingCheckArgs {
    /// Path to an alertmanager.yml. The templates it references are checked too.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

/// `strobe alerts route`.
#[derive(Debug, clap::Args)]
pub(super) struct RouteLookupArgs {
    /// The alert's labels, such as alertname=HostLost severity=critical.
    #[arg(value_name = "LABEL=VALUE", required = true)]
    labels: Vec<String>,
    /// Use this alertmanager.yml instead of the running broker's.
    #[arg(long, alias = "alertmanager-config", value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    broker: LocalBroker,
}

pub(super) fn check(args: &RoutingCheckArgs) -> Result<String, CliError> {
    let config = read_routing(&args.file).map_err(CliError::library)?;
    for channel in config.channels.channels() {
        let named = |why| format!("{}: {}: {why}", args.file.display(), channel.id);
        channel.check_mail_addresses().map_err(named).map_err(CliError::library)?;
    }
    let mut text = format!("{}\n{} is valid.", config.describe(wall_ms()), args.file.display());

    // Warnings come last, where a long list of routes does not push them off the screen.
    let warnings = config.warnings.iter().map(ToString::to_string);
    for warning in warnings.chain(config.channels.template_warnings()) {
        text += &format!("\nwarning: {}", warning.replace(char::is_control, " "));
    }
    Ok(text)
}

pub(super) fn route(args: &RouteLookupArgs) -> Result<String, CliError> {
    let labels = parse_labels(&args.labels).map_err(CliError::library)?;
    if let Some(path) = &args.config {
        return Ok(read_routing(path)
            .map_err(CliError::library)?
            .explain(&labels, wall_ms())
            .trim_end()
            .to_owned());
    }

    let query =
        Vec::from_iter(args.labels.iter().map(|word| format!("label={}", percent_encode(word))));
    let answer = args.broker.call("GET", "/api/strobe/v1/alerts/route", &query.join("&"));
    answer
        .map_err(|why| format!("{why} (to use a file instead, add --config FILE)"))
        .map_err(CliError::library)
}
