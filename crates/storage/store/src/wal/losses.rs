//! Notices that unsealed parts of the WAL are gone, and remembers it for the queries of that time.
//!
//! ```text
//! wal-files            the numbers of the WAL files that should exist
//! segments/wal-losses  a line for each loss: the file's number, and the first and last ms that it may have had
//! ```
//!
//! The first is not synced. It is believed only about files that no segment covers, and those are removed only if
//! they have no samples.

use crate::TimeRange;
use crate::directory::{SEGMENTS_DIR, WAL_DIR, number_in_name};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use strobe_journal::{JournalDamage, disk};

/// Records which files exist, except one that is about to be removed.
pub(crate) fn list_files(dir: &Path, without: Option<u64>) {
    let numbers = present_files(dir).into_iter().filter(|number| Some(*number) != without);
    let lines: Vec<String> = numbers.map(|number| format!("{number}\n")).collect();

    // An outdated list would raise a false alarm, and none raises none.
    if fs::write(dir.join(LIST_FILE), lines.concat()).is_err() {
        drop(fs::remove_file(dir.join(LIST_FILE)));
    }
}

/// Returns the files after `covered_through` that should exist and do not.
pub(crate) fn missing_files(dir: &Path, covered_through: u64) -> Vec<u64> {
    // A running writer takes a file off the list before it removes it, and adds one after it has made it.
    let listed = || -> BTreeSet<u64> {
        let text = fs::read_to_string(dir.join(LIST_FILE)).unwrap_or_default();
        text.split_inclusive('\n')
            .filter_map(|line| line.strip_suffix('\n')?.parse().ok())
            .collect()
    };
    let missing = &listed() - &present_files(dir);
    missing.intersection(&listed()).copied().filter(|number| *number > covered_through).collect()
}

/// Returns the file in which committed records are damaged. A crash tears only what was never acknowledged.
pub(crate) fn damaged_file(place: &JournalDamage) -> Option<u64> {
    number_in_name(&place.path, 0).filter(|_| !place.why.is_torn())
}

/// Adds that these files have lost samples of `span`. Returns the spans of all losses.
pub(crate) fn record(
    dir: &Path,
    files: impl Iterator<Item = u64>,
    span: TimeRange,
) -> Vec<TimeRange> {
    let path = dir.join(SEGMENTS_DIR).join(LOSSES_FILE);
    let parse = |line: &str| {
        let mut words = line.split_whitespace();
        Some((
            words.next()?.parse().ok()?,
            TimeRange::new(words.next()?.parse().ok()?, words.next()?.parse().ok()?),
        ))
    };
    let mut all: BTreeMap<u64, TimeRange> =
        fs::read_to_string(&path).unwrap_or_default().lines().filter_map(parse).collect();

    let known_count = all.len();
    files.for_each(|file| _ = all.entry(file).or_insert(span));
    if all.len() > known_count {
        let lines: Vec<String> = all
            .iter()
            .map(|(file, it)| format!("{file} {} {}\n", it.start_ms, it.end_ms))
            .collect();
        if let Err(why) =
            disk::replace(&path, &path.with_extension("part"), lines.concat().as_bytes())
        {
            log::warn!(
                "cannot write {}: {why}; queries warn of the loss only until the next start",
                path.display()
            );
        }
    }
    all.into_values().collect()
}

pub(crate) fn modified_ms(path: &Path) -> Option<i64> {
    let time = fs::metadata(path).ok()?.modified().ok()?;
    time.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

fn present_files(dir: &Path) -> BTreeSet<u64> {
    let entries = fs::read_dir(dir.join(WAL_DIR)).into_iter().flatten().flatten();
    let logs = entries
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|it| it == "log"));
    logs.filter_map(|path| number_in_name(&path, 0)).collect()
}

const LIST_FILE: &str = "wal-files";
const LOSSES_FILE: &str = "wal-losses";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RemoteSeries;
    use crate::tests::{Place, T0, dump};
    use strobe_wire::schema::Labels;

    /// Returns whether a query warns at each of two starts, and whether the check finds anything before them.
    fn after(harm: fn(&Path, Vec<u8>)) -> [bool; 3] {
        let place = Place::new("wal-losses");
        let mut writer = place.open().1;
        for time_ms in T0 - 9..T0 {
            writer
                .samples(&[RemoteSeries {
                    labels: Labels::of(&[("__name__", "m")]),
                    samples: vec![(time_ms, 1.0)],
                }])
                .unwrap();
            writer.commit(T0).unwrap();
        }
        drop(writer);

        let path = place.config().dir.join(WAL_DIR).join("0000000000000001.log");
        harm(&path, fs::read(&path).unwrap());
        let is_found = !crate::check(&place.config().dir).unwrap().damage.is_empty();
        let warns = || {
            let store = place.open().0.for_query();
            dump(&store);
            store.warning_texts().concat().contains("write-ahead log")
        };
        [warns(), warns(), is_found]
    }

    #[test]
    fn a_missing_emptied_or_damaged_file_is_reported() {
        assert_eq!(after(|path, _| fs::remove_file(path).unwrap()), [true; 3]);
        assert_eq!(after(|path, _| fs::write(path, "").unwrap()), [true; 3]);
        let flip = |path: &Path, mut bytes: Vec<u8>| {
            *bytes.last_mut().unwrap() ^= 1;
            fs::write(path, bytes).unwrap();
        };
        assert_eq!(after(flip), [true; 3]);
    }

    #[test]
    fn an_interrupted_commit_is_no_loss() {
        assert_eq!(after(|_, _| {}), [false; 3]);
        assert_eq!(
            after(|path, bytes| fs::write(path, &bytes[..bytes.len() - 5]).unwrap())[..2],
            [false; 2]
        );
    }
}
