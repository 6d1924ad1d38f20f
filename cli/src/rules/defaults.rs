//! `strobe rules defaults`, `disable`, `enable`, `set` and `reset`: changes to the default rules.

use super::apply::post;
use super::hosts::warn_of_unknown_hosts;
use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, ListingArgs, cell, items};
use crate::error::CliError;
use crate::output::table;
use crate::typed_values::{listed_names, parse_threshold};
use serde_json::{Value, json};

#[derive(Debug, clap::Args)]
pub(crate) struct DefaultRuleArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// The rule, as shown by `strobe rules defaults`.
    name: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RuleSwitchArgs {
    #[command(flatten)]
    rule: DefaultRuleArgs,
    /// Only for this host. May be repeated.
    #[arg(long, value_parser = crate::typed_values::parse_name_list)]
    host: Option<Vec<String>>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RuleThresholdArgs {
    #[command(flatten)]
    rule: DefaultRuleArgs,
    /// The new threshold, in the unit that `strobe rules defaults` shows.
    #[arg(long, value_name = "NUMBER", value_parser = parse_threshold)]
    threshold: f64,
}

pub(super) fn list(args: &ListingArgs) -> Result<String, CliError> {
    let row = |rule: &Value| {
        let threshold = &rule["threshold"];
        let threshold = threshold["value"]
            .as_f64()
            .map(|value| format!("{value} {}", cell(&threshold["unit"])));
        vec![
            cell(&rule["name"]),
            state_of(rule),
            threshold.unwrap_or_default(),
            cell(&rule["meaning"]),
        ]
    };
    BrokerRequest::to("rules/defaults").list(args, |answer| {
        table(
            &["RULE", "STATE", "THRESHOLD", "MEANING"],
            &Vec::from_iter(items(&answer["rules"]).iter().map(row)),
        )
    })
}

pub(super) fn disable(args: &RuleSwitchArgs) -> Result<String, CliError> {
    let hosts = args.host.as_deref().map(listed_names);
    let text = adjust(&args.rule, json!({ "is_enabled": false, "hosts": hosts }))?;
    warn_of_unknown_hosts(&args.rule.to, hosts.iter().flatten())?;
    Ok(text)
}

pub(super) fn enable(args: &RuleSwitchArgs) -> Result<String, CliError> {
    let hosts = args.host.as_deref().map(listed_names);
    adjust(&args.rule, json!({ "is_enabled": true, "hosts": hosts }))
}

pub(super) fn set(args: &RuleThresholdArgs) -> Result<String, CliError> {
    adjust(&args.rule, json!({ "threshold": args.threshold }))
}

pub(super) fn reset(args: &DefaultRuleArgs) -> Result<String, CliError> {
    adjust(args, json!({ "reset": true }))
}

/// Marks a host as not always on, or takes that back.
pub(crate) fn set_always_on(
    to: &BrokerTarget,
    host: &str,
    is_always_on: bool,
) -> Result<String, CliError> {
    post(
        to,
        "adjust",
        &json!({ "name": "HostLost", "hosts": [host], "is_always_on": is_always_on }),
    )?;
    if is_always_on {
        return Ok(format!("{host} raises HostLost again when it is down."));
    }
    warn_of_unknown_hosts(to, std::iter::once(host))?;
    Ok(format!("{host} may be off without an alert. While it is on, all other rules apply."))
}

fn adjust(args: &DefaultRuleArgs, mut change: Value) -> Result<String, CliError> {
    change["name"] = json!(args.name);
    let rule = post(&args.to, "adjust", &change)?;
    let meaning = if rule["is_enabled"] == true {
        format!("\nIt reports: {}", cell(&rule["meaning"]))
    } else {
        String::new()
    };
    Ok(format!("{} is {}.{meaning}", args.name, state_of(&rule)))
}

fn state_of(rule: &Value) -> String {
    let names = |hosts: &[Value]| Vec::from_iter(hosts.iter().map(cell)).join(", ");
    let state = match items(&rule["except_hosts"]) {
        _ if rule["is_locked"] == true => return "off by the broker's settings".to_owned(),
        _ if rule["is_enabled"] == false => return "off".to_owned(),
        [] => "on".to_owned(),
        hosts => format!("on, except for {}", names(hosts)),
    };
    match items(&rule["not_always_on"]) {
        [] => state,
        hosts => format!("{state}; not always on: {}", names(hosts)),
    }
}
