//! Reads blocks of any format.

use super::compact::{self, CompactDecoder};
use super::entries::RawEntries;
use super::needles::NeedleFilter;
use super::plain;
use super::query::{BlockEntry, BlockQuery};
use super::section::SectionBuffers;

/// Reads blocks, and keeps its buffers from one to the next.
#[derive(Debug, Default)]
pub(crate) struct BlockDecoder {
    buffers: SectionBuffers,
    plain: RawEntries,
    compact: CompactDecoder,
}

/// Why a block cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum BlockError {
    #[error("the block has format {0}, which this version of Strobe does not read")]
    UnknownFormat(u8),
    #[error("the block is damaged")]
    Damaged,
}

impl BlockDecoder {
    /// Visits the selected entries in stored order. Gap markers bypass the line filter.
    ///
    /// Some entries may have been visited before an error is returned.
    pub(crate) fn scan(
        &mut self,
        block: &[u8],
        query: &BlockQuery<'_>,
        visit: &mut dyn FnMut(BlockEntry<'_>),
    ) -> Result<(), BlockError> {
        if query.filter.plan().rules_out(block) {
            return Ok(());
        }
        let block =
            block.get(NeedleFilter::end(block).unwrap_or(0)..).ok_or(BlockError::Damaged)?;

        let (&format, body) = block.split_first().ok_or(BlockError::Damaged)?;
        let outcome = match format {
            plain::FORMAT => plain::scan(body, &mut self.buffers, &mut self.plain, query, visit),
            compact::FORMAT => self.compact.scan(body, &mut self.buffers, query, visit),
            _ => return Err(BlockError::UnknownFormat(format)),
        };
        outcome.ok_or(BlockError::Damaged)
    }
}
