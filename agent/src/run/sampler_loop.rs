//! The sampler's thread, which reads the host and seals every frame.

use super::error::AgentError;
use super::network_loop::SamplerHandle;
use super::priority::{ChildPriority, raise_priority};
use super::reload::ReloadSlot;
use super::schedule::{TickSchedule, WakeReason, start_timer, wait_for_tick};
use super::shutdown_notice::ShutdownNotice;
use super::stop::StopHandle;
use crate::clock;
use crate::delivery::DeliveryProgress;
#[cfg(feature = "inputs")]
use crate::inputs::RowOutbox;
#[cfg(feature = "logs")]
use crate::logs::LogSection;
use crate::recorder::BurstShipper;
use crate::sampler::{Sampler, TickTime};
use crate::sealer::FrameSealer;
use crate::spool::SpoolSection;
use std::sync::Arc;
use std::time::Instant;
use strobe_wire::ids::HostId;

/// Everything that the sampler's thread owns.
pub(super) struct SamplerLoop {
    pub(super) sampler: Sampler,
    pub(super) sealer: FrameSealer,
    /// The host whose disk this one's was copied from. It is reported at every start.
    pub(super) cloned_from: Option<HostId>,
    pub(super) shipper: Option<BurstShipper>,
    pub(super) spool: SpoolSection,
    pub(super) reload_slot: Arc<ReloadSlot>,
    pub(super) shutdown: ShutdownNotice,
    pub(super) delivery: Arc<DeliveryProgress>,
    /// Rows of other inputs, if there are any.
    #[cfg(feature = "inputs")]
    pub(super) inputs: Option<RowOutbox>,
    #[cfg(feature = "logs")]
    pub(super) logs: Option<LogSection>,
    #[cfg(feature = "services")]
    pub(super) services: Option<RowOutbox>,
}

/// Ticks once immediately and then on the schedule, until the agent is stopped.
#[expect(clippy::disallowed_methods, reason = "this is a loop that reads the clock")]
pub(super) fn run_sampler(
    parts: SamplerLoop,
    schedule: TickSchedule,
    sampler_handle: &SamplerHandle,
    stop: &StopHandle,
) -> Result<(), AgentError> {
    let SamplerLoop { mut sampler, mut sealer, mut shipper, mut spool, reload_slot, .. } = parts;
    #[cfg(feature = "logs")]
    let mut logs = parts.logs;

    // The collectors' threads are started from here. Their budgets bound what they take from others.
    raise_priority(ChildPriority::Inherited);
    let mut plan = start_timer(&stop.0.timer, schedule)?;

    sealer.event(tick(), "start", concat!("strobe-agent ", env!("CARGO_PKG_VERSION")));
    if let Some(host) = parts.cloned_from {
        sealer.event(tick(), "cloned", &format!("the disk is a copy of host {host}'s"));
    }
    parts.shutdown.at_start(tick(), &mut sealer);

    loop {
        let now = tick();
        sealer.begin(now);
        sampler.tick(now, |row| {
            sealer.row(now, &row);
            if let Some(shipper) = &mut shipper {
                shipper.watch(&row);
            }
        });

        // Data from other threads is sealed here too, so that one sequence numbers all frames.
        spool.tick(|row| sealer.row(now, &row));
        #[cfg(feature = "logs")]
        if let Some(logs) = &mut logs {
            sealer.row(now, &logs.tick());
            logs.derived_rows.drain(|at, row| sealer.row(at, &row));
        }
        #[cfg(feature = "inputs")]
        if let Some(inputs) = &parts.inputs {
            inputs.seal(&mut sealer, &parts.delivery);
        }
        #[cfg(feature = "services")]
        if let Some(services) = &parts.services {
            services.drain(|at, row| sealer.row(at, &row));
        }
        if let Some(shipper) = &mut shipper {
            shipper.tick(now, &mut sealer);
        }

        reload_slot.ticked();

        let reason = loop {
            parts.delivery.note_sealed(sealer.seq());
            sampler_handle.ticked(Instant::now());
            match wait_for_tick(&mut plan, stop, parts.delivery.rows_event.as_ref())? {
                WakeReason::Rows => {
                    sealer.begin(tick());
                    #[cfg(feature = "inputs")]
                    if let Some(inputs) = &parts.inputs {
                        inputs.seal_between_ticks(&mut sealer, &parts.delivery);
                    }
                }
                reason => break reason,
            }
        };
        if reason == WakeReason::Stopped {
            let is_shutdown = parts.shutdown.at_stop(tick(), &mut sealer);
            let why =
                if is_shutdown { "the system was shut down" } else { "the agent was stopped" };
            sealer.event(tick(), "stop", why);
            return Ok(());
        }

        // A new configuration takes effect between two ticks, never within one.
        if let Some(reloaded) = reload_slot.take() {
            let now = tick();

            // The old sampler ends the series that the new one will not continue.
            sampler.end_for(&reloaded.sampler, |row| sealer.row(now, &row));
            sampler = reloaded.sampler;
            if reloaded.schedule != plan.schedule {
                plan = start_timer(&stop.0.timer, reloaded.schedule)?;
            }
            shipper = reloaded.shipper.unwrap_or(shipper);
            sealer.event(tick(), "configured", "applied a new configuration");
        }
    }
}

fn tick() -> TickTime {
    TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() }
}
