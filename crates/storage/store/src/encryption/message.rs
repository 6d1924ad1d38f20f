//! The one format in which anything is encrypted.
//!
//! ```text
//! magic 4 | key id 8 | salt 16 | counter 4 | ciphertext | tag 16
//! ```
//!
//! The AES key is HMAC-SHA-256 of the salt under the named key, and the nonce is the counter. Each
//! [`Encryptor`] draws its own salt and keeps its counter in memory only. So no crash, restored backup or
//! second broker with the same key can repeat a nonce.
//!
//! The *context* is authenticated but not stored. It ties a message to its place.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, Tag, UnboundKey};
use ring::hmac;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::{fmt, io};
use strobe_wire::at_rest::{MAGIC, NO_KEY, OVERHEAD_BYTES, is_encrypted};

/// Names a key without revealing it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct KeyId(pub(crate) u64);

/// A master key or a data key.
#[derive(Clone)]
pub(super) struct SecretKey {
    pub(super) id: KeyId,
    pub(super) bytes: [u8; KEY_BYTES],
    derivation: hmac::Key,
}

/// Encrypts messages under one salt, and counts them. It is not `Clone`, since a copy would repeat its nonces.
#[derive(Debug)]
pub struct Encryptor {
    origin: [u8; ORIGIN_BYTES],
    key: LessSafeKey,
    counter: u32,
}

/// What goes before and after a ciphertext.
pub(crate) struct MessageEnvelope {
    pub(crate) header: [u8; HEADER_BYTES],
    pub(crate) tag: Tag,
}

/// Decrypts messages with the data keys of one directory. The default one has no keys.
#[derive(Debug, Default)]
pub struct Decryptor {
    keys: Arc<BTreeMap<KeyId, SecretKey>>,
    /// Neighbouring messages mostly share a salt, and deriving its key costs as much as decrypting 2 KiB.
    last: Option<([u8; ORIGIN_BYTES], LessSafeKey)>,
}

impl SecretKey {
    pub(super) fn new(bytes: [u8; KEY_BYTES]) -> Self {
        // No salt has this length, so the id is part of no AES key.
        let derivation = hmac::Key::new(hmac::HMAC_SHA256, &bytes);
        let digest = hmac::sign(&derivation, b"strobe key id");
        let id = digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        Self { id: KeyId(u64::from_be_bytes(*id)), bytes, derivation }
    }

    fn derive(&self, salt: &[u8]) -> LessSafeKey {
        let key = UnboundKey::new(&AES_256_GCM, hmac::sign(&self.derivation, salt).as_ref());
        LessSafeKey::new(key.expect("SHA-256 has 32 bytes"))
    }
}

impl Encryptor {
    pub(super) fn new(key: &SecretKey) -> io::Result<Self> {
        let salt: [u8; ORIGIN_BYTES - SALT_AT] = random()?;
        let mut origin = [0; ORIGIN_BYTES];
        origin[..ID_AT].copy_from_slice(&MAGIC);
        origin[ID_AT..SALT_AT].copy_from_slice(&key.id.0.to_be_bytes());
        origin[SALT_AT..].copy_from_slice(&salt);
        Ok(Self { origin, key: key.derive(&salt), counter: 0 })
    }

    /// Appends `plain` to `out` as a message.
    pub fn encrypt_into(&mut self, context: &[u8], plain: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.reserve(OVERHEAD_BYTES + plain.len());
        out.resize(start + HEADER_BYTES, 0);
        out.extend_from_slice(plain);

        let envelope = self.encrypt_in_place(context, &mut out[start + HEADER_BYTES..]);
        out[start..start + HEADER_BYTES].copy_from_slice(&envelope.header);
        out.extend_from_slice(envelope.tag.as_ref());
    }

    /// Returns `plain` as a message.
    pub(crate) fn encrypt(&mut self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        self.encrypt_into(context, plain, &mut out);
        out
    }

