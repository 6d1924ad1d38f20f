//! The thread that reads the host's services.

use super::error::AgentError;
use super::stop::StopHandle;
use super::threads::spawn;
use crate::clock;
use crate::config::AgentConfig;
use crate::inputs::RowOutbox;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use crate::services::{ROUND_INTERVAL, ServiceMonitor};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

/// Starts the thread, unless it has nothing to do. Returns the queue in which its rows arrive.
pub(super) fn start(
    config: &AgentConfig,
    schemas: &Arc<SchemaTableState>,
    stop: &StopHandle,
) -> Result<Option<RowOutbox>, AgentError> {
    let Some(mut monitor) = ServiceMonitor::of(config, schemas) else { return Ok(None) };
    let outbox = RowOutbox::default();
    let rows = outbox.clone();
    let stop = stop.clone();

    // Nobody joins it: a database may keep it waiting, and it holds nothing that has to be saved.
    spawn("strobe-services", move || {
        while !stop.is_stopped() {
            let now = TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() };
            monitor.round(now, &rows);
            hugepage_config::resident::give_back_heap();

            let spent = Duration::from_nanos(clock::boottime_ns() - now.boottime_ns);
            let pause = PollTimeout::try_from(ROUND_INTERVAL.saturating_sub(spent));
            let mut watched = [PollFd::new(stop.0.event.as_fd(), PollFlags::POLLIN)];
            // A signal only brings the next round forward.
            let _ = poll(&mut watched, pause.unwrap_or(PollTimeout::MAX));
        }
    })?;
    Ok(Some(outbox))
}
