//! The chain of hashes that ties each line of the audit log to all before it. It does no I/O.

use super::record::AuditRecord;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The end of a log's hash chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AuditHead {
    /// The log's random id.
    pub log: u64,
    /// The number of entries.
    pub entries: u64,
    /// The hash of the last entry, or of the header line while there is none.
    pub hash: [u8; 32],
}

/// A point of the hash chain that the brokers have agreed on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AuditAnchor<'a> {
    /// The number of entries up to that point.
    pub entries: u64,
    /// The hash of the last of them.
    pub hash: &'a [u8],
}

/// Follows the lines of a log, and notes where the chain is broken.
#[derive(Default)]
pub(super) struct ChainVerifier {
    pub(super) end: AuditHead,
    /// How many of the oldest entries the first line says were removed.
    pub(super) removed: u64,
    is_removal_recorded: bool,
    has_header: bool,
    problems: Vec<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct AuditHeader {
    log: String,
    /// The number of the last entry that was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    removed: Option<u64>,
    /// The hash of that entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
}

impl AuditHead {
    /// Returns the first line of a file that continues the chain from here.
    pub(super) fn header_line(&self) -> serde_json::Result<Vec<u8>> {
        let removed = Some(self.entries).filter(|entries| 0 < *entries);
        let hash = removed.map(|_| HEXLOWER.encode(&self.hash));
        serde_json::to_vec(&AuditHeader { log: format!("{:016x}", self.log), removed, hash })
    }

    /// Gives a record the next number and its hash. Returns the head after it.
    pub(super) fn link(&self, record: &mut AuditRecord) -> serde_json::Result<Self> {
        // The hash covers the entry as it is serialised without that field.
        record.n = self.entries + 1;
        record.hash.clear();
        let hash = chain_hash(&self.hash, &serde_json::to_vec(record)?);
        record.hash = HEXLOWER.encode(&hash);
        Ok(Self { log: self.log, entries: record.n, hash })
    }
}

impl ChainVerifier {
    /// Takes the next line, without its line end.
    pub(super) fn take(&mut self, line: &[u8]) {
        if !std::mem::replace(&mut self.has_header, true) {
            return self.take_header(line);
        }

        self.end.entries += 1;
        let number = self.end.entries;
        let Ok(record) = serde_json::from_slice::<AuditRecord>(line) else {
            return self.note(format!("entry {number} cannot be read"));
        };

        // The line's own bytes are hashed, which also covers fields that this version does not know.
        let field = format!(r#","hash":"{}"}}"#, record.hash);
        let covered = [line.strip_suffix(field.as_bytes()).unwrap_or(line), b"}"].concat();
        let (hash, recorded) = (chain_hash(&self.end.hash, &covered), read_hash(&record.hash));
        if record.n != number || recorded != Some(hash) {
            self.note(format!("entry {number} or an earlier one was changed"));
        }

        // The chain continues from the recorded hash, so that one changed line is reported only once.
        self.end.hash = recorded.unwrap_or(hash);
        self.is_removal_recorded |= record.what == TRIM && record.on == trimmed_to(self.removed);
    }

    /// Returns a sentence for each fault, once all lines were taken.
    pub(super) fn into_problems(mut self) -> Vec<String> {
        // Whoever can cut the file can also write its first line, but cannot add to the agreed chain.
        if 0 < self.removed && !self.is_removal_recorded {
            self.note(format!("its first {} entries were removed", self.removed));
        }
        self.problems
    }

    fn take_header(&mut self, line: &[u8]) {
        let header: AuditHeader = serde_json::from_slice(line).unwrap_or_default();
        match u64::from_str_radix(&header.log, 16) {
            Ok(log) => self.end.log = log,
            Err(_) => self.note("its first line does not identify the log".to_owned()),
        }

        // A damaged number must not make the count overflow.
        self.removed = header.removed.unwrap_or(0).min(u64::MAX / 2);
        self.end.entries = self.removed;

        // A new chain starts from the header, which ties every entry to this log's id.
        let continued = header.hash.as_deref().and_then(read_hash);
        self.end.hash = continued.unwrap_or_else(|| Sha256::digest(line).into());
    }

    fn note(&mut self, problem: String) {
        if self.problems.len() < PROBLEMS_MAX {
            self.problems.push(problem);
        }
    }
}

/// Returns what a [`TRIM`] entry is about.
pub(super) fn trimmed_to(number: u64) -> String {
    format!("entries up to {number}")
}

fn chain_hash(before: &[u8; 32], line: &[u8]) -> [u8; 32] {
    Sha256::new().chain_update(before).chain_update(line).finalize().into()
}

fn read_hash(text: &str) -> Option<[u8; 32]> {
    HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()
}

/// The entry by which the log records that it has removed its oldest ones.
pub(super) const TRIM: &str = "audit/trim";
const PROBLEMS_MAX: usize = 20;
