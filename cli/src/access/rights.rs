//! The flags that give a user or a key its rights.

use crate::client::word;
use clap::builder::{PossibleValue, PossibleValuesParser};
use strobe_broker::answers::AccountSummary;
use strobe_wire::foreign;

#[derive(Debug, clap::Args)]
pub(crate) struct RightsArgs {
    /// The role to grant.
    #[arg(long, value_parser = role_parser())]
    pub(super) role: String,
    /// Restrict access to series, hosts and alerts with these labels, such as 'team="shop"'.
    #[arg(long, value_name = "MATCHERS", value_parser = parse_only)]
    pub(super) only: Option<String>,
}

pub(super) fn role_parser() -> PossibleValuesParser {
    PossibleValuesParser::new([
        PossibleValue::new("viewer").help("Can read dashboards, queries and alerts"),
        PossibleValue::new("writer").help("Can send samples and logs, but read nothing"),
        PossibleValue::new("operator").help("Can also silence alerts, edit rules and manage hosts"),
        PossibleValue::new("administrator").help("Can also manage users and API keys"),
    ])
}

pub(super) fn parse_only(text: &str) -> Result<String, &'static str> {
    // The API takes an empty value for no limit, so `--only "$UNSET"` would allow everything.
    if text.trim().is_empty() {
        return Err("expected label matchers, such as 'team=\"shop\"'");
    }
    Ok(text.to_owned())
}

/// Tells an administrator who sets a scope what it does not hide.
pub(super) fn explain_scope(only: Option<&String>) {
    if only.is_some() {
        strobe_wire::program::complain(SCOPE_LIMITS);
    }
}

/// Returns the name and the rights of a user or key, as the broker has recorded them.
pub(super) fn describe(account: &AccountSummary, is_disabled: bool) -> String {
    let only = account.only.as_ref().map(|only| format!(", only {only}")).unwrap_or_default();
    let state = if is_disabled { ", disabled" } else { "" };
    let text = format!("{} ({}{only}{state})", account.name, word(&account.role));
    foreign::line(&text).into_owned()
}

const SCOPE_LIMITS: &str = "note: a scope trusts labels. A rule that gives its alerts these labels can show them text from \
     any log, and stored logs stay visible after their host gets other labels; see docs/security/label-rights.md";
