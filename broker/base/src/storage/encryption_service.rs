//! Follows changes of the key file, and says how far encryption is.

use super::encryption::{key_source, plain_files};
use super::state_dir::COPIES_DIR;
use crate::http::error::ServiceError;
use crate::settings::config::BrokerConfig;
use crate::system::threads::lock;
use serde::Serialize;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use strobe_log_store::LogStore;
use strobe_store::Store;
use strobe_store::encryption::{DirectoryKeys, KeyId, KeyStatus, MasterKeys};
use strobe_wire::secret_source::SecretSource;

/// Looks after the keys of an encrypted broker.
#[derive(Debug)]
pub struct EncryptionService {
    dir: PathBuf,
    store: Store,
    logs: LogStore,
    keys: Arc<DirectoryKeys>,
    source: SecretSource,
    /// What was wrong with the key file when it was last read.
    problem: Mutex<Option<String>>,
}

/// What `strobe encryption status` shows.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(crate) struct EncryptionReport {
    /// The ids of the master keys, oldest first.
    keys: Vec<String>,
    /// The key file, unless the keys come from the environment or from systemd.
    key_file: Option<String>,
    problem: Option<String>,
    /// Why the older keys cannot be retired yet.
    older_keys_needed: Option<String>,
    /// What is not encrypted yet.
    plain: Vec<String>,
}

impl EncryptionService {
    /// Returns `None` if encryption is off.
    pub(crate) fn new(config: &BrokerConfig, store: &Store, logs: &LogStore) -> Option<Self> {
        let (source, keys) = (key_source(config)?, DirectoryKeys::of(&config.dir)?);
        let (dir, store) = (config.dir.clone(), store.clone());
        Some(Self { dir, store, logs: logs.clone(), keys, source, problem: Mutex::default() })
    }

    /// Reads the key file again. Returns what is wrong with it, in which case the old keys stay in use.
    pub(crate) fn reload(&self) -> Option<String> {
        // The lock is held throughout, so that an older reading cannot overtake a newer one.
        let mut logged = lock(&self.problem);
        let changed = MasterKeys::read(&self.source).and_then(|masters| {
            let changed = self.keys.change_masters(masters);
            changed.map_err(|why| format!("{}: {why}", self.dir.display()))
        });

        match &changed {
            Ok(true) => log::warn!("the encryption keys are now {}", self.key_ids().join(", ")),
            Err(why) if logged.as_ref() != Some(why) => {
                log::error!("{why}. The keys in memory stay in use, but a restart would fail");
            }
            Ok(false) | Err(_) => {}
        }
        *logged = changed.err();
        logged.clone()
    }

    /// Reads the key file again, and reports.
    pub(crate) fn report(&self) -> EncryptionReport {
        let problem = self.reload();
        let KeyStatus { current, redis, .. } = self.keys.status();

        let older_keys_needed = redis.and_then(|redis| match redis.brokers_behind {
            _ if redis.published != current => Some("the newest key has not been registered in Redis yet".to_owned()),
            0 => None,
            count => Some(format!(
                "{count} of the other brokers on this Redis lack the newest key; copy the key file to them"
            )),
        });

        // A copy gets its keyring before its WAL and its manifest.
        let copies = std::fs::read_dir(self.dir.join(COPIES_DIR)).into_iter().flatten().flatten();
        let copies: Vec<_> = copies
            .map(|entry| entry.path())
            .filter(|dir| ["store/wal", "manifest"].iter().any(|name| dir.join(name).exists()))
            .collect();
        let older_keys_needed = older_keys_needed.or_else(|| {
let copy = copies.iter().find(|dir| self.keys.is_older_key_needed_by(dir))?;
Some(format!("the broker whose copy is in {} lacks the newest key; copy the key file to all brokers", copy.display()))
});

        let mut files = plain_files::list(&self.dir);
        files.extend(copies.into_iter().filter(|dir| !DirectoryKeys::exist_in(dir)));
        let mut plain: Vec<String> = files.iter().map(|path| path.display().to_string()).collect();
        if let count @ 1.. = self.files_to_encrypt() {
            plain.push(format!("{count} of the store's files"));
        }
        if redis.is_some_and(|redis| !redis.is_converted) {
            plain.push("older values in Redis".to_owned());
        }

        // The command that asks has another working directory.
        let key_file = self.source.path().and_then(|path| path.canonicalize().ok());
        let key_file = key_file.map(|path| path.display().to_string());
        EncryptionReport { keys: self.key_ids(), key_file, problem, older_keys_needed, plain }
    }

    /// Refuses a backup that would link plain files of the store.
    pub fn check_backup(&self) -> Result<(), ServiceError> {
        match self.files_to_encrypt() {
            0 => Ok(()),
            count => Err(ServiceError::refused(format!(
                "{count} of the store's files are not encrypted yet and would be readable in a backup; \
                 try again when `strobe encryption status` no longer lists them"
            ))),
        }
    }

    fn files_to_encrypt(&self) -> u64 {
        self.store.files_to_encrypt() as u64 + self.logs.stats().files_to_encrypt
    }

    fn key_ids(&self) -> Vec<String> {
        self.keys.status().masters.iter().map(KeyId::to_string).collect()
    }
}
