//! Finds the rule files of Loki's ruler, whose directory has a folder for each tenant.
//!
//! `--loki-rules` names them outright. Folders in a directory of `--rules` were never loaded, and may hold old or
//! disabled rules, so only those that are plainly Loki's count. Hidden folders never do: Kubernetes keeps a second
//! path to each file of a `ConfigMap` in `..data`.

use super::settings::AlertSettings;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use strobe_rules::log_rules::is_lokis;
use strobe_rules::rule_file::FILE_BYTES_MAX;

/// The folders in a directory that was not declared to be Loki's.
#[derive(Debug, Default)]
pub struct TenantFolders {
    /// The rule files of those that are tenants.
    pub files: Vec<PathBuf>,
    /// One for each other folder with YAML files.
    pub warnings: Vec<String>,
}

impl TenantFolders {
    /// Finds none if `directory` has rule files of its own. What cannot be read is no tenant.
    #[must_use]
    pub fn of(directory: &Path) -> Self {
        let mut found = Self::default();
        let entries = visible_entries(directory).unwrap_or_default();
        if entries.iter().any(|path| is_yaml_file(path)) {
            return found;
        }

        for folder in entries {
            let mut files = visible_entries(&folder).unwrap_or_default();
            files.retain(|path| is_yaml_file(path));
            if folder.ends_with(SINGLE_TENANT) || files.iter().any(|path| has_logql(path)) {
                found.files.extend(files);
            } else if !files.is_empty() {
                found.warnings.push(format!(
                    "the folder {} is not loaded; name it, or if it is a tenant of Loki, use --loki-rules \
                     (`strobe rules`: --loki)",
                    folder.display()
                ));
            }
        }
        found.files = distinct(found.files, &mut HashSet::new());
        found
    }
}

/// Returns the files that a path, a directory or a pattern of `--loki-rules` stands for.
///
/// # Errors
/// The pattern is malformed, or a folder cannot be read.
pub fn loki_rule_paths(pattern: &str) -> Result<Vec<PathBuf>, String> {
    let path = Path::new(pattern);
    let mut files = Vec::new();
    if path.is_dir() {
        // Loki reads every file of a tenant, whatever its name.
        for entry in visible_entries(path)? {
            if is_yaml_file(&entry) {
                files.push(entry);
            } else if entry.is_dir() && !entry.ends_with("lost+found") {
                files.extend(visible_entries(&entry)?);
            }
        }
    } else if path.exists() || !pattern.contains(['*', '?', '[']) {
        files.push(path.to_owned());
    } else {
        let options =
            glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
        let found = glob::glob_with(pattern, options)
            .map_err(|why| format!("{pattern:?} is not a valid glob pattern: {}", why.msg))?;
        files = found.collect::<Result<_, _>>().map_err(|why| why.to_string())?;
    }

    files.retain(|path| !path.is_dir());
    Ok(distinct(files, &mut HashSet::new()))
}

/// Returns the files to read as Loki's, and takes those of `--loki-rules` out of `others`, the files of `--rules`.
pub(super) fn select(
    settings: &AlertSettings,
    others: &mut BTreeSet<PathBuf>,
) -> Result<Vec<PathBuf>, String> {
    let mut known = HashSet::new();
    let mut files = Vec::new();
    for pattern in &settings.loki_rule_patterns {
        files.extend(distinct(loki_rule_paths(pattern)?, &mut known));
    }
    others.retain(|path| !known.contains(&real_path(path)));

    // A file that `--rules` names itself keeps its language.
    known.extend(others.iter().map(|path| real_path(path)));
    for pattern in &settings.rule_patterns {
        files.extend(distinct(TenantFolders::of(Path::new(pattern)).files, &mut known));
    }
    Ok(files)
}

/// Leaves out the files that are `known`, or that came before under another path.
fn distinct(mut paths: Vec<PathBuf>, known: &mut HashSet<PathBuf>) -> Vec<PathBuf> {
    paths.retain(|path| known.insert(real_path(path)));
    paths
}

fn real_path(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

fn visible_entries(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let fail = |why: std::io::Error| format!("cannot read {}: {why}", folder.display());
    let mut paths = Vec::new();
    for entry in folder.read_dir().map_err(fail)? {
        let entry = entry.map_err(fail)?;
        if !entry.file_name().as_encoded_bytes().starts_with(b".") {
            paths.push(entry.path());
        }
    }
    paths.sort();
    Ok(paths)
}

fn is_yaml_file(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "yml" || end == "yaml") && !path.is_dir()
}

fn has_logql(path: &Path) -> bool {
    // A pipe would block the reader.
    path.metadata().is_ok_and(|it| it.is_file() && it.len() <= FILE_BYTES_MAX as u64)
        && std::fs::read(path).is_ok_and(|bytes| is_lokis(&bytes))
}

/// The tenant of a Loki without authentication.
pub(super) const SINGLE_TENANT: &str = "fake";
