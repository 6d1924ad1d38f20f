//! The id of a pattern, and the hash behind it.

use std::fmt;
use std::str::FromStr;

/// A hash of a pattern's text, shown as 16 hex digits. It is the same in every process and every version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PatternId(u64);

/// A text is not a pattern id.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("a pattern id has 16 hexadecimal digits")]
pub struct PatternIdError;

impl PatternId {
    /// Returns the id of the pattern with this text.
    pub fn of(text: &str) -> Self {
        Self(stable_hash(text.as_bytes()))
    }
}

impl fmt::Display for PatternId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:016x}", self.0)
    }
}

impl FromStr for PatternId {
    type Err = PatternIdError;

    fn from_str(text: &str) -> Result<Self, PatternIdError> {
        if text.len() != 16 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(PatternIdError);
        }
        u64::from_str_radix(text, 16).map(Self).map_err(|_| PatternIdError)
    }
}

/// Hashes 8 bytes at a time. Ids are stored in series, so this must never change, which no library promises.
pub(crate) fn stable_hash(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);

    let start = mix(0x9e37_79b9_7f4a_7c15 ^ bytes.len() as u64);
    words.iter().chain([&last]).fold(start, |state, word| mix(state ^ u64::from_le_bytes(*word)))
}

/// The finalizer of SplitMix64: each bit of the input affects each bit of the output.
pub(crate) fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}
