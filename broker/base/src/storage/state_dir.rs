//! Creates and locks the state directory, checks its version, and loads its secrets.
//!
//! ```text
//! lock            held (flock) while a broker runs
//! version         what wrote this directory
//! keyring         the wrapped data keys, if the directory is encrypted
//! ca/             the fleet's certificate authority
//! link.secret     survives restarts, so that peers learn of a restart at once
//! registry.redb   hosts, windows, tokens
//! cluster.redb    what this broker promised to its cluster, if it is in one
//! peers-upgraded  exists if no other member was of version 0.1.3 when they last answered
//! store/          log and segments
//! logs/           the log store
//! copies/         other brokers' stores
//! control.sock    the socket for the operator's commands
//! ```

use crate::system::state_errors::{DirError, VERSION};
use nix::fcntl::{Flock, FlockArg};
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use strobe_wire::at_rest;
use strobe_wire::pki::{CertificateAuthority, write_private};
use strobe_wire::replace::replace_file;

/// The lock on a state directory, held until this is dropped.
#[derive(Debug)]
pub struct StateDir {
    _lock: Flock<File>,
}

impl StateDir {
    /// Makes and locks `dir`.
    pub fn open(dir: &Path) -> Result<Self, DirError> {
        let fail = |doing, path: &Path, source| DirError::Io { doing, path: path.into(), source };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(dir)
            .map_err(|e| fail("make", dir, e))?;

        // The kernel releases a flock when its process dies, so a crash leaves no stale lock.
        let path = dir.join("lock");
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)
            .map_err(|e| fail("open", &path, e))?;
        let lock = Flock::lock(file, FlockArg::LockExclusiveNonblock)
            .map_err(|_| DirError::Locked { path: dir.into() })?;

        let path = dir.join("version");
        match std::fs::read_to_string(&path) {
            Ok(text) if [EARLIER_VERSION, VERSION].contains(&without_encryption(&text)) => {}
            // A mere prefix or zeros are left by a first start that ran out of disk or lost power, and are
            // written again.
            Ok(text) if !EARLIER_VERSION.starts_with(text.trim_end_matches('\0')) => {
                let found = text.trim_end().chars().take(80).collect();
                return Err(DirError::Version { path: dir.into(), found });
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(fail("read", &path, error));
            }
            _ => {
                let mut file = File::create(&path).map_err(|e| fail("make", &path, e))?;
                file.write_all(format!("{EARLIER_VERSION}\n").as_bytes())
                    .and_then(|()| file.sync_all())
                    .map_err(|e| fail("write", &path, e))?;
            }
        }
        Ok(Self { _lock: lock })
    }
}

/// Returns whether the version file says that the directory is encrypted.
pub(crate) fn is_encrypted(dir: &Path) -> bool {
    std::fs::read_to_string(dir.join("version"))
        .is_ok_and(|text| text.trim_end().ends_with(ENCRYPTED))
}

/// Changes the version file, so that programs which know no encryption refuse the directory.
pub(crate) fn mark_encrypted(dir: &Path) -> io::Result<()> {
    let path = dir.join("version");
    let text = std::fs::read_to_string(&path)?;
    replace_file(&path, &dir.join("version.new"), 0o666, |mut file| {
        writeln!(file, "{}{ENCRYPTED}", without_encryption(&text))
    })
    .map(drop)
}

/// Changes the version file, so that earlier programs refuse the directory. Call it before anything is stored: some of
/// them would skip the very first record of the WAL.
pub fn mark_current(dir: &Path) {
    // A broker has to start on a full disk too, where it cannot store anything either.
    if let Err(why) = set_version(dir, VERSION) {
        log::warn!(
            "cannot mark {} as written by this version; do not start an earlier one on it: {why}",
            dir.display()
        );
    }
}

/// Returns whether a store that this directory had is gone, now or at an earlier start. Call it before they are opened.
pub fn note_lost_store(dir: &Path) -> bool {
    let has_run =
        std::fs::read_to_string(dir.join("version")).is_ok_and(|text| text.starts_with(VERSION));
    let lacks_logs = dir.join(HAS_LOGS_FILE).exists() && !dir.join("logs").exists();
    let is_lost = has_run && !dir.join("store").exists() || lacks_logs;
    if is_lost {
        log::error!(
            "the directory store/ or logs/ is gone from {}; queries warn of that",
            dir.display()
        );

        // The old mark stays until the new one is there, so that the next start notices the loss again.
        match File::create(dir.join(LOST_STORE_FILE)) {
            Ok(_) => strobe_journal::disk::remove_or_log(
                &dir.join(HAS_LOGS_FILE),
                "the next start reports the loss again",
            ),
            Err(why) => log::error!(
                "cannot record that in {LOST_STORE_FILE}, so queries may not warn: {why}"
            ),
        }
    }
    is_lost || dir.join(LOST_STORE_FILE).exists()
}

