//! A disk that loses data in a crash: unsynced bytes may be gone or torn, and an unsynced creation, rename
//! or removal may be undone.
//!
//! The files are real. The disk intercepts this thread's calls to them ([`strobe_journal::disk`]) and
//! tracks how much of each is durable. The registry's database bypasses it: redb's own crash safety is
//! taken as given.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use strobe_journal::CommitMethod;
use strobe_journal::disk::{CallOutcome, DiskCall, watch_commits};
use strobe_wire::random::SeededRandom;

/// A handle to one machine's disk. Clones share the disk.
#[derive(Clone)]
pub(crate) struct SimDisk(Rc<RefCell<DiskState>>);

struct DiskState {
    root: PathBuf,
    /// Removed files are kept here as long as their removal may be undone.
    undo_dir: PathBuf,
    rng: SeededRandom,
    /// The durable length of each file. Files that are not listed are durable as a whole.
    synced: BTreeMap<PathBuf, u64>,
    /// The directory changes that are not durable yet, oldest first.
    directory_changes: Vec<DirectoryChange>,
    /// Every WAL file that was ever removed, as it was.
    removed_logs: BTreeMap<PathBuf, Vec<u8>>,
    /// How journals on it commit.
    commit_method: CommitMethod,
    removals: u64,
    /// The machine dies after this many more calls.
    dies_in: Option<u64>,
    dead: bool,
    full: bool,
    /// The disk is full although it reports free space, as with a quota or a faster program beside ours.
    hides_fullness: bool,
    /// How many writes took only part of their bytes.
    short_writes: u64,
    /// The disk reports no free space, though writes still succeed.
    low: bool,
    /// The next sync fails, once.
    fails_next_sync: bool,
    /// The next sync of a directory fails, once.
    fails_next_dir_sync: bool,
    /// Keeps removed segments, so that the final check can tell expired samples from lost ones.
    removed_segments: PathBuf,
    /// A planted bug: syncs do nothing.
    ignores_syncs: bool,
    half_written: bool,
}

enum DirectoryChange {
    Made(PathBuf),
    Renamed(PathBuf, PathBuf),
    Removed(PathBuf, PathBuf),
}

impl SimDisk {
    /// Creates the disk that holds everything under `root`.
    pub(crate) fn new(
        root: &Path,
        rng: SeededRandom,
        commit_method: CommitMethod,
        ignores_syncs: bool,
    ) -> Self {
        let (undo_dir, removed_segments) = (root.join("limbo"), root.join("graves/segments"));
        for dir in [&undo_dir, &removed_segments, &root.join("state")] {
            fs::create_dir_all(dir).expect("a folder of the simulation");
        }

        Self(Rc::new(RefCell::new(DiskState {
            root: root.to_owned(),
            undo_dir,
            removed_segments,
            rng,
            synced: BTreeMap::new(),
            directory_changes: Vec::new(),
            removed_logs: BTreeMap::new(),
            commit_method,
            removals: 0,
            dies_in: None,
            dead: false,
            full: false,
            hides_fullness: false,
            short_writes: 0,
            low: false,
            fails_next_sync: false,
            fails_next_dir_sync: false,
            ignores_syncs,
            half_written: false,
        })))
    }

    /// Routes this thread's file calls to whichever of the disks holds the path.
    pub(crate) fn install(disks: Vec<Self>) {
        let disks = Rc::new(disks);
        let disk_of = |disks: &[Self], path: &Path| {
            disks.iter().find(|disk| path.starts_with(&disk.0.borrow().root)).cloned()
        };

        let all = Rc::clone(&disks);
        let commit_method = move |dir: &Path| {
            disk_of(&all, dir).map_or(CommitMethod::Plain, |disk| disk.0.borrow().commit_method)
        };
        watch_commits(commit_method, move |call| {
            disk_of(&disks, path(call))
                .map_or(CallOutcome::Pass, |disk| disk.0.borrow_mut().call(call))
        });
    }

    pub(crate) fn removed_segments(&self) -> PathBuf {
        self.0.borrow().root.join("graves")
    }

    /// Makes the machine die after this many more calls.
    pub(crate) fn die_in(&self, calls: u64) {
        self.0.borrow_mut().dies_in = Some(calls);
    }

    pub(crate) fn is_dead(&self) -> bool {
        self.0.borrow().dead
    }

