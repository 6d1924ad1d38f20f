//! `strobe user`: the people who may sign in.

use super::certificate::{self, CertificateArgs};
use super::password;
use super::rights::{RightsArgs, describe, parse_only, role_parser};
use crate::ask::{BrokerTarget, LocalBroker};
use crate::client::{BrokerRequest, ListingArgs, cell, items, parse_answer, time_cell};
use crate::output::table;
use serde_json::Value;
use std::path::PathBuf;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum UserCommand {
    /// Add a person. Asks for the password.
    Add {
        #[command(flatten)]
        rights: RightsArgs,
        /// Read the password from this file, or from standard input with -.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// For somebody who comes with a client certificate, or through a trusted proxy.
        #[arg(long, conflicts_with = "password_file")]
        no_password: bool,
        #[command(flatten)]
        user: UserTarget,
    },
    /// List the users.
    List(ListingArgs),
    /// Change a user's role or labels, or disable the user.
    Set {
        #[command(flatten)]
        change: UserChange,
        #[command(flatten)]
        user: UserTarget,
    },
    /// Set a new password, which ends the user's sessions.
    Password {
        /// Read the password from this file, or from standard input with -.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        #[command(flatten)]
        user: UserTarget,
    },
    /// Make a client certificate with which a user signs in.
    Certificate(CertificateArgs),
    /// Remove a user, who is signed out at once.
    Remove(UserTarget),
    /// Print the link that makes the first administrator.
    Link {
        #[command(flatten)]
        to: LocalBroker,
        #[arg(help = "The dashboard's address, as in https://strobe.example.com:7800")]
        dashboard: Option<String>,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct UserTarget {
    /// The name to sign in with.
    name: String,
    #[command(flatten)]
    to: BrokerTarget,
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub(crate) struct UserChange {
    /// The new role.
    #[arg(long, value_parser = role_parser())]
    role: Option<String>,
    /// Allow only the series, hosts and alerts with these labels, as in 'team="shop"'.
    #[arg(long, value_name = "MATCHERS", value_parser = parse_only)]
    only: Option<String>,
    /// Take back an earlier --only.
    #[arg(long, conflicts_with = "only")]
    all_labels: bool,
    /// Refuse the user, by single sign-on too.
    #[arg(long)]
    disable: bool,
    /// Let a disabled user in again.
    #[arg(long, conflicts_with = "disable")]
    enable: bool,
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(command: &UserCommand) -> Result<String, String> {
    match command {
        UserCommand::Add { user, rights, password_file, no_password } => {
            let password = (!no_password).then(|| password::read(password_file.as_deref()));
            let request = BrokerRequest::to("users/add")
                .with("role", [&rights.role])
                .with("only", &rights.only)
                .with("password", password.transpose()?);
            Ok(format!("Added {}.", describe(&user.post(request)?["user"])))
        }
        UserCommand::List(args) => BrokerRequest::to("users").list(args, format_users),
        UserCommand::Set { user, change } => {
            // A parameter that is left out keeps its value, and an empty `only` lifts the limit.
            let request = BrokerRequest::to("users/set")
                .with("role", &change.role)
                .with("only", &change.only)
                .with("only", change.all_labels.then_some(""))
                .with("disabled", (change.disable || change.enable).then_some(change.disable));
            Ok(format!("Changed {}.", describe(&user.post(request)?["user"])))
        }
        UserCommand::Password { user, password_file } => {
            let password = password::read(password_file.as_deref())?;
            user.post(BrokerRequest::to("users/set").with("password", [password]))?;
            Ok(format!("{} has the new password, and is signed out everywhere.", user.name))
        }
        UserCommand::Certificate(args) => certificate::run(args),
        UserCommand::Remove(user) => {
            user.post(BrokerRequest::to("users/remove"))?;
            Ok(format!("Removed {}. Keys are not affected; see `strobe key list`.", user.name))
        }
        UserCommand::Link { to, dashboard } => {
            let answer = parse_answer(&to.call("POST", "/api/strobe/v1/setup/link", "")?)?;
            let link = format!("/#/setup?token={}", cell(&answer["token"]));

            // A broker does not know by which name people reach a dashboard.
            Ok(match dashboard {
                Some(url) => format!("{}{link}", url.trim_end_matches('/')),
                None => format!("Open the dashboard's address with this at its end:\n{link}"),
            })
        }
    }
}

impl UserTarget {
    fn post(&self, request: BrokerRequest) -> Result<Value, String> {
        request.with("name", [&self.name]).post(&self.to)
    }
}

fn format_users(answer: &Value) -> String {
    let row = |user: &Value| {
        let way = match user["source"].as_str() {
            _ if user["disabled"] == true => "disabled",
            Some("sso") => "single sign-on",
            _ if user["has_password"] == true => "password",
            _ => "certificate or proxy",
        };
        let [name, role, only, sessions, by] =
            ["name", "role", "only", "sessions", "created_by"].map(|field| cell(&user[field]));
        vec![name, role, only, way.to_owned(), sessions, time_cell(&user["created_ms"]), by]
    };

    let rows: Vec<_> = items(&answer["users"]).iter().map(row).collect();
    if rows.is_empty() {
        return "There are no users. Run `strobe user add NAME --role administrator`.".to_owned();
    }
    table(&["NAME", "ROLE", "ONLY", "SIGN-IN", "SESSIONS", "ADDED", "BY"], &rows)
}
