//! A file's bytes as pieces in the archive.

use crate::error::{BucketError, io_error};
use crate::target::ArchiveTarget;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::fs::OpenOptions;
use std::io::Write;
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::str::FromStr;
use strobe_journal::cold::{PAGE_BYTES, Stub};

/// Names some bytes. As text it is `DIGEST/LENGTH`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct ContentId {
    /// The first half of their SHA-256.
    pub(crate) digest: u128,
    pub(crate) bytes: u64,
}

/// One object.
pub(crate) struct ContentPiece {
    pub(crate) name: String,
    pub(crate) range: Range<u64>,
}

/// Computes a [`ContentId`].
pub(crate) struct ContentHasher {
    context: Context,
    bytes: u64,
}

/// The folder of one state directory. As text it has 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct FolderId(pub(crate) u64);

impl ContentId {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        let mut hasher = ContentHasher::new();
        hasher.add(bytes);
        hasher.finish()
    }

    pub(crate) fn of_original(stub: &Stub) -> Self {
        Self { digest: stub.digest, bytes: stub.bytes }
    }

    pub(crate) fn pieces(self) -> impl Iterator<Item = ContentPiece> {
        (0..self.bytes.div_ceil(PIECE_BYTES)).map(move |index| self.piece(index))
    }

    pub(crate) fn piece(self, index: u64) -> ContentPiece {
        let start = index * PIECE_BYTES;
        ContentPiece {
            name: format!("{:032x}-{index}", self.digest),
            range: start..self.bytes.min(start + PIECE_BYTES),
        }
    }

    /// Hands each piece to `take`. They are verified only when this returns.
    pub(crate) fn download(
        self,
        target: &ArchiveTarget,
        folder: FolderId,
        take: &mut dyn FnMut(Vec<u8>) -> Result<(), BucketError>,
    ) -> Result<(), BucketError> {
        let mut hasher = ContentHasher::new();
        for piece in self.pieces() {
            let body = target.get(folder.data_key(&piece.name), None)?;
            hasher.add(&body);
            take(body)?;
        }
        if hasher.finish() == self {
            Ok(())
        } else {
            Err(BucketError::Damaged(folder.data_key(&format!("{:032x}-*", self.digest))))
        }
    }

    /// Downloads into a synced file, or leaves none.
    pub(crate) fn save(
        self,
        target: &ArchiveTarget,
        folder: FolderId,
        path: &Path,
    ) -> Result<(), BucketError> {
        let attempt = || {
            let file =
                OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
            let mut file = file.map_err(io_error("create", path))?;
            self.download(target, folder, &mut |piece| {
                file.write_all(&piece).map_err(io_error("write", path))
            })?;
            file.sync_data().map_err(io_error("sync", path))
        };
        // The first error is the one to report, and the next attempt overwrites the file.
        twice_if_damaged(attempt).inspect_err(|_| drop(std::fs::remove_file(path)))
    }
}

impl From<ContentId> for String {
    fn from(id: ContentId) -> Self {
        format!("{:032x}/{}", id.digest, id.bytes)
    }
}

impl TryFrom<String> for ContentId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let parsed = text.split_once('/').and_then(|(digest, bytes)| {
            Some(Self {
                digest: u128::from_str_radix(digest, 16).ok()?,
                bytes: bytes.parse().ok()?,
            })
        });
        parsed.filter(|id| id.bytes <= FILE_BYTES_MAX).ok_or("expected a digest and a length")
    }
}

impl ContentPiece {
    pub(crate) fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }
}

impl ContentHasher {
    pub(crate) fn new() -> Self {
        Self { context: Context::new(&SHA256), bytes: 0 }
    }

    pub(crate) fn add(&mut self, bytes: &[u8]) {
        self.context.update(bytes);
        self.bytes += bytes.len() as u64;
    }

    pub(crate) fn finish(self) -> ContentId {
        let half = *self.context.finish().as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        ContentId { digest: u128::from_be_bytes(half), bytes: self.bytes }
    }
}

/// Wrong bytes may have come from the way, and not from the archive.
pub(crate) fn twice_if_damaged<T>(
    mut attempt: impl FnMut() -> Result<T, BucketError>,
) -> Result<T, BucketError> {
    match attempt() {
        Err(BucketError::Damaged(_)) => attempt(),
        outcome => outcome,
    }
}

/// Returns whether `bytes` are the original's in `range`, which begins at a page.
pub(crate) fn matches_pages(stub: &Stub, range: &Range<u64>, bytes: &[u8]) -> bool {
    let sums = stub
        .page_sums
        .get(to_usize(range.start / PAGE_BYTES)..to_usize(range.end.div_ceil(PAGE_BYTES)));
    bytes.len() as u64 == range.end - range.start
        && sums.is_some_and(|sums| page_sums(bytes).eq(sums.iter().copied()))
}

pub(crate) fn page_sums(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.chunks(to_usize(PAGE_BYTES)).map(crc32c::crc32c)
}

pub(crate) fn to_usize(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

impl FolderId {
    pub(crate) fn data_key(self, name: &str) -> String {
        format!("{self}/data/{name}")
    }

    pub(crate) fn snapshot_key(self, name: &str) -> String {
        format!("{self}/snapshots/{name}")
    }
}

impl fmt::Display for FolderId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:016x}", self.0)
    }
}

impl FromStr for FolderId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16)
            .ok()
            .filter(|_| text.len() == 16)
            .map(Self)
            .ok_or("expected 16 hexadecimal digits")
    }
}

impl TryFrom<String> for FolderId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

pub(crate) const PIECE_BYTES: u64 = 8 << 20;
const FILE_BYTES_MAX: u64 = 1 << 40;
const _: () = assert!(PIECE_BYTES.is_multiple_of(PAGE_BYTES));
