//! What an origin asks of a holder. A request is a line of JSON, followed by the bytes to write.

#![deny(clippy::indexing_slicing)]

use crate::CopyError;
use crate::layout::{WalFile, WalPrefix};
use crate::manifest::{CopyManifest, FileVersion, StoredObject};
use serde::{Deserialize, Serialize};

/// A decoded request.
#[derive(Debug)]
pub struct CopyRequest<'a> {
    pub(crate) head: RequestHead,
    pub(crate) payload: &'a [u8],
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RequestHead {
    pub(crate) copy: u64,
    pub(crate) session: u64,
    /// Of the payload.
    pub(crate) checksum: u32,
    pub(crate) operation: CopyOperation,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum CopyOperation {
    /// Ends the previous session, whose requests may still be on their way. The reply is a [`CopyInventory`].
    Begin,
    /// Records which run of the origin writes from now on.
    Claim {
        run: u64,
    },
    /// Records that the copy has all that was committed by this time. It fails if the copy is gone.
    Heartbeat {
        current_ms: Option<i64>,
    },
    WriteCompanion {
        index: usize,
    },
    WriteWal {
        file: WalFile,
        offset: u64,
    },
    /// Writes to the one unfinished object. With `finishes`, this is its last piece.
    WriteObject {
        offset: u64,
        finishes: Option<StoredObject>,
    },
    /// Removes objects that never got into a manifest.
    Discard(Vec<FileVersion>),
    Commit(CopyManifest),
    /// The reply is one piece.
    Read {
        object: StoredObject,
        offset: u64,
    },
    /// The reply is `checksum` continued over one piece, or `null` if that cannot be read.
    Checksum {
        object: StoredObject,
        offset: u64,
        checksum: u32,
    },
}

/// What a holder has.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct CopyInventory {
    pub(crate) run: Option<u64>,
    pub(crate) manifest: Option<CopyManifest>,
    /// Whether every file of the manifest is there.
    pub(crate) is_whole: bool,
    pub(crate) objects: Vec<StoredObject>,
    /// Each with the size of its undamaged beginning.
    pub(crate) wal: Vec<WalPrefix>,
}

impl<'a> CopyRequest<'a> {
    /// Decodes a request.
    ///
    /// # Errors
    /// It is malformed or damaged.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, CopyError> {
        let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
        let head: Option<RequestHead> =
            parts.next().and_then(|json| serde_json::from_slice(json).ok());
        let request = head.zip(parts.next()).map(|(head, payload)| Self { head, payload });
        request
            .filter(|it| crc32c::crc32c(it.payload) == it.head.checksum)
            .ok_or(CopyError::Malformed)
    }

    /// Returns the id of the copy that it is about.
    #[must_use]
    pub fn copy(&self) -> u64 {
        self.head.copy
    }

    /// Returns how much disk space it may take.
    #[must_use]
    pub fn payload_bytes(&self) -> u64 {
        self.payload.len() as u64
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        [&to_json(&self.head)[..], b"\n", self.payload].concat()
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("no message has a map")
}
