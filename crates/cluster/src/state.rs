//! The replicated state: an ordered map that is the same on every node.
//!
//! ```text
//!   key   = kind u8 | the kind's own bytes       value = the kind's record, protobuf
//!   image = "SCS1" | version u16 | count u32 | count × (key u16 + bytes, value u32 + bytes) | CRC32C
//! ```
//!
//! The image is canonical: keys ascend and are unique, and a record has one encoding. So two nodes at the
//! same applied index have the same image, and a half-received one can be completed by another leader. The
//! hash is a sum over the entries, updated as they change.

use crate::failpoint::PlantedBugs;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// The records of all [`crate::kinds`], by key.
#[derive(Clone, Default, Debug)]
pub struct AgreedState {
    entries: BTreeMap<Vec<u8>, Vec<u8>>,
    /// For each kind, the sum of its entries' digests.
    hashes: BTreeMap<u8, u128>,
    /// Keys that have changed since the store last wrote the state.
    dirty: BTreeSet<Vec<u8>>,
    pub(crate) planted_bugs: PlantedBugs,
}

/// An entry that has to be written to the store.
pub(crate) struct ChangedEntry {
    pub(crate) key: Vec<u8>,
    /// `None` if the entry was removed.
    pub(crate) value: Option<Vec<u8>>,
}

/// Why an image cannot be decoded.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ImageError {
    /// It is truncated, or has trailing bytes.
    #[error("the state snapshot has the wrong length")]
    Length,
    /// Made by another program.
    #[error("not a cluster state snapshot")]
    Magic,
    /// Made by a newer version.
    #[error("the state snapshot has version {0}, but this broker supports {VERSION}: upgrade it")]
    Version(u16),
    /// The checksum does not match.
    #[error("the state snapshot is damaged")]
    Checksum,
    /// Keys do not ascend.
    #[error("the state snapshot is out of order")]
    Order,
}

impl AgreedState {
    /// The value at `key`.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&[u8]> {
        self.entries.get(key).map(Vec::as_slice)
    }

    /// Entries whose key begins with `prefix`, in order.
    pub fn scan<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        self.entries
            .range(prefix.to_vec()..)
            .take_while(move |(key, _)| key.starts_with(prefix))
            .map(|(key, value)| (key.as_slice(), value.as_slice()))
    }

    /// Returns a fingerprint of the state. It detects accidental differences, but not deliberate
    /// collisions.
    #[must_use]
    pub fn hash(&self) -> u128 {
        self.hashes.values().fold(0, |sum, hash| sum.wrapping_add(*hash))
    }

    /// Returns the fingerprint of one kind's entries.
    pub(crate) fn hash_of(&self, kind: u8) -> u128 {
        self.hashes.get(&kind).copied().unwrap_or(0)
    }

    /// Encodes the state as its canonical image.
    #[must_use]
    pub fn image(&self) -> Vec<u8> {
        let mut image = MAGIC.to_vec();
        image.extend_from_slice(&VERSION.to_le_bytes());
        let count = u32::try_from(self.entries.len()).expect("kinds bound their entries");
        image.extend_from_slice(&count.to_le_bytes());

        for (key, value) in &self.entries {
            let key_len = u16::try_from(key.len()).expect("kinds bound their keys");
            let value_len = u32::try_from(value.len()).expect("kinds bound their records");
            image.extend_from_slice(&key_len.to_le_bytes());
            image.extend_from_slice(key);
            image.extend_from_slice(&value_len.to_le_bytes());
            image.extend_from_slice(value);
        }

        let crc = crc32c::crc32c(&image);
        image.extend_from_slice(&crc.to_le_bytes());
        image
    }

    /// Decodes the state from an image.
    ///
    /// # Errors
    /// The image is damaged, or of another format or version.
    pub fn of_image(image: &[u8]) -> Result<Self, ImageError> {
        let (body, crc) = image.split_last_chunk::<4>().ok_or(ImageError::Length)?;
        let mut rest = ImageReader(body);
        if rest.array::<4>()? != *MAGIC {
            return Err(ImageError::Magic);
        }

        // The checksum comes before the version, so that damage is not mistaken for a newer format.
        if crc32c::crc32c(body) != u32::from_le_bytes(*crc) {
            return Err(ImageError::Checksum);
        }
        let version = u16::from_le_bytes(rest.array()?);
        if version != VERSION {
            return Err(ImageError::Version(version));
        }

        let mut state = Self::default();
        for _ in 0..u32::from_le_bytes(rest.array()?) {
            let key_len = u16::from_le_bytes(rest.array()?);
            let key = rest.take(usize::from(key_len))?.to_vec();
            let value_len = u32::from_le_bytes(rest.array()?);
            let value = rest.take(usize::try_from(value_len).map_err(|_| ImageError::Length)?)?;

            // Only the canonical form is accepted, so encoding the state again gives the same bytes.
            if state.entries.last_key_value().is_some_and(|(last, _)| key <= *last) {
                return Err(ImageError::Order);
            }
            state.put(key, value.to_vec());
        }

        if rest.0.is_empty() { Ok(state) } else { Err(ImageError::Length) }
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        if let Some(before) = self.entries.get(&key) {
            if *before == value {
                return;
            }

            // The hash is a sum, so the old value is taken out of it without reading any other entry.
            let old_digest = digest(&key, before);
            self.add_to_hash(&key, old_digest.wrapping_neg());
        }

        self.add_to_hash(&key, digest(&key, &value));
        self.dirty.insert(key.clone());
        self.entries.insert(key, value);
    }

    pub(crate) fn remove(&mut self, key: &[u8]) {
        if let Some(before) = self.entries.remove(key) {
            self.add_to_hash(key, digest(key, &before).wrapping_neg());
            self.dirty.insert(key.to_vec());
        }
    }

    fn add_to_hash(&mut self, key: &[u8], digest: u128) {
        let hash = self.hashes.entry(key.first().copied().unwrap_or(0)).or_insert(0);
        *hash = hash.wrapping_add(digest);
    }

    /// Returns the entries that have changed since the last call.
    pub(crate) fn take_changes(&mut self) -> Vec<ChangedEntry> {
        let dirty = std::mem::take(&mut self.dirty).into_iter();
        dirty.map(|key| ChangedEntry { value: self.entries.get(&key).cloned(), key }).collect()
    }

    pub(crate) fn forget_changes(&mut self) {
        self.dirty.clear();
    }

    /// Marks every entry as changed, so that the whole state is written.
    pub(crate) fn mark_all_changed(&mut self) {
        self.dirty = self.entries.keys().cloned().collect();
    }
}

