//! The flight recorder: samples a few important values a hundred times a second, keeps the last minute, and
//! sends it when something happens.
//!
//! ```text
//! recorder's thread   read ─▶ pack ─▶ block full ─▶ window (a fixed ring of blocks)
//!                       └──▶ second's statistics        │
//!   a trigger has fired ─▶ policy ─▶ a burst begins     │
//! sampler's thread, each tick:  statistics' row, burst's row, at most BLOCKS_A_TICK blocks ─▶ ring
//! ```
//!
//! A burst consists of every block from the oldest in the window until `AFTER_NS` after the trigger, except
//! those that an earlier burst has sent. The sampler numbers all frames, so (boot, seq) has no gaps. It
//! never waits for the window's lock. The number of blocks is fixed, so a host whose values change a lot
//! keeps fewer seconds. Blocks overwritten before they are sent are counted in
//! `strobe_recorder_blocks_lost`.
//!
//! A burst begins automatically on pressure, an anomaly or an OOM kill, at most once per `COOL_NS` for each
//! reason. A request from a person or a broker is always met.

mod block_window;
pub mod pressure;
mod samples;
mod second_stats;
mod shipper;
pub mod throttle;
mod top;
mod trigger;

pub(crate) use shipper::BurstShipper;
pub(crate) use trigger::{BurstReason, BurstTrigger};

use crate::sampler::{SamplerConfig, TickTime};
use crate::schemas::SchemaTableState;
use block_window::{BlockTag, BlockWindow, lock};
use pressure::PressureTotals;
use samples::HotSampler;
use second_stats::SecondStats;
use std::sync::{Arc, Mutex};
use strobe_wire::burst::BurstPacker;
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::Schema;
use top::TopSources;
use trigger::TriggerPolicy;

/// The part of the recorder that samples, on a thread of its own.
#[derive(Debug)]
pub(crate) struct FlightRecorder {
    hot: HotSampler,
    packer: BurstPacker,
    /// The tag of the block that is being packed.
    tag: BlockTag,
    schema: SchemaId,
    columns: Option<Arc<Schema>>,
    table: Arc<SchemaTableState>,
    window: Arc<Mutex<BlockWindow>>,
    trigger: BurstTrigger,
    pressure: PressureTotals,
    policy: TriggerPolicy,
}

impl FlightRecorder {
    /// Creates a recorder with a window of `window_ms`, and its other end for the sampler's thread. `clock`
    /// is a monotonic clock in ns.
    pub(crate) fn new(
        sampler_config: &SamplerConfig,
        window_ms: u64,
        clock: fn() -> u64,
        table: Arc<SchemaTableState>,
        trigger: BurstTrigger,
    ) -> (Self, BurstShipper) {
        let window = Arc::new(Mutex::new(BlockWindow::new(window_ms)));
        let (procfs, cgroups) =
            (sampler_config.procfs.clone(), sampler_config.sysfs.join("fs/cgroup"));
        let sources = TopSources { procfs, cgroups, clock };
        let shipper =
            BurstShipper::new(Arc::clone(&window), Arc::clone(&table), sources, trigger.clone());

        let recorder = Self {
            hot: HotSampler::new(&sampler_config.procfs, &sampler_config.sysfs),
            packer: BurstPacker::new(1),
            tag: BlockTag::default(),
            schema: SchemaId(0),
            columns: None,
            table,
            window,
            trigger,
            pressure: PressureTotals::default(),
            policy: TriggerPolicy::default(),
        };
        (recorder, shipper)
    }

    /// Returns whether the host was idle between the last two samples: no busy CPU, no task waiting for
    /// I/O, and no byte through a disk or link.
    pub(crate) fn is_quiet(&self) -> bool {
        self.hot.is_quiet()
    }

    /// Takes a sample.
    pub(crate) fn sample(&mut self, now: TickTime) {
        if self.hot.read(now.boottime_ns) {
            self.change_schema();
        }

        let at_us = now.boottime_ns / 1000;
        if self.packer.push(at_us, self.hot.values()).is_err() {
            self.close_block();
            // An empty block has room for any sample.
            let _ = self.packer.push(at_us, self.hot.values());
        }

        // A block's frame is dated by its first sample.
        if self.packer.samples() == 1 {
            self.tag = BlockTag { first: now, schema: self.schema, ..BlockTag::default() };
        }
        self.tag.last_ns = now.boottime_ns;

        // Reasons that fire together start one burst, named after the last. Each starts its cool-down.
        let pressures = self.pressure.check(now.boottime_ns, self.hot.values());
        pressures.for_each(|reason| self.trigger.fire(reason));
        let fired = self.trigger.take_fired();
        let fired = BurstReason::ALL.into_iter().filter(|reason| fired & reason.bit() != 0);
        let begins = fired.filter(|reason| self.policy.admit(*reason, now.boottime_ns)).last();

        let mut window = lock(&self.window);
        window.add_to_stats(now.boottime_ns, self.hot.values());
        if let Some(reason) = begins {
            window.begin_burst(reason, now, self.tag.first.boottime_ns);
        }
        if window.is_burst_over(now.boottime_ns) {
            // The unfinished block belongs to the burst too. Closing it takes the lock.
            drop(window);
            self.close_block();
            lock(&self.window).end_burst();
        }
    }

    /// Reports that the kernel's pressure trigger for `resource` has fired.
    pub(crate) fn on_pressure(&mut self, resource: usize) {
        let reasons =
            [BurstReason::CpuPressure, BurstReason::IoPressure, BurstReason::MemoryPressure];
        if let Some(reason) = reasons.get(resource) {
            self.trigger.fire(*reason);
        }
    }

    /// Sets whether the kernel watches `resource`. If it does not, the recorder checks the totals itself.
    pub(crate) fn set_watched(&mut self, resource: usize, watched: bool) {
        self.pressure.set_watched(resource, watched);
    }

    /// Switches to a new set of columns. A block has one schema, so the current block is closed.
    fn change_schema(&mut self) {
        self.close_block();
        let schema = Schema { section: "burst".to_owned(), columns: self.hot.columns() };
        self.packer.clear(schema.columns.len());
        let schema = Arc::new(schema);
        self.schema = self.table.publish(&schema);
        self.columns = Some(schema);

        let mut second = SecondStats::default();
        second.set_columns(&self.hot);
        lock(&self.window).set_stats(second, &self.table);
    }

    fn close_block(&mut self) {
        if 0 < self.packer.samples() {
            lock(&self.window).put(self.tag, self.columns.as_ref(), &self.packer);
        }
        let columns = self.hot.values().len();
        self.packer.clear(columns);
    }
}

#[cfg(test)]
mod tests;
