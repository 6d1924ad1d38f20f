//! `strobe rules apply`, `show` and `remove`: the rule files that brokers keep.

use super::check::{CheckedRuleFile, RuleDialect, contents, read_all};
use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::{BrokerRequest, parse_answer};
use crate::error::CliError;
use crate::output::{complain, print};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use strobe_broker::answers::{RuleFileText, SavedRuleFile};
use strobe_rules::rehearsal::RehearsalReport;
use strobe_wire::foreign;

/// `strobe rules apply`.
#[derive(Debug, clap::Args)]
pub(crate) struct RuleApplyArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Rule files, directories or glob patterns. Each file is stored under its base name.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Store a single file under this name instead.
    #[arg(long)]
    name: Option<String>,
    /// Apply even if a rule would have fired more than 3 times a day.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    dialect: RuleDialect,
}

/// `strobe rules show` and `strobe rules remove`.
#[derive(Debug, clap::Args)]
pub(crate) struct StoredFileArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// File name, as shown by `strobe rules list`.
    name: String,
}

pub(super) fn run(args: &RuleApplyArgs) -> Result<(), CliError> {
    // All files are checked and rehearsed before the first is applied.
    let mut files = BTreeMap::new();
    for file in read_all(&args.files, args.dialect)? {
        let own_name = || file.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let name = args.name.clone().unwrap_or_else(own_name);
        // A file replaces the one of the same name, so the first of the two would be lost.
        if files.insert(name.clone(), file).is_some() {
            return Err(CliError::usage(format!(
                "two files would be stored as {name:?}; apply them separately with --name"
            )));
        }
    }

    let mut noisy_count = 0;
    for file in files.values() {
        // With --yes the rehearsal decides nothing, so its failure does not stop the command.
        match rehearse(&args.to, file) {
            Ok(count) => noisy_count += count,
            Err(_) if args.yes => {}
            Err(why) => return Err(why),
        }
    }
    if 0 < noisy_count && !args.yes {
        return Err(CliError::Unconfirmed(
            "nothing was applied; see `strobe rules rehearse FILE`, or apply it anyway with --yes",
        ));
    }

    for (name, file) in &files {
        let answer: SavedRuleFile =
            post(&args.to, "save", &json!({ "name": name, "yaml": file.text }))?;
        print_warnings(&answer.warnings);
        print(&format!("Applied {}: {}.", foreign::line(name), contents(&file.parsed)));
    }
    Ok(())
}

pub(super) fn show(args: &StoredFileArgs) -> Result<String, CliError> {
    let query = format!("name={}", percent_encode(&args.name));
    let answer: RuleFileText =
        parse_answer(&call(&args.to, "GET", "/api/strobe/v1/rules/file", &query)?)?;
    let text = answer.yaml.replace("\r\n", "\n");
    // Somebody else may have written the file, and its text must not steer the terminal.
    Ok(foreign::lines(text.trim_end()).into_owned())
}

pub(super) fn remove(args: &StoredFileArgs) -> Result<String, CliError> {
    post::<serde::de::IgnoredAny>(&args.to, "delete", &json!({ "name": args.name }))?;
    Ok(format!("Removed {}.", foreign::line(&args.name)))
}

/// Prints a list of sentences from the broker, and returns how many there were.
pub(super) fn print_warnings(warnings: &[String]) -> usize {
    for warning in warnings {
        complain(&format!("warning: {}", foreign::line(warning)));
    }
    warnings.len()
}

/// Tries the new and changed rules on the past. Names those that fire too often, and returns how many do.
fn rehearse(to: &BrokerTarget, file: &CheckedRuleFile) -> Result<usize, CliError> {
    let request = json!({ "yaml": file.text, "only_changed": true, "budget": "15s" });
    let answer: RehearsalReport = post(to, "rehearse", &request)?;

    // No warning means less if only a part of the week was looked at.
    if answer.is_shortened {
        print_warnings(&answer.notes);
    }
    Ok(print_warnings(&answer.warnings))
}

pub(super) fn post<T: serde::de::DeserializeOwned>(
    to: &BrokerTarget,
    action: &str,
    body: &Value,
) -> Result<T, CliError> {
    BrokerRequest::to(&format!("rules/{action}")).post_json(to, body)
}
