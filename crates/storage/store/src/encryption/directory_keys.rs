//! The keys of an unlocked directory, and the list of the directories that this process has unlocked.

use super::keyring::{KEYRING_FILES, Keyring, WrapName, wrong_keys};
use super::master_keys::MasterKeys;
use super::message::{Decryptor, Encryptor, KeyId};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use strobe_wire::at_rest::{self, CipherHooks};
use strobe_wire::pki::write_private;
use strobe_wire::sync::lock;

/// The keys for everything below one directory.
#[derive(Debug)]
pub struct DirectoryKeys {
    dir: PathBuf,
    access: KeyAccess,
    /// Locked for the whole of a change, including its fsync.
    masters: Mutex<MasterKeys>,
    /// Locked only to clone or replace the `Arc`, so ingest never waits for a change.
    keyring: Mutex<Arc<Keyring>>,
    redis: Mutex<Option<RedisKeyStatus>>,
}

/// What unlocking may do to a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyAccess {
    /// The keyring must exist, and neither it nor plain files are changed.
    Use,
    /// The keyring is made or adapted, and plain files are converted. The caller holds the directory's lock.
    Maintain,
}

/// Which keys are in use.
#[derive(Clone, Debug)]
pub struct KeyStatus {
    /// The master keys, oldest first.
    pub masters: Vec<KeyId>,
    /// The data key for new data. It changes whenever the master keys do.
    pub current: KeyId,
    /// `None` without a Redis.
    pub redis: Option<RedisKeyStatus>,
}

/// What the mirror last found in Redis.
#[derive(Clone, Copy, Debug, Default)]
pub struct RedisKeyStatus {
    /// The data key that was current when Redis last had all of this broker's keys.
    pub published: KeyId,
    /// How many other brokers on that Redis lack this broker's newest master key.
    pub brokers_behind: usize,
    /// Whether the values from before encryption have been converted.
    pub is_converted: bool,
}

/// The changes that bring a shared copy of the wrapped keys up to date.
#[derive(Debug)]
pub(crate) struct SharedKeyChanges {
    pub(crate) add: BTreeMap<String, String>,
    pub(crate) remove: Vec<String>,
}

/// An entry outlives its broker, so that a thread which ends late still writes nothing plain.
static UNLOCKED: Mutex<BTreeMap<PathBuf, Arc<DirectoryKeys>>> = Mutex::new(BTreeMap::new());

impl DirectoryKeys {
    /// Opens the keyring of `dir`. From now on, what this process stores below `dir` is encrypted.
    ///
    /// # Errors
    /// The keyring is damaged or cannot be written, or these master keys do not open it.
    pub fn unlock(dir: &Path, masters: MasterKeys, access: KeyAccess) -> io::Result<Arc<Self>> {
        let mut keyring = match (Keyring::load(dir)?, access) {
            (Some(mut keyring), _) => keyring.unwrap_all(&masters).map(|()| keyring)?,
            (None, KeyAccess::Maintain) => Keyring::default(),
            (None, KeyAccess::Use) => return Err(io::Error::other("it is not encrypted")),
        };

        // Saving also replaces a copy that is missing or damaged.
        if access == KeyAccess::Maintain {
            keyring.adapt_to(&masters)?;
            keyring.save(dir)?;
        }

        let keys = Arc::new(Self {
            dir: dir.to_owned(),
            access,
            masters: Mutex::new(masters),
            keyring: Mutex::new(Arc::new(keyring)),
            redis: Mutex::default(),
        });
        at_rest::install(CipherHooks { encrypt, decrypt, convert });
        keys.apply_to(dir);
        Ok(keys)
    }

    /// Uses these keys below `dir` too, which has or will get a copy of the keyring.
    pub fn apply_to(self: &Arc<Self>, dir: &Path) {
        lock(&UNLOCKED).insert(dir.to_owned(), Arc::clone(self));
    }

    /// Opens the keyring of another broker's files with this directory's master keys.
    ///
    /// # Errors
    /// As [`Self::unlock`].
    pub fn unlock_other(&self, dir: &Path) -> io::Result<()> {
        let masters = lock(&self.masters).clone();
        Self::unlock(dir, masters, KeyAccess::Use).map(drop)
    }

    /// Returns whether the keyring in `dir` could not be opened with this directory's newest master key alone.
    #[must_use]
    pub fn is_older_key_needed_by(&self, dir: &Path) -> bool {
        let other = Keyring::load(dir).ok().flatten();
        other
            .zip(self.keyring().masters.last())
            .is_some_and(|(other, newest)| !other.masters.contains(newest))
    }

    /// Drops the keys that this process has for `dir`.
    pub fn forget(dir: &Path) {
        lock(&UNLOCKED).remove(dir);
    }

    /// Returns the keys of the innermost unlocked directory that contains `path`.
    #[must_use]
    pub fn of(path: &Path) -> Option<Arc<Self>> {
        let unlocked = lock(&UNLOCKED);
        path.ancestors().find_map(|dir| unlocked.get(dir)).cloned()
    }

