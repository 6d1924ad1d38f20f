//! A miner as bytes.
//!
//! ```text
//! "SPM" | version (1) | time of the first line (8; all ones if none) | shapes | hash of all before it (8)
//! shape: time of its last line (8) | is deferred (1) | text | its pattern's text, empty if it is the same
//! text:  length (2) | UTF-8
//! ```
//!
//! Numbers are little-endian. All else is derived from the texts, so the rules may change without a new version.

#![deny(clippy::indexing_slicing)]

use super::novelty::PatternWords;
use super::{KnownPattern, KnownShape, MinerConfig, PatternMiner};
use crate::id::{PatternId, stable_hash};
use crate::writer::SHAPE_BYTES_MAX;

/// Saved patterns cannot be loaded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum MinerLoadError {
    #[error("the saved log patterns are damaged")]
    Damaged,
    #[error("the saved log patterns have format {0}, which needs a newer version of Strobe")]
    NewerFormat(u8),
}

struct SavedReader<'a> {
    rest: &'a [u8],
}

impl PatternMiner {
    /// Returns what the miner knows. Equal knowledge gives equal bytes.
    pub fn save(&self) -> Vec<u8> {
        let mut bytes = [MAGIC, &[VERSION]].concat();
        bytes.extend(self.first_line_ms.unwrap_or(u64::MAX).to_le_bytes());

        let mut shapes: Vec<_> = self.shapes.values().collect();
        shapes.sort_unstable_by_key(|shape| &shape.text);
        for shape in shapes {
            bytes.extend(shape.last_line_ms.to_le_bytes());
            bytes.push(shape.is_deferred.into());
            let pattern = self.pattern(shape.pattern).filter(|text| **text != *shape.text);
            for text in [&shape.text, pattern.unwrap_or_default()] {
                bytes.extend(u16::try_from(text.len()).expect("patterns are short").to_le_bytes());
                bytes.extend(text.as_bytes());
            }
        }
        bytes.extend(stable_hash(&bytes).to_le_bytes());
        bytes
    }

    /// Restores a miner from [`Self::save`]. Shapes beyond the limit of `config` are evicted.
    pub fn load(config: MinerConfig, bytes: &[u8]) -> Result<Self, MinerLoadError> {
        let (content, hash) = bytes.split_last_chunk().ok_or(MinerLoadError::Damaged)?;
        let mut reader =
            SavedReader { rest: content.strip_prefix(MAGIC).ok_or(MinerLoadError::Damaged)? };
        let [version] = reader.array()?;
        if version > VERSION {
            return Err(MinerLoadError::NewerFormat(version));
        }
        if stable_hash(content) != u64::from_le_bytes(*hash) {
            return Err(MinerLoadError::Damaged);
        }

        let mut miner = Self::new(config);
        miner.first_line_ms =
            Some(u64::from_le_bytes(reader.array()?)).filter(|ms| *ms != u64::MAX);
        while !reader.rest.is_empty() {
            miner.load_shape(&mut reader)?;
        }
        miner.evict(config.shapes_max);
        Ok(miner)
    }

    fn load_shape(&mut self, reader: &mut SavedReader<'_>) -> Result<(), MinerLoadError> {
        let last_line_ms = u64::from_le_bytes(reader.array()?);
        let is_deferred = reader.array()? != [0];
        let text = reader.text()?;
        let pattern_text = Some(reader.text()?).filter(|it| !it.is_empty()).unwrap_or(text);

        let id = PatternId::of(pattern_text);
        let pattern = self
            .patterns
            .entry(id)
            .or_insert_with(|| KnownPattern { text: pattern_text.into(), words: None });
        if !is_deferred {
            pattern.words.get_or_insert_with(|| PatternWords::of(pattern_text));
        }
        let shape = KnownShape { text: text.into(), pattern: id, last_line_ms, is_deferred };
        self.shapes.insert(stable_hash(text.as_bytes()), shape);
        Ok(())
    }
}

impl<'a> SavedReader<'a> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N], MinerLoadError> {
        let (array, rest) = self.rest.split_first_chunk().ok_or(MinerLoadError::Damaged)?;
        self.rest = rest;
        Ok(*array)
    }

    fn text(&mut self) -> Result<&'a str, MinerLoadError> {
        let len = usize::from(u16::from_le_bytes(self.array()?));
        let split = self.rest.split_at_checked(len).filter(|_| len <= SHAPE_BYTES_MAX);
        let (text, rest) = split.ok_or(MinerLoadError::Damaged)?;
        self.rest = rest;
        str::from_utf8(text).map_err(|_| MinerLoadError::Damaged)
    }
}

const MAGIC: &[u8] = b"SPM";
const VERSION: u8 = 1;