    /// Makes the disk full. `is_reported` says whether a query for free space shows that.
    pub(crate) fn fill(&self, is_reported: bool) {
        let state = &mut *self.0.borrow_mut();
        (state.full, state.hides_fullness) = (true, !is_reported);
    }

    pub(crate) fn make_room(&self) {
        self.0.borrow_mut().full = false;
    }

    pub(crate) fn commit_method(&self) -> CommitMethod {
        self.0.borrow().commit_method
    }

    /// How many writes took only part of their bytes.
    pub(crate) fn short_writes(&self) -> u64 {
        self.0.borrow().short_writes
    }

    pub(crate) fn set_low(&self, low: bool) {
        self.0.borrow_mut().low = low;
    }

    pub(crate) fn fail_next_sync(&self) {
        self.0.borrow_mut().fails_next_sync = true;
    }

    pub(crate) fn fail_next_dir_sync(&self) {
        self.0.borrow_mut().fails_next_dir_sync = true;
    }

    /// Ends all faults.
    pub(crate) fn heal(&self) {
        let state = &mut *self.0.borrow_mut();
        state.clear_faults();
    }

    /// Reduces the files to what a power failure leaves, after which the disk works again. No file may be
    /// open.
    pub(crate) fn crash(&self) {
        let state = &mut *self.0.borrow_mut();

        // A file system journals directory changes in order, so those that are lost are the last ones. They
        // are undone newest first.
        let kept = state.rng.index(state.directory_changes.len() + 1);
        for name in state.directory_changes.drain(..).skip(kept).rev() {
            match name {
                DirectoryChange::Made(path) => drop(fs::remove_file(path)),
                DirectoryChange::Renamed(from, to) => drop(fs::rename(to, from)),
                DirectoryChange::Removed(from, kept) => {
                    state.removed_logs.remove(&from);
                    forget_removed_segment(&state.removed_segments, &kept);
                    drop(fs::rename(kept, from));
                }
            }
        }

        // Each file keeps its synced bytes and a random part of the rest.
        for (path, synced) in std::mem::take(&mut state.synced) {
            let Ok(mut bytes) = fs::read(&path) else { continue };
            let synced = usize::try_from(synced).expect("a small file").min(bytes.len());
            if synced == bytes.len() {
                continue;
            }

            bytes.truncate(synced + state.rng.index(bytes.len() - synced + 1));
            // Pages reach the disk in any order, so the part that is kept may have a hole or a wrong bit.
            if let Some(tail) = bytes.get_mut(synced..).filter(|tail| !tail.is_empty())
                && state.rng.one_in(2)
            {
                let from = state.rng.index(tail.len());
                let until = from + state.rng.index(tail.len() - from);
                if state.rng.one_in(2) {
                    tail[from..=until].fill(0);
                } else {
                    tail[from] ^= 1 << state.rng.below(8);
                }
            }
            fs::write(&path, bytes).expect("a file of the simulation");
        }

        state.dead = false;
        state.clear_faults();
    }

    /// WAL files that were removed, as they were.
    pub(crate) fn removed_logs(&self) -> Vec<Vec<u8>> {
        self.0.borrow().removed_logs.values().cloned().collect()
    }
}

impl DiskState {
    fn clear_faults(&mut self) {
        (self.dies_in, self.full, self.low) = (None, false, false);
        (self.fails_next_sync, self.fails_next_dir_sync) = (false, false);
    }

