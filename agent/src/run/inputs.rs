//! The event loop of all inputs. Its thread exists only if an input is configured.
//!
//! ```text
//! wait (stop, sockets, pipes, the next thing due) -> read what is ready, each a bounded part
//!   -> time out -> start what is due -> rows into the outbox
//! ```
//!
//! Events are edge-triggered. A source that was not read to its end stays marked as ready, and the next
//! turn continues with it without waiting. Host names are resolved on threads of their own.

use super::error::{AgentError, io_error};
use super::stop::StopHandle;
use super::threads::spawn;
use crate::clock;
use crate::delivery::DeliveryProgress;
use crate::inputs::context::{
    EXEC, INDEX_MASK, InputContext, InputCounts, REMOTE_WRITE, SCRAPE, SOCKET, STATSD, STOP, WAKER,
};
use crate::inputs::exec::CommandRunner;
use crate::inputs::remote_write::RemoteWriteServer;
use crate::inputs::scrape::ScrapeRunner;
use crate::inputs::series_budget::SeriesBudget;
use crate::inputs::series_table::{AbsentSeriesPolicy, SeriesTable};
use crate::inputs::socket::SocketServer;
use crate::inputs::statsd::StatsdServer;
use crate::inputs::{InputsConfig, RowOutbox};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token, Waker};
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::schema::Labels;

struct InputLoop {
    poll: Poll,
    waker: Arc<Waker>,
    outbox: RowOutbox,
    buffer: Vec<u8>,
    scrapes: ScrapeRunner,
    commands: CommandRunner,
    statsd: StatsdServer,
    remote_write: RemoteWriteServer,
    socket: SocketServer,
    counters: SeriesTable,
    reported_ns: u64,
}

/// A handle to the running inputs' thread.
#[derive(Debug)]
pub(crate) struct InputThread {
    outbox: RowOutbox,
    thread: JoinHandle<()>,
}

impl InputThread {
    /// Returns the queue in which its rows arrive.
    pub(crate) fn outbox(&self) -> RowOutbox {
        self.outbox.clone()
    }

    /// Waits for the thread, which kills its commands and ends soon after a stop.
    pub(crate) fn wait(self) {
        if self.thread.join().is_err() {
            log::error!("the input thread panicked; this is a bug");
        }
    }
}

/// Starts the inputs for a caller that consumes their rows itself, without a ring.
pub(crate) fn read_inputs(
    inputs: &InputsConfig,
    stop: &StopHandle,
) -> Result<InputThread, AgentError> {
    let reading = start(inputs, None, &Arc::new(SchemaTableState::new()), &Arc::default(), stop)?;
    reading.ok_or(AgentError::NoInput)
}

/// Starts the thread, unless no input is configured.
pub(super) fn start(
    inputs: &InputsConfig,
    host: Option<String>,
    schemas: &Arc<SchemaTableState>,
    delivery: &Arc<DeliveryProgress>,
    stop: &StopHandle,
) -> Result<Option<InputThread>, AgentError> {
    if inputs.is_empty() {
        return Ok(None);
    }

    let mut all = InputLoop::new(inputs, host, schemas, delivery, stop)?;
    let outbox = all.outbox.clone();
    let stop = stop.clone();
    // However the loop ends, no command is left running.
    let thread = spawn("strobe-inputs", move || {
        if let Err(error) = all.run(&stop) {
            log::error!("the inputs stopped: {error}");
        }
        all.commands.kill_all();
    })?;
    Ok(Some(InputThread { outbox, thread }))
}

impl InputLoop {
    fn new(
        inputs: &InputsConfig,
        host: Option<String>,
        schemas: &Arc<SchemaTableState>,
        delivery: &Arc<DeliveryProgress>,
        stop: &StopHandle,
    ) -> Result<Self, AgentError> {
        let poll = Poll::new().map_err(io_error("create a poller"))?;
        let waker = Waker::new(poll.registry(), WAKER).map_err(io_error("create a waker"))?;
        let end = stop.0.event.as_fd().as_raw_fd();
        poll.registry()
            .register(&mut SourceFd(&end), STOP, Interest::READABLE)
            .map_err(io_error("register with the poller"))?;

        let now_ns = clock::boottime_ns();
        let budget = SeriesBudget::of_host(host, inputs.series_max);

        // The counters have a budget of their own, so they are still reported when the inputs have used up
        // theirs.
        let own = SeriesTable::new(
            "inputs".to_owned(),
            SeriesBudget::new(COUNTER_SERIES),
            Arc::clone(schemas),
        );

        Ok(Self {
            poll,
            waker: Arc::new(waker),
            outbox: RowOutbox::default(),
            buffer: vec![0; BUFFER_BYTES],
            scrapes: ScrapeRunner::new(inputs, &budget, schemas, now_ns),
            commands: CommandRunner::new(inputs, &budget, schemas, now_ns),
            statsd: StatsdServer::new(inputs, &budget, schemas, now_ns),
            remote_write: RemoteWriteServer::new(inputs, &budget, schemas, delivery),
            socket: SocketServer::new(inputs, &budget, schemas),
            counters: own,
            reported_ns: now_ns,
        })
    }

