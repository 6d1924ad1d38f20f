//! The file beside the segments that keeps every host's [`super::coverage`] across restarts.
//!
//! Each line is one run: host, boot, first and last sequence number, first and last time. The file is
//! written before the WAL files that hold those frames are removed.

use super::coverage::FrameRun;
use crate::StoreError;
use crate::error::io_error;
use crate::state::StoreState;
use std::path::Path;
use strobe_journal::disk;
use strobe_wire::at_rest;

/// One line of the coverage file.
struct HostRun {
    host: u128,
    run: FrameRun,
}

/// Atomically replaces the file with all runs that end at `from_ms` or later.
pub(crate) fn write(shared: &StoreState, dir: &Path, from_ms: i64) -> Result<(), StoreError> {
    let mut text = String::new();
    for source in shared.sources() {
        for FrameRun { boot, seqs, times } in &source.read().coverage.0 {
            if from_ms <= times.1 {
                let (first, last) = (seqs.0, seqs.1);
                let host = source.id;
                text +=
                    &format!("{host:032x} {boot:032x} {first} {last} {} {}\n", times.0, times.1);
            }
        }
    }

    // WAL files are removed on the strength of this file, so both it and its name must be durable.
    let (part, path) = (dir.join("cover.part"), dir.join(FILE_NAME));
    let stored = at_rest::encrypt(&path, text.as_bytes()).map_err(io_error("encrypt", &path))?;
    disk::replace(&path, &part, &stored).map_err(io_error("write", &part))?;
    disk::sync_dir(dir).map_err(io_error("sync", dir))
}

/// Loads the file. Unreadable lines are skipped, which only underestimates coverage.
pub(crate) fn read(shared: &StoreState, dir: &Path) {
    let text = at_rest::read_text(&dir.join(FILE_NAME)).unwrap_or_default();
    for HostRun { host, run } in text.lines().filter_map(parse) {
        shared.source(host).write().coverage.add(run);
    }
}

fn parse(line: &str) -> Option<HostRun> {
    let mut words = line.split(' ');
    let host = u128::from_str_radix(words.next()?, 16).ok()?;
    let boot = u128::from_str_radix(words.next()?, 16).ok()?;
    let seqs = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let times = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let run = FrameRun { boot, seqs, times };
    (words.next().is_none() && seqs.0 <= seqs.1).then_some(HostRun { host, run })
}

const FILE_NAME: &str = "cover";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_line_is_not_known() {
        let of = |line: &str| parse(line).map(|HostRun { host, run }| (host, run.seqs, run.times));
        assert_eq!(of("0a 01 3 9 -5 70"), Some((10, (3, 9), (-5, 70))));
        for line in ["", "0a", "0a 01 3 9 5", "0a 01 9 3 5 7", "0a 01 3 9 5 7 8", "x 01 3 9 5 7"] {
            assert_eq!(of(line), None, "{line}");
        }
    }
}
