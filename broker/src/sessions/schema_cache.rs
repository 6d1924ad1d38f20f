//! Recognises a schema by the bytes of its message.
//!
//! Most hosts of a fleet announce the same schemas, on every connection. Decoding, checking and hashing one of 112
//! columns is a tenth of what the whole connection costs the network thread.

use std::sync::Arc;
use strobe_wire::bounded_cache::{BoundedCache, CacheRoom};
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;

#[derive(Debug, Default)]
pub(super) struct SchemaCache {
    by_message: BoundedCache<Arc<[u8]>, CheckedSchema>,
}

/// A schema that has passed [`Schema::check`], and its id.
#[derive(Clone, Debug)]
pub(super) struct CheckedSchema {
    pub(super) id: SchemaId,
    pub(super) schema: Arc<Schema>,
}

impl SchemaCache {
    /// Returns the schema that a control message with this body announces, if it was seen before.
    pub(super) fn find(&mut self, body: &[u8]) -> Option<CheckedSchema> {
        self.by_message.find(body).cloned()
    }

    pub(super) fn remember(&mut self, body: &[u8], schema: CheckedSchema) {
        // A large one lists a host's own processes or control groups, and would only push the others out.
        if MESSAGE_BYTES_MAX / 8 < body.len() {
            return;
        }

        let room = CacheRoom { entry_bytes: body.len(), bytes_max: MESSAGE_BYTES_MAX };
        self.by_message.insert(body.into(), schema, room);
    }
}

/// The schemas of a dozen different hosts. Decoded, they take about three times as much again.
const MESSAGE_BYTES_MAX: usize = 512 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    fn schema(id: u64) -> CheckedSchema {
        let schema = Arc::new(Schema { section: "cpu".to_owned(), columns: Vec::new() });
        CheckedSchema { id: SchemaId(id), schema }
    }

    #[test]
    fn schemas_that_never_repeat_stay_within_the_bound() {
        let mut cache = SchemaCache::default();
        for id in 0..1_000_u64 {
            let body = id.to_le_bytes().repeat(500);
            cache.remember(&body, schema(id));

            assert_eq!(cache.find(&body).map(|found| found.id), Some(SchemaId(id)));
            assert!(cache.by_message.bytes() <= MESSAGE_BYTES_MAX);
        }
    }

    #[test]
    fn a_large_schema_pushes_no_other_out() {
        let mut cache = SchemaCache::default();
        cache.remember(b"common", schema(1));
        cache.remember(&vec![0; MESSAGE_BYTES_MAX], schema(2));
        assert!(cache.find(b"common").is_some());
    }
}