    fn run(&mut self, stop: &StopHandle) -> Result<(), AgentError> {
        let mut events = Events::with_capacity(64);

        // The first turn opens the sockets, so there is nothing to wait for before it.
        let mut wait = Some(Duration::ZERO);
        loop {
            match self.poll.poll(&mut events, wait) {
                Err(error) if error.kind() != io::ErrorKind::Interrupted => {
                    return Err(io_error("wait for inputs")(error));
                }
                _ => {}
            }

            if stop.is_stopped() {
                return Ok(());
            }

            // Events only mark sources as ready. All I/O happens in the turn.
            for event in &events {
                self.mark_ready(event.token());
            }
            wait = self.turn();
        }
    }

    fn mark_ready(&mut self, Token(token): Token) {
        let index = token & INDEX_MASK;
        match token & !INDEX_MASK {
            SCRAPE => self.scrapes.mark_ready(index),
            EXEC => self.commands.mark_ready(index),
            STATSD => self.statsd.mark_ready(index),
            REMOTE_WRITE => self.remote_write.mark_ready(index),
            SOCKET => self.socket.mark_ready(index),
            _ => {}
        }
    }

    /// Gives every input a turn. Returns how long the loop may sleep.
    fn turn(&mut self) -> Option<Duration> {
        let now = TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() };
        let (registry, waker) = (self.poll.registry(), &self.waker);
        let (outbox, buffer) = (&self.outbox, &mut self.buffer[..]);
        let mut context = InputContext { now, outbox, registry, waker, buffer };

        let due = [
            self.scrapes.turn(&mut context),
            self.commands.turn(&mut context),
            self.statsd.turn(&mut context),
            self.remote_write.turn(&mut context),
            self.socket.turn(&mut context),
            Some(self.reported_ns + REPORT_INTERVAL_NS),
        ];
        if self.reported_ns + REPORT_INTERVAL_NS <= now.boottime_ns {
            self.report_counts(now);
        }

        let next_ns = due.into_iter().flatten().min();
        // epoll counts in milliseconds, so that is the shortest wait.
        next_ns.map(|at| match at.saturating_sub(now.boottime_ns) {
            0 => Duration::ZERO,
            ns => Duration::from_nanos(ns).max(Duration::from_millis(1)),
        })
    }

    /// Reports the counters of all inputs as series of this host.
    fn report_counts(&mut self, now: TickTime) {
        self.reported_ns = now.boottime_ns;
        self.counters.begin();
        let mut all = self.scrapes.counts();
        all.extend(self.commands.counts());
        all.extend(self.statsd.counts());
        all.extend(self.remote_write.counts());
        all.extend(self.socket.counts());

        for counts in all {
            put_counts(&mut self.counters, &counts);
        }

        self.counters.finish(now, AbsentSeriesPolicy::Stale, &self.outbox);
    }
}

/// Puts one input's totals into the table of counters.
fn put_counts(counters: &mut SeriesTable, InputCounts { input, accepted, refused }: &InputCounts) {
    let mut put = |name: &str, why: Option<&str>, count: u64| {
        #[expect(clippy::cast_precision_loss, reason = "exact up to 2^53")]
        let count = count as f64;
        let key = format!("{name} {input} {}", why.unwrap_or(""));
        counters.put(&key, count, |_| {
            let mut labels = vec![("input".to_owned(), input.clone())];
            labels.extend(why.map(|why| ("why".to_owned(), why.to_owned())));
            Some(SeriesName { name: name.to_owned(), labels: Labels::new(labels) })
        });
    };

    // Scrapes and commands keep no total of accepted samples.
    if let Some(accepted) = accepted {
        put("strobe_input_samples_total", None, *accepted);
    }
    for (why, count) in refused {
        put("strobe_input_refused_total", Some(why), *count);
    }
}

/// The largest datagram.
const BUFFER_BYTES: usize = 64 << 10;
const REPORT_INTERVAL_NS: u64 = 15_000_000_000;
/// Room for five counters for each of at most 131 inputs.
const COUNTER_SERIES: usize = 800;

#[cfg(test)]
mod tests {
    use super::*;

    /// 100,000 StatsD values a second reach 2^32 in half a day.
    #[test]
    fn totals_keep_growing_beyond_32_bits() {
        let mut counters = SeriesTable::new("x".to_owned(), SeriesBudget::new(1), Arc::default());
        let counts = InputCounts {
            input: "statsd".to_owned(),
            accepted: Some(5_000_000_000),
            refused: Vec::new(),
        };
        put_counts(&mut counters, &counts);

        let (outbox, mut values) = (RowOutbox::default(), Vec::new());
        counters.finish(
            TickTime { wall_ns: 1, boottime_ns: 1 },
            AbsentSeriesPolicy::Stale,
            &outbox,
        );
        outbox.drain(|_, row| values.extend_from_slice(row.values));
        assert_eq!(values, [5e9_f64.to_bits()]);
    }
}
