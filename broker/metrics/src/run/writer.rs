//! The writer thread, which gives [`WriteLoop`] its commands and the time, and the thread that seals for it.

use crate::writer::WriterInput;
use crate::writer::{HOSTS_AT_ONCE, WriteCommand, WriteEvent, WriteLoop};
use std::ops::Range;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::ingest_threads::start_helpers;
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_broker_base::system::clock::{monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::disk_health::DiskHealth;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{lock, wake};
use strobe_store::StoreWriter;
use strobe_store::redis::ConfirmedPosition;

/// What the network loop learns from the writer.
pub struct WriterReports {
    pub events: Receiver<WriteEvent>,
    /// A copy of [`WriteLoop::commit_period`].
    pub commit_period: Arc<Mutex<Range<Instant>>>,
}

/// Starts the writer and the sealer, which end after [`WriteCommand::Stop`], and indexes the names that are stored.
pub fn start(
    parts: &BrokerParts,
    mut store_writer: StoreWriter,
    confirmed: ConfirmedPosition,
    commands: Receiver<WriterInput>,
) -> Result<WriterReports, BrokerError> {
    store_writer.set_helpers(start_helpers(&parts.config.settings, "strobe-head")?);
    let worker = store_writer.maintenance_worker();
    parts.threads.spawn("strobe-seal", move || while worker.work() {})?;
    let (store, stopping) = (parts.store.clone(), parts.threads.stop_flag());
    parts.threads.spawn("strobe-index", move || store.index_ended_series(|| !stopping.is_set()))?;

    let (registry, commit_every) =
        (parts.registry.clone(), Duration::from_millis(parts.config.commit_ms));
    let writer = WriteLoop::new(store_writer, registry, commit_every, HOSTS_AT_ONCE, monotonic())
        .behind(confirmed, monotonic());

    let (sender, events) = channel();
    let waker = Arc::clone(&parts.waker);
    let copy_gate = Arc::clone(&parts.copy_gate);
    let health = parts.health.clone();
    let commit_period = Arc::new(Mutex::new(writer.commit_period()));
    let published = Arc::clone(&commit_period);
    parts.threads.spawn("strobe-writer", move || {
        let wake_network = |period| {
            *lock(&published) = period;
            wake(&waker);
        };
        run(writer, &commands, &sender, &wake_network, &copy_gate, health.disk());
    })?;
    Ok(WriterReports { events, commit_period })
}

fn run(
    mut writer: WriteLoop,
    commands: &Receiver<WriterInput>,
    events: &Sender<WriteEvent>,
    wake_network: &dyn Fn(Range<Instant>),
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

        // A handover may take minutes on a healthy disk.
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
            wake_network(writer.commit_period());
        }
    }
}

/// Commands that are taken before the writer checks again whether something is due.
const COMMANDS_AT_ONCE: usize = 1024;
