//! Prepares the state directory of a stopped broker for an earlier version, and then lets that version in.

use super::bucket::stranded_history;
use super::state_dir::{EARLIER_VERSION, StateDir, set_version};
use crate::cluster::load_alone;
use crate::cluster::run::read_saved_state;
use crate::system::clock::wall_ms;
use std::error::Error;
use std::path::Path;
use std::str::FromStr;
use strobe_cluster::kinds::copies::CopyTable;
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_cluster::kinds::grants;
use strobe_store::{OpenedStore, StoreConfig};

/// A version that a state directory can be prepared for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum EarlierVersion {
    /// Commit 95470830.
    Previous,
    /// Commit 20e18f63.
    BeforePrevious,
}

impl FromStr for EarlierVersion {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "0.1.0" | "95470830" => Ok(Self::Previous),
            "20e18f63" => Ok(Self::BeforePrevious),
            _ => Err(
                "expected 0.1.0, or its earlier build 20e18f63. Version 0.1.1 and later need no conversion: see \
                 docs/operate/upgrading.md#downgrading. For older builds, restore a backup that they made",
            ),
        }
    }
}

/// Rewrites what `version` would misread, and removes the mark that keeps it out. The keys of `dir` must be unlocked.
///
/// # Errors
/// A broker is running there, or the directory has something that cannot be rewritten.
pub fn downgrade(dir: &Path, version: EarlierVersion) -> Result<(), Box<dyn Error>> {
    if !dir.join("store").is_dir() {
        return Err(
            format!("{} contains no store; specify a state directory", dir.display()).into()
        );
    }
    let _lock = StateDir::open(dir)?;
    if version == EarlierVersion::BeforePrevious
        && let Some(obstacle) = find_obstacle(dir)?
    {
        return Err(format!(
            "20e18f63 cannot use {obstacle}; restore a backup that it made instead"
        )
        .into());
    }

    // Sealing empties the WAL of the newer records. Completing also makes the minutes that raw samples stood in for.
    let config = StoreConfig {
        minute_retention_ms: UNLIMITED_MS,
        hour_retention_ms: UNLIMITED_MS,
        bytes_max: u64::MAX / 2,
        free_bytes_min: 0,
        ..StoreConfig::at(dir.join("store"))
    };
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, wall_ms())?;
    store.expiry_limit().set_suspended(true);
    writer.complete(wall_ms())?;
    if store.lacks_minutes() {
        return Err("some minute rollups cannot be made, and an earlier version would remove their raw samples; \
            free some disk space, or restore a backup that it made".into());
    }
    strobe_log_store::downgrade_push_keys(&dir.join("logs"))?;
    Ok(set_version(dir, EARLIER_VERSION)?)
}

/// Returns what the directory has that 20e18f63 would discard or stop at.
fn find_obstacle(dir: &Path) -> Result<Option<&'static str>, String> {
    let state = read_saved_state(dir)?.map_or_else(|| load_alone(dir), Ok)?;
    let obstacles = [
        (dir.join("logs/version").exists(), "the logs that a later version has stored"),
        (stranded_history(dir).is_some(), "history that is only in the archive"),
        (!DeletionRecord::all(&state).is_empty(), "a state in which series are deleted"),
        (!grants::tokens(&state).is_empty(), "reusable tokens"),
        (CopyTable::of(&state).count > 0, "a cluster that has copies"),
    ];
    Ok(obstacles.into_iter().find_map(|(is_there, name)| is_there.then_some(name)))
}

/// A century.
const UNLIMITED_MS: i64 = 36_500 * 86_400_000;
