//! `strobe token`.

use crate::ask::{LocalBroker, percent_encode};
use crate::error::CliError;
use crate::output::table;
use serde::Deserialize;
use std::collections::BTreeMap;
use strobe_broker::api::moment;
use strobe_rules::duration::format_ms;
use strobe_wire::settings::duration_ms;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an enrolment token: for a single use, or with --reusable for many agents.
    Create(TokenArgs),
    /// List the reusable tokens.
    List(LocalBroker),
    /// Revoke an unused token, or a reusable one.
    Revoke {
        #[command(flatten)]
        to: LocalBroker,
        /// The token, as printed by `strobe token create` or `strobe cluster token`, or its ID from `strobe token list`.
        token: String,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct TokenArgs {
    #[command(flatten)]
    to: LocalBroker,
    /// Token lifetime, up to 7d for a single use [default: 1h; with --reusable, until it is revoked].
    #[arg(long, value_name = "DURATION")]
    lifetime: Option<String>,
    /// Let many agents enrol with it.
    #[arg(long)]
    reusable: bool,
    /// How many hosts may enrol.
    #[arg(long, value_name = "COUNT", requires = "reusable")]
    hosts: Option<u64>,
    /// Comma-separated labels that its hosts get, whatever they claim.
    #[arg(long, value_name = "NAME=VALUE", value_delimiter = ',', requires = "reusable")]
    labels: Vec<String>,
    /// Retire its hosts after this much silence.
    #[arg(long, value_name = "DURATION", requires = "reusable")]
    ephemeral: Option<String>,
}

#[derive(Deserialize)]
struct ListedToken {
    id: String,
    state: String,
    created_ms: i64,
    expires_ms: Option<i64>,
    hosts: u64,
    hosts_max: Option<u64>,
    labels: BTreeMap<String, String>,
    ephemeral_ms: Option<i64>,
}

/// Returns the text to print.
pub(crate) fn run(command: &TokenCommand) -> Result<String, CliError> {
    match command {
        TokenCommand::Create(args) => create(args),
        TokenCommand::List(broker) => list(broker),
        TokenCommand::Revoke { to, token } => to.call(
            "POST",
            "/api/strobe/v1/tokens/revoke",
            &format!("token={}", percent_encode(token)),
        ),
    }
}

fn create(args: &TokenArgs) -> Result<String, CliError> {
    let lifetime = args.lifetime.as_deref().or_else(|| (!args.reusable).then_some("1h"));
    let mut form =
        Vec::from_iter(args.labels.iter().map(|it| format!("label={}", percent_encode(it.trim()))));
    form.extend(args.hosts.map(|count| format!("hosts={count}")));
    for (name, text) in [("lifetime", lifetime), ("ephemeral", args.ephemeral.as_deref())] {
        let ms = text.map(duration_ms).transpose().map_err(CliError::input(format!("--{name}")))?;
        form.extend(ms.map(|ms| format!("{name}_ms={ms}")));
    }
    let path = if args.reusable {
        "/api/strobe/v1/tokens/reusable/create"
    } else {
        "/api/strobe/v1/tokens"
    };
    args.to.call("POST", path, &form.join("&"))
}

fn list(broker: &LocalBroker) -> Result<String, CliError> {
    let text = broker.call("GET", "/api/strobe/v1/tokens/reusable", "")?;
    let tokens: Vec<ListedToken> = serde_json::from_str(&text)?;
    let rows = tokens.into_iter().map(|token| {
        vec![
            token.id,
            token.state,
            moment(token.created_ms),
            token.expires_ms.map_or_else(|| "never".to_owned(), moment),
            token
                .hosts_max
                .map_or_else(|| token.hosts.to_string(), |max| format!("{} of {max}", token.hosts)),
            token.ephemeral_ms.map_or_else(|| "-".to_owned(), format_ms),
            Vec::from_iter(token.labels.iter().map(|(name, value)| format!("{name}={value}")))
                .join(","),
        ]
    });
    Ok(table(
        &["ID", "STATE", "CREATED", "EXPIRES", "HOSTS", "EPHEMERAL", "LABELS"],
        &Vec::from_iter(rows),
    ))
}
