//! A directory's data keys, each wrapped by master keys. The file is a CRC32C in hexadecimal, then JSON.
//!
//! A new data key is wrapped by every master key, so any of them opens the directory. An existing one is
//! only ever wrapped by *newer* master keys than it has. Otherwise a broker that still has an old master
//! key would expose to it what another broker wrote after retiring that key.

use super::master_keys::MasterKeys;
use super::message::{Decryptor, Encryptor, KeyId, SecretKey, random};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use strobe_wire::replace::replace_file;

/// The keyring in memory.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Keyring {
    /// The data key for new data.
    pub(super) current: KeyId,
    /// The master keys, in the order in which they first appeared.
    pub(super) masters: Vec<KeyId>,
    /// Master keys that were in the key file once.
    pub(super) retired: BTreeSet<KeyId>,
    /// Wrapped data keys in base64, by `DATA KEY:MASTER KEY`.
    pub(super) wrapped: BTreeMap<String, String>,
    #[serde(skip)]
    pub(super) data_keys: Arc<BTreeMap<KeyId, SecretKey>>,
}

/// The name of a wrapped key.
pub(super) struct WrapName {
    pub(super) data: KeyId,
    pub(super) master: KeyId,
}

impl Keyring {
    /// Reads the first intact copy. Returns `None` if there is no file.
    pub(super) fn load(dir: &Path) -> io::Result<Option<Self>> {
        let mut outcome = Ok(None);
        for path in KEYRING_FILES.map(|name| dir.join(name)) {
            let why = match fs::read(&path).map(|bytes| Self::parse(&bytes)) {
                Ok(Some(keyring)) => return Ok(Some(keyring)),
                Ok(None) => "it is damaged; restore a backup".to_owned(),
                Err(why) if why.kind() == io::ErrorKind::NotFound => continue,
                Err(why) => why.to_string(),
            };
            outcome = Err(io::Error::other(format!("{}: {why}", path.display())));
        }
        outcome
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let (sum, json) = std::str::from_utf8(bytes).ok()?.split_once(' ')?;
        let is_intact = u32::from_str_radix(sum, 16).ok()? == crc32c::crc32c(json.as_bytes());
        serde_json::from_str(json).ok().filter(|_| is_intact)
    }

    /// Makes both copies durable. Nothing may be encrypted with a new data key before that.
    pub(super) fn save(&self, dir: &Path) -> io::Result<()> {
        let json = serde_json::to_string(self)? + "\n";
        let text = format!("{:08x} {json}", crc32c::crc32c(json.as_bytes()));

        for path in KEYRING_FILES.map(|name| dir.join(name)) {
            // An ordinary start writes nothing, so it works on a full disk.
            if fs::read(&path).is_ok_and(|found| found == text.as_bytes()) {
                continue;
            }
            replace_file(&path, &path.with_extension("new"), 0o600, |mut file| {
                file.write_all(text.as_bytes())
            })?;
        }
        File::open(dir)?.sync_all()
    }

    /// Unwraps all data keys of a keyring that was just loaded.
    pub(super) fn unwrap_all(&mut self, masters: &MasterKeys) -> io::Result<()> {
        self.take_in(&self.wrapped.clone(), masters);

        // With only some of the keys, the rest of the data would look damaged.
        let names = self.wrapped.keys().filter_map(|name| WrapName::parse(name));
        let locked = names.filter(|name| !self.data_keys.contains_key(&name.data));
        let wanted: BTreeSet<KeyId> = locked.map(|name| name.master).collect();
        if wanted.is_empty() && self.data_keys.contains_key(&self.current) {
            return Ok(());
        }
        Err(wrong_keys(wanted, masters))
    }

    /// Adds the unknown data keys among `wrapped` that `masters` open.
    pub(super) fn take_in(&mut self, wrapped: &BTreeMap<String, String>, masters: &MasterKeys) {
        let known = Arc::clone(&self.data_keys);
        for (name, text) in wrapped {
            let unknown = WrapName::parse(name).filter(|name| !known.contains_key(&name.data));
            let master = unknown.and_then(|name| masters.find(name.master));
            if let Some(key) = master.and_then(|master| unwrap_key(name, text, master)) {
                Arc::make_mut(&mut self.data_keys).insert(key.id, key);
                self.wrapped.insert(name.clone(), text.clone());
            }
        }
    }

    /// Returns whether the key file has other keys than those that the keyring was last adapted to.
    pub(super) fn differs_from(&self, masters: &MasterKeys) -> bool {
        BTreeSet::from_iter(&self.masters) != BTreeSet::from_iter(&masters.ids())
    }

    /// Follows a change of the master keys, if there is one, and wraps the data keys that need it.
    pub(super) fn adapt_to(&mut self, masters: &MasterKeys) -> io::Result<()> {
        if self.differs_from(masters) {
            let mut ids = masters.ids();
            self.retired.extend(self.masters.extract_if(.., |id| !ids.contains(id)));
            self.retired.retain(|id| !ids.contains(id));
            self.wrapped
                .retain(|name, _| WrapName::parse(name).is_some_and(|it| ids.contains(&it.master)));

            // Age is kept here, so the order of the key file's lines does not matter.
            ids.retain(|id| !self.masters.contains(id));
            self.masters.append(&mut ids);

            let key = SecretKey::new(random()?);
            self.current = key.id;
            Arc::make_mut(&mut self.data_keys).insert(key.id, key);
        }

        for key in self.data_keys.values() {
            // A key without any wrapping is new, or has just lost its only master key. It gets them all.
            let name = |master: KeyId| format!("{}:{master}", key.id);
            let oldest = self.masters.iter().position(|id| self.wrapped.contains_key(&name(*id)));
            let due = self.masters.iter().skip(oldest.unwrap_or(0));
            for master in due.filter_map(|id| masters.find(*id)) {
                let name = name(master.id);
                let message = Encryptor::new(master)?.encrypt(name.as_bytes(), &key.bytes);
                self.wrapped.entry(name).or_insert_with(|| STANDARD.encode(message));
            }
        }
        Ok(())
    }
}

impl WrapName {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (data, master) = name.split_once(':')?;
        Some(Self { data: KeyId::parse(data)?, master: KeyId::parse(master)? })
    }
}

/// Returns the error for a key file that has none of the `wanted` keys.
pub(super) fn wrong_keys(wanted: impl IntoIterator<Item = KeyId>, has: &MasterKeys) -> io::Error {
    let wanted: Vec<String> = wanted.into_iter().map(|id| id.to_string()).collect();
    let has: Vec<String> = has.ids().iter().map(KeyId::to_string).collect();
    io::Error::other(format!(
        "it is encrypted with key {}, but the key file contains only {}; add that key to the file",
        wanted.join(" or "),
        has.join(", ")
    ))
}

fn unwrap_key(name: &str, text: &str, master: &SecretKey) -> Option<SecretKey> {
    let mut decryptor = Decryptor::new(Arc::new([(master.id, master.clone())].into()));
    let bytes = decryptor.decrypt(name.as_bytes(), STANDARD.decode(text).ok()?).ok()?;
    Some(SecretKey::new(bytes.try_into().ok()?))
}

/// The keyring's names in its directory. There are two copies, as one bad sector would otherwise lose all data.
pub const KEYRING_FILES: [&str; 2] = ["keyring", "keyring.copy"];
