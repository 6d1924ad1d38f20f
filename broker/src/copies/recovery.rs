//! Drains an orphaned copy into this broker's own stores. Each step can be repeated after a crash.

use super::opened_copy::{OpenedCopy, mark_adopted, serious_damage};
use super::service::CopyService;
use crate::metrics::writer::HandoverCommand;
use crate::system::clock::wall_ms;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use strobe_archive::HeldCopy;
use strobe_cluster::kinds::copies::{CopyStage, LostRange, OrphanedCopy};
use strobe_cluster::kinds::members::MemberStage;
use strobe_journal::disk;
use strobe_store::{OpenedStore, SegmentId, Store, StoreError};

impl CopyService {
    /// Recovers the orphans that are held here, and records as lost those that nobody holds.
    pub(super) fn recover_orphans(&self) -> Result<(), String> {
        let view = self.view();
        if view.stage(view.me) == MemberStage::Left {
            return Ok(());
        }
        let due = view.table.orphans.iter().filter(|it| [0, view.me].contains(&it.copy.holder));
        let outcomes = due.map(|&orphan| {
            self.recover(orphan).map_err(|why| {
                format!("cannot recover the data of broker {}: {why}", orphan.origin)
            })
        });
        outcomes.reduce(Result::and).unwrap_or(Ok(()))
    }

    fn recover(&self, orphan: OrphanedCopy) -> Result<(), Box<dyn Error>> {
        let mut loss = Some(LostRange {
            origin: orphan.origin,
            start_ms: None,
            end_ms: wall_ms(),
            is_awaited: false,
        });
        if orphan.copy.holder != 0 {
            let copy = self.holdings.copy(orphan.copy.id);
            let is_whole = self.adopt(&copy, orphan)?;
            match orphan.copy.stage() {
                CopyStage::Synchronous if is_whole => loss = None,
                CopyStage::Following if is_whole => {
                    loss = loss.map(|it| LostRange {
                        start_ms: copy.current_ms().map(|ms| ms - SENDER_DELAY_MS),
                        ..it
                    });
                }
                CopyStage::Partial => {}
                _ if is_whole => {}
                _ => set_aside(copy.dir())?,
            }
            log::warn!(
                "this broker has recovered the data of broker {} from its copy",
                orphan.origin
            );
        }
        Ok(self.change(|table| table.finish_recovery(orphan, loss)).map_err(|why| why.message)?)
    }

    /// Returns whether everything could be read.
    fn adopt(&self, copy: &HeldCopy, orphan: OrphanedCopy) -> Result<bool, Box<dyn Error>> {
        if self.parts.store.expiry_limit().is_suspended() {
            return Err("the retention is not known yet".into());
        }
        copy.freeze();
        let dir = lasting_clone(copy)?;
        let OpenedCopy { mut samples, logs, keys: _keys } = OpenedCopy::open(&self.parts, &dir)?;

        if let Some(damage) = serious_damage(&samples.recovery.damage) {
            log::error!("the copy of broker {} is damaged: {damage}", orphan.origin);
            mark_damaged(&dir)?;
        }
        self.receive_samples(&mut samples, orphan)?;

        // What an earlier attempt has adopted takes room already.
        let begun = dir.join("logs-begun");
        if !begun.exists() {
            self.log_adoption.check_room(logs.stats().bytes)?;
            fs::File::create(begun)?;
        }
        let mut adopt = |segment| {
            self.log_adoption.check_room(1).and_then(|()| self.log_adoption.adopt(segment))
        };
        if let Some(why) = logs.snapshot().send_segments(&[], &mut adopt)? {
            log::error!("the copy of broker {} is damaged: {why}", orphan.origin);
            mark_damaged(&dir)?;
        }

        // This comes last, because from here on the copy cannot answer for rollups.
        mark_adopted(copy)?;
        self.writes
            .hand_over(HandoverCommand::Adopt(orphan.copy.id, samples.store.whole_from()))?;
        Ok(!dir.join(DAMAGED_FILE).exists())
    }

    fn receive_samples(
        &self,
        clone: &mut OpenedStore,
        orphan: OrphanedCopy,
    ) -> Result<(), Box<dyn Error>> {
        clone.writer.complete(wall_ms())?;

        // The segments wait under the copy's id, which the drain loop knows to keep.
        let own = &self.parts.store;
        let held = &own.adopted_segments() | &own.waiting_segments(orphan.copy.id);
        let mut missing = clone.store.segment_listings(orphan.copy.id);
        missing.retain(|listing| !held.contains(&listing.id));

        let bytes: u64 = missing.iter().map(|listing| listing.bytes).sum();
        if bytes > own.room_bytes() {
            return Err(format!(
                "no room for {} MiB: increase broker.size_max or the disk size",
                bytes.div_ceil(1 << 20)
            )
            .into());
        }
        for listing in missing {
            if self.is_stopping() {
                return Err("this broker is stopping".into());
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
            incoming.append(&sent.read(incoming.bytes(), 1 << 20)?)?;
        }
        incoming.finish(sent.checksum)
    }
}

/// A second clone might seal other rows under the numbers of segments that are adopted already.
fn lasting_clone(copy: &HeldCopy) -> Result<PathBuf, Box<dyn Error>> {
    let dir = copy.dir().join("recovering");
    if !dir.exists() {
        let draft = dir.with_extension("new");
        drop(fs::remove_dir_all(&draft));
        if !copy.link_to(&draft)?.is_whole {
            mark_damaged(&draft)?;
        }
        fs::rename(&draft, &dir)?;
        disk::sync_dir(copy.dir())?;
    }
    Ok(dir)
}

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

const DAMAGED_FILE: &str = "damaged";
/// How much older than their arrival the lost samples and lines are taken to be.
const SENDER_DELAY_MS: i64 = 300_000;
