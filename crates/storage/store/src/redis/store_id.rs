//! The id under which a directory's segments are known in Redis. It is valid while their numbers only grow.
//!
//! `store-id` in the store's directory holds a random id and the highest segment number that was marked. A
//! directory without that number (it is new, or its newest files were removed) could reuse it, and so gets
//! a new id. Its earlier blocks in Redis then count as another store's, and are read from there.

use super::error::RedisError;
use super::transport;
use std::fs;
use std::path::{Path, PathBuf};

/// A directory's id in Redis, and the file that keeps it.
#[derive(Debug)]
pub(super) struct StoreIdFile {
    path: PathBuf,
    pub(super) id: u64,
    /// The highest number that was noted.
    marked: u64,
}

impl StoreIdFile {
    /// Loads or creates the id of the store in `dir`. `newest` is its newest segment, or 0.
    pub(super) fn of(dir: &Path, newest: u64) -> Result<Self, RedisError> {
        let path = dir.join("store-id");
        let fail = |source| RedisError::Id { path: path.clone(), source };
        let text = fs::read_to_string(&path).unwrap_or_default();
        let numbers = text.trim().split_once(' ').map(|(id, marked)| {
            (u64::from_str_radix(id, 16).ok(), u64::from_str_radix(marked, 16).ok())
        });
        if let Some((Some(id), Some(marked))) = numbers
            && marked <= newest
        {
            return Ok(Self { path, id, marked });
        }

        // A simulation has to be repeatable, so there the id comes from the transport's counter.
        let mut bytes = transport::next_hook_number().unwrap_or(0).to_le_bytes();
        if bytes == [0; 8] {
            let random = getrandom::fill(&mut bytes);
            random.map_err(|why| fail(std::io::Error::other(why.to_string())))?;
        }
        let store_id = Self { path: path.clone(), id: u64::from_le_bytes(bytes), marked: 0 };
        store_id.write().map_err(fail)?;
        Ok(store_id)
    }

    /// Records that a segment is completely in Redis.
    pub(super) fn note(&mut self, number: u64) {
        if self.marked < number {
            self.marked = number;
            if let Err(error) = self.write() {
                log::warn!("{}: {error}; will retry with the next segment", self.path.display());
            }
        }
    }

    /// Replaces the file without a sync. A crash loses only the newest number, whose segment still exists.
    fn write(&self) -> std::io::Result<()> {
        let part = self.path.with_extension("part");
        fs::write(&part, format!("{:016x} {:x}\n", self.id, self.marked))?;
        fs::rename(&part, &self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_lasts_as_long_as_its_numbers() {
        let dir = std::env::temp_dir().join(format!("strobe-era-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let mut era = StoreIdFile::of(&dir, 0).unwrap();
        let id = era.id;
        era.note(3);
        era.note(2);
        let found = |newest| StoreIdFile::of(&dir, newest).unwrap().id;
        assert_eq!((found(3), found(4)), (id, id));
        assert_ne!(found(2), id, "number 3 may come again");
        fs::write(dir.join("store-id"), "torn").unwrap();
        assert_ne!(found(9), id);
        fs::remove_dir_all(dir).unwrap();
    }
}
