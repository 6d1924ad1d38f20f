//! The file `segments/missing`, which has a line for each missing segment: its name, and its first and last ms.

use crate::directory::SEGMENTS_DIR;
use crate::error::io_error;
use crate::{StoreError, TimeRange};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use strobe_journal::disk;

/// The times of each segment that cannot be read, by the name of its file.
#[derive(Debug, Default)]
pub(crate) struct MissingSegments(pub(super) BTreeMap<String, TimeRange>);

impl MissingSegments {
    pub(super) fn load(store_dir: &Path) -> Self {
        let parse = |line: &str| {
            let mut words = line.split(' ');
            let name = words.next()?.to_owned();
            Some((name, TimeRange::new(words.next()?.parse().ok()?, words.next()?.parse().ok()?)))
        };
        let text = fs::read_to_string(store_dir.join(SEGMENTS_DIR).join(LIST_FILE));
        Self(text.unwrap_or_default().lines().filter_map(parse).collect())
    }

    pub(super) fn save(&self, store_dir: &Path) -> Result<(), StoreError> {
        let path = store_dir.join(SEGMENTS_DIR).join(LIST_FILE);
        if self.0.is_empty() {
            return if path.exists() {
                disk::remove(&path).map_err(io_error("remove", &path))
            } else {
                Ok(())
            };
        }
        let line = |(name, span): (&String, &TimeRange)| {
            format!("{name} {} {}\n", span.start_ms, span.end_ms)
        };
        let text: Vec<String> = self.0.iter().map(line).collect();
        disk::replace(&path, &path.with_extension("part"), text.concat().as_bytes())
            .map_err(io_error("write", &path))
    }
}

const LIST_FILE: &str = "missing";
