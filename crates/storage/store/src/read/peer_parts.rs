//! Holds the pages of other brokers as sources that live for one query.
//!
//! A host that moved has left rows behind. Its local source and the one made from pages become one
//! [`crate::SelectedPart`], whose samples are merged by time. So a row that two brokers logged, because it
//! was in flight when one of them died, counts once. The same holds for rollups ([`super::rollup_merge`]).

use super::page_format::{PageCursor, PeerPage};
use crate::block::{Block, BlockData};
use crate::compact::bucket::ROLLUP_FIELDS;
use crate::compact::horizon::RetentionHorizon;
use crate::labels::HISTORY_LABEL;
use crate::write::head::{SeriesSource, SourceOrigin};
use crate::write::section::{HeadSection, YoungBlock};
use crate::write::spill::BlockBytes;
use crate::{DecodeError, ScanLimits, StoreError, TimeRange};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use strobe_wire::limits::MESSAGE_BYTES_MAX;

/// What other brokers sent for one selection.
#[derive(Debug)]
pub struct PeerParts {
    origin: SourceOrigin,
    range: TimeRange,
    sources: Mutex<BTreeMap<SourceKey, Arc<SeriesSource>>>,
    bytes: Mutex<usize>,
    /// The values in all blocks. Relaxed: it publishes nothing but itself.
    values: AtomicU64,
    /// The stores whose brokers have answered completely. Their blocks are not fetched from Redis.
    answered: Mutex<BTreeSet<u64>>,
    /// From when the levels are complete at all peers, as far as that matters for this selection.
    horizon: Mutex<RetentionHorizon>,
}

/// An id, and a history of labels, which each broker keeps for its own samples.
type SourceKey = (u128, Option<String>);

/// What a page said besides samples.
#[derive(Debug)]
pub struct PageSummary {
    /// Where the next page starts; `None` after the last.
    pub next: Option<PageCursor>,
    /// Warnings about missing data.
    pub notes: Vec<crate::Note>,
}

impl PeerParts {
    /// Prepares to collect samples of `range`, or rollup rows if `rolled` is set.
    #[must_use]
    pub fn new(range: TimeRange, rolled: bool) -> Self {
        let origin = if rolled { SourceOrigin::PeerRollups } else { SourceOrigin::PeerSamples };
        let (sources, bytes, values) = Default::default();
        let horizon = Mutex::new(RetentionHorizon::NONE);
        Self { origin, range, sources, bytes, values, answered: Mutex::default(), horizon }
    }

    /// Decodes a page and adds its series.
    ///
    /// # Errors
    /// The page is damaged, or the pages together are too large.
    pub fn take(&self, bytes: &[u8]) -> Result<PageSummary, DecodeError> {
        let page = PeerPage::read(bytes)?;
        let mut held = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        *held = held.saturating_add(bytes.len());
        if BYTES_MAX < *held {
            return Err(DecodeError::PagesTooLarge(BYTES_MAX));
        }
        drop(held);

        let mut sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        for sent in page.sources {
            let key = (sent.id, sent.labels.value(HISTORY_LABEL).map(str::to_owned));
            let new = || Arc::new(SeriesSource::from_peer(sent.id, sent.labels, self.origin));
            let source = sources.entry(key).or_insert_with(new);
            let mut state = source.write();
            for (schema, bytes) in sent.sections {
                let schema = Arc::new(schema);
                let section = state.section(schema.id().0, &schema);
                if bytes.is_empty() {
                    // A page of names has no times, yet the selection has to find these series.
                    section.widen(self.range.start_ms, self.range.end_ms);
                } else {
                    self.values.fetch_add(add_block(section, bytes)?, Ordering::Relaxed);
                }
            }
        }

        // Only a peer's last page shows that it has sent everything.
        if page.next.is_none() {
            self.answered.lock().unwrap_or_else(PoisonError::into_inner).extend(page.store);
        }

        let mut horizon = self.horizon.lock().unwrap_or_else(PoisonError::into_inner);
        *horizon = horizon.latest(RetentionHorizon {
            raw_ms: page.notes.raw_from_ms.unwrap_or(i64::MIN),
            minutes_ms: page.notes.minutes_from_ms.unwrap_or(i64::MIN),
        });
        Ok(PageSummary { next: page.next, notes: page.notes.others })
    }

    /// Returns how many bytes have arrived.
    pub fn bytes(&self) -> usize {
        *self.bytes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks whether there is room for another page.
    ///
    /// # Errors
    /// What has arrived is more than a query may scan, or nearly as much as a selection may hold.
    pub fn check_room(&self, limits: &ScanLimits) -> Result<(), StoreError> {
        // A row has a tag beside its fields, and counts as one sample.
        let is_rolled = self.origin == SourceOrigin::PeerRollups;
        let values_per_sample = if is_rolled { ROLLUP_FIELDS as u64 + 1 } else { 1 };
        if self.values.load(Ordering::Relaxed) / values_per_sample > limits.samples_max {
            return Err(StoreError::SamplesMax { max: limits.samples_max });
        }
        if self.bytes() > BYTES_MAX - MESSAGE_BYTES_MAX {
            return Err(StoreError::ScanBytesMax { max: BYTES_MAX });
        }
        Ok(())
    }

    pub(crate) fn answered(&self) -> BTreeSet<u64> {
        self.answered.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn horizon(&self) -> RetentionHorizon {
        *self.horizon.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn sources(&self) -> Vec<Arc<SeriesSource>> {
        self.sources.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }
}

/// Returns how many values the block has.
fn add_block(section: &mut HeadSection, bytes: Arc<Vec<u8>>) -> Result<u64, DecodeError> {
    // The block is decoded in full now, so that damage rejects the page instead of showing mid-scan.
    let block = Block::open(BlockData::Memory(&bytes))?;
    let values = block.check()?;

    // As a young block, a peer's data is read by the same code as the local head.
    let (first_ms, last_ms) = (block.first_ms, block.last_ms);
    section.widen(first_ms, last_ms);
    let (number, body) = (YoungBlock::next_number(), BlockBytes::Memory(bytes));
    section.young.push(YoungBlock {
        number,
        first_ms,
        last_ms,
        rows: 0,
        seals_begun: 0,
        is_sealed: true,
        body,
    });
    Ok(values)
}

/// The bound on the compressed pages of one selection.
const BYTES_MAX: usize = 256 << 20;

#[cfg(test)]
mod tests;
