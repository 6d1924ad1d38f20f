//! Tells whether a disk has gone back in time, so that it never overwrites a copy that has more.
//!
//! Each start of a broker is a *run* with a random id. A copy records the run that last wrote to it. The origin records
//! where its WALs ended after each run. An emptied disk, or a snapshot, lacks that run or has an earlier end for it.

use crate::ArchiveError;
use crate::files;
use crate::layout::{StoreKind, WalEnds, WalFile, WalPosition, WalPrefix};
use crate::protocol::CopyInventory;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The last runs on one state directory.
#[derive(Debug)]
pub struct RunHistory {
    path: PathBuf,
    saved: SavedRuns,
    is_saved: bool,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedRuns {
    ended: Vec<EndedRun>,
    current: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct EndedRun {
    id: u64,
    ends: WalEnds,
    /// For each store that the next start found damaged: how much was left of each WAL file.
    remains: Vec<(StoreKind, Vec<WalPrefix>)>,
}

/// How far one run had written at some moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunMark {
    /// From [`RunHistory::save`].
    pub run: u64,
    /// What it had committed.
    pub ends: WalEnds,
}

/// What a broker found when it opened its stores.
#[derive(Debug, Default)]
pub struct StartReport {
    /// Where the WALs continue.
    pub starts: WalEnds,
    /// The stores that may have lost a part of their WAL.
    pub damaged: Vec<StoreKind>,
    /// Whether finished files are missing that no list of the stores' files will name.
    pub has_lost_files: bool,
}

impl RunHistory {
    /// Begins a run. Call it after the stores are opened, and before they are written to.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn begin(root: &Path, run: u64, found: &StartReport) -> Result<Self, ArchiveError> {
        let path = root.join(RUNS_FILE);
        let earlier: Option<SavedRuns> = files::load(&path)?;
        let mut history =
            Self { path, saved: SavedRuns { ended: Vec::new(), current: run }, is_saved: false };
        let Some(SavedRuns { mut ended, current }) = earlier else { return Ok(history) };

        // Each run starts a new file. If the one before it is gone, it has been sealed whole.
        let mut ends = WalEnds::default();
        for store in StoreKind::ALL {
            let number = found.starts[store].file.saturating_sub(1);
            let offset =
                files::file_bytes(&WalFile { store, number }.path(root))?.unwrap_or(u64::MAX);
            ends.0[store as usize] = WalPosition { file: number, offset };
        }
        let remains =
            found.damaged.iter().map(|&store| store.intact_wal(root).map(|files| (store, files)));
        ended.push(EndedRun { id: current, ends, remains: remains.collect::<Result<_, _>>()? });
        if found.has_lost_files {
            ended.clear();
        }
        history.saved.ended = ended.split_off(ended.len().saturating_sub(RUNS_MAX));

        // A broker has to start on a full disk too. The next session tries again.
        drop(history.save());
        Ok(history)
    }

    /// Makes this run durable, and returns its id.
    ///
    /// # Errors
    /// The list cannot be written.
    pub fn save(&mut self) -> Result<u64, ArchiveError> {
        if !self.is_saved {
            files::save(&self.path, &self.saved)?;
            self.is_saved = true;
        }
        Ok(self.saved.current)
    }

    /// Returns whether this disk has come as far as that.
    #[must_use]
    pub fn has_reached(&self, RunMark { run, ends: marked }: RunMark) -> bool {
        let ended = self.saved.ended.iter().find(|ended| ended.id == run);
        let has_all = |ended: &EndedRun| {
            StoreKind::ALL.into_iter().all(|store| is_within(marked[store], ended.ends[store]))
        };
        run == self.saved.current || ended.is_some_and(has_all)
    }

    /// Returns whether this disk has, or has had, all that a copy has.
    pub(crate) fn includes(&self, copy: &CopyInventory, now: WalEnds) -> bool {
        let Some(run) = copy.run else { return copy.manifest.is_none() && copy.wal.is_empty() };
        let since: Vec<_> = self.saved.ended.iter().skip_while(|ended| ended.id != run).collect();
        let Some(ends) = since
            .first()
            .map(|ended| ended.ends)
            .or_else(|| (run == self.saved.current).then_some(now))
        else {
            return false;
        };

        let is_reached = |store: StoreKind, at: WalPosition| is_within(at, ends[store]);
        let is_here = |&WalPrefix { file, bytes: offset }: &WalPrefix| {
            let at = WalPosition { file: file.number, offset };
            let mut remains =
                since.iter().flat_map(|ended| &ended.remains).filter(|it| it.0 == file.store);
            let is_intact = !at.has_records()
                || remains
                    .all(|it| it.1.iter().any(|left| left.file == file && left.bytes >= offset));

            // Only a running store has an empty file beyond its end.
            is_intact
                && is_reached(file.store, at)
                && (since.is_empty() || file.number <= ends[file.store].file)
        };
        copy.wal.iter().all(is_here)
            && copy.manifest.iter().all(|it| {
                StoreKind::ALL.into_iter().all(|store| is_reached(store, it.covered[store]))
            })
    }
}

fn is_within(at: WalPosition, end: WalPosition) -> bool {
    if at.has_records() { at <= end } else { at.last_created() <= end.file }
}

/// It is inside the store's directory, so that it is lost together with the samples.
pub(crate) const RUNS_FILE: &str = "store/mirror-runs";
const RUNS_MAX: usize = 1000;
