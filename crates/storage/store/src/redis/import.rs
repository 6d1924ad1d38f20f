//! Segments from before Redis was attached: they stay local, or are copied in the background.
//!
//! When a running store is given a Redis, its newest segment is recorded in `shared-store` in the state
//! directory. Newer segments go to Redis as they appear. Older ones, if wanted, go whenever nothing newer
//! waits, at most at [`BYTES_PER_SECOND`]. Progress is marked in Redis beside the blocks, so a restart
//! resumes, and an emptied Redis gets them again. A block's address names its file and offset, so writing
//! it twice is harmless.

use super::error::RedisError;
use super::marks::MirrorMarks;
use crate::segment::Segment;
use std::fmt;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::at_rest;
use strobe_wire::replace::replace_file;
use strobe_wire::secret_url::SecretUrl;

/// What becomes of the segments from before Redis was attached.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SegmentImport {
    /// The newest of them. With 0, all segments are treated as new.
    pub until: u64,
    /// Whether they go to Redis.
    pub wanted: bool,
}

/// A Redis that was given to a running broker.
#[derive(Clone, PartialEq, Eq)]
pub struct AttachedRedis {
    /// As `broker.store` would name it.
    pub url: String,
    /// What becomes of the older segments.
    pub import: SegmentImport,
}

/// Hides the secrets in the URL.
impl fmt::Debug for AttachedRedis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let url = SecretUrl::new(&*self.url);
        f.debug_struct("Attached").field("url", &url).field("import", &self.import).finish()
    }
}

impl SegmentImport {
    /// Returns whether a segment is from before Redis was attached.
    pub(super) fn covers(self, number: u64) -> bool {
        number <= self.until
    }

    /// Returns the segments that some shard still lacks, oldest first.
    pub(super) fn remaining(
        self,
        segments: &[Arc<Segment>],
        marks: &MirrorMarks,
        is_included: impl Fn(usize) -> bool,
    ) -> Vec<Arc<Segment>> {
        if !self.wanted {
            return Vec::new();
        }

        // A segment holds blocks of many shards, so the shard that is furthest behind decides.
        let done = marks.imports.iter().enumerate().filter(|(shard, _)| is_included(*shard));
        let done = done.map(|(_, number)| *number).min().unwrap_or(u64::MAX);
        let is_left =
            |segment: &&Arc<Segment>| done < segment.number && self.covers(segment.number);
        let mut left: Vec<_> = segments.iter().filter(is_left).cloned().collect();
        left.sort_by_key(|segment| (segment.number, segment.step_ms));
        left
    }

    /// Returns the pause after a segment of this size that keeps the rate.
    pub(super) fn pause_after(bytes: u64) -> Duration {
        Duration::from_millis(bytes.saturating_mul(1000) / BYTES_PER_SECOND)
    }
}

impl AttachedRedis {
    /// Reads the attachment that is saved in a state directory, if there is one.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn load(dir: &Path) -> Result<Option<Self>, RedisError> {
        let path = dir.join(FILE);
        let text = match at_rest::read_text(&path) {
            Ok(text) => text,
            Err(why) if why.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(RedisError::Id { path, source }),
        };

        let mut words = text.split_whitespace();
        let (url, until) =
            (words.next(), words.next().and_then(|n| u64::from_str_radix(n, 16).ok()));
        match (url, until) {
            (Some(url), Some(until)) => {
                let import = SegmentImport { until, wanted: words.next() == Some(IMPORT) };
                Ok(Some(Self { url: url.to_owned(), import }))
            }
            _ => {
                let source = std::io::Error::other("expected `URL NUMBER [import]`");
                Err(RedisError::Id { path, source })
            }
        }
    }

    /// Saves the attachment, readable only by its owner, since the URL may hold a password.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, dir: &Path) -> Result<(), RedisError> {
        let path: PathBuf = dir.join(FILE);
        let part = path.with_extension("part");
        let word = if self.import.wanted { IMPORT } else { "" };

        let line = format!("{} {:x} {word}\n", self.url, self.import.until);
        replace_file(&path, &part, 0o600, |mut file| {
            file.write_all(&at_rest::encrypt(&path, line.as_bytes())?)
        })
        .map(drop)
        .map_err(|source| RedisError::Id { path: path.clone(), source })
    }
}

const FILE: &str = "shared-store";
const IMPORT: &str = "import";
/// A busy disk and a busy Redis hardly notice this rate. Ten gigabytes take twenty minutes.
const BYTES_PER_SECOND: u64 = 8 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn what_was_attached_is_read_back() {
        let dir = std::env::temp_dir().join(format!("strobe-attached-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        assert_eq!(AttachedRedis::load(&dir).unwrap(), None);
        for wanted in [true, false] {
            let import = SegmentImport { until: 0x2f, wanted };
            let url = "redis://:secret@127.0.0.1:1/0".to_owned();
            let attached = AttachedRedis { url, import };
            attached.save(&dir).unwrap();
            assert_eq!(AttachedRedis::load(&dir).unwrap(), Some(attached));
        }
        fs::write(dir.join(FILE), "torn").unwrap();
        assert!(AttachedRedis::load(&dir).unwrap_err().to_string().contains("shared-store"));
        fs::remove_dir_all(dir).unwrap();
    }
}
