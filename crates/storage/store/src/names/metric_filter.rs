//! Tells which idle sections cannot have a metric, so that their names need not be read from the disk.

/// A Bloom filter of metrics. With 20 of them, about 5 % of the lookups for another pass.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MetricFilter([u64; 2]);

impl MetricFilter {
    /// Takes each metric's [`super::label_hash`].
    pub(crate) fn of(hashes: impl IntoIterator<Item = u64>) -> Self {
        let mut words = [0; 2];
        for bit in hashes.into_iter().flat_map(|hash| [hash, hash >> 7, hash >> 14]) {
            words[usize::from(bit & 64 != 0)] |= 1 << (bit & 63);
        }
        Self(words)
    }

    pub(crate) fn may_have_all(self, wanted: Self) -> bool {
        self.0.iter().zip(wanted.0).all(|(own, wanted)| own & wanted == wanted)
    }
}
