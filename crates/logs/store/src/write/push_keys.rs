//! The keys of recently pushed entries, by which a resend is recognised.
//!
//! A key is remembered for at least [`WINDOW_NS`], or until [`WINDOW_KEYS`] others have followed it, and for at most
//! twice that. The keys of unsealed entries are in their WAL records. A seal moves them to a file of their own:
//!
//! ```text
//! N.pushed: arrival time of the last key | 0 | steps | the low 6 bytes of each key     (N is the head's last WAL file)
//! ```
//!
//! The keys are sorted, so their high 2 bytes rise in small steps, which compress to about 2 bits. Shorter keys would take a
//! new line for a resend now and then. Release 95470830 wrote whole keys after the time, none of which is 0.
//!
//! The file `inherited-keys` has the same format, and the keys of brokers that have left.
//!
//! Forgetting a key can cause a duplicate, but never a loss. So a damaged file is skipped.

use crate::config::HOUR_NS;
use crate::directory::{StoreDirectory, file_numbers, remove_if_present};
use crate::error::LogStoreError;
use crate::head::Head;
use foldhash::HashSet;
use std::collections::BTreeMap;
use strobe_wire::logs::varint;

/// The keys in memory. Two sets take turns, so that no key needs a time or a removal of its own.
#[derive(Debug, Default)]
pub(crate) struct RecentPushKeys {
    current: KeyPeriod,
    previous: KeyPeriod,
    /// Those of brokers that have left. They displace none of this store's own.
    inherited: KeyPeriod,
}

#[derive(Debug, Default)]
struct KeyPeriod {
    keys: HashSet<u64>,
    first_ns: i64,
    last_ns: i64,
}

/// The files of keys, by their numbers.
#[derive(Debug, Default)]
pub(crate) struct PushKeyFiles(BTreeMap<u64, PushKeyFile>);

#[derive(Clone, Copy, Debug, Default)]
struct PushKeyFile {
    last_ns: i64,
    count: usize,
}

/// The content of a file.
struct SavedKeys {
    last_ns: i64,
    keys: Vec<u64>,
}

impl RecentPushKeys {
    #[inline]
    pub(crate) fn contains(&self, key: u64) -> bool {
        self.current.keys.contains(&key)
            || self.previous.keys.contains(&key)
            || self.inherited.keys.contains(&key)
    }

    /// Returns the newer ones first.
    pub(crate) fn to_vec(&self) -> Vec<u64> {
        [&self.current, &self.inherited, &self.previous]
            .into_iter()
            .flat_map(|period| &period.keys)
            .copied()
            .collect()
    }

    pub(crate) fn inherit(
        &mut self,
        dir: &StoreDirectory,
        keys: &[u64],
        now_ns: i64,
    ) -> Result<(), LogStoreError> {
        let room = (2 * WINDOW_KEYS).saturating_sub(self.inherited.keys.len());
        if keys.len() > room {
            log::warn!(
                "too many pushes of brokers that have left to remember; one that is repeated now may be stored twice"
            );
        }
        self.inherited.keys.extend(keys.iter().take(room));
        self.inherited.last_ns = now_ns;

        let mut bytes = now_ns.to_le_bytes().to_vec();
        pack_keys(self.inherited.keys.iter().copied().collect(), &mut bytes);
        dir.save(INHERITED_FILE, &bytes)
    }

    /// Forgets the inherited keys, and removes their file, once they are too old.
    pub(crate) fn expire_inherited(
        &mut self,
        dir: &StoreDirectory,
        now_ns: i64,
    ) -> Result<(), LogStoreError> {
        if self.inherited.keys.is_empty()
            || now_ns.saturating_sub(self.inherited.last_ns) <= WINDOW_NS
        {
            return Ok(());
        }
        self.inherited = KeyPeriod::default();
        remove_if_present(&dir.root.join(INHERITED_FILE))
    }

    pub(crate) fn extend(&mut self, keys: impl IntoIterator<Item = u64>, arrival_ns: i64) {
        for key in keys.into_iter().filter(|&key| key != NO_KEY) {
            let current = &mut self.current;
            let is_over = current.keys.len() >= WINDOW_KEYS
                || arrival_ns.saturating_sub(current.first_ns) > WINDOW_NS;
            if is_over && !current.keys.is_empty() {
                // Growing step by step would leave as much again behind in the heap.
                std::mem::swap(&mut self.previous, current);
                current.keys.clear();
                current.keys.shrink_to(self.previous.keys.len());
                current.keys.reserve(self.previous.keys.len());
            }
            if current.keys.is_empty() {
                current.first_ns = arrival_ns;
            }
            current.last_ns = arrival_ns;
            current.keys.insert(key);
        }
    }

    pub(crate) fn forget_old(&mut self, now_ns: i64) {
        for period in [&mut self.previous, &mut self.current] {
            if now_ns.saturating_sub(period.last_ns) > WINDOW_NS {
                *period = KeyPeriod::default();
            }
        }
    }
}

impl PushKeyFiles {
    /// Lists the files, and adds their keys to `recent`.
    pub(crate) fn load(
        dir: &StoreDirectory,
        recent: &mut RecentPushKeys,
    ) -> Result<Self, LogStoreError> {
        for number in file_numbers(&dir.root, "new")? {
            remove_if_present(&dir.root.join(file_name(number)).with_extension("new"))?;
        }

        let SavedKeys { last_ns, keys } = SavedKeys::load(dir, INHERITED_FILE);
        recent.inherited =
            KeyPeriod { keys: keys.into_iter().collect(), first_ns: last_ns, last_ns };

        let mut files = Self::default();
        for number in file_numbers(&dir.root, EXTENSION)? {
            let SavedKeys { last_ns, keys } = SavedKeys::load(dir, &file_name(number));
            files.0.insert(number, PushKeyFile { last_ns, count: keys.len() });
            recent.extend(keys, last_ns);
        }
        Ok(files)
    }

