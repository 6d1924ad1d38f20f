//! `strobe rules defaults`, `disable`, `enable`, `set` and `reset`: changes to the default rules.

use super::apply::post;
use super::hosts::warn_of_unknown_hosts;
use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, ListingArgs};
use crate::error::CliError;
use crate::output::table;
use crate::typed_values::{listed_names, parse_threshold};
use serde_json::{Value, json};
use strobe_broker::answers::{DefaultRuleList, ListedDefaultRule};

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
    let row = |rule: &ListedDefaultRule| {
        let threshold = rule
            .threshold
            .as_ref()
            .map(|threshold| format!("{} {}", threshold.value, threshold.unit));
        vec![
            rule.name.to_string(),
            state_of(rule),
            threshold.unwrap_or_default(),
            rule.meaning.clone(),
        ]
    };
    BrokerRequest::to("rules/defaults").list(args, |answer: &DefaultRuleList| {
        table(
            &["RULE", "STATE", "THRESHOLD", "MEANING"],
            &Vec::from_iter(answer.rules.iter().map(row)),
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
    post::<ListedDefaultRule>(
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
    let rule: ListedDefaultRule = post(&args.to, "adjust", &change)?;
    let meaning =
        if rule.is_enabled { format!("\nIt reports: {}", rule.meaning) } else { String::new() };
    Ok(format!("{} is {}.{meaning}", args.name, state_of(&rule)))
}

fn state_of(rule: &ListedDefaultRule) -> String {
    if rule.is_locked {
        return "off by the broker's settings".to_owned();
    }
    if !rule.is_enabled {
        return "off".to_owned();
    }

    let mut state = "on".to_owned();
    for (words, hosts) in
        [(", except for", &rule.except_hosts), ("; not always on:", &rule.not_always_on)]
    {
        if !hosts.is_empty() {
            state +=
                &format!("{words} {}", Vec::from_iter(hosts.iter().map(String::as_str)).join(", "));
        }
    }
    state
}
