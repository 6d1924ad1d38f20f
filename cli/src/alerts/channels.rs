//! `strobe alerts channels`, `log`, `test` and `oncall`: who is told, and whether the messages arrive.

use crate::ask::BrokerTarget;
use crate::client::{
    BrokerRequest, ListingArgs, NOBODY_IS_TOLD, cell, items, labels_cell, partial_table, time_cell,
};
use crate::error::CliError;
use crate::output::table;
use serde_json::Value;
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
    let row = |channel: &Value| {
        let last = &channel["last"];
        let mut settings = ["id", "destination", "queued"].map(|key| cell(&channel[key]));
        settings[1].extend(
            items(&channel["filter"]).iter().map(|matcher| format!(", only {}", cell(matcher))),
        );
        [settings, [time_cell(&last["at_ms"]), cell(&last["status"]), cell(&last["answer"])]]
            .concat()
    };

    BrokerRequest::to("channels").list(args, |answer| {
        let rows: Vec<_> = items(&answer["channels"]).iter().map(row).collect();
        let mut lines = vec![match rows.is_empty() {
            true if answer["has_routing"] == false => NOBODY_IS_TOLD.to_owned(),
            true => "No receiver has a channel, so no notifications are sent.".to_owned(),
            false => {
                table(&["CHANNEL", "TO", "QUEUED", "LAST ATTEMPT", "STATUS", "RESPONSE"], &rows)
            }
        }];

        let why_not_sending = answer["why_not_sending"].as_str();
        lines.extend(why_not_sending.map(|why| format!("Warning: {}", foreign::line(why))));
        let unrouted = answer["unrouted_alerts"].as_u64().unwrap_or(0);
        if unrouted > 0 && !rows.is_empty() {
            lines
                .push(format!("Warning: firing alerts that match no channel's filter: {unrouted}"));
        }
        lines.join("\n")
    })
}

pub(super) fn log(args: &DeliveryLogArgs) -> Result<String, CliError> {
    let head = ["TIME", "CHANNEL", "GROUP", "FIRING", "RESOLVED", "ATTEMPT", "STATUS", "RESPONSE"];
    let row = |entry: &Value| {
        let mut row = vec![
            time_cell(&entry["at_ms"]),
            cell(&entry["channel"]),
            labels_cell(&entry["group_labels"], &[]),
        ];
        row.extend(
            ["firing", "resolved", "attempt", "status", "answer"].map(|key| cell(&entry[key])),
        );
        row
    };

    let request = BrokerRequest::to("channels/log")
        .with("channel", &args.channel)
        .with("limit", [args.limit]);
    request.list(&args.listing, |answer| {
        let rows: Vec<_> = items(&answer["entries"]).iter().map(row).collect();
        match answer["total"] == 0 {
            true => "The log is empty.".to_owned(),
            false => partial_table(&head, &rows, &answer["total"]),
        }
    })
}

pub(super) fn test(args: &ChannelTestArgs) -> Result<String, CliError> {
    let outcome =
        BrokerRequest::to("channels/test").with("channel", [&args.channel]).post(&args.to)?;

    // The answer is another server's text, which must not steer the terminal.
    let answer = foreign::line(&cell(&outcome["answer"])).into_owned();
    match outcome["status"].as_str() {
        Some("delivered") => Ok(format!("The test message was delivered: {answer}")),
        Some("unanswered") => Err(CliError::Unsuccessful(format!(
            "the test message was sent, but delivery is unconfirmed: {answer}"
        ))),
        _ => Err(CliError::Unsuccessful(format!("the test message was not delivered: {answer}"))),
    }
}

pub(super) fn on_call(args: &ListingArgs) -> Result<String, CliError> {
    let row = |rota: &Value| {
        vec![
            cell(&rota["name"]),
            cell(&rota["receiver"]),
            time_cell(&rota["until_ms"]),
            cell(&rota["next"]),
        ]
    };

    BrokerRequest::to("oncall").list(args, |answer| {
        let rows: Vec<_> = items(&answer["rotas"]).iter().map(row).collect();
        match rows.is_empty() {
            true => "No rota is configured.".to_owned(),
            false => table(&["ROTA", "ON CALL", "UNTIL", "NEXT"], &rows),
        }
    })
}
