//! `strobe alerts channels`, `log`, `test` and `oncall`: who is told, and whether the messages arrive.

use crate::ask::BrokerTarget;
use crate::client::{
    BrokerRequest, ListingArgs, NOBODY_IS_TOLD, labels_cell, partial_table, time_cell, word,
};
use crate::error::CliError;
use crate::output::table;
use strobe_broker::answers::{
    ChannelList, ChannelTestResult, DeliveryLog, ListedChannel, ListedDelivery, ListedRota,
    OnCallList,
};
use strobe_rules::notification::DeliveryStatus;
use strobe_wire::foreign;

#[derive(Debug, clap::Args)]
pub(super) struct DeliveryLogArgs {
    #[command(flatten)]
    listing: ListingArgs,
    /// Show only this channel, such as ops/email/0.
    channel: Option<String>,
    /// Maximum number of attempts to list.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    limit: usize,
}

#[derive(Debug, clap::Args)]
pub(super) struct ChannelTestArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// The channel, such as ops/email/0, or a receiver with a single channel.
    channel: String,
}

pub(super) fn list(args: &ListingArgs) -> Result<String, CliError> {
    let row = |channel: &ListedChannel| {
        let mut destination = channel.destination.clone();
        destination.extend(channel.filter.iter().map(|matcher| format!(", only {matcher}")));
        let last = channel
            .last
            .as_ref()
            .map(|last| [time_cell(last.at_ms), word(&last.status), last.answer.clone()]);
        [[channel.id.clone(), destination, channel.queued.to_string()], last.unwrap_or_default()]
            .concat()
    };

    BrokerRequest::to("channels").list(args, |answer: &ChannelList| {
        let rows: Vec<_> = answer.channels.iter().map(row).collect();
        let mut lines = vec![match rows.is_empty() {
            true if !answer.has_routing => NOBODY_IS_TOLD.to_owned(),
            true => "No receiver has a channel, so no notifications are sent.".to_owned(),
            false => {
                table(&["CHANNEL", "TO", "QUEUED", "LAST ATTEMPT", "STATUS", "RESPONSE"], &rows)
            }
        }];

        let why_not_sending = answer.why_not_sending.as_deref();
        lines.extend(why_not_sending.map(|why| format!("Warning: {}", foreign::line(why))));
        let unrouted = answer.unrouted_alerts;
        if unrouted > 0 && !rows.is_empty() {
            lines
                .push(format!("Warning: firing alerts that match no channel's filter: {unrouted}"));
            for alert in &answer.unrouted {
                let labels = strobe_rules::labels::LabelSet(alert.labels.clone());
                lines.push(format!("  {}", foreign::line(&labels.to_string())));
            }
        }
        lines.join("\n")
    })
}

pub(super) fn log(args: &DeliveryLogArgs) -> Result<String, CliError> {
    let head = ["TIME", "CHANNEL", "GROUP", "FIRING", "RESOLVED", "ATTEMPT", "STATUS", "RESPONSE"];
    let row = |entry: &ListedDelivery| {
        vec![
            time_cell(entry.at_ms),
            entry.channel.clone(),
            labels_cell(&entry.group_labels, &[]),
            entry.firing.to_string(),
            entry.resolved.to_string(),
            entry.attempt.to_string(),
            word(&entry.status),
            entry.answer.clone(),
        ]
    };

    let request = BrokerRequest::to("channels/log")
        .with("channel", &args.channel)
        .with("limit", [args.limit]);
    request.list(&args.listing, |answer: &DeliveryLog| {
        let rows: Vec<_> = answer.entries.iter().map(row).collect();
        match answer.total == 0 {
            true => "The log is empty.".to_owned(),
            false => partial_table(&head, &rows, answer.total),
        }
    })
}

pub(super) fn test(args: &ChannelTestArgs) -> Result<String, CliError> {
    let outcome: ChannelTestResult =
        BrokerRequest::to("channels/test").with("channel", [&args.channel]).post(&args.to)?;

    // The answer is another server's text, which must not steer the terminal.
    let answer = foreign::line(&outcome.answer).into_owned();
    match outcome.status {
        DeliveryStatus::Delivered => Ok(format!("The test message was delivered: {answer}")),
        DeliveryStatus::Unanswered => Err(CliError::Unsuccessful(format!(
            "the test message was sent, but delivery is unconfirmed: {answer}"
        ))),
        _ => Err(CliError::Unsuccessful(format!("the test message was not delivered: {answer}"))),
    }
}

pub(super) fn on_call(args: &ListingArgs) -> Result<String, CliError> {
    let row = |rota: &ListedRota| {
        vec![
            rota.name.clone(),
            rota.receiver.clone(),
            time_cell(rota.until_ms),
            rota.next.clone().unwrap_or_default(),
        ]
    };

    BrokerRequest::to("oncall").list(args, |answer: &OnCallList| {
        let rows: Vec<_> = answer.rotas.iter().map(row).collect();
        match rows.is_empty() {
            true => "No rota is configured.".to_owned(),
            false => table(&["ROTA", "ON CALL", "UNTIL", "NEXT"], &rows),
        }
    })
}
