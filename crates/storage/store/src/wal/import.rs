//! Appends records that were recovered from Redis to this store's WAL.

use super::record::WalRecord;
use crate::redis::RecoveredRecords;
use crate::write::apply::PendingWrite;
use crate::{Durability, StoreError, StoreWriter, wal};
use bytes::Bytes;
use strobe_journal::JournalPosition;

impl StoreWriter {
    /// Returns the end of the last durable WAL record.
    #[must_use]
    pub fn synced(&self) -> JournalPosition {
        self.shared.synced()
    }

    /// Appends a record whose labels and schema are known.
    ///
    /// It was acknowledged because Redis has it. So it keeps the class `wal+redis`, and is copied there
    /// under this store's id before the lost store's entries go.
    fn append_recovered(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        match wal::decode(bytes) {
            Some(WalRecord::Frame(frame)) => {
                self.frame_of(&Bytes::copy_from_slice(frame), Durability::WalRedis)
            }
            Some(WalRecord::Samples(samples)) => {
                // The body is logged as it is; only the kind byte is made anew.
                self.log_frames()?;
                self.log_labels(samples.source)?;
                let kind = wal::kind_byte(wal::SAMPLES, Durability::WalRedis);
                self.packer.append(&mut self.journal, kind, bytes.get(1..).unwrap_or_default())?;
                self.has_pending_copies = true;
                self.pending_bytes += bytes.len();
                if let Some(last) = samples.samples.iter().map(|sample| sample.0).max() {
                    self.note_time(last);
                }
                self.pending.push(PendingWrite::Samples(samples));
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Appends recovered records. Returns a message for each record or schema that had to be skipped.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`]; a part of it may be appended by then.
    pub fn import_recovered(
        &mut self,
        recovered: &RecoveredRecords,
    ) -> Result<Vec<String>, StoreError> {
        let mut damage = Vec::new();
        for (source, labels) in &recovered.labels {
            // A host that is known here has sent its labels itself; the recovered ones must not replace
            // them.
            if !self.has_labels(*source) {
                self.set_labels(*source, labels.clone())?;
            }
        }

        for schema in &recovered.schemas {
            if let Err(error) = self.schema(schema) {
                damage.push(error.to_string());
            }
        }

        // A frame that is damaged or has no fitting schema can never be stored, and must not hold up the others.
        for record in &recovered.records {
            match self.append_recovered(record) {
                Err(
                    error @ (StoreError::Frame(_)
                    | StoreError::SchemaUnknown { .. }
                    | StoreError::Columns { .. }),
                ) => {
                    damage.push(error.to_string());
                }
                done => done?,
            }
        }
        Ok(damage)
    }
}
