//! `strobe rules check`, and the reading of the files that a command names.

use super::apply::post;
use crate::ask::BrokerTarget;
use crate::error::CliError;
use crate::output::{complain, print};
use serde_json::json;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use strobe_broker::answers::CompiledRule;
use strobe_broker::{TenantFolders, loki_rule_paths};
use strobe_rules::log_rules::mark_as_lokis;
use strobe_rules::rule_file::{FILE_BYTES_MAX, RuleFile, check_together};
use strobe_wire::{foreign, text_file};

/// `strobe rules check`.
#[derive(Debug, clap::Args)]
pub(crate) struct RuleCheckArgs {
    /// Rule files, directories, or glob patterns such as 'rules/*.yml'.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also print each rule's expression, including the PromQL or LogQL generated for rules without `expr`.
    #[arg(long)]
    expressions: bool,
    #[command(flatten)]
    dialect: RuleDialect,
    #[command(flatten)]
    to: BrokerTarget,
}

/// Whose rule files a command reads.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(super) struct RuleDialect {
    /// Read the files as Loki's: an expression that is valid in PromQL and in LogQL is LogQL.
    #[arg(long)]
    loki: bool,
}

/// A rule file on this machine that has no fault.
pub(super) struct CheckedRuleFile {
    pub(super) path: PathBuf,
    pub(super) text: String,
    pub(super) parsed: RuleFile,
}

pub(super) fn run(args: &RuleCheckArgs) -> Result<(), CliError> {
    let checked = read_all(&args.files, args.dialect)?;
    let blind_rules = blind_rules(&args.to, &checked);
    let files: Vec<_> = checked.into_iter().map(|file| file.parsed).collect();
    for file in &files {
        print(&format!("{}: {}", foreign::line(&file.name), contents(file)));
        for rule in file.rules().filter(|_| args.expressions) {
            print(&foreign::lines(&format!("  {}: {}", rule.name, rule.expression)));
        }
    }

    let warnings = files.iter().flat_map(|file| &file.warnings);
    for warning in warnings.chain(&check_together(&files)).chain(&blind_rules) {
        complain(&format!("warning: {warning}"));
    }

    // A broker only warns of this, since earlier versions have loaded such files.
    let mut rules = files.iter().flat_map(RuleFile::rules);
    match rules.find(|rule| rule.impossible_end_reason().is_some()) {
        Some(rule) => Err(CliError::Unsuccessful(format!(
            "the `ends_when` of {} can never end an alert",
            foreign::line(&rule.name)
        ))),
        None => Ok(()),
    }
}

/// Asks a running broker which rules cannot fire on its data. The command also works without one.
fn blind_rules(to: &BrokerTarget, files: &[CheckedRuleFile]) -> Vec<String> {
    let mut warnings = Vec::new();
    for file in files.iter().filter(|file| file.parsed.rules().next().is_some()) {
        match post::<CompiledRule>(to, "compile", &json!({ "yaml": file.text })) {
            Ok(answer) => {
                let name = &file.parsed.name;
                warnings.extend(answer.blind_rules.iter().map(|why| format!("{name}: {why}")));
            }
            Err(why) => {
                let is_named = to.dir.is_some() || to.url.is_some();
                warnings
                    .extend(is_named.then(|| format!("the rules were not tried on data: {why}")));
                break;
            }
        }
    }
    warnings
}

/// Reads and parses files. The faults of all of them are printed before this fails.
pub(super) fn read_all(
    patterns: &[PathBuf],
    dialect: RuleDialect,
) -> Result<Vec<CheckedRuleFile>, CliError> {
    // A file that two patterns match is still one file. It is a tenant's only if no pattern names it.
    let mut paths = BTreeMap::new();
    for pattern in patterns {
        let tenants =
            if dialect.loki { TenantFolders::default() } else { TenantFolders::of(pattern) };
        tenants.warnings.iter().for_each(|warning| complain(&format!("warning: {warning}")));
        if tenants.files.is_empty() {
            let found = if dialect.loki { expand_lokis(pattern) } else { expand(pattern) };
            paths.extend(found?.into_iter().map(|path| (path, dialect)));
        }
        for path in tenants.files {
            paths.entry(path).or_insert(RuleDialect { loki: true });
        }
    }

    let read = |(path, dialect): (&PathBuf, &RuleDialect)| {
        read_one(path, *dialect)
            .inspect_err(|why| strobe_wire::program::complain(&why.to_string()))
            .ok()
    };
    let files: Vec<_> = paths.iter().filter_map(read).collect();
    match paths.len() - files.len() {
        0 => Ok(files),
        faulty => Err(CliError::Unsuccessful(format!(
            "{faulty} of {} failed validation",
            counted(paths.len(), "file")
        ))),
    }
}

/// Returns `3 rules in 1 group`.
pub(super) fn contents(file: &RuleFile) -> String {
    format!("{} in {}", counted(file.rules().count(), "rule"), counted(file.groups.len(), "group"))
}

pub(super) fn expand(pattern: &Path) -> Result<Vec<PathBuf>, CliError> {
    // A path that exists is no pattern, whatever characters it has.
    let text = pattern.to_string_lossy();
    let patterns = match (pattern.is_dir(), pattern.exists()) {
        (true, _) => {
            ["yml", "yaml"].map(|end| format!("{}/*.{end}", glob::Pattern::escape(&text))).to_vec()
        }
        (false, false) if text.contains(['*', '?', '[']) => vec![text.to_string()],
        (false, _) => return Ok(vec![pattern.to_owned()]),
    };

    let mut paths = Vec::new();
    // Hidden files, such as an editor's lock files, are left out, as the broker does.
    let options =
        glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
    for pattern in patterns {
        for path in glob::glob_with(&pattern, options).map_err(CliError::input(&text))? {
            paths.push(path.map_err(CliError::library)?);
        }
    }
    if paths.is_empty() {
        Err(CliError::usage(format!("{text}: no rule files found")))
    } else {
        Ok(paths)
    }
}

fn expand_lokis(pattern: &Path) -> Result<Vec<PathBuf>, CliError> {
    let text = pattern.to_string_lossy();
    let paths = loki_rule_paths(&text).map_err(CliError::library)?;
    if paths.is_empty() {
        Err(CliError::usage(format!("{text}: no rule files found")))
    } else {
        Ok(paths)
    }
}

fn read_one(path: &Path, dialect: RuleDialect) -> Result<CheckedRuleFile, CliError> {
    let name = path.to_string_lossy();

    // One byte beyond the limit is enough for the parser to name it.
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    read.map_err(CliError::input(&name))?;

    if dialect.loki {
        let mut text = text_file::decode(&bytes).map_err(CliError::input(&name))?;
        mark_as_lokis(&mut text);
        bytes = text.into_bytes();
    }
    let parsed = RuleFile::parse(&name, &bytes).map_err(CliError::library)?;
    Ok(CheckedRuleFile {
        path: path.to_owned(),
        text: text_file::decode(&bytes).map_err(CliError::library)?,
        parsed,
    })
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
