//! The files that an agent keeps across restarts: `host.toml`, `identity.pem`, `brokers`, `configuration`,
//! `collects-containers`, `collects-failed-units` and `agent.lock`.
//!
//! ```text
//! host.toml   id = "32 hex"               this host's random identity
//!             machine = "64 hex"          SHA-256 of the id and /etc/machine-id, or ""
//!             hardware = "part:16 hex …"  the same for each hardware identifier, truncated
//!             cloned_from = "32 hex"      where the disk came from, or ""
//! ```
//!
//! The digests bind the id to the machine. On a cloned disk they do not match, so the clone gets a new id
//! and must enrol. A machine counts as different if its `/etc/machine-id` differs, or if none of the
//! hardware that is both recorded and visible now ([`MachineIdentity`]) is the same. So replacing a card or
//! the board keeps the id, while replacing both at once does not. What is not visible, as in some
//! containers, is ignored.
//!
//! A running agent holds `agent.lock`. A second agent on the same directory is refused, because two
//! sessions with one id would be forked.

use crate::installation::{CONTAINERS_MARK, FAILED_UNITS_MARK, HOST_FILE, has_mark};
use crate::machine::{HardwareFact, MachineIdentity};
use crate::remote_config::PushedVersion;
use nix::fcntl::{Flock, FlockArg};
use sha2::{Digest, Sha256};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use strobe_wire::at_rest;
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::pki::{CertificateRole, PkiError, TlsIdentity, write_private};

/// An agent's state directory, locked.
#[derive(Debug)]
pub struct StateDirectory {
    /// The directory's path.
    pub dir: PathBuf,
    /// This host's id.
    pub host: HostId,
    /// The host whose disk this one's was cloned from.
    pub cloned_from: Option<HostId>,
    /// The id of this run of the agent.
    pub boot: BootId,
    /// `None` if the disk cannot be written and no earlier run has left the file.
    _lock: Option<Flock<fs::File>>,
}

/// Why the state cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// A file operation failed.
    #[error("cannot {what} {}: {source}", path.display())]
    File {
        /// What was being done.
        what: &'static str,
        /// To which file.
        path: PathBuf,
        /// Why it failed.
        source: std::io::Error,
    },
    /// Another agent runs on it.
    #[error("another agent is running on {}: stop it, or choose another --dir", .0.display())]
    Locked(PathBuf),
    /// `host.toml` is not what this agent writes.
    #[error("{} contains no host ID; remove it to generate a new one", .0.display())]
    Content(PathBuf),
    /// The system gives no randomness.
    #[error("cannot generate a random ID: {0}")]
    Random(String),
    /// The identity cannot be read, or a private file cannot be written.
    #[error(transparent)]
    Pki(#[from] PkiError),
}

impl StateDirectory {
    /// Locks `dir` (made if missing) and reads it; a new host gets an id.
    ///
    /// # Errors
    /// The first thing that fails.
    pub fn open(dir: &Path, machine: &MachineIdentity) -> Result<Self, StateError> {
        // The lock comes first, so that two agents that start together cannot both create an id.
        let lock = lock(dir)?;
        let path = dir.join(HOST_FILE);
        let kept = match at_rest::read_text(&path) {
            Ok(text) => {
                // A damaged file is an error. Making a new id would silently turn this into another host.
                let kept = HostFile::parse(&text).ok_or(StateError::Content(path))?;
                kept.reconcile(dir, machine)?
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {
                for mark in [CONTAINERS_MARK, FAILED_UNITS_MARK] {
                    if cfg!(not(feature = "small")) && has_mark(dir, mark) {
                        write_private(dir, mark, b"")?;
                    }
                }
                let new = HostFile::new(HostId(random()?), machine, None);
                new.save(dir)?;
                new
            }
            Err(source) => return Err(StateError::File { what: "read", path, source }),
        };

        let HostFile { host, cloned_from, .. } = kept;
        let began_ms = u64::try_from(crate::clock::wall_ns() / 1_000_000).unwrap_or(0);
        let boot = BootId::begun(began_ms, random()?);
        Ok(Self { dir: dir.to_owned(), host, cloned_from, boot, _lock: lock })
    }

    /// Returns the identity, if this host has enrolled. An identity issued to another host is ignored.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn identity(&self) -> Result<Option<TlsIdentity>, StateError> {
        let Some(identity) = TlsIdentity::load(&self.dir, CertificateRole::Agent)? else {
            return Ok(None);
        };

        let subject = identity.subject()?;

        // This happens after `host.toml` has been removed to give the host a new id.
        if subject.host != self.host {
            log::warn!(
                "ignoring identity.pem: it belongs to host {}, but this is host {}",
                subject.host,
                self.host
            );
            return Ok(None);
        }
        Ok(Some(identity))
    }
}

