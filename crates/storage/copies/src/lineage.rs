//! Tells whether a disk has gone back in time, so that it never overwrites a copy that has more.
//!
//! Each start of a broker is a *run* with a random id. A copy records the run that last wrote to it. The origin records
//! where its WALs ended after each run. An emptied disk, or a snapshot, lacks that run or has an earlier end for it.

use crate::CopyError;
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

/// The contents of [`RUNS_FILE`].
#[derive(Debug, Serialize, Deserialize)]
struct SavedRuns {
    /// The oldest comes first.
    ended: Vec<EndedRun>,
    current: u64,
}

/// An earlier run, as the start after it found the disk.
#[derive(Debug, Serialize, Deserialize)]
struct EndedRun {
    id: u64,
    ends: WalEnds,
    /// One for each store whose WAL was damaged.
    remains: Vec<WalRemains>,
}

/// A store, and the undamaged beginning of each of its WAL files. It is stored as a JSON array.
#[derive(Debug, Serialize, Deserialize)]
struct WalRemains(StoreKind, Vec<WalPrefix>);

/// How far one run had written at some moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunMark {
    /// The run's id, which [`RunHistory::save`] returns.
    pub run: u64,
    /// The positions up to which the run had committed.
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
    pub fn begin(root: &Path, run: u64, found: &StartReport) -> Result<Self, CopyError> {
        let path = root.join(RUNS_FILE);
        let earlier: Option<SavedRuns> = files::load(&path)?;
        let saved = SavedRuns { ended: Vec::new(), current: run };
        let mut history = Self { path, saved, is_saved: false };
        let Some(SavedRuns { mut ended, current: previous }) = earlier else { return Ok(history) };

        ended.push(EndedRun::read(root, previous, found)?);

        // A copy from any earlier run may have the lost files. Without those runs, no such copy is overwritten.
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
    pub fn save(&mut self) -> Result<u64, CopyError> {
        if !self.is_saved {
            files::save(&self.path, &self.saved)?;
            self.is_saved = true;
        }
        Ok(self.saved.current)
    }

    /// Returns whether this disk has committed all that a run had at the time of `mark`.
    #[must_use]
    pub fn has_reached(&self, mark: RunMark) -> bool {
        let ended = self.runs_since(mark.run).first();
        mark.run == self.saved.current || ended.is_some_and(|run| are_within(mark.ends, run.ends))
    }

    /// Returns whether this disk has, or has had, all that a copy has. Only then may the copy be overwritten.
    ///
    /// `now` is how far the current run has committed.
    pub(crate) fn includes(&self, copy: &CopyInventory, now: WalEnds) -> bool {
        // A copy that no run has claimed is nobody's to overwrite, unless it is empty.
        let Some(writer) = copy.run else { return copy.manifest.is_none() && copy.wal.is_empty() };

        let runs = self.runs_since(writer);
        let ends = match runs.first() {
            Some(ended) => ended.ends,
            None if writer == self.saved.current => now,
            // The disk does not know the run, so it was emptied or put back to before it.
            None => return false,
        };

        let has_wal = copy.wal.iter().all(|&copied| has_had(copied, ends, runs));
        let has_history = copy.manifest.iter().all(|manifest| are_within(manifest.covered, ends));
        has_wal && has_history
    }

    /// Returns the ended run with this id, and all that ended after it. It is empty for an unknown or the current run.
    fn runs_since(&self, id: u64) -> &[EndedRun] {
        let ended = &self.saved.ended;
        ended.iter().position(|run| run.id == id).map_or(&[], |index| &ended[index..])
    }
}

impl EndedRun {
    /// Finds out from the disk how far the run before this start has come.
    fn read(root: &Path, id: u64, found: &StartReport) -> Result<Self, CopyError> {
        let mut ends = WalEnds::default();
        for store in StoreKind::ALL {
            // Each run starts a new file. If the one before it is gone, it has been sealed whole.
            let number = found.starts[store].file.saturating_sub(1);
            let bytes = files::file_bytes(&WalFile { store, number }.path(root))?;
            ends.0[store as usize] =
                WalPosition { file: number, offset: bytes.unwrap_or(u64::MAX) };
        }

        let mut remains = Vec::new();
        for &store in &found.damaged {
            remains.push(WalRemains(store, store.intact_wal(root)?));
        }
        Ok(Self { id, ends, remains })
    }

    /// Returns whether the start after this run found some of these bytes damaged or missing.
    fn has_lost(&self, bytes: WalPrefix) -> bool {
        self.remains.iter().any(|WalRemains(store, intact)| {
            let is_intact =
                intact.iter().any(|left| left.file == bytes.file && left.bytes >= bytes.bytes);
            *store == bytes.file.store && !is_intact
        })
    }
}

/// Returns whether the disk has had the bytes that a copy has of one WAL file.
///
/// The run that sent them came as far as `ends`. `runs` are that run and the later ones, as far as they have ended.
fn has_had(copied: WalPrefix, ends: WalEnds, runs: &[EndedRun]) -> bool {
    let copied_end = WalPosition { file: copied.file.number, offset: copied.bytes };
    let end = ends[copied.file.store];

    // Damage may have taken records out of the middle, where the run's end does not show it.
    if copied_end.has_records() && runs.iter().any(|run| run.has_lost(copied)) {
        return false;
    }

    // Only a running store has an empty file beyond its end.
    let has_ended = !runs.is_empty();
    if has_ended && copied.file.number > end.file {
        return false;
    }
    is_within(copied_end, end)
}

/// Returns whether [`is_within`] holds for both stores.
fn are_within(positions: WalEnds, ends: WalEnds) -> bool {
    StoreKind::ALL.into_iter().all(|store| is_within(positions[store], ends[store]))
}

/// Returns whether a WAL that ends at `end` has every record before `position`.
fn is_within(position: WalPosition, end: WalPosition) -> bool {
    // The start of a file may be noted before that file is created.
    if position.has_records() { position <= end } else { position.last_created() <= end.file }
}

/// The list of runs is inside the store's directory, so that it is lost together with the samples.
pub(crate) const RUNS_FILE: &str = "store/mirror-runs";
const RUNS_MAX: usize = 1000;
