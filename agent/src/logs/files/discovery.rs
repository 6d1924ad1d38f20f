//! Notices changes: by inotify events, by polling where there are none, and by a rare scan of everything.

use super::family::MemberStatus;
use super::file_system::{FileStamp, is_absent};
use super::generation::{FilePresence, GenerationKey};
use super::names::{Compression, LogFileName, former_names};
use super::problems::ProblemKind;
use super::reading::BINARY_ADVICE;
use super::scan::ScanScope;
use super::selection::DirectoryPlan;
use super::state::TailState;
use super::watcher::{DirectoryWatcher, WatchEvent, WatchOutcome, WatchScope};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct FileDiscovery {
    pub(super) watcher: DirectoryWatcher,
    /// The directories without a watch.
    polled: BTreeMap<Arc<Path>, PolledDirectory>,
    /// The directories of which all families are to be matched.
    unscanned: BTreeSet<Arc<Path>>,
    is_search_wanted: bool,
    /// A search or a full scan does not begin before this time, which bounds their share of the CPU.
    search_allowed_ms: u64,
    full_scan_due_ms: u64,
    poll_due_ms: u64,
    retry_due_ms: Option<u64>,
}

#[derive(Debug, Default)]
struct PolledDirectory {
    stamp: Option<FileStamp>,
    /// It is scanned once more after a change, because another one may follow within the clock's resolution.
    has_just_changed: bool,
}

impl FileDiscovery {
    pub(super) fn new(watcher: DirectoryWatcher) -> Self {
        Self {
            watcher,
            polled: BTreeMap::new(),
            unscanned: BTreeSet::new(),
            is_search_wanted: false,
            search_allowed_ms: 0,
            full_scan_due_ms: 0,
            poll_due_ms: 0,
            retry_due_ms: None,
        }
    }

    pub(super) fn request_full_scan(&mut self) {
        self.full_scan_due_ms = 0;
    }

    /// Brings the table up to date. Returns whether there were events.
    pub(super) fn check(&mut self, state: &mut TailState) -> bool {
        let now_ms = state.now.monotonic_ms;
        let events = self.watcher.take_events();
        events.iter().for_each(|event| self.handle_event(state, event));
        if self.poll_due_ms <= now_ms {
            self.poll(state);
        }

        let is_retry = self.retry_due_ms.take_if(|due_ms| *due_ms <= now_ms).is_some();
        if is_retry {
            self.retry(state);
        }
        let can_search = self.search_allowed_ms <= now_ms;
        let is_full = can_search && self.full_scan_due_ms <= now_ms;
        if is_full {
            state.problems.begin_retry(ProblemKind::Skipped);
        }
        let is_search = is_full || can_search && self.is_search_wanted;
        if is_search {
            self.search(state, is_full);
        }
        self.scan(state);
        state.expire_offers();

        if is_search {
            let size = (state.selection.entry_count / 8 + state.selection.directories.len()) as u64;
            self.search_allowed_ms =
                now_ms + (size + if is_full { state.table.len() as u64 / 4 } else { 0 }) / 2;
        }
        if is_full {
            let size = (state.table.len() + state.selection.directories.len()) as u64;
            self.full_scan_due_ms = now_ms + FULL_SCAN_MS_MIN.max(size * FULL_SCAN_MS_PER_FILE);
        }
        if is_search || is_retry {
            state.problems.sweep();
        }
        let failure_count = [ProblemKind::File, ProblemKind::Directory]
            .map(|kind| state.problems.paths(kind).count());
        if failure_count != [0, 0] {
            let size = failure_count.iter().sum::<usize>() + state.selection.directories.len();
            self.retry_due_ms.get_or_insert(now_ms + RETRY_MS + size as u64 * RETRY_MS_PER_PATH);
        }
        !events.is_empty()
    }

