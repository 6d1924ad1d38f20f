//! The writer thread, which gives [`WriteLoop`] its commands and the time, and the thread that seals for it.

use crate::metrics::writer::WriterInput;
use crate::metrics::writer::{HOSTS_AT_ONCE, WriteCommand, WriteEvent, WriteLoop};
use crate::parts::BrokerParts;
use crate::storage::copy_gate::CopyGate;
use crate::system::clock::{monotonic, sleep_until, wall_ms};
use crate::system::disk_health::DiskHealth;
use crate::system::error::BrokerError;
use crate::system::threads::wake;
use mio::Waker;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;
use strobe_store::StoreWriter;
use strobe_store::redis::ConfirmedPosition;

/// Starts both threads, which end after [`WriteCommand::Stop`]. Returns the events for the network loop.
pub(crate) fn start(
    parts: &BrokerParts,
    mut store_writer: StoreWriter,
    confirmed: ConfirmedPosition,
    commands: Receiver<WriterInput>,
) -> Result<Receiver<WriteEvent>, BrokerError> {
    let worker = store_writer.maintenance_worker();
    parts.threads.spawn("strobe-seal", move || while worker.work() {})?;

    let (registry, commit_every) =
        (parts.registry.clone(), Duration::from_millis(parts.config.commit_ms));
    let writer = WriteLoop::new(store_writer, registry, commit_every, HOSTS_AT_ONCE, monotonic())
        .behind(confirmed, monotonic());

    let (sender, events) = channel();
    let waker = Arc::clone(&parts.waker);
    let copy_gate = Arc::clone(&parts.copy_gate);
    let soundness = parts.soundness.clone();
    parts.threads.spawn("strobe-writer", move || {
        run(writer, &commands, &sender, &waker, &copy_gate, soundness.disk());
    })?;
    Ok(events)
}

fn run(
    mut writer: WriteLoop,
    commands: &Receiver<WriterInput>,
    events: &Sender<WriteEvent>,
    waker: &Waker,
    copy_gate: &CopyGate,
    disk: &DiskHealth,
) {
    while !writer.is_done() {
        let wait = writer.timeout().saturating_duration_since(monotonic());
        disk.writer.end_step();
        let received = commands.recv_timeout(wait);
        disk.writer.begin_step();
        match received {
            Ok(command) => {
                writer.take_input(command);
                // Until something is due, further commands wait in the queue instead of each waking this thread.
                sleep_until(writer.gather_until(monotonic()));
                commands
                    .try_iter()
                    .take(COMMANDS_AT_ONCE)
                    .for_each(|command| writer.take_input(command));
            }
            Err(RecvTimeoutError::Timeout) => {}
            // No more can come, but what was taken still has to be committed.
            Err(RecvTimeoutError::Disconnected) => writer.take(WriteCommand::Stop),
        }

        let now = monotonic();
        if now < writer.timeout() {
            continue;
        }

        // A handover may take minutes on a sound disk.
        if writer.has_admin_tasks() {
            disk.writer.end_step();
        }

        let mut has_reported = false;
        writer.on_timeout(now, wall_ms(), &mut |event| {
            has_reported = true;
            if matches!(event, WriteEvent::Stopped | WriteEvent::Resumed) {
                disk.set_refusing(matches!(event, WriteEvent::Stopped));
            }
            // The network loop may have ended before the writer. Then nobody is acknowledged.
            drop(events.send(event));
        });
        if copy_gate.is_required() {
            copy_gate.work.raise();
        }
        if has_reported {
            wake(waker);
        }
    }
}

/// Commands that are taken before the writer checks again whether something is due.
const COMMANDS_AT_ONCE: usize = 1024;
