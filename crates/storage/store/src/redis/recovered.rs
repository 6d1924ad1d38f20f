//! WAL records that were read back from Redis, with the labels and schemas that they refer to.

use super::catalog::RedisCatalog;
use super::link::RedisLink;
use crate::DurableFrames;
use crate::wal::{self, WalRecord};
use redis::RedisResult;
use std::collections::{BTreeMap, BTreeSet};
use strobe_wire::frame;
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::schema::{Labels, Schema};

/// WAL records from Redis, with the labels and schemas that they need.
#[derive(Clone, Debug, Default)]
pub struct RecoveredRecords {
    pub(crate) labels: Vec<(u128, Labels)>,
    pub(crate) schemas: Vec<Schema>,
    pub(crate) records: Vec<Vec<u8>>,
}

impl RecoveredRecords {
    /// Returns the sequence numbers of its frames.
    #[must_use]
    pub fn seen(&self) -> Vec<DurableFrames> {
        let mut seen: BTreeMap<(HostId, BootId), BTreeSet<u64>> = BTreeMap::new();
        for record in &self.records {
            if let Some(WalRecord::Frame(bytes)) = wal::decode(record)
                && let Ok(frame) = frame::open(bytes)
            {
                let header = frame.header;
                seen.entry((header.host, header.boot)).or_default().insert(header.seq.0);
            }
        }

        let one = |((host, boot), numbers): ((HostId, BootId), BTreeSet<u64>)| {
            let ranges = numbers.into_iter().map(|seq| (seq, seq)).collect();
            DurableFrames { host, boot, ranges }
        };
        seen.into_iter().map(one).collect()
    }

    /// Fetches the labels and schemas that `records` need and that are not in `known` yet.
    pub(super) fn of(
        link: &mut RedisLink,
        catalog: &RedisCatalog,
        records: Vec<Vec<u8>>,
        known: &mut BTreeSet<u128>,
    ) -> RedisResult<Self> {
        let mut recovered = Self { records, ..Self::default() };
        for record in &recovered.records {
            let (source, schema) = match wal::decode(record) {
                Some(WalRecord::Frame(bytes)) => {
                    let Ok(frame) = frame::open(bytes) else { continue };
                    (frame.header.host.0, Some(frame.header.schema.0))
                }
                Some(WalRecord::Samples(samples)) => (samples.source, None),
                _ => continue,
            };

            // Source ids and schema ids share one set; they are wide enough not to collide in practice.
            if known.insert(source) {
                recovered.labels.push((source, catalog.labels(link, source)?));
            }

            // A missing schema is no error here. The writer reports the rows that it cannot store.
            if let Some(id) = schema
                && known.insert(u128::from(id))
                && let Some(schema) = catalog.schema(link, id)?
            {
                recovered.schemas.push(schema);
            }
        }
        Ok(recovered)
    }
}
