//! Drains an orphaned copy into this broker's own stores.
//!
//! ```text
//! freeze the copy ─▶ clone it ─▶ receive its samples ─▶ adopt its logs ─▶ adopt the samples ─▶ record what is lost
//! ```
//!
//! Each step can be repeated after a crash. The copy keeps its data until the last step is replicated.

use super::opened_copy::{OpenedCopy, mark_adopted, open_samples};
use super::service::CopyService;
use std::fs;
use std::path::{Path, PathBuf};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_metrics::writer::HandoverCommand;
use strobe_cluster::kinds::copies::{CopyStage, LostRange, OrphanedCopy};
use strobe_cluster::kinds::members::MemberStage;
use strobe_copies::{CopyError, HeldCopy};
use strobe_journal::disk;
use strobe_log_store::LogStore;
use strobe_store::redis::RedisError;
use strobe_store::{OpenedStore, SegmentId, Store, StoreError};

/// Why the data of a broker is not recovered yet. The next attempt may succeed.
#[derive(Debug, thiserror::Error)]
#[error("cannot recover the data of broker {origin}: {cause}")]
pub(super) struct RecoveryError {
    origin: u64,
    cause: AdoptionError,
}

#[derive(Debug, thiserror::Error)]
enum AdoptionError {
    #[error("the retention is not known yet")]
    UnknownRetention,
    #[error("no room for {mib} MiB: increase broker.size_max or the disk size")]
    NoRoom { mib: u64 },
    #[error("this broker is stopping")]
    Stopping,
    /// Another part of the broker has failed, with this message.
    #[error("{0}")]
    Service(String),
    #[error(transparent)]
    Copy(#[from] CopyError),
    #[error(transparent)]
    Samples(#[from] StoreError),
    #[error(transparent)]
    Redis(#[from] RedisError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// How much of a copy could be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CopyCondition {
    Whole,
    /// It has all logs. Its samples were left out, because Redis may have them too.
    WithoutSamples,
    Damaged,
}

impl CopyService {
    /// Recovers the orphans that are held here, and records as lost those that nobody holds.
    pub(super) fn recover_orphans(&self) -> Result<(), RecoveryError> {
        let view = self.view();
        if view.stage(view.me) == MemberStage::Left {
            return Ok(());
        }

        // One orphan that fails must not hold up the others, so the first error is returned only at the end.
        let mut outcome = Ok(());
        for &orphan in &view.table.orphans {
            if orphan.holder().is_none_or(|holder| holder == view.me) {
                let origin = orphan.origin;
                let recovered =
                    self.recover(orphan).map_err(|cause| RecoveryError { origin, cause });
                outcome = outcome.and(recovered);
            }
        }
        outcome
    }

    fn recover(&self, orphan: OrphanedCopy) -> Result<(), AdoptionError> {
        let any_time = LostRange {
            origin: orphan.origin,
            start_ms: None,
            end_ms: wall_ms(),
            is_awaited: false,
        };
        if orphan.holder().is_none() {
            return self.finish_recovery(orphan, Some(any_time));
        }

        let copy = self.holdings.copy(orphan.copy.id);
        let condition = self.adopt(&copy, orphan)?;
        let has_all_in_redis = self.parts.settings.classes().all_are_copied();
        let doubt_ms = if self.parts.store.has_redis() { UNSEALED_MS } else { SENDER_DELAY_MS };
        let loss = match (condition, orphan.copy.stage()) {
            // The origin acknowledged only what this copy had.
            (CopyCondition::Whole, CopyStage::Synchronous) => None,
            // Redis has what the copy lacks.
            (CopyCondition::WithoutSamples, CopyStage::Following) if has_all_in_redis => None,
            // The copy has all that arrived before its last contact with the origin.
            (CopyCondition::Whole, CopyStage::Following)
            | (CopyCondition::WithoutSamples, CopyStage::Following | CopyStage::Synchronous) => {
                let start_ms = copy.current_ms().map(|contact_ms| contact_ms - doubt_ms);
                Some(LostRange { start_ms, ..any_time })
            }
            (CopyCondition::Whole | CopyCondition::WithoutSamples, CopyStage::Behind)
            | (_, CopyStage::Partial) => Some(any_time),
            // It should have had the history, so an operator may get more out of it.
            (CopyCondition::Damaged, _) => {
                set_aside(copy.dir())?;
                Some(any_time)
            }
        };

        log::warn!("this broker has recovered the data of broker {} from its copy", orphan.origin);
        self.finish_recovery(orphan, loss)
    }

    /// Takes the orphan out of the replicated state, which lets its copy be removed.
    fn finish_recovery(
        &self,
        orphan: OrphanedCopy,
        loss: Option<LostRange>,
    ) -> Result<(), AdoptionError> {
        let changed = self.change(|table| table.finish_recovery(orphan, loss));
        changed.map_err(|why| AdoptionError::Service(why.message))
    }

    /// Adds all that can be read of a copy to this broker's stores.
    fn adopt(&self, copy: &HeldCopy, orphan: OrphanedCopy) -> Result<CopyCondition, AdoptionError> {
        if self.parts.store.expiry_limit().is_suspended() {
            return Err(AdoptionError::UnknownRetention);
        }

        copy.freeze();
        let dir = lasting_clone(copy)?;
        let OpenedCopy { mut samples, logs, push_keys, keys: _keys } =
            OpenedCopy::open(&self.parts, &dir)
                .map_err(|why| AdoptionError::Service(why.to_string()))?;

        if samples.is_none() {
            samples = self.open_samples_beside_redis(&dir)?;
        }

        // Opening has repaired the clone, so a later attempt would not see the damage without its mark.
        if let Some(samples) = &mut samples {
            if let Some(damage) = &samples.recovery.serious_damage {
                log::error!("the copy of broker {} is damaged: {damage}", orphan.origin);
                mark_damaged(&dir)?;
            }
            self.receive_samples(samples, orphan)?;
        }
        self.adopt_logs(&logs, &dir, orphan)?;

        // If some lines could not be read, a resend is their only way back.
        if !push_keys.is_empty() && !dir.join(DAMAGED_FILE).exists() {
            self.log_adoption.inherit_push_keys(push_keys).map_err(AdoptionError::Service)?;
        }

        // This comes last, because from here on the copy cannot answer for rollups.
        if let Some(samples) = &samples {
            mark_adopted(copy)?;
            let adopt = HandoverCommand::Adopt(orphan.copy.id, samples.store.whole_from());
            self.writes.hand_over(adopt).map_err(|why| AdoptionError::Service(why.to_string()))?;
        }

        Ok(match samples {
            _ if dir.join(DAMAGED_FILE).exists() => CopyCondition::Damaged,
            Some(_) => CopyCondition::Whole,
            None => CopyCondition::WithoutSamples,
        })
    }

    /// Opens the samples of a clone's WAL that Redis lacks. Returns `None` if they cannot be told from the others,
    /// which would count twice in rollups.
    fn open_samples_beside_redis(&self, dir: &Path) -> Result<Option<OpenedStore>, AdoptionError> {
        // Rows of the class `wal+redis` are recovered from Redis.
        if self.parts.settings.classes().any_is_copied()
            || !self.parts.store.skip_rows_in_redis(&dir.join("store"))?
        {
            return Ok(None);
        }
        let opened = open_samples(&self.parts, dir);
        opened.map(Some).map_err(|why| AdoptionError::Service(why.to_string()))
    }

    fn adopt_logs(
        &self,
        logs: &LogStore,
        clone_dir: &Path,
        orphan: OrphanedCopy,
    ) -> Result<(), AdoptionError> {
        // What an earlier attempt has adopted takes room already, so only the first needs room for all.
        let begun = clone_dir.join("logs-begun");
        if !begun.exists() {
            self.log_adoption.check_room(logs.stats().bytes).map_err(AdoptionError::Service)?;
            fs::File::create(begun)?;
        }

        let mut adopt = |segment| {
            self.log_adoption.check_room(1)?;
            self.log_adoption.adopt(segment)
        };
        let damage =
            logs.snapshot().send_segments(&[], &mut adopt).map_err(AdoptionError::Service)?;
        if let Some(damage) = damage {
            log::error!("the copy of broker {} is damaged: {damage}", orphan.origin);
            mark_damaged(clone_dir)?;
        }
        Ok(())
    }

    /// Seals the clone's samples, and copies its segments to where they wait for their adoption.
    fn receive_samples(
        &self,
        clone: &mut OpenedStore,
        orphan: OrphanedCopy,
    ) -> Result<(), AdoptionError> {
        clone.writer.complete(wall_ms())?;

        // The segments wait under the copy's id, which the drain loop knows to keep.
        let store = &self.parts.store;
        let held = &store.adopted_segments() | &store.waiting_segments(orphan.copy.id);
        let mut missing = clone.store.segment_listings(orphan.copy.id);
        missing.retain(|listing| !held.contains(&listing.id));

        // Beyond its room, the size cap would remove this broker's own history.
        let bytes: u64 = missing.iter().map(|listing| listing.bytes).sum();
        if bytes > store.room_bytes() {
            return Err(AdoptionError::NoRoom { mib: bytes.div_ceil(1 << 20) });
        }

        for listing in missing {
            if self.is_stopping() {
                return Err(AdoptionError::Stopping);
            }
            self.receive_segment(&clone.store, listing.id, orphan)?;
        }
        Ok(())
    }

    fn receive_segment(
        &self,
        clone: &Store,
        id: SegmentId,
        orphan: OrphanedCopy,
    ) -> Result<(), StoreError> {
        let sent = clone.sent_segment(id, orphan.copy.id)?.expect("nothing expires in a clone");
        let mut incoming = self.parts.store.incoming_segment(orphan.copy.id, id)?;
        while incoming.bytes() < sent.bytes {
            incoming.append(&sent.read(incoming.bytes(), PIECE_BYTES)?)?;
        }
        incoming.finish(sent.checksum)
    }
}

/// Returns the clone that all attempts work on, and makes it at the first.
///
/// A second clone might seal other rows under the numbers of segments that are adopted already.
fn lasting_clone(copy: &HeldCopy) -> Result<PathBuf, AdoptionError> {
    let dir = copy.dir().join("recovering");
    if !dir.exists() {
        let draft = dir.with_extension("new");
        disk::remove_or_log(&draft, "the copy cannot be recovered");
        if !copy.link_to(&draft)?.is_whole {
            mark_damaged(&draft)?;
        }
        fs::rename(&draft, &dir)?;
        disk::sync_dir(copy.dir())?;
    }
    Ok(dir)
}

/// Records in a clone that some of it could not be read.
fn mark_damaged(clone: &Path) -> std::io::Result<()> {
    fs::File::create(clone.join(DAMAGED_FILE))?;
    disk::sync_dir(clone)
}

/// Keeps a damaged copy for the operator, as it may have more than could be read.
fn set_aside(dir: &Path) -> std::io::Result<()> {
    let aside = dir.with_extension("damaged");
    log::error!(
        "a damaged copy is kept in {}; remove it when you no longer need it",
        aside.display()
    );
    if aside.exists() { Ok(()) } else { fs::rename(dir, aside) }
}

const PIECE_BYTES: usize = 1 << 20;
const DAMAGED_FILE: &str = "damaged";
/// How much older than their arrival the lost samples and lines are taken to be.
const SENDER_DELAY_MS: i64 = 300_000;
/// The same with Redis, which gets samples up to 11 minutes after their arrival.
const UNSEALED_MS: i64 = SENDER_DELAY_MS + 660_000;
