//! Reads the rest of a generation from its compressed copy.

use super::{BatchProducer, DecoderInput, PIECE_BYTES};
use crate::logs::files::generation::{FileLoss, GenerationKey, LossCause};
use crate::logs::files::read_queue::TurnOutcome;
use crate::logs::files::state::TailState;
use std::io;

impl BatchProducer {
    pub(super) fn read_archive(
        &mut self,
        state: &mut TailState,
        key: GenerationKey,
        offset: u64,
    ) -> io::Result<TurnOutcome> {
        let generation = &state.table[key];
        let size = generation.stamp.size;
        let limit = size.saturating_mul(EXPANSION_MAX).saturating_add(EXPANSION_ALLOWANCE_BYTES);
        let limit = limit.max(generation.fingerprint.end);
        let now_ms = state.now.monotonic_ms;
        if generation.run.damaged_ms.is_some_and(|since_ms| now_ms < since_ms + ARCHIVE_WAIT_MS) {
            return Ok(TurnOutcome::Parked);
        }

        // The part that has been read before is skipped over several turns.
        let content = state.open(key)?;
        let start = offset.min(content.inflated_bytes() + SKIPPED_BYTES_MAX);
        let bytes = content.read(start, if start < offset { 1 } else { PIECE_BYTES })?;
        let is_damaged = content.is_damaged();
        let stated_bytes = content.stated_length(size)?;
        state.table[key].run.inflated_end = stated_bytes.map_or(0, u64::from);
        if !bytes.is_empty() && offset <= limit {
            if start == offset {
                self.decode(state, key, DecoderInput::Bytes(&bytes));
            }
            return Ok(TurnOutcome::More);
        }

        // The compressor may still be at work.
        state.handles.close(key);
        let generation = state.table.edit(key);
        if is_damaged && generation.run.damaged_ms.is_none() {
            generation.run.damaged_ms = Some(now_ms);
            return Ok(TurnOutcome::Parked);
        }
        let unread = generation.unread_bytes();
        generation.end = generation.read_end();
        let cause = match bytes.is_empty() {
            false => Some(LossCause::OversizedArchive),
            true if is_damaged => Some(LossCause::DamagedArchive),
            true => (unread > 0).then_some(LossCause::ShortCopy),
        };
        if let Some(cause) = cause {
            state.record_loss(key, FileLoss { cause, bytes: unread });
        }
        self.decode(state, key, DecoderInput::EndOfLine);
        Ok(TurnOutcome::More)
    }
}

const SKIPPED_BYTES_MAX: u64 = 128 << 10;
const ARCHIVE_WAIT_MS: u64 = 5000;
/// Real logs shrink to between a fifth and a fiftieth. Deflate's limit is about 1,000.
const EXPANSION_MAX: u64 = 100;
const EXPANSION_ALLOWANCE_BYTES: u64 = 64 << 20;
