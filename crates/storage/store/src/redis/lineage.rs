//! The lineage of a store: which other stores in Redis may hold the same samples.
//!
//! Rollups of remote-write do not show which samples they contain. Those of unrelated stores are added up.
//! A store that was restored from a backup, or that recovered another's log, repeats that store's samples.
//! It inherits its lineage, and within a lineage the fuller of two rows is read.
//!
//! ```text
//! segments/redis.lineage:  LINEAGE
//!                          STORE SEGMENT LAST_MS     for each id that this directory has had
//! ```
//!
//! Backups include the file. So a restored store knows how much of its original it has.

use super::error::RedisError;
use crate::directory::SEGMENTS_DIR;
use crate::segment::Segment;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use strobe_wire::replace::replace_file;

/// A store's lineage, and the file that keeps it.
#[derive(Clone, Debug)]
pub(super) struct LineageFile {
    path: PathBuf,
    pub(super) id: u64,
    /// By store id.
    pub(super) copies: BTreeMap<u64, CopyPoint>,
}

/// How far this directory has what a store has written to Redis.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CopyPoint {
    /// It has the segments up to this one.
    pub(super) segment: u64,
    /// The end of their raw samples.
    pub(super) last_ms: i64,
}

impl LineageFile {
    /// Reads the lineage of the store in `dir`. If it has none, it gets `new`.
    pub(super) fn load_or_create(dir: &Path, new: u64) -> Result<Self, RedisError> {
        let path = dir.join(SEGMENTS_DIR).join("redis.lineage");
        let text = fs::read_to_string(&path).unwrap_or_default();
        let mut lines = text.lines();
        let id = lines.next().and_then(parse_hex);
        let copy = |line: &str| {
            let mut words = line.split(' ');
            let (store, segment) = (parse_hex(words.next()?)?, parse_hex(words.next()?)?);
            Some((store, CopyPoint { segment, last_ms: words.next()?.parse().ok()? }))
        };

        let file = Self { path, id: id.unwrap_or(new), copies: lines.filter_map(copy).collect() };
        if id.is_none() {
            file.write().map_err(|source| RedisError::Id { path: file.path.clone(), source })?;
        }
        Ok(file)
    }

    /// Records that a segment of the store `me` is in Redis, after all older ones.
    pub(super) fn note(&mut self, me: u64, segment: &Segment) {
        let known = self.copies.get(&me);
        if known.is_some_and(|known| segment.number <= known.segment) {
            return;
        }

        let raw_last_ms = if segment.step_ms == 0 { segment.last_ms } else { i64::MIN };
        let last_ms = known.map_or(raw_last_ms, |known| known.last_ms.max(raw_last_ms));
        self.copies.insert(me, CopyPoint { segment: segment.number, last_ms });
        if let Err(error) = self.write() {
            log::warn!("{}: {error}; will retry with the next segment", self.path.display());
        }
    }

    fn write(&self) -> io::Result<()> {
        let part = self.path.with_extension("new");
        replace_file(&self.path, &part, 0o666, |mut file| {
            writeln!(file, "{:016x}", self.id)?;
            for (store, CopyPoint { segment, last_ms }) in &self.copies {
                writeln!(file, "{store:016x} {segment:x} {last_ms}")?;
            }
            Ok(())
        })
        .map(drop)
    }
}

fn parse_hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// The lineage of a store that had segments before it had a lineage. Its broker's id takes that role.
pub(super) const UNKNOWN: u64 = 0;