    /// Returns whether `dir` has a keyring.
    #[must_use]
    pub fn exist_in(dir: &Path) -> bool {
        KEYRING_FILES.iter().any(|name| dir.join(name).exists())
    }

    /// Returns an encryptor with the current data key and a new salt.
    ///
    /// # Errors
    /// The system has no random numbers.
    pub fn encryptor(&self) -> io::Result<Encryptor> {
        let keyring = self.keyring();
        Encryptor::new(&keyring.data_keys[&keyring.current])
    }

    /// Returns a decryptor for all that has been encrypted so far.
    #[must_use]
    pub fn decryptor(&self) -> Decryptor {
        Decryptor::new(Arc::clone(&self.keyring().data_keys))
    }

    /// Like [`Self::decryptor`]. Without keys for `path`, it fails on every message and says so.
    pub(crate) fn decryptor_of(path: &Path) -> Decryptor {
        Self::of(path).map(|keys| keys.decryptor()).unwrap_or_default()
    }

    /// Follows a change of the key file. Returns whether there was one.
    ///
    /// # Errors
    /// The file has none of the keys in use, or the keyring cannot be written. The old keys stay in use.
    pub fn change_masters(&self, new: MasterKeys) -> io::Result<bool> {
        let mut masters = lock(&self.masters);
        let keyring = self.keyring();
        if !keyring.differs_from(&new) {
            return Ok(false);
        }

        // That would work, with the data keys in memory. But it is most likely another fleet's file, and
        // the key that the operator keeps would no longer open anything.
        if keyring.masters.iter().all(|id| new.find(*id).is_none()) {
            return Err(wrong_keys(masters.ids(), &new));
        }
        self.replace(Keyring::clone(&keyring), &new)?;
        *masters = new;
        Ok(true)
    }

    /// Takes in other brokers' data keys from a shared copy, and returns how that copy should change.
    pub(crate) fn exchange(
        &self,
        shared: &BTreeMap<String, String>,
    ) -> io::Result<SharedKeyChanges> {
        let masters = lock(&self.masters);
        let mut merged = Keyring::clone(&self.keyring());
        merged.take_in(shared, &masters);
        if self.keyring().data_keys.len() < merged.data_keys.len() {
            self.replace(merged, &masters)?;
        }

        let keyring = self.keyring();
        let mut add = keyring.wrapped.clone();
        add.retain(|name, _| !shared.contains_key(name));

        // A data key that is unknown here may have no other wrapping, so it stays.
        let is_retired = |name: WrapName| {
            keyring.retired.contains(&name.master) && keyring.data_keys.contains_key(&name.data)
        };
        let remove = shared.keys().filter(|name| WrapName::parse(name).is_some_and(is_retired));
        Ok(SharedKeyChanges { add, remove: remove.cloned().collect() })
    }

    /// Returns which keys are in use.
    #[must_use]
    pub fn status(&self) -> KeyStatus {
        let (keyring, redis) = (self.keyring(), *lock(&self.redis));
        KeyStatus { masters: keyring.masters.clone(), current: keyring.current, redis }
    }

    pub(crate) fn note_redis(&self, change: impl FnOnce(&mut RedisKeyStatus)) {
        change(lock(&self.redis).get_or_insert_default());
    }

    fn replace(&self, mut keyring: Keyring, masters: &MasterKeys) -> io::Result<()> {
        // A data key is on the disk before anybody can encrypt with it.
        keyring.adapt_to(masters)?;
        keyring.save(&self.dir)?;
        *lock(&self.keyring) = Arc::new(keyring);
        Ok(())
    }

    fn keyring(&self) -> Arc<Keyring> {
        Arc::clone(&lock(&self.keyring))
    }
}

fn encrypt<'a>(path: &Path, plain: &'a [u8]) -> io::Result<Cow<'a, [u8]>> {
    let Some(keys) = DirectoryKeys::of(path) else { return Ok(Cow::Borrowed(plain)) };
    Ok(Cow::Owned(keys.encryptor()?.encrypt(FILE_CONTEXT, plain)))
}

fn decrypt(path: &Path, message: &[u8]) -> io::Result<Vec<u8>> {
    DirectoryKeys::decryptor_of(path).decrypt(FILE_CONTEXT, message.to_vec())
}

fn convert(path: &Path, plain: &[u8]) {
    // The reader has what it asked for, and the next read tries again.
    if DirectoryKeys::of(path).is_some_and(|keys| keys.access == KeyAccess::Maintain)
        && let (Some(dir), Some(name)) = (path.parent(), path.file_name())
        && let Err(why) = write_private(dir, &name.to_string_lossy(), plain)
    {
        log::warn!("a file is not encrypted yet: {why}");
    }
}

/// It has no path, because files are renamed, backed up and restored as they are.
const FILE_CONTEXT: &[u8] = b"file";
