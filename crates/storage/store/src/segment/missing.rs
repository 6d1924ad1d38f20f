//! The segments that a start has found missing or unreadable. Queries of their time warn.
//!
//! Their [list](super::missing_list) outlasts the [marks], which go once a copy has been told of the loss. An entry
//! goes when its file is back at a start, when its samples would have expired, or when the operator gives it up.

use super::marks;
use super::missing_list::MissingSegments;
use crate::directory::{SEGMENTS_DIR, number_in_name};
use crate::state::StoreState;
use crate::{Store, StoreError, TimeRange};
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{MutexGuard, PoisonError};

impl Store {
    /// Returns the names of the segments that the start has found missing or unreadable.
    #[must_use]
    pub fn missing_segments(&self) -> Vec<String> {
        self.shared.missing_segments().0.keys().cloned().collect()
    }

    /// Stops the warnings about the segments that are not on the disk. Returns how many those were.
    ///
    /// # Errors
    /// The list cannot be written.
    pub fn forget_missing_segments(&self) -> Result<usize, StoreError> {
        let store_dir = self.shared.config().dir.clone();
        let mut missing = self.shared.missing_segments();
        let forgotten: Vec<_> =
            missing.0.extract_if(.., |name, _| !is_present(&store_dir, name)).collect();
        forgotten.iter().for_each(|(name, _)| marks::unmark(&store_dir, Path::new(name)));

        MissingSegments::default().save(&store_dir)?;
        Ok(forgotten.len())
    }

    pub(crate) fn warn_of_missing_segments(&self, range: TimeRange) {
        let missing = self.shared.missing_segments();
        let mut within =
            missing.0.iter().filter(|(_, span)| range.overlaps(span.start_ms, span.end_ms));
        if let Some((name, _)) = within.next() {
            let others = if within.next().is_some() { ", and so are others" } else { "" };
            self.note(format!(
                "samples may be missing: the segment {name} is missing or unreadable{others}"
            ));
        }
    }
}

impl StoreState {
    /// Call it once the segments are loaded, and before another is made.
    pub(crate) fn find_missing_segments(&self, now_ms: i64) {
        let config = self.config();
        let store_dir = &config.dir;
        let whole_past = TimeRange::new(i64::MIN, now_ms);

        let saved = MissingSegments::load(store_dir);
        let mut found = MissingSegments(saved.0.clone());
        for (name, span) in marks::without_segment(store_dir) {
            found.0.entry(name).or_insert_with(|| span.unwrap_or(whole_past));
        }

        // At a start the clock and the retention may both be wrong, so the other segments have to agree.
        let oldest_ms =
            self.segments().iter().map(|segment| segment.first_ms).min().unwrap_or(i64::MIN);
        let expired_ms = oldest_ms.min(now_ms.saturating_sub(config.hour_retention_ms));
        let has_expired =
            |span: &TimeRange| span.end_ms < expired_ms.min(self.horizon().minutes_ms);
        found.0.retain(|name, span| !is_present(store_dir, name) && !has_expired(span));
        if found.0 != saved.0
            && let Err(why) = found.save(store_dir)
        {
            log::warn!("{why}");
        }

        for path in self.unopened_segments.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            found.0.insert(name, marks::span_of(store_dir, path).unwrap_or(whole_past));
        }
        for name in found.0.keys() {
            log::error!("the segment {name} is missing or unreadable; queries of its time warn");

            // A new segment of the same name would pass for this one.
            self.last_number
                .fetch_max(number_in_name(Path::new(name), 1).unwrap_or(0), Ordering::Relaxed);
        }
        *self.missing_segments() = found;
    }

    pub(crate) fn lacks_segments(&self) -> bool {
        !self.missing_segments().0.is_empty()
    }

    fn missing_segments(&self) -> MutexGuard<'_, MissingSegments> {
        self.missing_segments.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the names of the segments that the store in a backup lacked when the backup was made.
#[must_use]
pub fn segments_lost_before_backup(store_dir: &Path) -> Vec<String> {
    let names = MissingSegments::load(store_dir).0.into_keys();
    names.filter(|name| !is_present(store_dir, name)).collect()
}

/// Returns the names of the segments that a store's directory should have and lacks.
pub(super) fn names_in(store_dir: &Path) -> Vec<String> {
    // A backup is whole if it has all that its broker had. Its list only makes the restored broker go on warning.
    if !marks::exist_in(store_dir) {
        return Vec::new();
    }
    let mut names: Vec<String> = marks::without_segment(store_dir).into_keys().collect();
    names.extend(MissingSegments::load(store_dir).0.into_keys());
    names.retain(|name| !is_present(store_dir, name));
    names.sort_unstable();
    names.dedup();
    names
}

fn is_present(store_dir: &Path, name: &str) -> bool {
    store_dir.join(SEGMENTS_DIR).join(name).symlink_metadata().is_ok()
}

#[cfg(test)]
mod tests {
    use crate::tests::{HOST, Place, T0, settle, write};
    use crate::*;
    use std::fs;

    /// Returns how many warnings queries of the first and of the second ten minutes get.
    fn warning_counts(store: &Store) -> [usize; 2] {
        [0, 1].map(|window| {
            let store = store.for_query();
            let start_ms = T0 + window * 600_000 + 10_000;
            store.warn_of_missing_segments(TimeRange::new(start_ms, start_ms + 60_000));
            store.warning_texts().len()
        })
    }

    /// Seals two windows, and returns the file of the first.
    fn two_segments(place: &Place) -> std::path::PathBuf {
        let (store, mut writer, _) = place.open();
        for window in 0..2_u64 {
            write(&mut writer, HOST, window * 600..window * 600 + 600);
            settle(&mut writer, T0 + i64::try_from(window + 1).unwrap() * 600_000 + 40_000);
        }
        store.shared.segments().iter().find(|it| it.step_ms == 0).unwrap().path.clone()
    }

    #[test]
    fn a_missing_segment_warns_for_its_time_until_it_is_back() {
        let place = Place::new("missing-segment");
        let path = two_segments(&place);
        let away = path.with_extension("away");
        fs::rename(&path, &away).unwrap();

        for _ in 0..2 {
            assert_eq!(check(&place.config().dir).unwrap().damage.len(), 1);
            let (store, _writer, _) = place.open();
            assert_eq!(warning_counts(&store), [1, 0]);

            // An archive or a copy removes the mark.
            store.finished_files().unwrap();
        }

        fs::rename(away, path).unwrap();
        assert_eq!(warning_counts(&place.open().0), [0, 0]);
        assert_eq!(check(&place.config().dir).unwrap().damage, [""; 0]);
    }

    #[test]
    fn an_unreadable_segment_warns_until_it_is_removed_and_given_up() {
        let place = Place::new("unreadable-segment");
        let path = two_segments(&place);
        fs::remove_file(&path).unwrap();
        std::os::unix::fs::symlink(&path, &path).unwrap();

        let (store, writer, _) = place.open();
        assert_eq!(store.forget_missing_segments().unwrap(), 0);
        assert_eq!(warning_counts(&store), [1, 0]);

        fs::remove_file(&path).unwrap();
        assert_eq!(store.forget_missing_segments().unwrap(), 1);
        drop((store, writer));
        assert_eq!(warning_counts(&place.open().0), [0, 0]);
    }
}