    /// Saves the keys of a head, before its WAL files go.
    pub(crate) fn save(
        &mut self,
        dir: &StoreDirectory,
        head: &Head,
        number: u64,
    ) -> Result<(), LogStoreError> {
        let pushed = || head.chunks().filter(|chunk| !chunk.push_keys.is_empty());
        let Some(last_ns) = pushed().map(|chunk| chunk.arrival_ns).max() else { return Ok(()) };
        let keys = pushed().flat_map(|chunk| &chunk.push_keys).filter(|&&key| key != NO_KEY);
        let keys: Vec<u64> = keys.copied().collect();
        self.0.insert(number, PushKeyFile { last_ns, count: keys.len() });

        let mut bytes = last_ns.to_le_bytes().to_vec();
        pack_keys(keys, &mut bytes);
        match dir.save(&file_name(number), &bytes) {
            // The seal has to go on, since it frees space.
            Err(why @ LogStoreError::Full { .. }) => {
                log::warn!("{why}; a push that is repeated after a restart may be stored twice");
                Ok(())
            }
            saved => saved,
        }
    }

    pub(crate) fn remove_old(
        &mut self,
        dir: &StoreDirectory,
        now_ns: i64,
    ) -> Result<(), LogStoreError> {
        let mut total: usize = self.0.values().map(|file| file.count).sum();
        while let Some((&number, &PushKeyFile { last_ns, count })) = self.0.first_key_value()
            && (total - count >= WINDOW_KEYS || now_ns.saturating_sub(last_ns) > WINDOW_NS)
        {
            remove_if_present(&dir.root.join(file_name(number)))?;
            self.0.remove(&number);
            total -= count;
        }
        Ok(())
    }
}

impl SavedKeys {
    /// A file that is missing or damaged has none.
    fn load(dir: &StoreDirectory, name: &str) -> Self {
        let loaded = dir.load(name).unwrap_or_else(|why| {
            log::warn!("{why}; a push that is repeated now may be stored twice");
            None
        });
        let bytes = loaded.map(|file| file.bytes).unwrap_or_default();
        let last_ns = decode_keys(&bytes).next().unwrap_or(0).cast_signed();
        Self { last_ns, keys: bytes.get(8..).and_then(unpack_keys).unwrap_or_default() }
    }
}

pub(super) fn decode_keys(bytes: &[u8]) -> impl ExactSizeIterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word))
}

fn pack_keys(mut keys: Vec<u64>, out: &mut Vec<u8>) {
    keys.sort_unstable();
    let mut steps = Vec::with_capacity(keys.len());
    let mut previous = 0;
    for high in keys.iter().map(|key| key >> (8 * LOW_BYTES)) {
        varint::put(&mut steps, high - std::mem::replace(&mut previous, high));
    }

    // Compressed together with the random bytes, the steps would hardly shrink.
    out.extend(NO_KEY.to_le_bytes());
    varint::put_bytes(out, &zstd::bulk::compress(&steps, 1).expect("the buffer is large enough"));
    keys.iter().for_each(|key| out.extend_from_slice(&key.to_le_bytes()[..LOW_BYTES]));
}

fn unpack_keys(bytes: &[u8]) -> Option<Vec<u64>> {
    let Some(mut rest) = bytes.strip_prefix(&NO_KEY.to_le_bytes()) else {
        return Some(decode_keys(bytes).collect());
    };
    let steps = zstd::bulk::decompress(varint::take_bytes(&mut rest)?, bytes.len()).ok()?;

    let mut steps = steps.as_slice();
    let mut high = 0_u64;
    let keys = rest.chunks_exact(LOW_BYTES).map(|low| {
        high = high.checked_add(varint::take(&mut steps)?)?;
        Some(low.iter().rfold(high, |key, byte| key << 8 | u64::from(*byte)))
    });
    keys.collect()
}

fn file_name(number: u64) -> String {
    format!("{number:016x}.{EXTENSION}")
}

/// The key of an entry that cannot be told from an equal one, and so is always stored.
pub(super) const NO_KEY: u64 = 0;
const LOW_BYTES: usize = 6;
const EXTENSION: &str = "pushed";
const INHERITED_FILE: &str = "inherited-keys";
const WINDOW_NS: i64 = HOUR_NS;
/// As many as fit a table of 18 MiB.
const WINDOW_KEYS: usize = 1_800_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_whole_from_either_format() {
        let mut keys: Vec<_> = (1..60_000).map(crate::bloom::mix).chain([1, u64::MAX]).collect();
        let released: Vec<_> = keys.iter().flat_map(|key| key.to_le_bytes()).collect();
        assert_eq!(unpack_keys(&released).unwrap(), keys);

        let mut packed = Vec::new();
        pack_keys(keys.clone(), &mut packed);
        keys.sort_unstable();
        assert_eq!(unpack_keys(&packed).unwrap(), keys);
        assert!(packed.len() < released.len() * 4 / 5);
    }

    #[test]
    fn the_newest_keys_of_a_flood_are_kept_in_bounded_memory() {
        let mut recent = RecentPushKeys::default();
        let last = 2 * WINDOW_KEYS as u64 + 1;
        recent.extend(1..=last, 0);
        assert!(recent.contains(last - WINDOW_KEYS as u64));
        assert!(!recent.contains(1));
    }
}