    /// Returns when [`Self::check`] has work even without events.
    pub(super) fn due_ms(&self, state: &TailState) -> u64 {
        let search_ms = if self.is_search_wanted { 0 } else { self.full_scan_due_ms };
        let is_polling = !self.polled.is_empty() || !state.polled.is_empty();
        let others = [
            is_polling.then_some(self.poll_due_ms),
            self.retry_due_ms,
            state.unsettled.values().copied().min(),
        ];
        others.into_iter().flatten().fold(search_ms.max(self.search_allowed_ms), u64::min)
    }

    fn handle_event(&mut self, state: &mut TailState, event: &WatchEvent) {
        let path = match event {
            WatchEvent::Overflow => return self.handle_overflow(state),
            WatchEvent::WatchLost => return self.is_search_wanted = true,
            WatchEvent::Written(path)
            | WatchEvent::NameChanged(path)
            | WatchEvent::DirectoryChanged(path) => path,
        };
        let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else { return };
        let Some(plan) = state.selection.directories.get(directory) else { return };
        let key = state.table.at_path(path);

        match (event, key) {
            (WatchEvent::DirectoryChanged(_), _) => {
                return self.is_search_wanted |= plan.leads_through(&state.globs, name);
            }
            (WatchEvent::Written(_), _) if state.problems.contains(path) && key.is_none() => return,
            (WatchEvent::Written(_), Some(key))
                if state.table[key].run.presence == FilePresence::Present =>
            {
                state.table[key].run.has_write_event = true;
                return state.refresh(key);
            }
            (WatchEvent::NameChanged(_), _) => {
                let may_lead_on = plan.leads_through(&state.globs, name);
                self.is_search_wanted |= plan.links.contains(name)
                    || may_lead_on
                        && state.fs.stat(path).is_ok_and(|stat| stat.file_type.is_symlink());
            }
            _ => {}
        }

        key.into_iter().for_each(|key| state.doubt(key));
        if matches!(event, WatchEvent::NameChanged(_)) {
            let former = former_names(name).into_iter().map(|name| directory.join(name));
            let known: Vec<_> = former.filter(|it| !state.table.family(it).is_empty()).collect();
            known.into_iter().for_each(|family| state.unsettle(&family.into()));
        }
        let family = directory.join(LogFileName::parse(name).base);
        if state.is_wanted_family(&family) || state.selection.select(&state.globs, path).is_some() {
            state.unsettle(&family.into());
        }
    }

    /// The busy files that caused it go on at once. The others wait for the scan.
    fn handle_overflow(&mut self, state: &mut TailState) {
        self.request_full_scan();
        for key in state.queue.keys().collect::<Vec<_>>() {
            if state
                .table
                .get(key)
                .is_some_and(|generation| generation.run.presence == FilePresence::Present)
            {
                poll_file(state, key);
            }
        }
    }

    fn poll(&mut self, state: &mut TailState) {
        for (directory, polled) in &mut self.polled {
            let stamp = match state.fs.stat(directory) {
                Ok(stat) => Some(stat.stamp),
                Err(error) if is_absent(&error) => None,
                Err(error) => {
                    state.problems.report_error(directory, ProblemKind::Directory, &error);
                    continue;
                }
            };
            let has_changed = std::mem::replace(&mut polled.stamp, stamp) != stamp;
            if std::mem::replace(&mut polled.has_just_changed, has_changed) || has_changed {
                self.unscanned.insert(Arc::clone(directory));
                self.is_search_wanted = true;
            }
        }

        // The newest first: if it has a line, the one before it is seen with all its lines.
        for key in state.polled.clone().into_iter().rev() {
            let directory = state.table[key].family.parent().unwrap_or_else(|| Path::new("/"));
            let is_unwatched = self.polled.contains_key(directory);
            poll_file(state, key);
            release_if_idle(state, key, is_unwatched);
        }
        let size = (self.polled.len() + state.polled.len()) as u64;
        self.poll_due_ms = state.now.monotonic_ms + POLL_MS_MIN.max(size / POLLED_FILES_PER_MS);
    }

