//! What a state directory says about the version that created it.

use std::path::Path;

/// Returns whether the `container` collector is on by default: where `dir` was created by a version that has it,
/// or is still to be created.
pub(crate) fn collects_containers(dir: &Path) -> bool {
    // A directory that may not be read belongs to an installation.
    let is_missing = |name| dir.join(name).try_exists().is_ok_and(|exists| !exists);
    dir.join(CONTAINERS_FILE).exists() || is_missing(HOST_FILE) && is_missing("identity.pem")
}

/// Every state directory has this file.
pub(crate) const HOST_FILE: &str = "host.toml";
/// It is empty, and is created with the directory.
pub(crate) const CONTAINERS_FILE: &str = "collects-containers";
