//! A position in raft's log, and its stored form.

use raft::eraftpb::Entry;

/// The index and the term of a log entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(crate) struct LogPosition {
    pub(crate) index: u64,
    pub(crate) term: u64,
}

impl LogPosition {
    pub(crate) fn to_bytes(self) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&self.index.to_le_bytes());
        bytes[8..].copy_from_slice(&self.term.to_le_bytes());
        bytes
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (index, term) = bytes.split_first_chunk::<8>()?;
        let term = u64::from_le_bytes(term.try_into().ok()?);
        Some(Self { index: u64::from_le_bytes(*index), term })
    }
}

pub(crate) fn position_of(entry: &Entry) -> LogPosition {
    LogPosition { index: entry.index, term: entry.term }
}
