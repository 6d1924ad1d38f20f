//! Finds the control groups of containers, pods and machines.
//!
//! The hierarchy is listed only after inotify has reported a change, and now and then in case it has missed one.
//! So a host without containers pays one `read` for each reading. Events also reveal the containers that have
//! come and gone between two readings. Nothing inside a container is listed or watched.

use super::process_hints::ProcessHints;
use crate::collectors::common::{FileRoots, Guest};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, InotifyEvent, WatchDescriptor};
use std::collections::HashMap;
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};

/// Watches one hierarchy.
#[derive(Debug)]
pub(super) struct GuestFinder {
    roots: FileRoots,
    hierarchy: PathBuf,
    /// The directories that may hold containerd's tasks.
    tasks: Vec<PathBuf>,
    /// Whether the host's mounts were searched for more of those since the last events were read.
    has_searched_mounts: bool,
    /// `None` if there is none, or it has no room for all watches. The hierarchy is then listed at each reading.
    inotify: Option<Inotify>,
    watched: HashMap<WatchDescriptor, String>,
    next_listing_ns: u64,
    /// The result of a listing that has not been taken yet.
    pub(super) listed: Option<Vec<FoundGuest>>,
    /// The groups that were created since this was last taken, whether or not they still exist.
    pub(super) started: Vec<FoundGuest>,
    /// The same for the groups of systemd's services. At first it has those that are running.
    pub(super) started_services: Vec<String>,
    has_listed: bool,
    /// How many groups the last listing had no room for.
    pub(super) refused: u64,
}

/// A control group and what runs in it.
#[derive(Clone, Debug)]
pub(super) struct FoundGuest {
    /// Relative to the hierarchy.
    pub(super) path: String,
    pub(super) guest: Guest,
    /// Tells a group from an earlier one with the same path.
    pub(super) inode: u64,
}

