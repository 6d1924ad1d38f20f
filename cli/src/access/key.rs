//! `strobe key`: the keys by which programs are let in.

use super::rights::{RightsArgs, describe, explain_scope};
use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, ListingArgs, time_cell, word};
use crate::error::CliError;
use crate::output::{complain, table};
use clap::builder::NonEmptyStringValueParser;
use strobe_broker::answers::{AccountSummary, CreatedKey, KeyList, ListedKey};

#[derive(Debug, clap::Subcommand)]
pub(crate) enum KeyCommand {
    /// Create an API key and print it. It cannot be shown again.
    Create {
        /// Name of the key, such as grafana.
        name: String,
        #[command(flatten)]
        rights: RightsArgs,
        /// Validity period, such as 90d. By default the key is valid until revoked.
        #[arg(long = "for", value_name = "DURATION", value_parser = NonEmptyStringValueParser::new())]
        lifetime: Option<String>,
        #[command(flatten)]
        to: BrokerTarget,
    },
    /// List API keys.
    List(ListingArgs),
    /// Revoke an API key immediately.
    Revoke {
        /// The key, as shown by `strobe key list`.
        name: String,
        #[command(flatten)]
        to: BrokerTarget,
    },
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(command: &KeyCommand) -> Result<String, CliError> {
    match command {
        KeyCommand::Create { name, rights, lifetime, to } => {
            let CreatedKey { key, secret } = BrokerRequest::to("keys/create")
                .with("name", [name])
                .with("role", [&rights.role])
                .with("only", &rights.only)
                .with("for", lifetime)
                .post(to)?;

            // Standard output gets only the key, so that it can go straight into a file or a variable.
            if let Some(key) = key {
                let (name, end) = (describe(&key.properties.account, false), expiry(&key));
                complain(&format!("created {name}; expires: {end}. The key is shown only once."));
            }
            explain_scope(rights.only.as_ref().filter(|_| rights.role != "writer"));
            Ok(secret)
        }
        KeyCommand::List(args) => BrokerRequest::to("keys").list(args, format_keys),
        KeyCommand::Revoke { name, to } => {
            BrokerRequest::to("keys/revoke").with("name", [name]).send(to)?;
            Ok(format!("Revoked {name}."))
        }
    }
}

fn format_keys(answer: &KeyList) -> String {
    let row = |key: &ListedKey| {
        let AccountSummary { name, role, only, created_ms, created_by } = &key.properties.account;
        vec![
            name.clone(),
            word(role),
            only.clone().unwrap_or_default(),
            expiry(key),
            time_cell(key.used_ms),
            time_cell(*created_ms),
            created_by.clone(),
        ]
    };
    let rows: Vec<_> = answer.keys.iter().map(row).collect();
    if rows.is_empty() {
        return "No API keys. Run `strobe key create NAME --role viewer`.".to_owned();
    }
    table(&["NAME", "ROLE", "ONLY", "EXPIRES", "USED HERE", "CREATED", "BY"], &rows)
}

fn expiry(key: &ListedKey) -> String {
    match key.properties.expires_ms {
        None => "never".to_owned(),
        _ if key.is_expired => "expired".to_owned(),
        time_ms => time_cell(time_ms),
    }
}
