//! Encryption of what a broker stores, by AES-256-GCM.
//!
//! ```text
//! key file: master keys ──wrap──▶ DIR/keyring: data keys ──random salt──▶ AES key ──counter──▶ messages
//! ```
//!
//! Data is never encrypted by a master key, so changing one rewrites only the keyring. Every change also
//! makes a new data key, so an old master key with an old copy of the keyring opens nothing newer.
//!
//! [`DirectoryKeys::unlock`] registers a directory for the whole process. Code that opens a file then finds
//! the keys by its path; where there are none, it stores the plain bytes.
//!
//! | what | its messages |
//! |---|---|
//! | WAL | a pack of records (`wal/pack.rs`) |
//! | segments, unlinked files | pages of 4 KiB (`pages.rs`) |
//! | Redis | a value (`redis/cipher.rs`) |
//! | small files, lines, spooled frames | each whole (`strobe_wire::at_rest`) |

mod directory_keys;
mod keyring;
mod master_keys;
mod message;
pub(crate) mod pages;

pub use directory_keys::{DirectoryKeys, KeyAccess, KeyStatus, RedisKeyStatus};
pub use keyring::KEYRING_FILES;
pub use master_keys::MasterKeys;
pub use message::{Decryptor, Encryptor, KeyId};

pub(crate) use message::is_missing_key;

#[cfg(test)]
mod tests;
