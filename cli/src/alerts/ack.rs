//! `strobe ack`: says who looks after an alert, or takes that back.

use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, alert_count, author};
use crate::error::CliError;
use strobe_broker::answers::{AckCount, UnackCount};

/// `strobe ack`.
#[derive(Debug, clap::Args)]
pub(crate) struct AckArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Alert IDs from `strobe alerts`, or an alert name and labels, such as HostLost instance=web1.
    #[arg(value_name = "ALERT", required = true)]
    alerts: Vec<String>,
    /// A comment, such as what you are doing about the alert.
    #[arg(long, short, value_name = "TEXT")]
    comment: Option<String>,
    /// Duration of the acknowledgement, such as 4h. By default it lasts until the alert resolves.
    #[arg(long = "for", value_name = "DURATION")]
    duration: Option<String>,
    /// Send a reminder if the alert is still firing after this long.
    #[arg(long, value_name = "DURATION")]
    remind: Option<String>,
    /// Who is handling the alert. Defaults to your user name.
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
    /// Remove the acknowledgement.
    #[arg(long, conflicts_with_all = ["comment", "duration", "remind"])]
    undo: bool,
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(args: &AckArgs) -> Result<String, CliError> {
    let is_id =
        |word: &String| word.len() == 16 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let (ids, matchers): (Vec<_>, Vec<_>) = args.alerts.iter().cloned().partition(is_id);

    let request = BrokerRequest::to(if args.undo { "alerts/unack" } else { "alerts/ack" })
        .with("fingerprint", ids)
        .with_matchers(&matchers)
        .with("by", author(args.by.as_deref()))
        .with("comment", &args.comment)
        .with("duration", &args.duration)
        .with("remind", &args.remind);
    if args.undo {
        let UnackCount { unacknowledged, warning } = request.post(&args.to)?;
        super::print_warning(warning.as_deref());
        return Ok(format!("Removed the acknowledgement of {}.", alert_count(unacknowledged)));
    }

    let AckCount { acknowledged, warning } = request.post(&args.to)?;
    super::print_warning(warning.as_deref());
    Ok(format!("Acknowledged {}.", alert_count(acknowledged)))
}
