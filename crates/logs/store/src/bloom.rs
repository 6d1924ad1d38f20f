//! Bloom filters as they are stored. The hashes are part of the format.

#![deny(clippy::indexing_slicing)]

/// Returns a filter of so many bytes.
pub(crate) fn build(keys: impl IntoIterator<Item = u64>, bytes: usize) -> Vec<u8> {
    let mut bits = vec![0_u8; bytes];
    for bit in keys.into_iter().flat_map(|key| places(key, bytes)) {
        *bits.get_mut(bit / 8).expect("a place is within the filter") |= 1 << (bit % 8);
    }
    bits
}

pub(crate) fn may_have(bits: &[u8], key: u64) -> bool {
    let is_set = |bit: &usize| bits.get(bit / 8).is_none_or(|byte| byte >> (bit % 8) & 1 == 1);
    places(key, bits.len()).iter().all(is_set)
}

#[inline]
pub(crate) fn mix(value: u64) -> u64 {
    let value = (value ^ value >> 31).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (value ^ value >> 29).wrapping_mul(0xD6E8_FEB8_6659_FD93)
}

/// Returns a key's bits in a filter of this size.
#[inline]
fn places(key: u64, bytes: usize) -> [usize; 3] {
    // A key may be a minimum, so it has to be mixed again to be spread evenly.
    [1, 2, 3].map(|round| {
        ((mix(key.wrapping_add(round)) >> 32).wrapping_mul(8 * bytes as u64) >> 32) as usize
    })
}
