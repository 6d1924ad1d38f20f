//! Remembers what the size cap has removed before its time, so that operators and queries are told.
//!
//! `segments/size-cuts` has one line: when the cap last removed something, its bytes then, and for raw samples,
//! minutes and hours the first and last ms that are gone.

use super::level::STEPS_MS;
use crate::TimeRange;
use crate::directory::SEGMENTS_DIR;
use std::path::{Path, PathBuf};
use strobe_journal::disk;

/// What the size cap has done to a store.
#[derive(Clone, Debug, Default)]
pub(crate) struct SizeCuts {
    pub(super) at_ms: i64,
    pub(super) bytes_max: u64,
    /// In the order of [`STEPS_MS`].
    pub(super) removed: [Option<TimeRange>; 3],
    pub(super) is_unsaved: bool,
    /// The metrics that took the most space, each with its percentage, and when those were estimated.
    pub(super) largest: Option<(i64, Vec<(String, u64)>)>,
}

impl SizeCuts {
    pub(crate) fn load(store_dir: &Path) -> Self {
        // Most stores have no such file, and it only explains what the horizon enforces.
        let text = std::fs::read_to_string(path_in(store_dir)).unwrap_or_default();
        let mut numbers = text.split_whitespace().map_while(|word| word.parse::<i64>().ok());
        let at_ms = numbers.next().unwrap_or(0);
        let bytes_max = numbers.next().unwrap_or(0).cast_unsigned();
        let removed = STEPS_MS.map(|_| {
            Some(TimeRange::new(numbers.next()?, numbers.next()?)).filter(|it| !it.is_empty())
        });
        Self { at_ms, bytes_max, removed, ..Self::default() }
    }

    /// Notes that a level has lost `span`.
    pub(super) fn add(&mut self, step_ms: u32, span: TimeRange, now_ms: i64, bytes_max: u64) {
        let level = STEPS_MS.iter().position(|it| *it == step_ms).unwrap_or(0);
        let known = self.removed[level].unwrap_or(span);
        self.removed[level] = Some(known.widened(span.start_ms, span.end_ms));
        (self.at_ms, self.bytes_max, self.is_unsaved) = (now_ms, bytes_max, true);
    }

    pub(super) fn save(&self, store_dir: &Path) -> std::io::Result<()> {
        let spans = self.removed.map(|span| {
            let TimeRange { start_ms, end_ms } = span.unwrap_or(TimeRange::new(1, 0));
            format!(" {start_ms} {end_ms}")
        });
        let line = format!("{} {}{}\n", self.at_ms, self.bytes_max.cast_signed(), spans.concat());
        let path = path_in(store_dir);
        disk::replace(&path, &path.with_extension("part"), line.as_bytes())
    }
}

fn path_in(store_dir: &Path) -> PathBuf {
    store_dir.join(SEGMENTS_DIR).join("size-cuts")
}
