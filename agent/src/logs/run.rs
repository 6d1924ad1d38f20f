//! Starts and stops log collection, and runs the log uplink's thread.
//!
//! ```text
//! start the inputs -> deliver -> stop: wait for acknowledgements, close, wait for the inputs
//! ```

use super::config::LogsConfig;
use super::context::{LogContext, spawn};
use super::driver::{LogDestination, LogDriver};
use super::metrics::{LogInputKind, LogReport};
use super::pipelines::{PipelineControl, PipelineStage};
use super::queue::LogQueue;
use super::source_status::lock;
use super::sources::{self, SourceListener};
use super::uplink::LogRoute;
use crate::clock;
use crate::config::AgentConfig;
use crate::inputs::RowOutbox;
use crate::remote_config::PushedVersion;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use mio::{Events, Poll, Token, Waker};
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use strobe_wire::link::ConnId;
use strobe_wire::message::Hello;
use strobe_wire::pki::TlsIdentity;

/// The running log threads. Dropping it stops them, and waits at most for [`DRAIN`] and [`SAVE`].
#[derive(Debug)]
pub(crate) struct LogCollector {
    thread: Option<JoinHandle<()>>,
    queue: Arc<LogQueue>,
    route: Option<LogRoute>,
    /// A destination that the thread has not followed yet.
    destination: Arc<Mutex<Option<LogDestination>>>,
    pipelines: PipelineControl,
}

/// What log collection needs from the rest of the agent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogHost<'a> {
    pub(crate) hello: &'a Hello,
    pub(crate) schemas: &'a Arc<SchemaTableState>,
    /// Takes the rows of the series that pipelines derive.
    pub(crate) derived_rows: &'a RowOutbox,
}

struct LogLoop {
    poll: Poll,
    driver: Arc<Mutex<LogDriver>>,
    queue: Arc<LogQueue>,
    destination: Arc<Mutex<Option<LogDestination>>>,
    inputs: Vec<JoinHandle<()>>,
    sources: Option<SourceListener>,
}

impl LogCollector {
    /// Starts the inputs and the uplink, unless no log input is configured.
    pub(crate) fn start(
        agent: &AgentConfig,
        report: &Arc<LogReport>,
        host: LogHost<'_>,
    ) -> io::Result<Option<Self>> {
        let config = LogsConfig::of(agent).map_err(io::Error::other)?;
        if config.is_empty() {
            return Ok(None);
        }
        let dir = agent.dir.join("logs");
        DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;

        let pipelines = PipelineControl::restore(agent, dir.clone());
        pipelines.set_host(host.hello);
        let schemas = Arc::clone(host.schemas);
        let stage =
            PipelineStage::new(&agent.settings, &pipelines, schemas, host.derived_rows.clone());

        let mut log_loop = LogLoop::new(Arc::clone(report), stage.map_err(io::Error::other)?)?;
        let queue = Arc::clone(&log_loop.queue);
        let sources =
            SourceListener::bind(&agent.dir, &config, report, &queue, log_loop.poll.registry());
        log_loop.sources = sources
            .inspect_err(|why| log::warn!("`strobe logs sources` will not work here: {why}"))
            .ok();
        let destination = Arc::clone(&log_loop.destination);
        let mut collector = Self { thread: None, queue, route: None, destination, pipelines };

        // Metrics and the other inputs are worth having even if one input fails.
        for kind in LogInputKind::ALL {
            let context = || LogContext::new(dir.clone(), &collector.queue, report.counters(kind));
            match start_input(kind, &config, context) {
                Ok(thread) => log_loop.inputs.extend(thread),
                Err(error) => {
                    report.counters(kind).add_error(&error);
                    log::error!("cannot start the log input \"{}\": {error}", kind.name());
                }
            }
        }

        collector.thread = Some(spawn("strobe-logs", move || {
            if let Err(error) = log_loop.deliver() {
                log::error!("logs are no longer sent: {error}");
            }
            log_loop.shut_down();
        })?);
        Ok(Some(collector))
    }

    /// Sends logs to the broker with which the metric uplink has its session.
    pub(crate) fn follow(&mut self, route: LogRoute, identity: &TlsIdentity) {
        if self.route.replace(route) != Some(route) {
            *lock(&self.destination) = Some(LogDestination { route, identity: identity.clone() });
            self.queue.wake_uplink();
        }
    }

    /// Returns what is known here of the fleet's pipelines.
    pub(crate) fn pipelines(&self) -> &PipelineControl {
        &self.pipelines
    }

    /// Runs the pipelines of a version. See [`PipelineControl::accept`].
    pub(crate) fn accept_pipelines(&mut self, pushed: &mut PushedVersion) -> Result<(), String> {
        let accepted = self.pipelines.accept(pushed);
        self.queue.wake_uplink();
        accepted
    }

    /// Releases the lines that have waited for the version that was offered in `session`.
    pub(crate) fn confirm_pipelines(&self, session: ConnId) {
        self.pipelines.confirm(session);
        self.queue.wake_uplink();
    }

    /// Takes on new labels or a new interval.
    pub(crate) fn set_host(&self, hello: &Hello) {
        self.pipelines.set_host(hello);
        self.queue.wake_uplink();
    }

    /// Begins to stop, so that logs drain at the same time as metrics.
    pub(crate) fn begin_stop(&self) {
        self.queue.begin_stop();
        self.queue.wake_uplink();
    }
}