    pub(crate) fn encrypt_in_place(&mut self, context: &[u8], bytes: &mut [u8]) -> MessageEnvelope {
        // The longest-lived encryptor writes one segment, which would have to reach 16 TiB.
        let counter = self.counter.to_be_bytes();
        self.counter = self.counter.checked_add(1).expect("a nonce must not be used twice");

        let mut header = [0; HEADER_BYTES];
        header[..ORIGIN_BYTES].copy_from_slice(&self.origin);
        header[ORIGIN_BYTES..].copy_from_slice(&counter);
        let tag = self.key.seal_in_place_separate_tag(nonce(counter), Aad::from(context), bytes);
        MessageEnvelope { header, tag: tag.expect("a message is far below 64 GiB") }
    }
}

impl Decryptor {
    pub(super) fn new(keys: Arc<BTreeMap<KeyId, SecretKey>>) -> Self {
        Self { keys, last: None }
    }

    /// Decrypts a message where it lies, and returns its contents.
    ///
    /// # Errors
    /// `PermissionDenied` if its key is missing, `InvalidData` if it or its context was changed.
    pub fn decrypt_in_place<'a>(
        &mut self,
        context: &[u8],
        message: &'a mut [u8],
    ) -> io::Result<&'a [u8]> {
        let changed = || io::Error::new(io::ErrorKind::InvalidData, CHANGED);
        if !is_encrypted(message) {
            return Err(changed());
        }
        let (origin, rest) = message.split_first_chunk_mut().ok_or_else(changed)?;
        let (counter, body) = rest.split_first_chunk_mut().ok_or_else(changed)?;

        // The header needs no tag of its own: a change to it leads to another key or nonce.
        if self.last.as_ref().is_none_or(|(last, _)| last != origin) {
            self.last = Some((*origin, self.key_for(origin)?));
        }
        let (_, key) = self.last.as_ref().expect("it was just set");
        let plain = key.open_in_place(nonce(*counter), Aad::from(context), body);
        Ok(plain.map_err(|_| changed())?)
    }

    pub(crate) fn decrypt(&mut self, context: &[u8], mut message: Vec<u8>) -> io::Result<Vec<u8>> {
        let length = self.decrypt_in_place(context, &mut message)?.len();
        message.truncate(HEADER_BYTES + length);
        message.drain(..HEADER_BYTES);
        Ok(message)
    }

    fn key_for(&self, origin: &[u8; ORIGIN_BYTES]) -> io::Result<LessSafeKey> {
        let id = origin[ID_AT..].first_chunk().expect("the id is within the origin");
        let id = KeyId(u64::from_be_bytes(*id));
        let why = match self.keys.get(&id) {
            Some(key) => return Ok(key.derive(&origin[SALT_AT..])),
            None if self.keys.is_empty() => NO_KEY.to_owned(),
            None => {
                format!("it is encrypted with data key {id}, which is not in this broker's keyring")
            }
        };
        Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
    }
}

impl KeyId {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        u64::from_str_radix(text, 16).ok().map(Self)
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Shows only the id.
impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey({})", self.id)
    }
}

/// Returns whether decryption failed for lack of a key, which is no damage.
pub(crate) fn is_missing_key(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied
}

pub(super) fn random<const BYTES: usize>() -> io::Result<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).map_err(|why| io::Error::other(why.to_string()))?;
    Ok(bytes)
}

fn nonce([a, b, c, d]: [u8; 4]) -> Nonce {
    Nonce::assume_unique_for_key([0, 0, 0, 0, 0, 0, 0, 0, a, b, c, d])
}

pub(super) const KEY_BYTES: usize = 32;
const ID_AT: usize = MAGIC.len();
const SALT_AT: usize = ID_AT + 8;
/// The part of a header that all messages of one encryptor share.
const ORIGIN_BYTES: usize = SALT_AT + 16;
const HEADER_BYTES: usize = ORIGIN_BYTES + 4;
const _: () = assert!(HEADER_BYTES + ring::aead::MAX_TAG_LEN == OVERHEAD_BYTES);
const CHANGED: &str = "the encrypted data is damaged or was modified";
