//! Log patterns: how well lines are grouped, and how well new errors are told from the rest.
//!
//! docs/logs/patterns.md describes the method. Only the speed depends on the machine.

mod accuracy;
mod planted;

use super::Measurement;
use crate::report::MarkdownTable;
use serde_json::json;
use std::io;
use std::path::{Path, PathBuf};

/// Which logs to measure on.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true)]
pub struct PatternOptions {
    /// A folder with labelled logs in loghub's layout: NAME.log beside NAME.log_structured.csv.
    #[arg(long, value_name = "DIR")]
    labelled: Option<PathBuf>,
    /// A folder of *.log files, each of one service, in which errors are planted.
    #[arg(long, value_name = "DIR")]
    services: Option<PathBuf>,
}

/// Runs the measurements for which there are logs.
///
/// # Errors
/// A folder cannot be read, or has no logs.
pub fn measure(options: &PatternOptions) -> io::Result<Measurement> {
    let table = MarkdownTable { head: vec!["what".into(), "found".into()], rows: Vec::new() };
    let mut measurement =
        Measurement { name: "patterns".into(), value: json!({}), table, failed: None };
    if let Some(dir) = &options.labelled {
        accuracy::measure(&find_files(dir, accuracy::LABELS_SUFFIX)?, &mut measurement)?;
    }
    if let Some(dir) = &options.services {
        planted::measure(&find_files(dir, ".log")?, &mut measurement)?;
    }
    Ok(measurement)
}

/// Returns the files below a folder whose names end in this way, in order.
fn find_files(dir: &Path, suffix: &str) -> io::Result<Vec<PathBuf>> {
    let mut folders = vec![dir.to_owned()];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).map_err(|why| with_path(&folder, &why))? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.to_string_lossy().ends_with(suffix) {
                files.push(path);
            }
        }
    }
    files.sort();
    match files.is_empty() {
        true => Err(with_path(dir, &format!("no file's name ends with {suffix}"))),
        false => Ok(files),
    }
}

fn read_lines(path: &Path) -> io::Result<Vec<String>> {
    let bytes = std::fs::read(path).map_err(|why| with_path(path, &why))?;
    Ok(String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect())
}

fn with_path(path: &Path, why: &impl ToString) -> io::Error {
    io::Error::other(format!("{}: {}", path.display(), why.to_string()))
}