    fn retry(&mut self, state: &mut TailState) {
        state.problems.begin_retry(ProblemKind::File);
        for path in state.problems.paths(ProblemKind::File).map(PathBuf::from).collect::<Vec<_>>() {
            match state.table.at_path(&path) {
                Some(key) => state.doubt(key),
                None => state.unsettle(
                    &path
                        .with_file_name(
                            LogFileName::parse(path.file_name().unwrap_or_default()).base,
                        )
                        .into(),
                ),
            }
        }
        for path in state.problems.paths(ProblemKind::Directory) {
            self.is_search_wanted = true;
            self.unscanned.insert(path.into());
        }
    }

    /// Finds the directories again, and updates the watches.
    fn search(&mut self, state: &mut TailState, is_full: bool) {
        self.is_search_wanted = false;
        let mut added = BTreeSet::new();
        let mut selection = state.globs.search(&mut state.fs, &mut |fs, directory| {
            if !fs.is_remote(directory)
                && self.watcher.watch(directory, WatchScope::Names) == WatchOutcome::Added
            {
                added.insert(Arc::clone(directory));
            }
        });

        state.problems.begin_retry(ProblemKind::Directory);
        for failure in std::mem::take(&mut selection.failures) {
            state.problems.report_error(&failure.path, ProblemKind::Directory, &failure.error);
        }

        // A file is followed to its end even if no glob leads to its directory any more.
        for directory in state.table.families().filter_map(Path::parent) {
            if !selection.directories.contains_key(directory) {
                selection.directories.insert(directory.into(), DirectoryPlan::default());
            }
            selection
                .directories
                .get_mut(directory)
                .into_iter()
                .for_each(|plan| plan.has_files = true);
        }

        let mut was_polled = std::mem::take(&mut self.polled);
        for (directory, plan) in &selection.directories {
            let scope = if plan.has_files { WatchScope::Writes } else { WatchScope::Names };
            let outcome = match state.fs.is_remote(directory) {
                true => WatchOutcome::Failed,
                false => self.watcher.watch(directory, scope),
            };
            let is_denied_leaf = outcome == WatchOutcome::Denied
                && !plan.literal_names(&state.globs).is_empty()
                && plan.has_files;
            if outcome == WatchOutcome::Failed || is_denied_leaf {
                self.polled.insert(
                    Arc::clone(directory),
                    was_polled.remove(directory).unwrap_or_default(),
                );
            }

            let is_new = outcome == WatchOutcome::Added || added.contains(directory);
            if is_full || is_new || state.selection.directories.get(directory) != Some(plan) {
                self.unscanned.insert(Arc::clone(directory));
            }
        }
        self.watcher.retain(|directory| selection.directories.contains_key(directory));
        state.selection = selection;
    }

    /// Matches the families that are due.
    fn scan(&mut self, state: &mut TailState) {
        let mut scopes = BTreeMap::<Arc<Path>, ScanScope>::new();
        let now_ms = state.now.monotonic_ms;
        let mut due: Vec<Arc<Path>> = state
            .unsettled
            .extract_if(.., |_, due_ms| *due_ms <= now_ms)
            .map(|(family, _)| family)
            .collect();
        let mut unscanned = std::mem::take(&mut self.unscanned);
        unscanned.retain(|directory| {
            state.selection.directories.get(directory).is_some_and(|plan| plan.has_files)
        });
        if !unscanned.is_empty() {
            let is_inside = |family: &&Path| {
                family.parent().is_some_and(|directory| unscanned.contains(directory))
            };
            due.extend(state.table.families().filter(is_inside).map(Arc::from));
        }
        for family in &due {
            let (Some(directory), Some(base)) = (family.parent(), family.file_name()) else {
                continue;
            };
            scopes.entry(directory.into()).or_default().bases.insert(base.to_owned());
        }
        drop(due);
        for directory in unscanned {
            scopes.entry(directory).or_default().is_all = true;
        }

        for (directory, scope) in scopes {
            self.scan_directory(state, &directory, scope);
        }
    }