impl StateDirectory {
    /// Returns the saved broker addresses. A missing or unreadable file gives an empty list.
    #[must_use]
    pub fn brokers(&self) -> Vec<String> {
        let text = at_rest::read_text(&self.dir.join(BROKERS_FILE)).unwrap_or_default();
        let known = text.lines().map(str::trim).filter(|line| !line.is_empty());
        known.take(BROKERS_MAX).map(str::to_owned).collect()
    }

    /// Saves the broker addresses for the next start.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn keep_brokers(&self, brokers: &[String]) -> Result<(), StateError> {
        let text: String = brokers.iter().map(|broker| format!("{broker}\n")).collect();
        Ok(write_private(&self.dir, BROKERS_FILE, text.as_bytes())?)
    }
}

impl StateDirectory {
    /// Returns the last proven version of the fleet's configuration. A missing or unreadable file gives
    /// version 0.
    #[must_use]
    pub fn configuration(&self) -> PushedVersion {
        kept_configuration(&self.dir)
    }

    /// Saves a proven version for the next start.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn keep_configuration(&self, pushed: &PushedVersion) -> Result<(), StateError> {
        Ok(write_private(&self.dir, CONFIGURATION_FILE, pushed.text().as_bytes())?)
    }
}

/// Reads the last proven version of the fleet's configuration from `dir`, without locking it.
#[must_use]
pub fn kept_configuration(dir: &Path) -> PushedVersion {
    let text = at_rest::read_text(&dir.join(CONFIGURATION_FILE)).unwrap_or_default();
    PushedVersion::parse(&text).unwrap_or_default()
}

#[derive(Clone, PartialEq, Eq)]
struct HostFile {
    host: HostId,
    machine: String,
    hardware: Vec<String>,
    cloned_from: Option<HostId>,
}

impl HostFile {
    fn new(host: HostId, machine: &MachineIdentity, cloned_from: Option<HostId>) -> Self {
        let id = machine.id.as_deref().map(|id| digest(host, id));
        let fact = |HardwareFact { part, text }: &HardwareFact| {
            format!("{}:{:.FACT_DIGITS$}", part.word(), digest(host, text))
        };
        let hardware = machine.hardware.iter().map(fact).collect();
        Self { host, machine: id.unwrap_or_default(), hardware, cloned_from }
    }

    fn parse(text: &str) -> Option<Self> {
        let value = |key: &str| {
            text.lines().find_map(|line| {
                let (name, value) = line.split_once('=')?;
                (name.trim() == key).then(|| value.trim().trim_matches('"').to_owned())
            })
        };

        // Only the id is required. Any other key may be missing or empty.
        let cloned_from = value("cloned_from").and_then(|text| text.parse().ok());
        let host = value("id")?.parse().ok()?;
        let hardware = value("hardware").unwrap_or_default();
        let hardware = hardware.split_ascii_whitespace().map(str::to_owned).collect();
        Some(Self { host, machine: value("machine").unwrap_or_default(), hardware, cloned_from })
    }

    /// Compares the file with `machine`. Returns it updated, or with a new id if the disk was cloned.
    fn reconcile(mut self, dir: &Path, machine: &MachineIdentity) -> Result<Self, StateError> {
        let now = Self::new(self.host, machine, self.cloned_from);
        if let Some(what) = self.differs(&now) {
            let clone = Self::new(HostId(random()?), machine, Some(self.host));
            log::warn!(
                "this disk was cloned from host {} ({what}); the new host ID is {}",
                self.host,
                clone.host
            );

            // The certificate goes first: after a crash in between, the next start detects the clone
            // again.
            move_identity_aside(dir)?;
            clone.save(dir)?;
            return Ok(clone);
        }

        let before = self.clone();
        if !now.machine.is_empty() {
            self.machine = now.machine;
        }
        // Keep the facts of parts that are not visible now, as when the agent runs as another user.
        self.hardware.retain(|fact| !now.hardware.iter().any(|other| part(other) == part(fact)));
        self.hardware.extend(now.hardware);

        // The id is unchanged, so a disk that cannot be written need not prevent the start.
        if self != before
            && let Err(why) = self.save(dir)
        {
            log::warn!("cannot save this machine's changed identifiers: {why}");
        }
        Ok(self)
    }

