//! Encryption with the state directory's keys, and the form in which metadata is stored.
//!
//! A WAL record, a block, an index, the manifest and the list of deletions are one message each. Data keys outlive a
//! change of the master keys, so only files from before encryption was turned on are ever converted.

use std::io::{self, ErrorKind, Read};
use std::path::Path;
use std::sync::Arc;
use strobe_store::encryption::{Decryptor, DirectoryKeys, Encryptor};
use strobe_wire::at_rest::is_encrypted;

/// The keys of a directory, if it has any.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cipher(Option<Arc<DirectoryKeys>>);

/// Metadata as it was read.
#[derive(Debug)]
pub(crate) struct UnpackedBytes {
    pub(crate) bytes: Vec<u8>,
    pub(crate) was_encrypted: bool,
}

impl Cipher {
    pub(crate) fn of(dir: &Path) -> Self {
        Self(DirectoryKeys::of(dir))
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn encryptor(&self) -> io::Result<Option<Encryptor>> {
        self.0.as_ref().map(|keys| keys.encryptor()).transpose()
    }

    /// Without keys, the decryptor fails on every message and says why.
    pub(crate) fn decryptor(&self) -> Decryptor {
        self.0.as_ref().map(|keys| keys.decryptor()).unwrap_or_default()
    }

    /// Returns `plain` as a message, or unchanged if there are no keys.
    pub(crate) fn encrypt(&self, context: &[u8], plain: Vec<u8>) -> io::Result<Vec<u8>> {
        let Some(mut encryptor) = self.encryptor()? else { return Ok(plain) };
        let mut message = Vec::new();
        encryptor.encrypt_into(context, &plain, &mut message);
        Ok(message)
    }

    /// Compresses and encrypts metadata, and puts a CRC32C before it.
    pub(crate) fn pack(&self, context: &[u8], plain: &[u8]) -> io::Result<Vec<u8>> {
        let body = self.encrypt(context, zstd::bulk::compress(plain, 1)?)?;
        Ok([&crc32c::crc32c(&body).to_le_bytes(), body.as_slice()].concat())
    }

    /// Reverses [`Self::pack`]. Damage is `InvalidData`, and a missing key `PermissionDenied`.
    pub(crate) fn unpack(&self, context: &[u8], packed: &mut [u8]) -> io::Result<UnpackedBytes> {
        let invalid = |why: &str| io::Error::new(ErrorKind::InvalidData, why);
        let (crc, body) = packed.split_first_chunk_mut().ok_or(ErrorKind::UnexpectedEof)?;
        if u32::from_le_bytes(*crc) != crc32c::crc32c(body) {
            return Err(invalid("checksum mismatch"));
        }

        let was_encrypted = is_encrypted(body);
        let compressed =
            if was_encrypted { self.decryptor().decrypt_in_place(context, body)? } else { body };
        let mut bytes = Vec::new();
        let mut decoder = zstd::Decoder::with_buffer(compressed)?.take(METADATA_BYTES_MAX);
        decoder.read_to_end(&mut bytes).map_err(|_| invalid("malformed compressed data"))?;
        Ok(UnpackedBytes { bytes, was_encrypted })
    }
}

/// Several times the manifest of a store that is at its limit of sources.
const METADATA_BYTES_MAX: u64 = 512 << 20;