    fn scan_directory(&mut self, state: &mut TailState, directory: &Path, scope: ScanScope) {
        let Some(mut listing) = state.list_families(directory, scope) else { return };
        self.is_search_wanted |= listing.has_new_link;
        for (base, paths) in std::mem::take(&mut listing.families) {
            let base: Arc<Path> = directory.join(base).into();
            let is_selected = |path: &PathBuf| state.selection.select(&state.globs, path).is_some();
            if !state.is_wanted_family(&base) && !paths.iter().any(is_selected) {
                state.answer_offers(&base, &[]);
                continue;
            }

            // Generations share the path of their family.
            let base = state
                .table
                .family(&base)
                .first()
                .map_or_else(|| base.clone(), |&key| Arc::clone(&state.table[key].family));
            let matched =
                state.collect_family(Arc::clone(&base), paths, &listing).and_then(|family| {
                    family
                        .map(|mut family| state.match_family(&mut family).map(|()| family))
                        .transpose()
                });
            let members = match matched {
                Ok(family) => family.map(|family| family.members).unwrap_or_default(),
                Err(_) => {
                    state.unsettle(&base);
                    continue;
                }
            };

            state.answer_offers(&base, &members);
            for member in members {
                let MemberStatus::Known(key) = member.status else { continue };
                let has_events =
                    !self.polled.contains_key(directory) && member.path.parent() == Some(directory);
                if state.handles.is_deleted(key)
                    || !has_events && member.name.compression == Compression::None
                {
                    state.polled.insert(key);
                } else {
                    state.polled.remove(&key);
                }
                if state.table[key].is_binary {
                    state.problems.report(&member.path, ProblemKind::Skipped, BINARY_ADVICE);
                } else if member.name.compression == Compression::Unsupported
                    && member.selected.is_some()
                {
                    state.problems.report(
                        &member.path,
                        ProblemKind::Skipped,
                        "only gzip, xz and zstd archives can be read",
                    );
                }
            }
        }
    }
}

fn poll_file(state: &mut TailState, key: GenerationKey) {
    if state.handles.is_deleted(key) {
        return state.refresh(key);
    }
    let generation = &state.table[key];
    match state.fs.stat(&generation.place.path) {
        Ok(stat) if Some(stat.inode) != generation.place.inode => state.doubt(key),
        Ok(stat) if stat.stamp != generation.stamp => state.refresh(key),
        Ok(_) => {}
        Err(error) if is_absent(&error) => state.doubt(key),
        Err(error) => state.fail(key, &error),
    }
}

/// Stops polling a file that has been deleted or moved elsewhere, once its writer has left it too.
fn release_if_idle(state: &mut TailState, key: GenerationKey, is_unwatched: bool) {
    let generation = &state.table[key];
    let idle_ms = state.now.monotonic_ms.saturating_sub(generation.run.active_ms);
    if state.handles.is_deleted(key) {
        if idle_ms < if generation.has_unread() { UNREAD_HOLD_MS } else { DELETED_HOLD_MS } {
            return;
        }
        state.handles.close(key);
        state.doubt(key);
    } else if generation.run.presence == FilePresence::Present {
        // The full scan still notices if a file in a directory of rotated files grows.
        if is_unwatched && !generation.is_rotated
            || idle_ms < UNREAD_HOLD_MS
            || generation.has_unread()
        {
            return;
        }
        state.handles.close(key);
    }
    state.polled.remove(&key);
}

/// The full scan finds what inotify does not report, such as writes through a memory map.
const FULL_SCAN_MS_MIN: u64 = 30_000;
const FULL_SCAN_MS_PER_FILE: u64 = 30;
const POLL_MS_MIN: u64 = 500;
const POLLED_FILES_PER_MS: u64 = 2;
const RETRY_MS: u64 = 5000;
const RETRY_MS_PER_PATH: u64 = 20;
/// How long a deleted file stays open after its last write, if all of it has been read.
const DELETED_HOLD_MS: u64 = 15_000;
/// The same if it has unread lines.
const UNREAD_HOLD_MS: u64 = 300_000;
