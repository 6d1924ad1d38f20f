//! A hash that is the same on every host and in every release, so that all of them sample the same lines.

/// FNV-1a, with the finalizer of SplitMix64 to spread its weak upper bits.
#[derive(Clone, Copy, Debug)]
pub(super) struct StableHash(u64);

impl StableHash {
    pub(super) const EMPTY: Self = Self(0xcbf2_9ce4_8422_2325);

    pub(super) fn with_bytes(self, bytes: &[u8]) -> Self {
        let add = |hash: u64, &byte: &u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        Self(bytes.iter().fold(self.0, add)).with_number(bytes.len() as u64)
    }

    pub(super) fn with_number(self, number: u64) -> Self {
        Self(Self(self.0).finish().wrapping_add(number))
    }

    pub(super) fn finish(self) -> u64 {
        let mut hash = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        hash ^ hash >> 31
    }
}