    fn call(&mut self, call: DiskCall<'_>) -> CallOutcome {
        if self.dead {
            return CallOutcome::Fail(ErrorKind::NotConnected);
        }
        if let Some(calls) = &mut self.dies_in {
            if *calls == 0 {
                self.dead = true;

                // The write at which the power fails may have been done in part.
                return match call {
                    DiskCall::Write(_, bytes) | DiskCall::Overwrite(_, bytes) => {
                        CallOutcome::Short(self.rng.below(bytes as u64 + 1))
                    }
                    _ => CallOutcome::Fail(ErrorKind::NotConnected),
                };
            }
            *calls -= 1;
        }

        match call {
            DiskCall::Free(_) if self.full && !self.hides_fullness || self.low => {
                return CallOutcome::Short(0);
            }
            DiskCall::Free(_) => return CallOutcome::Short(u64::MAX / 2),
            DiskCall::Write(_, bytes) if self.full && !std::mem::take(&mut self.half_written) => {
                self.half_written = true;
                self.short_writes += 1;
                // A full disk takes part of a write first, and fails the next one.
                return CallOutcome::Short(1 + self.rng.below(bytes as u64));
            }
            DiskCall::Write(..) | DiskCall::Create(_) if self.full => {
                return CallOutcome::Fail(ErrorKind::StorageFull);
            }
            DiskCall::Write(..) | DiskCall::Overwrite(..) | DiskCall::Cut(..) => {}
            DiskCall::Create(path) => {
                if !path.exists() {
                    self.directory_changes.push(DirectoryChange::Made(path.to_owned()));
                }
                self.synced.insert(path.to_owned(), 0);
            }
            DiskCall::Sync(_) if std::mem::take(&mut self.fails_next_sync) => {
                return CallOutcome::Fail(ErrorKind::Other);
            }
            DiskCall::Sync(path) => {
                if !self.ignores_syncs {
                    self.synced.insert(path.to_owned(), length(path));
                }
            }
            DiskCall::Rename(from, to) => {
                let synced = self.synced.remove(from).unwrap_or_else(|| length(from));
                self.synced.insert(to.to_owned(), synced);
                self.directory_changes
                    .push(DirectoryChange::Renamed(from.to_owned(), to.to_owned()));
            }
            DiskCall::Remove(path) => self.remove(path),
            DiskCall::SyncDir(_) if std::mem::take(&mut self.fails_next_dir_sync) => {
                return CallOutcome::Fail(ErrorKind::Other);
            }
            DiskCall::SyncDir(dir) => {
                // Syncing a directory makes its own changes durable, and no other's.
                self.directory_changes.retain(|name| match name {
                    DirectoryChange::Made(path)
                    | DirectoryChange::Renamed(_, path)
                    | DirectoryChange::Removed(path, _) => path.parent() != Some(dir),
                });
            }
        }
        CallOutcome::Pass
    }

    fn remove(&mut self, path: &Path) {
        // The caller is about to remove the file. A hard link keeps it, in case a crash undoes that.
        self.removals += 1;
        let kept = self.undo_dir.join(self.removals.to_string());
        fs::hard_link(path, &kept).expect("a file of the simulation");

        // The final check reads every frame that was ever logged.
        let is_of_metrics = path.starts_with(self.root.join("state"));
        if is_of_metrics && path.extension().is_some_and(|extension| extension == "log") {
            self.removed_logs.insert(path.to_owned(), fs::read(path).expect("it is there"));
        }
        if is_of_metrics && path.extension().is_some_and(|extension| extension == "seg") {
            // A segment's number may be reused once its file is gone, so the kept copy gets a new one.
            let kind = path.file_name().and_then(|name| name.to_str()?.split('-').next());
            let segment = format!("{}-{:016x}.seg", kind.expect("a segment"), self.removals);
            fs::hard_link(path, self.removed_segments.join(segment))
                .expect("a file of the simulation");
        }

        self.directory_changes.push(DirectoryChange::Removed(path.to_owned(), kept));
    }
}

/// Forgets that the segment saved as `kept` was removed, since a crash has undone the removal.
fn forget_removed_segment(removed_segments: &Path, kept: &Path) {
    let number = kept.file_name().and_then(|name| name.to_str()?.parse::<u64>().ok());
    let end = format!("-{:016x}.seg", number.expect("a number"));
    for segment in fs::read_dir(removed_segments).expect("a folder").flatten() {
        if segment.file_name().to_string_lossy().ends_with(&end) {
            fs::remove_file(segment.path()).expect("a file of the simulation");
        }
    }
}

fn length(path: &Path) -> u64 {
    path.metadata().map_or(0, |meta| meta.len())
}

fn path(call: DiskCall<'_>) -> &Path {
    match call {
        DiskCall::Create(path)
        | DiskCall::Write(path, _)
        | DiskCall::Overwrite(path, _)
        | DiskCall::Cut(path, _)
        | DiskCall::Sync(path)
        | DiskCall::Rename(path, _)
        | DiskCall::Remove(path)
        | DiskCall::SyncDir(path)
        | DiskCall::Free(path) => path,
    }
}