/// Lets the next start notice if all logs are gone. Their directory is made with the first line.
pub fn note_logs(dir: &Path) {
    if !dir.join(HAS_LOGS_FILE).exists() && dir.join("logs/version").exists() {
        drop(File::create(dir.join(HAS_LOGS_FILE)));
    }
}

/// Returns what [`note_peers_upgraded`] was last given.
pub fn are_peers_upgraded(dir: &Path) -> bool {
    dir.join(PEERS_UPGRADED_FILE).exists()
}

/// Records for the next start whether all other members are newer than version 0.1.3.
pub fn note_peers_upgraded(dir: &Path, are_upgraded: bool) {
    let path = dir.join(PEERS_UPGRADED_FILE);
    if are_upgraded == path.exists() {
        return;
    }

    // It fails on a full disk, which is reported elsewhere, and the next call tries again.
    drop(if are_upgraded { File::create(path).map(drop) } else { std::fs::remove_file(path) });
}

/// Overwrites the start of the version file. Both versions differ in one byte, so that is atomic and needs no space.
pub(super) fn set_version(dir: &Path, version: &str) -> io::Result<()> {
    let path = dir.join("version");
    if std::fs::read_to_string(&path)?.starts_with(version) {
        return Ok(());
    }
    let mut file = OpenOptions::new().write(true).open(path)?;
    file.write_all(version.as_bytes())?;
    file.sync_data()
}

fn without_encryption(text: &str) -> &str {
    text.trim_end().strip_suffix(ENCRYPTED).unwrap_or_else(|| text.trim_end())
}

/// Returns the secret from which the link derives its own, creating it at the first start.
///
/// It is not derived from the authority's key, which changes when the broker joins a cluster. Peers would
/// then not accept the stateless resets that it sends after its next restart.
pub fn link_secret(dir: &Path) -> Result<[u8; 32], DirError> {
    let path = dir.join(LINK_SECRET);
    match at_rest::read(&path) {
        Ok(bytes) => {
            if let Ok(secret) = bytes.try_into() {
                return Ok(secret);
            }
        }
        Err(source)
            if matches!(source.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {}
        Err(source) => return Err(DirError::Io { doing: "read", path, source }),
    }

    // A damaged file is replaced like a missing one.
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).map_err(|why| DirError::Io {
        doing: "make",
        path,
        source: io::Error::other(why.to_string()),
    })?;
    write_private(dir, LINK_SECRET, &secret)?;
    Ok(secret)
}

/// Loads the certificate authority in `dir`, creating it at the first start.
pub fn authority(dir: &Path, now_s: u64) -> Result<CertificateAuthority, DirError> {
    let dir = dir.join("ca");
    if let Some(authority) = CertificateAuthority::load(&dir)? {
        return Ok(authority);
    }

    let authority = CertificateAuthority::create(now_s)?;
    authority.save(&dir)?;
    Ok(authority)
}

/// What all programs up to 95470830 have written, and the only version that they open.
pub(super) const EARLIER_VERSION: &str = "strobe state 2";
const _: () = assert!(EARLIER_VERSION.len() == VERSION.len());
/// Exists in a state directory that has lost a store.
pub const LOST_STORE_FILE: &str = "lost-store";
const HAS_LOGS_FILE: &str = "has-logs";
const PEERS_UPGRADED_FILE: &str = "peers-upgraded";
const ENCRYPTED: &str = ", encrypted";
/// The folder with other brokers' stores, in the state directory.
pub const COPIES_DIR: &str = "copies";
const LINK_SECRET: &str = "link.secret";

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_test_support::TestDir;

    fn dir(name: &str) -> TestDir {
        TestDir::new(name).absent()
    }

    #[test]
    fn a_directory_belongs_to_one() {
        let dir = dir("lock");
        let first = StateDir::open(&dir).unwrap();
        assert!(matches!(StateDir::open(&dir), Err(DirError::Locked { .. })));
        drop(first);
        assert!(StateDir::open(&dir).is_ok());
    }

    #[test]
    fn another_version_is_refused_by_name() {
        let dir = dir("version");
        drop(StateDir::open(&dir).unwrap());
        std::fs::write(dir.join("version"), "strobe state 9\n").unwrap();
        let said = StateDir::open(&dir).unwrap_err().to_string();
        assert!(said.contains("strobe state 9") && said.contains("strobe state 3"), "{said}");
    }

    #[test]
    fn the_authority_stays_the_same() {
        let dir = dir("ca");
        let first = authority(&dir, 1_800_000_000).unwrap().fingerprint();
        assert_eq!(authority(&dir, 1_900_000_000).unwrap().fingerprint(), first);
    }
}
