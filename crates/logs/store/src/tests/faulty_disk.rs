//! A disk hook that fails calls, stops at any call, and knows what a power loss may leave.

use super::support::files;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use strobe_journal::disk::{self, CallOutcome, DiskCall};
use strobe_wire::random::SeededRandom;

pub(super) struct FaultyDisk {
    pub(super) random: SeededRandom,
    /// One call in this many fails; none if it is 0.
    pub(super) failure_rate: usize,
    /// The calls until the process dies. From then on all calls fail.
    pub(super) calls_left: Option<usize>,
    /// From names to inodes.
    names: BTreeMap<PathBuf, usize>,
    synced_names: BTreeMap<PathBuf, usize>,
    synced_contents: Vec<Vec<u8>>,
}

impl FaultyDisk {
    pub(super) fn install(random: SeededRandom) -> Rc<RefCell<Self>> {
        let disk = Rc::new(RefCell::new(Self {
            random,
            failure_rate: 0,
            calls_left: None,
            names: BTreeMap::new(),
            synced_names: BTreeMap::new(),
            synced_contents: Vec::new(),
        }));
        let hook = Rc::clone(&disk);
        disk::watch(move |call| hook.borrow_mut().decide(call));
        disk
    }

    pub(super) fn is_dead(&self) -> bool {
        self.calls_left == Some(0)
    }

    /// Keeps or undoes each unsynced name, and keeps any part of each file's unsynced bytes.
    pub(super) fn lose_power(&mut self, root: &Path) {
        let paths: BTreeSet<_> =
            self.names.keys().chain(self.synced_names.keys()).cloned().collect();
        let mut image = BTreeMap::new();
        for path in paths {
            let names = if self.random.one_in(2) { &self.names } else { &self.synced_names };
            let Some(&inode) = names.get(&path) else { continue };
            let mut bytes = self.synced_contents[inode].clone();
            if let Some((current, _)) = self.names.iter().find(|(_, each)| **each == inode)
                && let Some(unsynced) = fs::read(current).unwrap().strip_prefix(bytes.as_slice())
            {
                bytes.extend_from_slice(&unsynced[..self.random.index(unsynced.len() + 1)]);
            }
            image.insert(path, bytes);
        }

        files(root).iter().for_each(|path| fs::remove_file(path).unwrap());
        self.names.clear();
        self.synced_contents.clear();
        for (path, bytes) in image {
            fs::write(&path, &bytes).unwrap();
            self.names.insert(path, self.synced_contents.len());
            self.synced_contents.push(bytes);
        }
        self.synced_names = self.names.clone();
    }

    fn decide(&mut self, call: DiskCall<'_>) -> CallOutcome {
        if self.is_dead() {
            return CallOutcome::Fail(ErrorKind::Other);
        }
        self.calls_left = self.calls_left.map(|left| left - 1);
        if self.failure_rate == 0 || self.random.index(self.failure_rate) != 0 {
            self.apply(call);
            return CallOutcome::Pass;
        }

        match call {
            DiskCall::Write(_, bytes) if self.random.one_in(2) => {
                return CallOutcome::Short(self.random.index(bytes + 1) as u64);
            }
            // A sync that fails may have reached the disk all the same.
            DiskCall::Sync(_) | DiskCall::SyncDir(_) if self.random.one_in(2) => self.apply(call),
            _ => {}
        }
        CallOutcome::Fail([ErrorKind::StorageFull, ErrorKind::Other][self.random.index(2)])
    }

    fn apply(&mut self, call: DiskCall<'_>) {
        match call {
            DiskCall::Create(path) => {
                self.names.insert(path.to_owned(), self.synced_contents.len());
                self.synced_contents.push(Vec::new());
            }
            DiskCall::Sync(path) => {
                self.synced_contents[self.names[path]] = fs::read(path).unwrap();
            }
            DiskCall::Rename(from, to) => {
                let inode = self.names.remove(from).unwrap();
                self.names.insert(to.to_owned(), inode);
            }
            DiskCall::Remove(path) => drop(self.names.remove(path)),
            DiskCall::SyncDir(dir) => {
                self.synced_names.retain(|path, _| path.parent() != Some(dir));
                let in_dir = self.names.iter().filter(|(path, _)| path.parent() == Some(dir));
                self.synced_names.extend(in_dir.map(|(path, inode)| (path.clone(), *inode)));
            }
            _ => {}
        }
    }
}
