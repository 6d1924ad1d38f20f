//! What the tests of all inputs share.

use super::context::{InputContext, WAKER};
use super::outbox::RowOutbox;
use super::series_table::STALE;
use crate::sampler::TickTime;
use mio::{Poll, Waker};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Everything in the outbox, as `name{labels}` and its value.
pub(crate) fn drain_samples(outbox: &RowOutbox) -> BTreeMap<String, String> {
    let mut out = BTreeMap::new();
    outbox.drain(|_, row| {
        for (index, column) in row.schema.columns.iter().enumerate() {
            if row.valid[index / 8] >> (index % 8) & 1 == 1 {
                let labels = column.labels.0.iter().map(|(name, value)| format!("{name}={value}"));
                let value = match row.values[index] {
                    STALE => "stale".to_owned(),
                    bits => f64::from_bits(bits).to_string(),
                };
                let labels = labels.collect::<Vec<_>>().join(",");
                out.insert(format!("{}{{{labels}}}", column.name), value);
            }
        }
    });
    out
}

/// Runs `test` with the context of one turn.
pub(crate) fn with_context(test: impl FnOnce(&mut InputContext<'_>)) {
    let poll = Poll::new().expect("a poll and its waker can be made");
    test(&mut InputContext {
        now: TickTime { wall_ns: 1, boottime_ns: 1 },
        outbox: &RowOutbox::default(),
        registry: poll.registry(),
        waker: &Arc::new(
            Waker::new(poll.registry(), WAKER).expect("a poll and its waker can be made"),
        ),
        buffer: &mut [0; 4096],
    });
}
