//! Finds the dashboard files that a path, a directory or a glob pattern stands for.

use std::path::{Path, PathBuf};

/// A file, and the dashboard folder that its place suggests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DashboardPath {
    /// The file, which need not exist.
    pub path: PathBuf,
    /// Its directory below the part of the pattern that has no wildcard.
    pub folder: String,
}

/// Lists the files of a pattern. A directory stands for the `.json` files in and below it.
///
/// # Errors
/// The pattern is invalid, a directory cannot be read, or too many files match.
pub fn find_files(pattern: &str) -> Result<Vec<DashboardPath>, String> {
    // A path that exists is no pattern, whatever characters it has.
    let path = Path::new(pattern);
    if path.is_dir() {
        let directory = glob::Pattern::escape(pattern.trim_end_matches('/'));
        return matching_files(&format!("{directory}/**/*.json"), path);
    }
    if path.exists() || !pattern.contains(WILDCARDS) {
        return Ok(vec![DashboardPath { path: path.to_owned(), folder: String::new() }]);
    }

    let fixed = path.iter().take_while(|part| !part.to_string_lossy().contains(WILDCARDS));
    matching_files(pattern, &fixed.collect::<PathBuf>())
}

fn matching_files(pattern: &str, root: &Path) -> Result<Vec<DashboardPath>, String> {
    // This leaves out editors' lock files, and the second copy that Kubernetes mounts under `..data`.
    let options =
        glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
    let found = glob::glob_with(pattern, options)
        .map_err(|why| format!("not a valid glob pattern: {}", why.msg))?;

    // The library drops a leading `./` from the paths that it returns.
    let root = root.strip_prefix(".").unwrap_or(root);
    let mut files = Vec::new();
    for path in found {
        let path = path.map_err(|why| why.to_string())?;
        if path.is_dir() {
            continue;
        }
        if files.len() == FILES_MAX {
            return Err(format!("more than {FILES_MAX} files match"));
        }

        let below = path.strip_prefix(".").unwrap_or(&path).strip_prefix(root).ok();
        let folder = below.and_then(Path::parent).map(|folder| folder.display().to_string());
        files.push(DashboardPath { folder: folder.unwrap_or_default(), path });
    }
    Ok(files)
}

const WILDCARDS: [char; 3] = ['*', '?', '['];
const FILES_MAX: usize = super::table::DASHBOARDS_MAX;
