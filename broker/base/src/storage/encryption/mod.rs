//! The broker's part of `broker.encryption_key_file`. Keys and cipher are in [`strobe_store::encryption`].
//!
//! [`unlock`] runs right after the state directory is locked. If a key is missing or wrong, the start ends
//! there, before anything could take encrypted bytes for damage.

pub mod plain_files;

use super::state_dir;
use crate::settings::config::BrokerConfig;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};
use strobe_wire::secret_source::SecretSource;

/// Returns where the master keys are, if encryption is on.
pub fn key_source(config: &BrokerConfig) -> Option<SecretSource> {
    let text = config.settings.text("broker.encryption_key_file");
    (!text.is_empty()).then(|| SecretSource::parse(text))
}

/// Reads the master keys for the state directory `dir`.
pub fn read_keys(source: &SecretSource, dir: &Path) -> Result<MasterKeys, String> {
    let masters =
        MasterKeys::read(source).map_err(|why| format!("broker.encryption_key_file: {why}"))?;
    source.path().map_or(Ok(()), |path| check_place(path, dir))?;
    Ok(masters)
}

/// Unlocks the state directory, and begins to encrypt it if it is plain.
pub fn unlock(config: &BrokerConfig) -> Result<(), String> {
    let dir = &config.dir;
    let (has_keyring, is_marked) = (DirectoryKeys::exist_in(dir), state_dir::is_encrypted(dir));
    let fail = |why: io::Error| format!("{}: {why}", dir.display());

    // A new keyring would open nothing, and make every file look damaged.
    if is_marked && !has_keyring {
        return Err(format!(
            "{} is encrypted, but its `keyring` file is missing; put it back, or restore a backup",
            dir.display()
        ));
    }
    let Some(source) = key_source(config) else {
        if has_keyring {
            return Err(format!(
                "{} is encrypted; specify its key file with --encryption-key-file or \
                 broker.encryption_key_file",
                dir.display()
            ));
        }

        // This process may have had an encrypted directory at the same place.
        DirectoryKeys::forget(dir);
        return Ok(());
    };

    DirectoryKeys::unlock(dir, read_keys(&source, dir)?, KeyAccess::Maintain).map_err(fail)?;

    // The mark precedes the first encrypted byte, since it is what keeps an older version out.
    if !is_marked {
        state_dir::mark_encrypted(dir).map_err(fail)?;
    }
    plain_files::convert_leftovers(dir).map_err(fail)
}

fn check_place(key_file: &Path, dir: &Path) -> Result<(), String> {
    let name = key_file.display();
    if let (Ok(key_file), Ok(dir)) = (key_file.canonicalize(), dir.canonicalize())
        && key_file.starts_with(dir)
    {
        return Err(format!(
            "the key file {name} is inside it, so every copy of the data would include the key; move it \
             elsewhere"
        ));
    }

    // Container platforms mount secrets readable by all, so this is no refusal.
    if key_file.metadata().is_ok_and(|file| file.permissions().mode() & 0o004 != 0) {
        log::warn!("the key file {name} is world-readable; run chmod o-r on it");
    }
    Ok(())
}
