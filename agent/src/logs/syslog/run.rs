//! The syslog input's thread: wait, receive, spool, forward.
//!
//! If the spool cannot be written, batches go straight to the queue, and are lost only if the agent is killed too.

use super::config::SyslogConfig;
use super::receiver::SyslogReceiver;
use super::spool::SyslogSpool;
use super::streams::{RoundTime, SyslogStreams};
use crate::clock;
use crate::logs::context::{self, LogContext};
use crate::logs::records::RecordBatch;
use mio::Events;
use std::io::{self, ErrorKind};
use std::mem::take;
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_log_pipeline::PipelineConfig;
use strobe_wire::logs::LogSourceId;

struct SyslogInput {
    context: LogContext,
    receiver: SyslogReceiver,
    streams: SyslogStreams,
    spool: Option<SyslogSpool>,
    spool_bytes_max: u64,
    last_spool_error: String,
    /// The batch could be neither spooled nor queued.
    is_stuck: bool,
    /// The earliest times for the next step of each kind.
    retry_at_ns: u64,
    store_at_ns: u64,
    forward_at_ns: u64,
    mark_at_ns: u64,
}

/// Starts receiving syslog. The sockets that can be bound are bound when it returns.
pub(in crate::logs) fn start(
    config: &SyslogConfig,
    context: LogContext,
) -> io::Result<JoinHandle<()>> {
    let pipeline = PipelineConfig::new(&config.pipeline).map_err(io::Error::other)?;
    let unique = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
    let first_source = LogSourceId::new(clock::wall_ns(), unique);
    let mut receiver = SyslogReceiver::new(config, context.counters.clone());
    receiver.retry(context.poll.registry());

    let streams =
        SyslogStreams::new(pipeline, config.streams_max, first_source, context.counters.clone());
    let spool_bytes_max = config.spool_bytes_max;
    context::spawn("strobe-syslog", move || {
        let input = SyslogInput {
            context,
            receiver,
            streams,
            spool: None,
            spool_bytes_max,
            last_spool_error: String::new(),
            is_stuck: false,
            retry_at_ns: 0,
            store_at_ns: 0,
            forward_at_ns: 0,
            mark_at_ns: 0,
        };
        input.run();
    })
}

impl SyslogInput {
    fn run(mut self) {
        let mut events = Events::with_capacity(256);
        while !self.context.sender.is_stopping() {
            self.step(round_time());
            self.wait(&mut events, self.next_step_ns());
        }

        // What the kernel has accepted counts as delivered for its senders.
        let deadline_ns = clock::monotonic_ns() + DRAIN_NS;
        self.wait(&mut events, Some(0));
        while self.receiver.has_work(&self.streams) && clock::monotonic_ns() < deadline_ns {
            self.step(round_time());
        }
        loop {
            self.streams.is_dropping = self.is_stuck;
            let is_closed = self.receiver.close_all(&mut self.streams, round_time());
            self.streams.mark_losses(round_time());
            self.store();
            if self.is_stuck || (is_closed && !self.streams.has_losses) {
                break;
            }
        }

        if self.is_stuck {
            log::warn!("the last syslog messages are lost: they could be neither spooled nor sent");
        }
        self.forward_at_ns = 0;
        self.forward(0);
        while !self.context.sender.is_settled() {
            self.wait(&mut events, None);
        }
        if let Some(mut spool) = self.spool.take() {
            spool.acknowledge(self.context.sender.acknowledged());
            spool.close().unwrap_or_else(|error| self.report(&error));
        }
    }

    fn step(&mut self, time: RoundTime) {
        let now_ns = time.monotonic_ns;
        if now_ns >= self.retry_at_ns {
            self.retry_at_ns = now_ns + RETRY_NS;
            self.receiver.retry(self.context.poll.registry());
            if self.spool.is_none() {
                let opened =
                    SyslogSpool::open(&self.context.dir.join("syslog"), self.spool_bytes_max);
                self.spool = opened.map_err(|error| self.report(&error)).ok();
            }
        }
        self.update_room();
        self.receiver.read(self.context.poll.registry(), &mut self.streams, time);

        if self.streams.has_losses && now_ns >= self.mark_at_ns {
            self.mark_at_ns =
                now_ns + if self.streams.is_dropping { 10 * MARK_NS } else { MARK_NS };
            if self.spool.as_ref().is_none_or(SyslogSpool::has_room_for_markers) {
                self.streams.mark_losses(time);
            }
        }
        let is_urgent = if self.is_stuck {
            self.context.sender.has_room()
        } else {
            self.streams.batch.is_full()
        };
        let is_due = is_urgent || now_ns >= self.store_at_ns;
        if is_due && !self.streams.batch.is_empty() {
            self.store();
            self.store_at_ns = now_ns + if self.is_stuck { MARK_NS } else { STORE_NS };
        }
        self.forward(now_ns);
        self.update_room();
    }