    /// Returns why `now` is a different machine, if it is.
    fn differs(&self, now: &Self) -> Option<&'static str> {
        let both_known = !self.machine.is_empty() && !now.machine.is_empty();
        if both_known && self.machine != now.machine {
            return Some("different machine-id");
        }
        let any = |same: fn(&str, &str) -> bool| {
            now.hardware.iter().any(|fact| self.hardware.iter().any(|before| same(before, fact)))
        };

        // It takes at least one comparable pair of facts, and no pair that matches.
        let is_other = any(|a, b| part(a) == part(b)) && !any(|a, b| a == b);
        is_other.then_some("different hardware")
    }

    fn save(&self, dir: &Path) -> Result<(), StateError> {
        let cloned_from = self.cloned_from.map(|id| id.to_string()).unwrap_or_default();
        let text = format!(
            "id = \"{}\"\nmachine = \"{}\"\nhardware = \"{}\"\ncloned_from = \"{cloned_from}\"\n",
            self.host,
            self.machine,
            self.hardware.join(" ")
        );
        Ok(write_private(dir, HOST_FILE, text.as_bytes())?)
    }
}

/// Returns the hardware part of a saved `part:digest`.
fn part(fact: &str) -> Option<&str> {
    fact.split_once(':').map(|(part, _)| part)
}

/// Locks the directory. A full or read-only disk is tolerated, so that an enrolled host is still watched.
fn lock(dir: &Path) -> Result<Option<Flock<fs::File>>, StateError> {
    let error = |what, path: &Path| {
        let path = path.to_owned();
        move |source| StateError::File { what, path, source }
    };
    fs::create_dir_all(dir).map_err(error("create directory", dir))?;
    let path = dir.join(LOCK_FILE);
    let file = match fs::OpenOptions::new().write(true).create(true).truncate(false).open(&path) {
        // `flock` also works on a file that is open only for reading.
        Err(why) if is_disk_unwritable(why.kind()) => match fs::File::open(&path) {
            Ok(file) => file,
            Err(_) => return Ok(None),
        },
        opened => opened.map_err(error("open", &path))?,
    };

    Flock::lock(file, FlockArg::LockExclusiveNonblock)
        .map(Some)
        .map_err(|(_, _)| StateError::Locked(dir.to_owned()))
}

fn is_disk_unwritable(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::ReadOnlyFilesystem | ErrorKind::StorageFull | ErrorKind::QuotaExceeded
    )
}

/// Renames the certificate, which belongs to the other host. It is kept in case this is the original.
fn move_identity_aside(dir: &Path) -> Result<(), StateError> {
    let path = dir.join("identity.pem");
    match fs::rename(&path, dir.join("identity.pem.cloned")) {
        Err(source) if source.kind() != ErrorKind::NotFound => {
            Err(StateError::File { what: "move aside", path, source })
        }
        _ => Ok(()),
    }
}

/// Hashes `text` salted with the host's id, so that the file does not reveal the machine's identifiers.
fn digest(host: HostId, text: &str) -> String {
    let mut hash = Sha256::new();
    hash.update(host.0.to_le_bytes());
    hash.update(text.as_bytes());
    hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn random() -> Result<u128, StateError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| StateError::Random(error.to_string()))?;
    Ok(u128::from_le_bytes(bytes))
}

const BROKERS_FILE: &str = "brokers";
const CONFIGURATION_FILE: &str = "configuration";
/// Members of a cluster, and the one that is configured.
const BROKERS_MAX: usize = 129;
const LOCK_FILE: &str = "agent.lock";
/// The digits kept of a fact's digest. A host has few facts, so they are enough.
const FACT_DIGITS: usize = 16;

#[cfg(test)]
mod tests;
