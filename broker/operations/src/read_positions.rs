//! The log read positions of the agent in `strobe up`, for a backup.
//!
//! They have to be of the same moment as the stored lines. Later ones would skip lines that the backup lacks. Earlier
//! ones may lack the id of a new file, whose lines would then be stored again under another.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use strobe_log_store::{LogSnapshot, LogStore};

/// The agent's files, by their paths within the state directory.
#[derive(PartialEq, Eq, Default)]
pub(super) struct ReadPositions(pub(super) BTreeMap<PathBuf, Vec<u8>>);

/// Stored lines, and the positions that belong to them.
pub(super) struct PositionedLogs {
    pub(super) snapshot: LogSnapshot,
    pub(super) positions: ReadPositions,
}

impl PositionedLogs {
    pub(super) fn take(dir: &Path, store: &LogStore) -> io::Result<Self> {
        for _ in 0..ATTEMPTS_MAX {
            let positions = ReadPositions::read(dir)?;
            let snapshot = store.snapshot();
            if ReadPositions::read(dir)? == positions {
                return Ok(Self { snapshot, positions });
            }
        }
        Err(io::Error::other("they keep changing; try again"))
    }
}

impl ReadPositions {
    fn read(dir: &Path) -> io::Result<Self> {
        let mut positions = Self::default();
        let entries = match fs::read_dir(dir.join(FOLDER)) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(positions),
            listed => listed?,
        };
        for entry in entries {
            let name = Path::new(FOLDER).join(entry?.file_name());
            let path = dir.join(&name);

            // A `.new` file is about to be renamed. The folders hold lines that are not acknowledged.
            if path.is_file() && path.extension().is_none_or(|extension| extension != "new") {
                positions.0.insert(name, fs::read(path)?);
            }
        }
        Ok(positions)
    }
}

const FOLDER: &str = "agent/logs";
const ATTEMPTS_MAX: usize = 100;
