//! The sampler's side of the recorder. Each tick it seals one row of statistics and at most
//! [`BLOCKS_A_TICK`] blocks of a burst, so that the ring always has room for live rows.

use super::block_window::{AFTER_NS, BEGUN_MAX, BlockWindow, BurstStart};
use super::top::{CpuConsumer, TopConsumers, TopSources};
use super::trigger::{BurstReason, BurstTrigger};
use crate::sampler::{SectionRow, TickTime};
use crate::schemas::SchemaTableState;
use crate::sealer::FrameSealer;
use std::sync::{Arc, Mutex, TryLockError};
use strobe_wire::frame::BurstPayload;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::{Column, ColumnKind, Schema};

/// Moves the recorder's data into the ring. In each tick, call [`Self::watch`] for every row and then
/// [`Self::tick`].
#[derive(Debug)]
pub(crate) struct BurstShipper {
    window: Arc<Mutex<BlockWindow>>,
    table: Arc<SchemaTableState>,
    top: TopConsumers,
    /// The start times of the bursts whose top CPU consumers are still being measured.
    awaiting_top: Vec<TickTime>,
    trigger: BurstTrigger,
    /// The schema and column that hold the kernel's count of OOM kills.
    kills_at: Option<(SchemaId, usize)>,
    kills: Option<u64>,
    /// Whether the anomaly rate has passed its threshold and not fallen below half of it since.
    is_anomalous: bool,
}

impl BurstShipper {
    pub(super) fn new(
        window: Arc<Mutex<BlockWindow>>,
        table: Arc<SchemaTableState>,
        sources: TopSources,
        trigger: BurstTrigger,
    ) -> Self {
        let top = TopConsumers::new(sources);
        Self {
            window,
            table,
            top,
            awaiting_top: Vec::new(),
            trigger,
            kills_at: None,
            kills: None,
            is_anomalous: false,
        }
    }

    /// Triggers a burst if `row` shows a high anomaly rate or a new OOM kill.
    pub(crate) fn watch(&mut self, row: &SectionRow<'_>) {
        if row.schema.section == "edge" {
            // The first column of this section is the host's anomaly rate.
            let rate = row.values.first().copied().unwrap_or(0);
            if !self.is_anomalous && ANOMALY_RATE_E4 <= rate {
                self.trigger.fire(BurstReason::Anomaly);
            }
            self.is_anomalous =
                ANOMALY_RATE_E4 <= rate || (self.is_anomalous && ANOMALY_RATE_E4 / 2 <= rate);
        }

        let Some(at) = self.oom_kills_column(row) else { return };
        let valid = row.valid.get(at / 8).is_some_and(|byte| byte >> (at % 8) & 1 == 1);
        let Some(kills) = row.values.get(at).copied().filter(|_| valid) else { return };

        // The first value is only the baseline: it counts kills from before the agent started.
        if self.kills.replace(kills).is_some_and(|before| before < kills) {
            self.trigger.fire(BurstReason::OutOfMemory);
        }
    }

    fn oom_kills_column(&mut self, row: &SectionRow<'_>) -> Option<usize> {
        match self.kills_at {
            Some((id, at)) if id == row.id => Some(at),
            // vmstat's columns are in the shared section, or in their own if they have their own interval.
            _ if ["kernel", "vmstat"].iter().any(|of| row.schema.section.starts_with(of)) => {
                let named = |column: &Column| column.name == "node_vmstat_oom_kill";
                let at = row.schema.columns.iter().position(named)?;
                self.kills_at = Some((row.id, at));
                Some(at)
            }
            _ => None,
        }
    }

    /// Seals the statistics row and this tick's share of a burst.
    pub(crate) fn tick(&mut self, now: TickTime, sealer: &mut FrameSealer) {
        let starts = match self.window.try_lock() {
            Ok(mut window) => {
                if let Some(row) = window.take_stats() {
                    let (schema, values, valid) = (&row.schema, &row.values[..], &row.valid[..]);
                    let scores = &[];
                    sealer.row(now, &SectionRow { schema, id: row.id, values, valid, scores });
                }

                for _ in 0..BLOCKS_A_TICK {
                    let Some(block) = window.next_to_send() else { break };

                    // The table may have evicted the schema since the block was recorded.
                    if let Some(schema) = &block.schema {
                        self.table.put(block.tag.schema, schema);
                    }
                    let (columns, samples) = (block.columns, block.samples);
                    let burst = BurstPayload { columns, samples, packed: block.packed() };
                    sealer.burst(now, block.tag.first, block.tag.schema, &burst);
                }
                window.take_starts()
            }
            // The recorder holds the lock. The sampler never waits, and tries again with the next tick.
            Err(TryLockError::WouldBlock) => Vec::new(),
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner().take_starts(),
        };

        for start in starts {
            self.report_start(start, sealer);
            self.top.start();
            if self.awaiting_top.len() < BEGUN_MAX {
                self.awaiting_top.push(start.at);
            }
        }

        // Measuring takes half a second, so the result comes in a later tick than the burst's start.
        if !self.awaiting_top.is_empty()
            && let Some(found) = self.top.poll()
        {
            for at in std::mem::take(&mut self.awaiting_top) {
                self.report_top(at, &found, sealer);
            }
        }
    }

    /// Seals an event and a row that say why a burst began and how much time it covers.
    fn report_start(&self, start: BurstStart, sealer: &mut FrameSealer) {
        let text = format!("the flight recorder is sending a burst: {}", start.reason.word());
        sealer.event(start.at, "burst", &text);
        let columns = vec![
            seconds_column("strobe_burst_before_seconds", start.reason),
            seconds_column("strobe_burst_after_seconds", start.reason),
        ];
        let values = [start.before_ns / 1_000_000, AFTER_NS / 1_000_000];
        self.seal_row(start.at, "bursts", columns, &values, sealer);
    }

    /// Seals a row with the top CPU consumers, dated at the start of the burst.
    fn report_top(&self, at: TickTime, found: &[CpuConsumer], sealer: &mut FrameSealer) {
        let column = |one: &CpuConsumer| {
            let labels: Vec<_> = one.labels.iter().map(|(name, value)| (*name, &**value)).collect();
            crate::collectors::column(one.metric, &labels, ColumnKind::Gauge { scale: 4 })
        };
        let columns: Vec<Column> = found.iter().map(column).collect();
        let values: Vec<u64> = found.iter().map(|one| one.ratio_e4).collect();
        if !columns.is_empty() {
            self.seal_row(at, "burst_top", columns, &values, sealer);
        }
    }

    fn seal_row(
        &self,
        at: TickTime,
        section: &str,
        columns: Vec<Column>,
        values: &[u64],
        sealer: &mut FrameSealer,
    ) {
        let schema = Arc::new(Schema { section: section.to_owned(), columns });
        let id = self.table.publish(&schema);
        let valid = vec![255; values.len().div_ceil(8)];
        sealer.row(at, &SectionRow { schema: &schema, id, values, valid: &valid, scores: &[] });
    }
}

/// Returns a column of seconds for the row that reports a burst.
fn seconds_column(name: &str, reason: BurstReason) -> Column {
    crate::collectors::column(name, &[("reason", reason.word())], ColumnKind::Gauge { scale: 3 })
}

/// The anomaly rate that triggers a burst, in ten-thousandths: a tenth of all columns.
const ANOMALY_RATE_E4: u64 = 1000;
/// 32 KiB of a ring of 2 MiB: a minute goes out in ten seconds.
const BLOCKS_A_TICK: usize = 8;
