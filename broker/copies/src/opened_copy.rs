//! A hard-linked clone of a copy, opened as a second pair of stores. They get no maintenance, so no file expires.

use super::error::HoldingError;
use std::path::{Path, PathBuf};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::live::retune;
use strobe_broker_base::system::clock::{wall_ms, wall_ns};
use strobe_copies::HeldCopy;
use strobe_log_store::{LogStore, LogStoreConfig};
use strobe_store::encryption::DirectoryKeys;
use strobe_store::{OpenedStore, StoreConfig};

#[derive(Debug)]
pub(super) struct OpenedCopy {
    /// `None` if the origin kept the sealed ones in Redis.
    pub(super) samples: Option<OpenedStore>,
    pub(super) logs: LogStore,
    /// Those of the lines that were pushed to the origin lately, sorted.
    pub(super) push_keys: Vec<u64>,
    pub(super) keys: UnlockedClone,
}

/// Keeps the origin's keys registered for a directory.
#[derive(Debug)]
pub(super) struct UnlockedClone(pub(super) PathBuf);

impl OpenedCopy {
    /// Replays both WALs, with this broker's settings.
    pub(super) fn open(parts: &BrokerParts, dir: &Path) -> Result<Self, HoldingError> {
        let keys = UnlockedClone::of(parts, dir)?;

        let samples = has_samples(dir).then(|| open_samples(parts, dir)).transpose()?;

        let config = LogStoreConfig::clone(parts.logs.snapshot().config());
        let now_ns = parts.logs.expiry_limit().clamp_ns(wall_ns());
        let opened = strobe_log_store::open(&dir.join("logs"), config, now_ns)?;
        let (logs, mut push_keys) = (opened.store, opened.writer.push_keys());
        push_keys.sort_unstable();
        drop((opened.writer, opened.maintenance));

        // What the origin kept for a rollback must not be missing from its copy.
        logs.hold_retention(parts.logs.held_retention());
        logs.set_expiry_suspended(parts.logs.expiry_limit().is_suspended());
        apply_deletions(parts, &logs)?;
        Ok(Self { samples, logs, push_keys, keys })
    }
}

impl UnlockedClone {
    pub(super) fn of(parts: &BrokerParts, dir: &Path) -> Result<Self, HoldingError> {
        if DirectoryKeys::exist_in(dir) {
            let own = DirectoryKeys::of(&parts.config.dir).ok_or(HoldingError::NoKeys)?;
            own.unlock_other(dir)?;
        }
        Ok(Self(dir.to_owned()))
    }
}

impl Drop for UnlockedClone {
    fn drop(&mut self) {
        DirectoryKeys::forget(&self.0);
    }
}

/// Returns whether a clone is of a whole broker, and not of its logs alone.
fn has_samples(dir: &Path) -> bool {
    !dir.join(REDIS_ID_FILE).exists()
}

pub(super) fn open_samples(parts: &BrokerParts, dir: &Path) -> Result<OpenedStore, HoldingError> {
    let mut config = StoreConfig::at(dir.join("store"));
    retune(&mut config, &parts.settings.hot());
    let samples = OpenedStore::open(config, wall_ms())?;
    samples.store.expiry_limit().set_suspended(true);
    Ok(samples)
}

/// Hides the lines that were deleted after the origin had gone.
pub(super) fn apply_deletions(parts: &BrokerParts, logs: &LogStore) -> Result<(), HoldingError> {
    let deletions = parts.logs.deletions().into_iter().map(|status| status.deletion).collect();
    logs.catch_up(deletions).map(drop).map_err(HoldingError::from)
}

/// Records that this broker's own store is about to have the copy's samples.
pub(super) fn mark_adopted(copy: &HeldCopy) -> std::io::Result<()> {
    std::fs::File::create(copy.dir().join(ADOPTED_FILE))?;
    strobe_journal::disk::sync_dir(copy.dir())
}

pub(super) fn is_adopted(copy: &HeldCopy) -> bool {
    copy.dir().join(ADOPTED_FILE).exists() || !copy.dir().exists()
}

/// A copy has this file in place of the segments that are in Redis.
pub(super) const REDIS_ID_FILE: &str = "store/store-id";
const ADOPTED_FILE: &str = "adopted";