impl GuestFinder {
    pub(super) fn new(roots: FileRoots, hierarchy: PathBuf, tasks: Vec<PathBuf>) -> Self {
        Self {
            roots,
            hierarchy,
            tasks,
            has_searched_mounts: false,
            inotify: Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC).ok(),
            watched: HashMap::new(),
            next_listing_ns: 0,
            listed: None,
            started: Vec::new(),
            started_services: Vec::new(),
            has_listed: false,
            refused: 0,
        }
    }

    /// Whether [`Self::started`] has every start.
    pub(super) fn sees_starts(&self) -> bool {
        self.inotify.is_some()
    }

    /// Brings `listed` and `started` up to date.
    pub(super) fn refresh(&mut self, now_ns: u64) {
        let has_changed = self.take_events();
        if !has_changed && self.inotify.is_some() && now_ns < self.next_listing_ns {
            return;
        }

        // Without an event, a group may have come unnoticed.
        self.has_searched_mounts &= has_changed;
        self.list();

        // A group that was created meanwhile may be in the listing, and must not count as started after it.
        let is_outdated = self.take_events();
        self.next_listing_ns = if is_outdated { 0 } else { now_ns.saturating_add(RELIST_NS) };
    }

    /// Returns whether there were any.
    fn take_events(&mut self) -> bool {
        let mut has_any = false;
        while let Some(Ok(events)) = self.inotify.as_ref().map(Inotify::read_events) {
            has_any = true;
            self.has_searched_mounts &= !events.iter().any(|event| self.may_start_task(event));
            for event in events {
                if event.mask.contains(AddWatchFlags::IN_CREATE)
                    && let (Some(parent), Some(name)) = (self.watched.get(&event.wd), event.name)
                    && let Some(path) = name.to_str().map(|name| child_path(parent, name))
                {
                    match self.guest_at(&path) {
                        Some(guest) if self.started.len() < GUESTS_MAX => {
                            self.started.push(FoundGuest { path, guest, inode: 0 });
                        }
                        Some(_) => {}
                        None => self.note_service(path),
                    }
                }
            }
        }
        has_any
    }

    fn list(&mut self) {
        let (mut found, mut unlisted) = (Vec::new(), vec![String::new()]);
        let before = std::mem::take(&mut self.watched);
        let mut groups = 0;
        self.refused = 0;

        while let Some(parent) = unlisted.pop() {
            // The watch comes first, so that a new group is in the listing or in an event.
            let directory = self.hierarchy.join(&parent);
            let watch = self.watch(&directory, &parent);

            // A template's first instance comes with a new slice, before that can be watched.
            let is_new = !self.has_listed || watch.is_some_and(|it| !before.contains_key(&it));

            for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
                if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    continue;
                }
                let Ok(name) = entry.file_name().into_string() else { continue };
                let path = child_path(&parent, &name);
                groups += 1;
                if GROUPS_MAX < groups || GUESTS_MAX <= found.len() || PATH_BYTES_MAX < path.len() {
                    self.refused += 1;
                    continue;
                }

                let guest = self.guest_at(&path);
                if matches!(guest, None | Some(Guest::Pod(_))) {
                    unlisted.push(path.clone());
                }
                if guest.is_none() && is_new {
                    self.note_service(path.clone());
                }
                found.extend(guest.map(|guest| FoundGuest { path, guest, inode: entry.ino() }));
            }
        }
        self.listed = Some(found);
        self.has_listed = true;

        // A watch keeps its directory in the kernel's memory. Most of these have ended by themselves.
        for watch in before.into_keys().filter(|watch| !self.watched.contains_key(watch)) {
            let _ = self.inotify.as_ref().map(|inotify| inotify.rm_watch(watch));
        }
    }

    fn note_service(&mut self, path: String) {
        if path.ends_with(".service") && self.started_services.len() < GUESTS_MAX {
            self.started_services.push(path);
        }
    }

    fn watch(&mut self, directory: &Path, path: &str) -> Option<WatchDescriptor> {
        let inotify = self.inotify.as_ref()?;
        let changes =
            AddWatchFlags::IN_CREATE | AddWatchFlags::IN_DELETE | AddWatchFlags::IN_MOVED_TO;
        match inotify.add_watch(directory, changes) {
            Ok(watch) => {
                self.watched.insert(watch, path.to_owned());
                return Some(watch);
            }
            Err(nix::Error::ENOSPC | nix::Error::ENOMEM) => self.inotify = None,
            // It has gone, or may not be listed either.
            Err(_) => {}
        }
        None
    }

    /// The group of a namespace counts too, since its first task may be there before the watch.
    fn may_start_task(&self, event: &InotifyEvent) -> bool {
        let parent = self.watched.get(&event.wd).filter(|parent| may_be_namespace(parent));
        parent.is_some() && event.mask.contains(AddWatchFlags::IN_CREATE)
    }

    fn guest_at(&mut self, path: &str) -> Option<Guest> {
        Guest::of(path).or_else(|| {
            // `ctr` names both the group and the task's directory `namespace/name`.
            let (namespace, name) = path.rsplit_once('/')?;
            let is_task = may_be_namespace(namespace) && self.has_task(path);
            is_task.then(|| Guest::Task(name.to_owned()))
        })
    }

    fn has_task(&mut self, path: &str) -> bool {
        let is_in = |tasks: &PathBuf| tasks.join(path).exists();
        if self.tasks.iter().any(is_in) {
            return true;
        }
        if std::mem::replace(&mut self.has_searched_mounts, true) {
            return false;
        }

        // containerd's `--state` leaves no trace but the mounts, which are there before the group.
        for directory in ProcessHints::new(&self.roots).task_directories() {
            if self.tasks.len() < TASK_DIRECTORIES_MAX && !self.tasks.contains(&directory) {
                self.tasks.push(directory);
            }
        }
        self.tasks.iter().any(is_in)
    }
}

fn may_be_namespace(path: &str) -> bool {
    !path.contains('/') && !path.ends_with(".slice")
}

fn child_path(parent: &str, name: &str) -> String {
    if parent.is_empty() { name.to_owned() } else { format!("{parent}/{name}") }
}

/// The most containers, pods and machines of one host. They have 180,000 series.
pub(super) const GUESTS_MAX: usize = 4096;
/// A user may create any number of groups below their own.
const GROUPS_MAX: usize = 16_384;
const TASK_DIRECTORIES_MAX: usize = 16;
const PATH_BYTES_MAX: usize = 1024;
const RELIST_NS: u64 = 600_000_000_000;
