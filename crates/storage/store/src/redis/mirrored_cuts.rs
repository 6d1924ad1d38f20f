//! Tells a copy of the WAL on another broker which of its rows Redis has, so that a recovery adds only the others.
//!
//! `redis-cuts` in the store's directory has the store's id and its mark for raw segments, and then the cuts of the
//! segments that Redis has. It reaches the copy about a second after Redis got a segment. A recovery compares the mark
//! with the one in Redis to find out whether the disk was lost in that second.

use super::error::RedisError;
use super::failure::RedisFailure;
use super::link::{ANSWER_MAX, ReadPreference, RedisLink};
use super::marks::MirrorMarks;
use super::mirror::RedisMirror;
use crate::Store;
use crate::compact::expired_cuts::{self, SealCut};
use crate::directory::SEGMENTS_DIR;
use crate::segment::Segment;
use std::cmp::Reverse;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

/// How far a store's segments have got to Redis.
#[derive(Clone, Copy, Debug)]
pub(super) struct MirrorProgress<'a> {
    /// The mark in Redis for raw segments.
    pub(super) raw_mark: u64,
    /// The number of the newest segment when `missing` was listed.
    pub(super) newest: u64,
    pub(super) missing: &'a [Arc<Segment>],
}

impl RedisMirror {
    /// Rewrites the file if it is outdated. It is not synced, since the first pass after a start writes it again.
    pub(super) fn save_cuts(&mut self, progress: MirrorProgress<'_>) {
        let dir = &self.shared.config().dir;
        let is_mirrored = |segment: &&Arc<Segment>| {
            segment.number <= progress.newest
                && !progress.missing.iter().any(|missing| Arc::ptr_eq(missing, segment))
        };

        // The segments are listed first: the cut of one that expires meanwhile is then in the file.
        let segments = self.shared.segments();
        let mut cuts = expired_cuts::read(&dir.join(SEGMENTS_DIR));
        cuts.extend(segments.iter().filter(is_mirrored).filter_map(|segment| segment.cut));
        let cuts = expired_cuts::format(&without_included(cuts));

        let text = format!("{:016x} {}\n{cuts}", self.store_id.id, progress.raw_mark);
        if text != self.saved_cuts {
            let path = dir.join(CUTS_FILE);
            let part = path.with_extension("part");
            match fs::write(&part, &text).and_then(|()| fs::rename(&part, &path)) {
                Ok(()) => self.saved_cuts = text,
                Err(error) => log::debug!("{}: {error}; the next pass tries again", path.display()),
            }
        }
    }
}

impl Store {
    /// Makes the store in `copy_dir`, a copy of another broker's WAL, skip the rows that Redis has.
    ///
    /// Returns `false` if the copy does not know which those are. It must not be opened then.
    ///
    /// # Errors
    /// Redis does not answer, or a file of the copy cannot be read or written.
    pub fn skip_rows_in_redis(&self, copy_dir: &Path) -> Result<bool, RedisError> {
        let path = copy_dir.join(CUTS_FILE);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
            Err(source) => return Err(RedisError::Id { path, source }),
        };
        let (Some(saved), Some(history)) =
            (SavedCuts::parse(&text), self.shared.redis_history.get())
        else {
            return Ok(false);
        };

        let marks = RedisLink::open(&history.target, ReadPreference::Primary, ANSWER_MAX)
            .and_then(|mut link| MirrorMarks::read(&mut link, &history.keys, saved.store));
        let marks = marks.map_err(|error| RedisError::Unreachable {
            why: RedisFailure::of(&error).describe(&history.target.address, &error),
        })?;
        if marks.newest_raw() > saved.raw_mark {
            return Ok(false);
        }

        expired_cuts::write(&copy_dir.join(SEGMENTS_DIR), saved.cuts)
            .map_err(|error| RedisError::Id { path, source: std::io::Error::other(error) })?;
        Ok(true)
    }
}

impl MirrorMarks {
    /// Returns the highest mark for raw segments of any shard.
    pub(super) fn newest_raw(&self) -> u64 {
        self.shards.iter().map(|marks| marks.0).max().unwrap_or(0)
    }
}

/// The content of the file.
struct SavedCuts<'a> {
    store: u64,
    raw_mark: u64,
    cuts: &'a str,
}

impl<'a> SavedCuts<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (head, cuts) = text.split_once('\n')?;
        let (store, raw_mark) = head.split_once(' ')?;
        Some(Self {
            store: u64::from_str_radix(store, 16).ok()?,
            raw_mark: raw_mark.parse().ok()?,
            cuts,
        })
    }
}

/// Leaves out each cut that covers no row beyond another one.
fn without_included(mut cuts: Vec<SealCut>) -> Vec<SealCut> {
    cuts.sort_unstable_by_key(|cut| Reverse((cut.wal_through, cut.cut_ms)));
    let mut latest_ms = i64::MIN;
    cuts.retain(|cut| {
        let is_later = cut.cut_ms > latest_ms;
        latest_ms = latest_ms.max(cut.cut_ms);
        is_later
    });
    cuts
}

/// The file's name, in the store's directory.
pub const CUTS_FILE: &str = "redis-cuts";
