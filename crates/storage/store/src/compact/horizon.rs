//! From when each level is complete. Removed segments leave no trace, so this is kept in a file.
//!
//! A full disk refuses that file just when segments have to go. The horizon is then noted in the name of an empty
//! file, since renaming takes no space: `horizon-note` becomes `horizon-note.RAW_MS.MINUTES_MS`.

use super::level::HOURS;
use crate::directory::SEGMENTS_DIR;
use crate::error::io_error;
use crate::{StoreError, TimeRange};
use std::path::{Path, PathBuf};
use strobe_journal::disk;

/// The times from which raw samples and minutes are complete; `i64::MIN` if nothing was removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RetentionHorizon {
    pub(crate) raw_ms: i64,
    pub(crate) minutes_ms: i64,
}

/// The times from which raw samples and minutes answer queries. Hours answer before both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ResolutionFloors {
    pub(crate) raw_ms: i64,
    pub(crate) minutes_ms: i64,
}

impl RetentionHorizon {
    /// Returns what was last saved in a store's directory.
    pub(crate) fn load(store_dir: &Path) -> Self {
        let saved = Self::read(&store_dir.join(SEGMENTS_DIR));
        let Some(noted) = find_note(store_dir).and_then(|note| Self::of_note(&note)) else {
            return saved;
        };
        Self {
            raw_ms: saved.raw_ms.max(noted.raw_ms),
            minutes_ms: saved.minutes_ms.max(noted.minutes_ms),
        }
    }

    /// Saves it in a store's directory. If that fails, it is still noted where that is possible.
    pub(crate) fn save(self, store_dir: &Path) -> Result<(), StoreError> {
        // Retention calls this every few seconds, so an unchanged horizon is not written and synced again.
        let dir = store_dir.join(SEGMENTS_DIR);
        let saved = if Self::read(&dir) == self { Ok(()) } else { self.write(&dir) };

        let note = store_dir.join(match saved {
            Ok(()) => NOTE_NAME.to_owned(),
            Err(_) => format!("{NOTE_NAME}.{}.{}", self.raw_ms, self.minutes_ms),
        });
        let noted = match find_note(store_dir) {
            Some(present) if present == note => return saved,
            Some(present) => disk::rename(&present, &note),
            None => disk::OutputFile::create(&note).map(drop),
        };
        if let Err(why) = noted.and_then(|()| disk::sync_dir(store_dir)) {
            log::debug!("cannot make {}: {why}", note.display());
        }
        saved
    }

    fn of_note(note: &Path) -> Option<Self> {
        let mut numbers = note.file_name()?.to_str()?.split('.').skip(1);
        let raw_ms = numbers.next()?.parse().ok()?;
        Some(Self { raw_ms, minutes_ms: numbers.next()?.parse().ok()? })
    }

    /// Reads the file in `dir`. If it is absent or unreadable, nothing counts as removed.
    fn read(dir: &Path) -> Self {
        let text = std::fs::read_to_string(dir.join(FILE_NAME)).unwrap_or_default();
        let mut numbers = text.split_whitespace().map(|number| number.parse().unwrap_or(i64::MIN));
        let mut next = || numbers.next().unwrap_or(i64::MIN);
        Self { raw_ms: next(), minutes_ms: next() }
    }

    /// Replaces the file atomically.
    fn write(self, dir: &Path) -> Result<(), StoreError> {
        let (part, path) = (dir.join("horizon.part"), dir.join(FILE_NAME));
        disk::replace(&path, &part, format!("{} {}\n", self.raw_ms, self.minutes_ms).as_bytes())
            .map_err(io_error("write", &part))?;
        disk::sync_dir(dir).map_err(io_error("sync", dir))
    }
}

impl ResolutionFloors {
    /// Returns the part of `bounds` that blocks of this step answer, which may be empty.
    pub(crate) fn clip(self, step_ms: u32, bounds: TimeRange) -> TimeRange {
        let TimeRange { start_ms, end_ms } = bounds;
        match step_ms {
            0 => TimeRange::new(start_ms.max(self.raw_ms), end_ms),
            step if step == HOURS.step_ms => {
                TimeRange::new(start_ms, end_ms.min(self.minutes_ms.saturating_sub(1)))
            }
            _ => TimeRange::new(
                start_ms.max(self.minutes_ms),
                end_ms.min(self.raw_ms.saturating_sub(1)),
            ),
        }
    }
}

fn find_note(store_dir: &Path) -> Option<PathBuf> {
    let mut entries = std::fs::read_dir(store_dir).ok()?.flatten();
    let note = entries.find(|entry| entry.file_name().to_string_lossy().starts_with(NOTE_NAME))?;
    Some(note.path())
}

const FILE_NAME: &str = "horizon";
const NOTE_NAME: &str = "horizon-note";
