//! `strobe alerts add-channel`, `remove-channel` and `export`: the channels that need no `alertmanager.yml`.

use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, warn_of_host_label};
use crate::error::CliError;
use crate::typed_values::parse_alternatives;
use serde_json::json;
use std::collections::BTreeMap;
use strobe_broker::answers::{ExportedChannels, SavedChannel};
use strobe_wire::{foreign, text_file};

#[derive(Debug, clap::Args)]
pub(super) struct NewChannelArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// A name of your choice.
    name: String,
    /// email, webhook, slack, discord, msteamsv2, mattermost, pagerduty, ntfy, telegram, pushover, opsgenie, rocketchat,
    /// webex, wechat, victorops, incidentio or sms.
    kind: String,
    /// Address and credentials, such as topic=alerts. KEY=@FILE reads the value from a file, and @@ stands for a leading @.
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Send only alerts that match, such as severity=critical or the name of a host. If repeated, all must match, but several
    /// values of one label mean any of them.
    #[arg(long, value_name = "MATCHER")]
    only: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(super) struct AddedChannelArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// The name under which it was added.
    name: String,
}

pub(super) fn add(args: &NewChannelArgs) -> Result<String, CliError> {
    let mut settings = BTreeMap::new();
    for setting in &args.settings {
        let (key, value) = setting
            .split_once('=')
            .ok_or_else(|| CliError::usage("write each setting as KEY=VALUE"))?;
        settings.insert(
            key,
            read_value(value).map_err(CliError::action(format!("read the file of {key}")))?,
        );
    }

    let mut words = args.only.iter().flat_map(|filter| filter.split(',')).map(str::trim);
    if let Some(word) = words.find(|word| ["critical", "warning", "info"].contains(word)) {
        return Err(CliError::usage(format!(
            "a bare word is a host; for the severity, write severity={word}"
        )));
    }
    warn_of_host_label(&args.only);
    let body = json!({ "name": args.name, "kind": args.kind, "settings": settings, "filter": parse_alternatives(&args.only)? });
    let answer: SavedChannel = BrokerRequest::to("channels/add").post_json(&args.to, &body)?;
    for warning in answer.warnings {
        crate::output::complain(&format!("warning: {warning}"));
    }
    Ok(format!("Added {0}. Try it with `strobe alerts test {0}`.", args.name))
}

pub(super) fn remove(args: &AddedChannelArgs) -> Result<String, CliError> {
    BrokerRequest::to("channels/remove")
        .post_json::<serde::de::IgnoredAny>(&args.to, &json!({ "name": args.name }))?;
    Ok(format!("Removed {}.", args.name))
}

pub(super) fn export(to: &BrokerTarget) -> Result<String, CliError> {
    let ExportedChannels { yaml } = BrokerRequest::to("channels/export").get(to)?;
    Ok(foreign::lines(yaml.trim_end()).into_owned())
}

fn read_value(value: &str) -> std::io::Result<String> {
    match value.strip_prefix('@') {
        Some(path) if !path.starts_with('@') => {
            let text = text_file::read(path.as_ref()).map_err(std::io::Error::other)?;
            Ok(text.trim().to_owned())
        }
        rest => Ok(rest.unwrap_or(value).to_owned()),
    }
}