impl Drop for LogCollector {
    fn drop(&mut self) {
        self.begin_stop();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            log::error!("the log uplink's thread panicked; this is a bug");
        }
        self.queue.close();
    }
}

impl LogLoop {
    fn new(report: Arc<LogReport>, pipelines: PipelineStage) -> io::Result<Self> {
        let poll = Poll::new()?;
        let queue = LogQueue::new(Arc::new(Waker::new(poll.registry(), WAKER)?));
        queue.set_may_redact(pipelines.may_redact());
        let driver = LogDriver::new(
            poll.registry().try_clone()?,
            Arc::clone(&queue),
            report,
            pipelines,
            now(),
        );
        let driver = Arc::new(Mutex::new(driver));

        // After an error the uplink's thread is woken, and meets it in its own turn.
        let shared = Arc::downgrade(&driver);
        queue.set_shortcut(Box::new(move || {
            let Some(driver) = shared.upgrade() else { return false };
            driver.try_lock().is_ok_and(|mut driver| {
                driver.is_lazy() && driver.turn(now()).is_ok() && driver.is_lazy()
            })
        }));
        Ok(Self {
            poll,
            driver,
            queue,
            destination: Arc::default(),
            inputs: Vec::new(),
            sources: None,
        })
    }

    /// Delivers batches until a stop, and then until the inputs have ended or no acknowledgement is to be expected.
    fn deliver(&mut self) -> io::Result<()> {
        let mut events = Events::with_capacity(4);
        let mut drain_until = None;
        let mut wait = Some(Duration::ZERO);
        loop {
            match self.poll.poll(&mut events, wait) {
                Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
                _ => {}
            }

            if events.iter().any(|event| event.token() == sources::TOKEN) {
                self.sources.iter().for_each(SourceListener::accept);
            }

            let mut driver = lock(&self.driver);
            let now = now();
            let destination = lock(&self.destination).take();
            if let Some(destination) = &destination
                && let Err(error) = driver.follow(now, destination)
            {
                log::error!("cannot connect to {} for logs: {error}", destination.route.remote);
            }

            let at = TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() };
            driver.pipelines.advance(now, at);
            self.queue.set_may_redact(driver.pipelines.may_redact());

            // An input's turn may have put off the timeout.
            let is_due = driver.timeout().is_some_and(|at| at <= now);
            if is_due || !events.is_empty() || !driver.is_lazy() || destination.is_some() {
                driver.turn(now)?;
            }
            let timeouts = driver.timeout().into_iter().chain(driver.pipelines.timeout());
            wait = timeouts.min().map(|at| at.saturating_duration_since(now));

            if self.queue.is_stopping() {
                let is_late = *drain_until.get_or_insert(now + DRAIN) <= now;
                if is_late || !driver.is_delivering() || self.have_inputs_ended() {
                    return Ok(());
                }
                wait = Some(wait.map_or(STOP_CHECK, |wait| wait.min(STOP_CHECK)));
            }
        }
    }

    #[expect(clippy::disallowed_methods, reason = "a thread cannot be joined with a timeout")]
    fn shut_down(self) {
        lock(&self.driver).close(now());
        self.queue.close();

        let until = now() + SAVE;
        while !self.have_inputs_ended() && now() < until {
            std::thread::sleep(STOP_CHECK);
        }
        for input in self.inputs {
            if !input.is_finished() {
                log::warn!("a log input does not stop; it may be reading from a hung mount");
            } else if input.join().is_err() {
                log::error!("a log input's thread panicked; this is a bug");
            }
        }
    }

    fn have_inputs_ended(&self) -> bool {
        self.inputs.iter().all(JoinHandle::is_finished)
    }
}

/// Starts an input, if it is configured.
fn start_input(
    kind: LogInputKind,
    config: &LogsConfig,
    context: impl FnOnce() -> io::Result<LogContext>,
) -> io::Result<Option<JoinHandle<()>>> {
    match (kind, config) {
        (LogInputKind::Files, LogsConfig { files, .. }) if !files.is_empty() => {
            super::files::start(files, context()?).map(Some)
        }
        (LogInputKind::Journal, LogsConfig { journal: Some(journal), .. }) => {
            super::journal::start(journal, context()?).map(Some)
        }
        (LogInputKind::Syslog, LogsConfig { syslog: Some(syslog), .. }) => {
            super::syslog::start(syslog, context()?).map(Some)
        }
        (LogInputKind::Socket, LogsConfig { socket: Some(socket), .. }) => {
            super::socket::start(socket, context()?).map(Some)
        }
        (LogInputKind::Kmsg, LogsConfig { kmsg: Some(kmsg), .. }) if !kmsg.is_in_journal() => {
            super::kmsg::start(kmsg, context()?).map(Some)
        }
        _ => Ok(None),
    }
}

#[expect(clippy::disallowed_methods, reason = "this is the loop that reads the clock")]
fn now() -> Instant {
    Instant::now()
}

const WAKER: Token = Token(1);
/// How long a stop waits for acknowledgements.
const DRAIN: Duration = Duration::from_secs(2);
/// How long the inputs then have to save their positions.
const SAVE: Duration = Duration::from_secs(2);
const STOP_CHECK: Duration = Duration::from_millis(5);
