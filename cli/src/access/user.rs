//! `strobe user`: the people who may sign in.

use super::certificate::{self, CertificateArgs};
use super::password;
use super::rights::{RightsArgs, describe, explain_scope, parse_only, role_parser};
use crate::ask::{BrokerTarget, LocalBroker};
use crate::client::{BrokerRequest, ListingArgs, parse_answer, time_cell, word};
use crate::error::CliError;
use crate::output::table;
use std::path::PathBuf;
use strobe_broker::answers::{
    AccountSummary, ChangedUser, ListedUser, LocalLink, SetupToken, UserList, UserSource,
};

#[derive(Debug, clap::Subcommand)]
pub(crate) enum UserCommand {
    /// Add a user. Prompts for the password.
    Add {
        #[command(flatten)]
        rights: RightsArgs,
        /// Read the password from this file, or from standard input with -.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// Set no password, for a user who authenticates with a client certificate or through a trusted proxy.
        #[arg(long, conflicts_with = "password_file")]
        no_password: bool,
        #[command(flatten)]
        user: UserTarget,
    },
    /// List users.
    List(ListingArgs),
    /// Change a user's role or labels, or disable the user.
    Set {
        #[command(flatten)]
        change: UserChange,
        #[command(flatten)]
        user: UserTarget,
    },
    /// Set a new password and end the user's sessions.
    Password {
        /// Read the password from this file, or from standard input with -.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        #[command(flatten)]
        user: UserTarget,
    },
    /// Issue a client certificate for a user.
    Certificate(CertificateArgs),
    /// Remove a user and sign them out immediately.
    Remove(UserTarget),
    /// Print the setup link that creates the first administrator.
    Link {
        #[command(flatten)]
        to: LocalBroker,
        #[arg(help = "The dashboard's URL, such as https://strobe.example.com:7800")]
        dashboard: Option<String>,
        /// Print a single-use link that makes a browser on this machine an administrator, without a user.
        #[arg(long)]
        browser: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct UserTarget {
    /// The user name.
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
    /// Restrict access to series, hosts and alerts with these labels, such as 'team="shop"'.
    #[arg(long, value_name = "MATCHERS", value_parser = parse_only)]
    only: Option<String>,
    /// Remove the restriction set by --only.
    #[arg(long, conflicts_with = "only")]
    all_labels: bool,
    /// Disable the user, including for single sign-on.
    #[arg(long)]
    disable: bool,
    /// Re-enable a disabled user.
    #[arg(long, conflicts_with = "disable")]
    enable: bool,
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(command: &UserCommand) -> Result<String, CliError> {
    match command {
        UserCommand::Add { user, rights, password_file, no_password } => {
            let password = (!no_password).then(|| password::read(password_file.as_deref()));
            let request = BrokerRequest::to("users/add")
                .with("role", [&rights.role])
                .with("only", &rights.only)
                .with("password", password.transpose()?);
            let described = user.change(request)?;
            explain_scope(rights.only.as_ref());
            Ok(format!("Added {described}."))
        }
        UserCommand::List(args) => BrokerRequest::to("users").list(args, format_users),
        UserCommand::Set { user, change } => {
            // A parameter that is left out keeps its value, and an empty `only` lifts the limit.
            let request = BrokerRequest::to("users/set")
                .with("role", &change.role)
                .with("only", &change.only)
                .with("only", change.all_labels.then_some(""))
                .with("disabled", (change.disable || change.enable).then_some(change.disable));
            let described = user.change(request)?;
            explain_scope(change.only.as_ref());
            Ok(format!("Changed {described}."))
        }
        UserCommand::Password { user, password_file } => {
            let password = password::read(password_file.as_deref())?;
            user.change(BrokerRequest::to("users/set").with("password", [password]))?;
            Ok(format!("Changed the password of {} and ended all their sessions.", user.name))
        }
        UserCommand::Certificate(args) => certificate::run(args),
        UserCommand::Remove(user) => {
            user.change(BrokerRequest::to("users/remove"))?;
            Ok(format!("Removed {}. API keys are not affected; see `strobe key list`.", user.name))
        }
        UserCommand::Link { to, dashboard, browser: true } => {
            let link: LocalLink =
                parse_answer(&to.call("POST", "/api/strobe/v1/local-sign-in/link", "")?)?;
            Ok(link_text(dashboard.as_deref().or(link.dashboard.as_deref()), &link.path))
        }
        UserCommand::Link { to, dashboard, browser: false } => {
            let SetupToken { token, dashboard: own } =
                parse_answer(&to.call("POST", "/api/strobe/v1/setup/link", "")?)?;
            Ok(link_text(
                dashboard.as_deref().or(own.as_deref()),
                &format!("/#/setup?token={token}"),
            ))
        }
    }
}

/// A broker may not know by which name people reach a dashboard.
fn link_text(dashboard: Option<&str>, path: &str) -> String {
    match dashboard {
        Some(url) => format!("{}{path}", url.trim_end_matches('/')),
        None => format!("Append this to the dashboard's URL and open it:\n{path}"),
    }
}

impl UserTarget {
    /// Returns a description of the user after the change, or only the name if it is gone.
    fn change(&self, request: BrokerRequest) -> Result<String, CliError> {
        let ChangedUser { user } = request.with("name", [&self.name]).post(&self.to)?;
        Ok(user.map_or_else(
            || self.name.clone(),
            |user| describe(&user.properties.account, user.properties.disabled),
        ))
    }
}

fn format_users(answer: &UserList) -> String {
    let row = |ListedUser { properties: user, sessions }: &ListedUser| {
        let way = match user.source {
            _ if user.disabled => "disabled",
            UserSource::Sso => "single sign-on",
            UserSource::Local if user.has_password => "password",
            UserSource::Local => "certificate or proxy",
        };
        let AccountSummary { name, role, only, created_ms, created_by } = &user.account;
        vec![
            name.clone(),
            word(role),
            only.clone().unwrap_or_default(),
            way.to_owned(),
            sessions.to_string(),
            time_cell(*created_ms),
            created_by.clone(),
        ]
    };
    let rows: Vec<_> = answer.users.iter().map(row).collect();
    if rows.is_empty() {
        return "No users. Run `strobe user add NAME --role administrator`.".to_owned();
    }
    table(&["NAME", "ROLE", "ONLY", "SIGN-IN", "SESSIONS", "ADDED", "BY"], &rows)
}
