//! `strobe session`: who is signed in.

use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, ListingArgs, time_cell};
use crate::error::CliError;
use crate::output::table;
use strobe_broker::answers::{ListedSession, SessionList};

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
            BrokerRequest::to("sessions/end").with("id", id).with("user", user).send(to)?;
            Ok(match user {
                Some(name) => format!("{name} is signed out everywhere."),
                None => "Session ended.".to_owned(),
            })
        }
    }
}

fn format_sessions(answer: &SessionList) -> String {
    let row = |session: &ListedSession| {
        let [started, seen] = [session.started_ms, session.seen_ms].map(time_cell);
        [&session.id, &session.user, &session.address, &started, &seen, &session.user_agent]
            .map(String::clone)
            .to_vec()
    };
    let rows: Vec<_> = answer.sessions.iter().map(row).collect();
    if rows.is_empty() {
        return "No sessions.".to_owned();
    }
    table(&["ID", "USER", "FROM", "STARTED", "SEEN", "BROWSER"], &rows)
}
