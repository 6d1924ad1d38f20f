//! All generations, indexed by family, path and inode, and which of them the checkpoint lacks.

use super::fingerprint::checksum;
use super::generation::{FilePlace, Generation, GenerationKey};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::OsStr;
use std::ops::{Index, IndexMut};
use std::path::Path;
use std::sync::Arc;

/// Indexing with a key that has been removed panics.
#[derive(Debug, Default)]
pub(super) struct GenerationTable {
    generations: BTreeMap<GenerationKey, Box<Generation>>,
    families: HashMap<Arc<Path>, Vec<GenerationKey>>,
    /// The generation that was last seen at each path.
    paths: HashMap<Arc<Path>, GenerationKey>,
    inodes: BTreeSet<InodeEntry>,
    /// The families by the checksums of their file names.
    names: BTreeSet<NameEntry>,
    /// Changed or removed since the last save.
    pub(super) unsaved: BTreeSet<GenerationKey>,
    /// The highest key or sequence number so far.
    last_number: u64,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct InodeEntry {
    inode: u64,
    key: GenerationKey,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct NameEntry {
    checksum: u32,
    family: Arc<Path>,
}

impl GenerationTable {
    pub(super) fn len(&self) -> usize {
        self.generations.len()
    }

    pub(super) fn get(&self, key: GenerationKey) -> Option<&Generation> {
        self.generations.get(&key).map(AsRef::as_ref)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = GenerationKey> {
        self.generations.keys().copied()
    }

    pub(super) fn family(&self, base: &Path) -> &[GenerationKey] {
        self.families.get(base).map_or(&[], Vec::as_slice)
    }

    pub(super) fn families(&self) -> impl Iterator<Item = &Path> {
        self.families.keys().map(AsRef::as_ref)
    }

    /// Returns the family of this file name that has the most directories in common with `other`.
    pub(super) fn nearest_family(&self, name: &OsStr, other: &Path) -> Option<Arc<Path>> {
        let mut above = other
            .ancestors()
            .skip(1)
            .filter_map(|directory| self.families.get_key_value(&*directory.join(name)));
        let above = above.find(|(family, _)| ***family != *other).map(|(family, _)| family);

        let entry = name_entry(&other.with_file_name(name).into());
        let neighbours =
            self.names.range(..&entry).rev().take(1).chain(self.names.range(&entry..).take(2));
        let neighbours = neighbours
            .map(|it| &it.family)
            .filter(|it| it.file_name() == Some(name) && ***it != *other);
        neighbours
            .chain(above)
            .max_by_key(|family| family.iter().zip(other).take_while(|(a, b)| a == b).count())
            .cloned()
    }

    pub(super) fn set_family(&mut self, key: GenerationKey, family: &Arc<Path>) {
        let mut generation = self.remove(key);
        generation.family = Arc::clone(family);
        self.insert(key, generation);
    }

    pub(super) fn at_path(&self, path: &Path) -> Option<GenerationKey> {
        self.paths.get(path).copied()
    }

    pub(super) fn with_inode(&self, inode: u64) -> Vec<GenerationKey> {
        let from = InodeEntry { inode, key: GenerationKey(0) };
        let entries = self.inodes.range(from..).take_while(|entry| entry.inode == inode);
        entries.map(|entry| entry.key).collect()
    }

    /// Returns a number that is higher than all keys and sequence numbers.
    pub(super) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Makes sure that a number in the checkpoint is not used again.
    pub(super) fn reserve_number(&mut self, number: u64) {
        self.last_number = self.last_number.max(number);
    }

    pub(super) fn insert(&mut self, key: GenerationKey, generation: Box<Generation>) {
        self.reserve_number(key.0.max(generation.sequence));
        self.names.insert(name_entry(&generation.family));
        let family = self.families.entry(Arc::clone(&generation.family));
        family.or_insert_with(|| Vec::with_capacity(1)).push(key);
        self.generations.insert(key, generation);
        self.index_place(key);
    }

    pub(super) fn remove(&mut self, key: GenerationKey) -> Box<Generation> {
        self.unindex_place(key);
        let generation = self.generations.remove(&key).expect("it has just been indexed");
        if let Some(family) = self.families.get_mut(&generation.family) {
            family.retain(|member| *member != key);
            if family.is_empty() {
                self.families.remove(&generation.family);
                self.names.remove(&name_entry(&generation.family));
            }
        }
        self.unsaved.insert(key);
        generation
    }

    /// Returns a generation in order to change what the checkpoint has of it.
    pub(super) fn edit(&mut self, key: GenerationKey) -> &mut Generation {
        self.unsaved.insert(key);
        &mut self[key]
    }

    pub(super) fn set_place(&mut self, key: GenerationKey, place: FilePlace) {
        self.unindex_place(key);
        self.edit(key).place = place;
        self.index_place(key);
    }

    /// Records that a generation's inode no longer holds it.
    pub(super) fn forget_inode(&mut self, key: GenerationKey) {
        self.set_place(key, FilePlace { inode: None, ..self[key].place.clone() });
    }

    fn index_place(&mut self, key: GenerationKey) {
        let FilePlace { path, inode, .. } = self[key].place.clone();
        if let Some(inode) = inode {
            self.inodes.insert(InodeEntry { inode, key });
            self.paths.insert(path, key);
        }
    }

    fn unindex_place(&mut self, key: GenerationKey) {
        let FilePlace { path, inode, .. } = self[key].place.clone();
        if let Some(inode) = inode {
            self.inodes.remove(&InodeEntry { inode, key });
        }
        if self.at_path(&path) == Some(key) {
            self.paths.remove(&path);
        }
    }
}

impl Index<GenerationKey> for GenerationTable {
    type Output = Generation;

    fn index(&self, key: GenerationKey) -> &Generation {
        self.get(key).expect("a key is dropped with its generation")
    }
}

impl IndexMut<GenerationKey> for GenerationTable {
    fn index_mut(&mut self, key: GenerationKey) -> &mut Generation {
        self.generations.get_mut(&key).expect("a key is dropped with its generation")
    }
}

fn name_entry(family: &Arc<Path>) -> NameEntry {
    NameEntry {
        checksum: checksum(family.file_name().unwrap_or_default().as_encoded_bytes()),
        family: Arc::clone(family),
    }
}
