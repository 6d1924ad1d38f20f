//! One life of a broker's log store, with the real writer and maintenance. Delays stand in for their threads.

use super::PlantedLogBug;
use crate::turn::TurnContext;
use std::path::Path;
use std::time::{Duration, Instant};
use strobe_broker::sessions::{AnsweredLogBatch, InlineLogWriter, LogReply, SessionServer};
use strobe_log_store::{LogMaintenance, LogStore, LogStoreConfig, LogStoreError, OpenedLogStore};

pub(crate) struct SimLogWriter {
    pub(crate) store: LogStore,
    writer: InlineLogWriter,
    maintenance: LogMaintenance,
    /// The writer is busy until then, and its replies are delivered only afterwards.
    busy_until: Instant,
    /// Whether batches or replies may be waiting.
    has_work: bool,
    maintain_at: Instant,
    planted_bug: Option<PlantedLogBug>,
}

impl SimLogWriter {
    pub(crate) fn open(
        dir: &Path,
        now: Instant,
        now_ms: i64,
        planted_bug: Option<PlantedLogBug>,
    ) -> Result<Self, LogStoreError> {
        let OpenedLogStore { store, writer, maintenance } = open_log_store(dir, now_ms)?;
        let writer = InlineLogWriter::new(writer, config());
        Ok(Self {
            store,
            writer,
            maintenance,
            busy_until: now,
            has_work: false,
            maintain_at: now,
            planted_bug,
        })
    }

    /// Passes replies to the sessions and batches to the writer, and lets the writer and the maintenance work.
    pub(crate) fn turn(&mut self, net: &mut SessionServer, turn: &mut TurnContext<'_>) {
        let mut submitted = Vec::new();
        net.submit_logs(&mut |batch| {
            let is_taken = self.writer.relay.try_submit(batch);
            submitted.extend(is_taken.then_some(batch.ticket));
            is_taken
        });
        self.has_work |= !submitted.is_empty();
        if self.planted_bug == Some(PlantedLogBug::AckEarly) {
            submitted.into_iter().for_each(|ticket| net.on_log_reply(ticket, LogReply::Stored));
        }
        if turn.now < self.busy_until {
            return;
        }

        for AnsweredLogBatch { ticket, reply } in self.writer.relay.take_replies() {
            let hides_failure = self.planted_bug == Some(PlantedLogBug::AckFailed);
            net.on_log_reply(ticket, if hides_failure { LogReply::Stored } else { reply });
        }

        let now_ns = turn.now_ms * 1_000_000;
        let is_maintaining = self.maintain_at <= turn.now;
        if is_maintaining && turn.rng.one_in(4) {
            self.writer.request_seal();
        }
        if std::mem::take(&mut self.has_work) || is_maintaining {
            self.writer.write(now_ns);
            self.busy_until = turn.now + Duration::from_millis(1 + turn.rng.below(turn.work_ms));
        }

        // A step that fails on a faulty disk is tried again.
        if is_maintaining {
            self.maintain_at = turn.now + Duration::from_secs(1);
            match turn.rng.one_in(10) {
                true => drop(self.maintenance.compact_all(now_ns)),
                false => drop(self.maintenance.work(now_ns)),
            }
        }
    }

    pub(crate) fn timeout(&self, now: Instant) -> Instant {
        if now < self.busy_until { self.busy_until } else { self.maintain_at }
    }
}

pub(crate) fn open_log_store(dir: &Path, now_ms: i64) -> Result<OpenedLogStore, LogStoreError> {
    strobe_log_store::open(dir, config(), now_ms * 1_000_000)
}

fn config() -> LogStoreConfig {
    LogStoreConfig {
        retention_ms: 30 * 86_400_000,
        bytes_max: 1 << 30,
        free_bytes_min: 1 << 20,
        retention_rules: Vec::new(),
        streams_max: 100,
    }
}