struct ImageReader<'a>(&'a [u8]);

impl<'a> ImageReader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], ImageError> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(ImageError::Length)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], ImageError> {
        self.take(N)?.try_into().map_err(|_| ImageError::Length)
    }
}

fn digest(key: &[u8], value: &[u8]) -> u128 {
    // The key's length goes in first, or moving bytes from key to value would give the same digest.
    let mut sha = Sha256::new();
    sha.update(u64::try_from(key.len()).unwrap_or(u64::MAX).to_le_bytes());
    sha.update(key);
    sha.update(value);
    let digest = sha.finalize();
    u128::from_le_bytes(digest.first_chunk().copied().unwrap_or_default())
}

const MAGIC: &[u8; 4] = b"SCS1";
/// The version of the image's layout. Records can gain protobuf fields without a new one.
const VERSION: u16 = 1;

#[cfg(test)]
mod tests {
    use super::*;

    fn state() -> AgreedState {
        let mut state = AgreedState::default();
        state.put(b"\x01b".to_vec(), b"two".to_vec());
        state.put(b"\x01a".to_vec(), b"one".to_vec());
        state.put(b"\x02".to_vec(), vec![]);
        state
    }

    #[test]
    fn an_image_is_canonical_and_comes_back() {
        let mut other = AgreedState::default();
        other.put(b"\x02".to_vec(), b"wrong".to_vec());
        other.put(b"\x03".to_vec(), b"gone".to_vec());
        other.put(b"\x01a".to_vec(), b"one".to_vec());
        other.put(b"\x01b".to_vec(), b"two".to_vec());
        assert_ne!(other.hash(), state().hash());
        other.put(b"\x02".to_vec(), vec![]);
        other.remove(b"\x03");
        assert_eq!((other.hash(), other.image()), (state().hash(), state().image()));
        let back = AgreedState::of_image(&state().image()).unwrap();
        assert_eq!((back.hash(), back.image()), (state().hash(), state().image()));
    }

    #[test]
    fn no_damaged_image_is_taken() {
        let image = state().image();
        for at in 0..image.len() {
            assert!(AgreedState::of_image(&image[..at]).is_err(), "cut at {at}");
            let mut damaged = image.clone();
            damaged[at] ^= 1;
            assert!(AgreedState::of_image(&damaged).is_err(), "damaged at {at}");
        }
    }

    #[test]
    fn the_image_of_version_1_stays_readable() {
        let hex: String = state().image().iter().map(|byte| format!("{byte:02x}")).collect();
        let golden =
            "534353310100030000000200016103000000 6f6e65 02000162 03000000 74776f 010002 00000000";
        let golden: String = golden.split(' ').collect();
        assert_eq!(hex.get(..hex.len() - 8), Some(&*golden));
    }
}
