//! Follows the store's commits, and writes them to the hot tier.

use super::batch::{HotBatch, HotLayout};
use super::removal;
use super::services::HotServices;
use crate::follower::LogFollower;
use crate::redis::counts::LogRedisFigure;
use crate::redis::eraser::LineEraser;
use crate::redis::error::LogRedisError;
use crate::redis::key_names::MinuteKey;
use crate::redis::memory::RedisMemory;
use crate::redis::service::LogRedisService;
use crate::redis::transaction::MarkedTransaction;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use strobe_log_store::{ArrivalCursor, LogStore};
use strobe_store::redis::client::{RedisClient, RedisPipeline};
use strobe_wire::logs::LogEntry;

#[derive(Debug)]
pub(crate) struct HotPublisher {
    client: RedisClient,
    layout: HotLayout,
    service: Arc<LogRedisService>,
    store: LogStore,
    follower: LogFollower,
    services: HotServices,
    /// It is sent again until Redis has taken it.
    pending: Option<PendingHotBatch>,
    /// The ids of the deletions that need nothing more.
    applied_deletions: BTreeSet<String>,
    has_checked_rights: bool,
    is_short_of_memory: bool,
}

#[derive(Debug)]
struct PendingHotBatch {
    batch: HotBatch,
    counters: MarkedTransaction,
}

impl HotPublisher {
    /// Returns a publisher of what is committed after `cursor`.
    pub(in crate::redis) fn new(
        client: RedisClient,
        layout: HotLayout,
        service: Arc<LogRedisService>,
        store: LogStore,
        cursor: ArrivalCursor,
    ) -> Self {
        Self {
            client,
            layout,
            service,
            store,
            follower: LogFollower::after(cursor),
            services: HotServices::default(),
            pending: None,
            applied_deletions: BTreeSet::new(),
            has_checked_rights: false,
            is_short_of_memory: false,
        }
    }

    /// Returns whether the hot tier has to stay empty, because others could read it without the keys.
    pub(in crate::redis) fn is_ruled_out(&self) -> bool {
        self.client.is_encrypting()
    }

    /// Removes what was written before encryption was turned on.
    pub(in crate::redis) fn clear(&mut self, now_ms: i64) -> Result<(), LogRedisError> {
        Ok(removal::remove_all(&mut self.client, &self.layout, &MinuteKey::ALL, now_ms)?)
    }

    /// Writes one batch, and applies new deletions. Returns whether more lines are waiting.
    pub(in crate::redis) fn pass(&mut self, now_ms: i64) -> Result<bool, LogRedisError> {
        if self.pending.is_none() {
            self.pending = self.collect(now_ms);
        }
        let has_more = self.pending.as_ref().is_some_and(|pending| pending.batch.is_full());
        if self.pending.is_some() {
            self.service.counts.hot_lag.start(now_ms);
        }

        // A batch that waits may have lines that a deletion has since selected, so deletions come after it.
        let written = self.write(now_ms);
        if self.pending.is_none() {
            self.apply_deletions(now_ms)?;
        }
        written.inspect_err(|_| self.has_checked_rights = false)?;

        if !has_more {
            self.service.counts.hot_lag.clear();
        }
        Ok(has_more)
    }

