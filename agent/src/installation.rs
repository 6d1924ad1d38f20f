//! What a state directory says about the version that created it.
//!
//! A collector that could surprise an existing installation is on only where the directory has its mark: an empty
//! file, which is created with the directory.

use std::path::Path;

/// Returns whether `dir` has `mark`, or is still to be created.
pub(crate) fn has_mark(dir: &Path, mark: &str) -> bool {
    // A directory that may not be read belongs to an installation.
    let is_missing = |name| dir.join(name).try_exists().is_ok_and(|exists| !exists);
    dir.join(mark).exists() || is_missing(HOST_FILE) && is_missing("identity.pem")
}

/// Every state directory has this file.
pub(crate) const HOST_FILE: &str = "host.toml";
pub(crate) const CONTAINERS_MARK: &str = "collects-containers";
pub(crate) const FAILED_UNITS_MARK: &str = "collects-failed-units";
