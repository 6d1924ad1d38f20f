//! Each broker remembers how far the others have written, so that one whose disk has gone back in time can find that out.
//!
//! The replicated log cannot tell, since it stands still in a quiet cluster. Nor can a copy that is absent, down or just
//! as old. The question is the same as the report: the reply has the mark that was known before.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};
use strobe_broker_base::system::threads::lock;
use strobe_copies::RunMark;

#[derive(Debug)]
pub(super) struct Witness {
    pub(super) path: PathBuf,
    /// The last mark of each other broker.
    pub(super) seen: Mutex<BTreeMap<u64, RunMark>>,
    /// This broker's run. It is set once the others have been asked, since a report replaces what they know.
    pub(super) own_run: OnceLock<u64>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct MarkReport {
    pub(super) broker: u64,
    pub(super) mark: Option<RunMark>,
}

impl Witness {
    pub(super) fn new(dir: &Path) -> Self {
        let path = dir.join(SEEN_FILE);
        let seen = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { path, seen: Mutex::new(seen.unwrap_or_default()), own_run: OnceLock::new() }
    }

    /// Takes another broker's report, and returns its mark before that.
    pub(super) fn exchange(&self, body: &[u8]) -> serde_json::Result<Option<RunMark>> {
        let MarkReport { broker, mark } = serde_json::from_slice(body)?;
        let mut seen = lock(&self.seen);
        Ok(match mark {
            Some(mark) => seen.insert(broker, mark),
            None => seen.get(&broker).copied(),
        })
    }
}

/// The route by which brokers witness each other's progress.
pub const MARKS_PATH: &str = "/peer/v1/copies/marks";
const SEEN_FILE: &str = "marks-of-members";
