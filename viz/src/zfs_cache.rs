//! ZFS' cache, the ARC. Linux counts it as used memory, although ZFS gives it back on demand.

/// The ARC of one host.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct ZfsCache {
    pub(crate) size_bytes: Option<f64>,
    /// It does not shrink below this.
    pub(crate) min_bytes: Option<f64>,
}

impl ZfsCache {
    /// Takes missing figures from another section of the same host.
    pub(crate) fn add(&mut self, other: Self) {
        self.size_bytes = self.size_bytes.or(other.size_bytes);
        self.min_bytes = self.min_bytes.or(other.min_bytes);
    }

    pub(crate) fn reclaimable_bytes(self) -> f64 {
        self.size_bytes.zip(self.min_bytes).map_or(0.0, |(size, min)| (size - min).max(0.0))
    }
}