    fn collect(&mut self, now_ms: i64) -> Option<PendingHotBatch> {
        let mut batch = HotBatch::default();
        let missed = self.follower.read_as_sent(&self.store, &mut |found| {
            if is_routed_here(&found.placed.entry) && !self.service.is_inherited(found) {
                batch.add(found, &mut self.services, &self.layout, now_ms);
            }
            if batch.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        self.service.counts.add(LogRedisFigure::HotDropped, missed);
        self.services.trim(now_ms.saturating_sub(self.layout.retention_ms));

        let counters = batch.counter_writes(&self.layout, now_ms);
        (batch.line_count > 0).then_some(PendingHotBatch { batch, counters })
    }

    fn write(&mut self, now_ms: i64) -> Result<(), LogRedisError> {
        if self.pending.is_some() || self.is_short_of_memory {
            self.check_memory(now_ms)?;
        }
        if self.pending.is_some() && !self.has_checked_rights {
            self.check_rights()?;
        }
        let Some(PendingHotBatch { batch, counters }) = &self.pending else { return Ok(()) };

        let server_ms = self.client.clock_ms()?.unwrap_or(now_ms);
        counters.run(&mut self.client, None, self.layout.counted_ms() / 1000)?;
        self.client.run::<redis::Value>(&batch.line_writes(&self.layout, server_ms))?;

        self.service.counts.add(LogRedisFigure::HotLines, batch.line_count);
        self.pending = None;
        Ok(())
    }

    /// Drops the batch, and gives back the memory of the streams, if Redis is filling up.
    fn check_memory(&mut self, now_ms: i64) -> Result<(), LogRedisError> {
        let needed_bytes = self.pending.as_ref().map_or(0, |pending| pending.batch.bytes as u64);
        if RedisMemory::read(&mut self.client)?.room_bytes(MEMORY_PERCENT_MAX) > needed_bytes {
            self.is_short_of_memory = false;
            return Ok(());
        }

        let dropped = self.pending.take().map_or(0, |pending| pending.batch.line_count);
        self.service.counts.add(LogRedisFigure::HotDropped, dropped);
        if !self.is_short_of_memory {
            removal::remove_all(&mut self.client, &self.layout, &[], now_ms)?;
            self.is_short_of_memory = true;
        }
        Err(LogRedisError::MemoryReserved { percent: MEMORY_PERCENT_MAX })
    }

    /// Tries each command in a form that changes nothing. A script that failed halfway would count twice when it
    /// is repeated, and lines that cannot be deleted must not be written.
    fn check_rights(&mut self) -> Result<(), LogRedisError> {
        let key = self.layout.keys.minute(MinuteKey::Counts, 0);
        let mut probes = RedisPipeline::default();
        probes.cmd("HINCRBY", &key).arg("field").arg("invalid");
        probes.cmd("ZINCRBY", &key).arg("invalid").arg("member");
        probes.cmd("ZREMRANGEBYRANK", &key).arg(0).arg(0);
        probes.cmd("XADD", &key).arg("NOMKSTREAM").arg("*").arg("field").arg("value");
        probes.cmd("XTRIM", &key).arg("MAXLEN").arg(0);
        probes.cmd("XREVRANGE", &key).arg("+").arg("-");
        probes.cmd("XDEL", &key).arg("0-1");
        self.client.check_allowed(&probes)?;
        self.has_checked_rights = true;
        Ok(())
    }

    fn apply_deletions(&mut self, now_ms: i64) -> Result<(), LogRedisError> {
        // A line is trimmed at the first write after its retention, or else expires one retention later.
        let relevant_ms = now_ms.saturating_sub(self.layout.retention_ms.saturating_mul(3));
        let mut deletions = self.store.deletions();
        deletions.retain(|status| status.deletion.created_ns / 1_000_000 >= relevant_ms);

        let all = deletions.iter().map(|status| &status.deletion);
        let new: Vec<_> =
            all.clone().filter(|it| !self.applied_deletions.contains(&it.id)).collect();
        if !new.is_empty() {
            self.service.counts.hot_lag.start(now_ms);
            let eraser = LineEraser::new(&new)?;
            self.services.forget_patterns();
            removal::erase(&mut self.client, &self.layout, &eraser, now_ms)?;
            self.applied_deletions = all.map(|deletion| deletion.id.clone()).collect();
        }
        Ok(())
    }
}

/// Returns false if a pipeline's route step has left Redis out.
fn is_routed_here(entry: &LogEntry<'_>) -> bool {
    let outputs = entry.metadata.fields().find(|field| field.name == "strobe_outputs");
    outputs.is_none_or(|field| field.value.split(',').any(|output| output.trim() == "redis"))
}

/// Below the limit of the `wal+redis` copy, which matters more.
const MEMORY_PERCENT_MAX: u64 = 70;
