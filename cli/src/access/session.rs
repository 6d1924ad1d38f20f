//! `strobe session`: who is signed in.

use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, ListingArgs, cell, items, time_cell};
use crate::error::CliError;
use crate::output::table;
use serde_json::Value;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum SessionCommand {
    /// List sessions.
    List {
        /// Show only this user's sessions.
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        #[command(flatten)]
        listing: ListingArgs,
    },
    /// End one session, or all sessions of a user.
    End {
        /// The session, as shown by `strobe session list`.
        #[arg(required_unless_present = "user", conflicts_with = "user")]
        id: Option<String>,
        /// End all of this user's sessions and revoke their client certificates.
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        #[command(flatten)]
        to: BrokerTarget,
    },
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(command: &SessionCommand) -> Result<String, CliError> {
    match command {
        // Without either parameter, the route would list only the requester's own sessions.
        SessionCommand::List { user, listing } => BrokerRequest::to("sessions")
            .with("user", user)
            .with("all", user.is_none().then_some(1))
            .list(listing, format_sessions),
        SessionCommand::End { id, user, to } => {
            BrokerRequest::to("sessions/end").with("id", id).with("user", user).post(to)?;
            Ok(match user {
                Some(name) => format!("{name} is signed out everywhere."),
                None => "Session ended.".to_owned(),
            })
        }
    }
}

fn format_sessions(answer: &Value) -> String {
    let row = |session: &Value| {
        let [id, user, address, browser] =
            ["id", "user", "address", "user_agent"].map(|field| cell(&session[field]));
        let [started, seen] = ["started_ms", "seen_ms"].map(|field| time_cell(&session[field]));
        vec![id, user, address, started, seen, browser]
    };

    let rows: Vec<_> = items(&answer["sessions"]).iter().map(row).collect();
    if rows.is_empty() {
        return "No sessions.".to_owned();
    }
    table(&["ID", "USER", "FROM", "STARTED", "SEEN", "BROWSER"], &rows)
}