    /// Frees what has been acknowledged, and decides whether there is room for messages.
    fn update_room(&mut self) {
        let was_dropping = self.streams.is_dropping;
        self.streams.is_dropping = self.is_stuck;
        if let Some(spool) = &mut self.spool {
            let awaited = spool.acknowledge(self.context.sender.acknowledged());
            self.context.counters.unread_bytes.set(spool.waiting_bytes());
            if spool.is_full() {
                self.streams.is_dropping = true;
                awaited
                    .into_iter()
                    .for_each(|number| self.context.sender.wake_when_acknowledged(number));
            }
            if take(&mut spool.is_damaged) {
                self.context.counters.add_error("the spool is damaged");
                self.streams.add_spool_damage();
            }
        }
        if was_dropping && !self.streams.is_dropping {
            self.mark_at_ns = self.mark_at_ns.min(clock::monotonic_ns() + MARK_NS);
        }
    }

    fn store(&mut self) {
        if self.streams.batch.is_empty() {
            return;
        }
        let result = self.spool.as_mut().map(|spool| spool.append(self.streams.batch.batch()));
        let is_spooled =
            result.is_some_and(|result| result.map_err(|error| self.report(&error)).is_ok());
        self.is_stuck =
            !is_spooled && self.context.sender.try_send(self.streams.batch.batch()).is_err();
        if !self.is_stuck {
            self.streams.batch = RecordBatch::default();
        }
    }

    fn forward(&mut self, now_ns: u64) {
        let sender = &self.context.sender;
        let Some(spool) = self.spool.as_mut().filter(|spool| spool.has_unsent) else { return };
        if now_ns < self.forward_at_ns || !sender.has_room() {
            return;
        }
        match spool.forward(sender) {
            Ok(()) => {
                self.forward_at_ns = if spool.has_unsent { now_ns } else { now_ns + FORWARD_NS }
            }
            Err(error) => {
                self.forward_at_ns = now_ns + RETRY_NS;
                self.report(&error);
            }
        }
    }

    fn next_step_ns(&self) -> Option<u64> {
        let can_forward = self.spool.as_ref().is_some_and(|spool| spool.has_unsent)
            && self.context.sender.has_room();
        // The gauge of waiting bytes and the check of free space need a round now and then.
        let is_waiting = self.spool.as_ref().is_none_or(SyslogSpool::is_waiting);
        let steps = [
            self.receiver.has_work(&self.streams).then_some(0),
            (self.receiver.needs_retry() || is_waiting).then_some(self.retry_at_ns),
            self.streams.has_losses.then_some(self.mark_at_ns),
            (!self.streams.batch.is_empty()).then_some(self.store_at_ns),
            can_forward.then_some(self.forward_at_ns),
        ];
        steps.into_iter().flatten().min()
    }

    fn wait(&mut self, events: &mut Events, until_ns: Option<u64>) {
        let timeout = until_ns
            .map(|until_ns| Duration::from_nanos(until_ns.saturating_sub(clock::monotonic_ns())));
        if let Err(error) = self.context.poll.poll(events, timeout)
            && error.kind() != ErrorKind::Interrupted
        {
            log::error!("cannot wait for syslog: {error}");
        }
        events.iter().for_each(|event| self.receiver.on_ready(event.token()));
    }

    fn report(&mut self, error: &io::Error) {
        self.context.counters.add_error(format_args!("cannot use the spool: {error}"));
        let text = error.to_string();
        if text != self.last_spool_error {
            log::warn!("cannot use the syslog spool: {text}");
            self.last_spool_error = text;
        }
    }
}

fn round_time() -> RoundTime {
    RoundTime { monotonic_ns: clock::monotonic_ns(), wall_ns: clock::wall_ns() }
}

/// The time between two fsyncs, and so the longest that a message is only in memory before one begins.
const STORE_NS: u64 = 20_000_000;
const FORWARD_NS: u64 = 100_000_000;
const MARK_NS: u64 = 1_000_000_000;
const RETRY_NS: u64 = 5_000_000_000;
const DRAIN_NS: u64 = 500_000_000;
