//! The network loop, in which the network's thread and the sampler's take turns at one [`NetworkDriver`].
//!
//! ```text
//!           streaming, and every tick acknowledged before the next, calm_wanted times
//!   Busy ---------------------------------------------------------------------------> Quiet
//!     ^    the network's thread listens                 the sampler's thread reads what came,  |
//!     |    and is woken by every tick                   and sends, once a tick                 |
//!     +------------------------------------------------------------------------------------+
//!       an acknowledgement late, a datagram lost, a full socket, an event other than of the stream,
//!       a renewal, an ICMP error, the end of the agent, a sampler that is OVERDUE
//! ```
//!
//! A wake-up costs more than the work done in it: a few µs of QUIC within 60 to 100 µs of context switch
//! with cold caches. So while nothing happens, only the sampler wakes up. In `Quiet` the socket is polled
//! only for errors, and datagrams wait in the kernel for up to two ticks. The link gets them with their arrival
//! times (`LinkSocket::receive_late`), so its round trips and time-outs stay right. The broker knows that
//! QUIC acknowledgements come late ([`Hello::ack_delay_max`](strobe_wire::message::Hello::ack_delay_max)). A lost row
//! is noticed and sent again when the socket is next read.
//!
//! The sampler's thread never waits here. It only tries the lock, handles a bounded number of datagrams
//! without blocking, and leaves name lookups, handshakes, files and logging to the other thread.

use super::error::{AgentError, io_error};
use super::network::{NetworkDriver, NetworkParts, NetworkTask, SOCKET};
use super::priority::{ChildPriority, raise_priority};
use super::stop::StopHandle;
use crate::clock;
use crate::kernel::epoll::watch_errors_only;
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Waker};
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use strobe_wire::link::{LinkEvent, ReceiveTime, SocketProgress};
use strobe_wire::message::AGENT_STOPS;
use strobe_wire::sync::lock;

/// The network thread's loop. Create it, give the sampler its handle, attach the sampler's thread, then run
/// it.
pub(super) struct NetworkLoop {
    poll: Poll,
    shared: Arc<SharedNetwork>,
    stop: StopHandle,
    sampling: Option<JoinHandle<Result<(), AgentError>>>,
}

/// The sampler's access to the network. Dropping it signals that the sampler has ended.
pub(super) struct SamplerHandle(Arc<SharedNetwork>);

struct SharedNetwork {
    turns: Mutex<NetworkTurns>,
    waker: Arc<Waker>,
    /// Whether the sampler has ended. It stores with `Release` and the network's thread loads with
    /// `Acquire`, so that the last sealed frames are visible in the ring.
    ended: AtomicBool,
}

/// The driver, and the state that decides which thread runs it.
struct NetworkTurns {
    network: NetworkDriver,
    task: NetworkTask,
    mode: NetworkMode,
    /// When the socket was read last.
    last_read: Instant,
    /// Whether the previous tick skipped reading the socket.
    skipped: bool,
    /// Ticks in a row that found all before them acknowledged, and no datagram lost.
    calm: u32,
    /// How many such ticks it takes to become quiet.
    calm_wanted: u32,
    /// Whether the previous turn left socket work unfinished.
    progress: SocketProgress,
    drain_until: Option<Instant>,
    /// Whether the memory used during start-up has been returned to the system.
    has_trimmed_memory: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum NetworkMode {
    Busy,
    Quiet,
}

/// Which sources a poll found ready.
#[derive(Clone, Copy)]
struct ReadyEvents {
    socket: bool,
    tick: bool,
    stop: bool,
}

/// What the network's thread does after a turn.
enum LoopStep {
    /// It waits for at most this long.
    Wait(Duration),
    Done,
}

impl NetworkLoop {
    #[expect(clippy::disallowed_methods, reason = "this is the loop that reads the clock")]
    pub(super) fn new(parts: NetworkParts, stop: StopHandle) -> Result<Self, AgentError> {
        let poll = Poll::new().map_err(io_error("create a poller"))?;
        let registry = poll.registry().try_clone().map_err(io_error("create a poller"))?;
        let ends = [Some(stop.0.event.as_fd()), stop.0.signals.as_ref().map(AsFd::as_fd)];
        for end in ends.into_iter().flatten() {
            registry
                .register(&mut SourceFd(&end.as_raw_fd()), STOP, Interest::READABLE)
                .map_err(io_error("register with the poller"))?;
        }
        let waker = Arc::new(Waker::new(&registry, TICK).map_err(io_error("create a waker"))?);

        let now = Instant::now();
        let network = NetworkDriver::new(parts, registry, Arc::clone(&waker))?;
        let turns = NetworkTurns {
            task: network.first_task(now),
            network,
            mode: NetworkMode::Busy,
            last_read: now,
            skipped: false,
            calm: 0,
            calm_wanted: CALM_TICKS,
            progress: SocketProgress::Idle,
            drain_until: None,
            has_trimmed_memory: false,
        };

        let shared =
            SharedNetwork { turns: Mutex::new(turns), waker, ended: AtomicBool::new(false) };
        Ok(Self { poll, shared: Arc::new(shared), stop, sampling: None })
    }

    /// Returns the handle for the sampler's thread.
    pub(super) fn sampler_handle(&self) -> SamplerHandle {
        SamplerHandle(Arc::clone(&self.shared))
    }

    /// Attaches the sampler's thread, which is joined when the loop ends.
    pub(super) fn with_sampler_thread(
        mut self,
        sampling: JoinHandle<Result<(), AgentError>>,
    ) -> Self {
        self.sampling = Some(sampling);
        self
    }

    /// Runs until it is stopped, and ends the sampler.
    pub(super) fn run(mut self) -> Result<(), AgentError> {
        raise_priority(ChildPriority::Normal);
        let ended = self.run_turns();
        // Whatever ended the loop, nobody would read what the sampler writes.
        self.stop.stop();

        // The network's error takes precedence, because it is what stopped the sampler.
        match (ended, self.sampling.map(JoinHandle::join)) {
            (Ok(()), None | Some(Ok(Ok(())))) => Ok(()),
            (Err(error), _) | (Ok(()), Some(Ok(Err(error)))) => Err(error),
            (Ok(()), Some(Err(_))) => Err(AgentError::Panicked("sampler")),
        }
    }

    #[expect(clippy::disallowed_methods, reason = "this is the loop that reads the clock")]
    fn run_turns(&mut self) -> Result<(), AgentError> {
        let mut events = Events::with_capacity(8);
        let mut wait = Duration::ZERO;

        // Reading the spool can be slow. Doing it on this thread does not delay the first sample.
        lock(&self.shared.turns).network.open_spool();

        loop {
            let ready = self.wait_for_events(&mut events, wait)?;

            // Load this before the turn, so that a turn that sees the end has also seen the last frame.
            let ended = self.shared.ended.load(Acquire);
            let mut turns = lock(&self.shared.turns);
            match turns.network_turn(Instant::now(), ready, ended, &self.stop)? {
                LoopStep::Wait(most) => wait = most,
                LoopStep::Done => return Ok(()),
            }
        }
    }

    /// Waits for the socket, a tick or a stop, for at most `wait`.
    fn wait_for_events(
        &mut self,
        events: &mut Events,
        wait: Duration,
    ) -> Result<ReadyEvents, AgentError> {
        match self.poll.poll(events, Some(wait)) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => {
                return Err(io_error("wait for the network")(error));
            }
            _ => {}
        }
        let ready = |token| events.iter().any(|event| event.token() == token);
        Ok(ReadyEvents { socket: ready(SOCKET), tick: ready(TICK), stop: ready(STOP) })
    }
}

impl SamplerHandle {
    /// Sends the rows of a finished tick, or wakes the network's thread to do so.
    pub(super) fn ticked(&self, now: Instant) {
        // The network's thread may hold the lock for a long time, such as while it resolves a name.
        let sent = self.0.turns.try_lock().is_ok_and(|mut turns| turns.sampler_turn(now));
        if !sent {
            // This fails only if the network loop has ended.
            let _ = self.0.waker.wake();
        }
    }
}

impl Drop for SamplerHandle {
    fn drop(&mut self) {
        self.0.ended.store(true, Release);
        let _ = self.0.waker.wake();
    }
}

impl NetworkTurns {
    /// Takes a turn on the network's thread.
    fn network_turn(
        &mut self,
        now: Instant,
        ready: ReadyEvents,
        ended: bool,
        stop: &StopHandle,
    ) -> Result<LoopStep, AgentError> {
        let mut readable = ready.socket || self.progress == SocketProgress::More;
        if self.mode == NetworkMode::Quiet {
            // This thread takes over only on a stop or an ICMP error, if the sampler has woken it, or if the
            // sampler hangs.
            let overdue = self.last_read + OVERDUE * self.interval();
            if !ready.stop && !ready.socket && !ready.tick && now < overdue {
                return Ok(LoopStep::Wait(WATCHDOG_INTERVAL));
            }
            self.enter_busy()?;

            // Datagrams may have arrived while the socket was not polled.
            readable = true;
        }

        // If a signal caused the stop, the other threads do not know of it yet.
        if ready.stop && self.drain_until.is_none() {
            stop.stop();
            self.drain_until = Some(now + DRAIN);
            if let NetworkTask::Send(uplink) = &mut self.task {
                uplink.stop_holding();
            }
            #[cfg(feature = "logs")]
            if let Some(logs) = &self.network.parts.logs {
                logs.begin_stop();
            }
        }
        if ready.tick {
            self.count_calm_tick();
        }

        let received = if readable { self.receive(now)? } else { SocketProgress::Idle };
        self.network.link.on_timeout(now);
        if let Some(other) = self.network.drive(now, &mut self.task)? {
            // The new task starts now, because no event may come to wake it.
            self.task = other;
            self.network.drive(now, &mut self.task)?;
        }

        self.progress = self.network.transmit(now)?;
        if received == SocketProgress::More {
            self.progress = SocketProgress::More;
        }

        let idle = self.network.publish_status(&self.task);
        if ended && self.drain_until.is_none() {
            // The sampler ended without a stop. Joining its thread yields the error.
            self.network.spool_remaining(now, &mut self.task);
            return Ok(LoopStep::Done);
        }

        // Draining is over at its deadline, or once the sampler has ended and no acknowledgement is due.
        if self.drain_until.is_some_and(|at| at <= now || (idle && ended)) {
            self.network.spool_remaining(now, &mut self.task);
            self.network.link.close_all(now, AGENT_STOPS);
            self.network.socket.transmit(now, &mut self.network.link);
            return Ok(LoopStep::Done);
        }

        if self.calm_wanted <= self.calm && idle && self.may_go_quiet(now) {
            self.calm_wanted = CALM_TICKS;
            return self.enter_quiet();
        }
        Ok(LoopStep::Wait(self.sleep_duration(now)))
    }

    /// Takes a turn on the sampler's thread. Returns false if the network's thread has to take over.
    fn sampler_turn(&mut self, now: Instant) -> bool {
        // A sender that waits must not wait for a later tick as well.
        if self.mode != NetworkMode::Quiet || self.network.parts.delivery.is_awaited() {
            return false;
        }

        // With another broker to fail over to, silence should be noticed soon, so no read is skipped.
        let choice = matches!(&self.task, NetworkTask::Send(uplink) if uplink.has_choice());
        self.skipped = !self.skipped && !choice && self.interval() <= SKIP_INTERVAL_MAX;
        if !self.skipped && !self.read_quietly(now) {
            return false;
        }

        let network = &mut self.network;
        let NetworkTask::Send(uplink) = &mut self.task else { return false };
        uplink.pump(now, &mut network.link, &mut network.parts.ring, &network.parts.table);
        self.progress = network.socket.transmit(now, &mut network.link);

        // The sampler must not wait for a reader of the status. The next tick updates it.
        if let Ok(mut status) = network.parts.status.try_lock() {
            uplink.show(&mut status);
            status.quiet_ticks += 1;
        }
        // If QUIC has not taken everything, the other thread has to wait for acknowledgements. Only that
        // thread makes room in a filling ring.
        uplink.is_keeping_up(now, Duration::MAX)
            && self.progress == SocketProgress::Idle
            && !network.parts.ring.needs_emptying()
    }

    /// Reads what has arrived, without blocking. Returns whether everything was read and all is well.
    fn read_quietly(&mut self, now: Instant) -> bool {
        // Frames of the previous tick should have been acknowledged by now.
        let late = (self.interval() * 3 / 4).max(LATE_MIN);
        // The other thread will meet the same error, and report it.
        let Ok(received) = self.receive(now) else { return false };

        let network = &mut self.network;
        network.link.on_timeout(now);
        let NetworkTask::Send(uplink) = &mut self.task else { return false };
        uplink.listen(now, &mut network.link);
        while let Some(event) = network.link.poll() {
            match event {
                LinkEvent::Readable { .. } | LinkEvent::Writable { .. } => {
                    uplink.handle_event(now, &event, &mut network.link, &mut network.parts.ring);
                }
                _ => {
                    // Handling any other event may block, so it is left to the network's thread.
                    network.deferred_event = Some(event);
                    return false;
                }
            }
        }

        let lost = uplink.has_lost(&mut network.link);
        if lost || !uplink.is_keeping_up(now, late) {
            self.calm_wanted = CALM_TICKS_AFTER_LOSS;
            return false;
        }
        received == SocketProgress::Idle
    }

    fn receive(&mut self, now: Instant) -> Result<SocketProgress, AgentError> {
        let wall_ns = u64::try_from(clock::wall_ns()).unwrap_or(0);
        let wall = Duration::from_nanos(wall_ns);
        self.network.link.set_wall_s(wall.as_secs());

        // The kernel stamps datagrams with wall time. They can only have arrived since the last read.
        let late = ReceiveTime { now, since: self.last_read.min(now), wall };
        self.last_read = now;
        let progress = self.network.socket.receive_late(late, &mut self.network.link);
        #[cfg(not(feature = "small"))]
        self.network.socket.report_closed_ports(now, &mut self.network.link);
        progress.map_err(io_error("receive"))
    }

    /// Counts a tick in `Busy` as calm if all earlier frames are acknowledged and no datagram was lost.
    fn count_calm_tick(&mut self) {
        let (settled, lost) = match &mut self.task {
            NetworkTask::Send(uplink) => {
                (uplink.is_settled(), uplink.has_lost(&mut self.network.link))
            }
            NetworkTask::Enrol { .. } => (false, false),
        };

        if lost {
            self.calm_wanted = CALM_TICKS_AFTER_LOSS;
        }
        self.calm = if settled && !lost { self.calm + 1 } else { 0 };
    }

    /// Returns whether the network's thread is not needed until something goes wrong.
    fn may_go_quiet(&self, now: Instant) -> bool {
        // The broker tolerates late acknowledgements only from a host that ticks often enough.
        let often = self.network.parts.hello.ack_delay_max().is_some();
        let calm = match &self.task {
            NetworkTask::Send(uplink) => uplink.is_keeping_up(now, Duration::ZERO),
            NetworkTask::Enrol { .. } => false,
        };

        // A trial has timers of its own, which only the network's thread handles.
        let proving = self.network.parts.remote_config.is_on_trial();
        often
            && calm
            && !proving
            && !self.network.parts.delivery.is_awaited()
            && self.drain_until.is_none()
            && self.progress == SocketProgress::Idle
    }

    fn enter_quiet(&mut self) -> Result<LoopStep, AgentError> {
        watch_errors_only(&self.network.registry, self.network.socket.source(), SOCKET)
            .map_err(io_error("deregister from the poller"))?;
        (self.mode, self.skipped) = (NetworkMode::Quiet, false);

        if !self.has_trimmed_memory {
            // Keys, the handshake and the first discovery of files leave more freed memory than anything
            // later.
            self.has_trimmed_memory = true;
            hugepage_config::resident::give_back();
        }
        Ok(LoopStep::Wait(WATCHDOG_INTERVAL))
    }

    fn enter_busy(&mut self) -> Result<(), AgentError> {
        self.network
            .registry
            .reregister(self.network.socket.source(), SOCKET, Interest::READABLE)
            .map_err(io_error("register with the poller"))?;
        self.mode = NetworkMode::Busy;
        self.calm = 0;
        self.network.blocked = false;
        Ok(())
    }

    /// Returns how long the network's thread may sleep. Ticks wake it anyway, so only time-outs count.
    fn sleep_duration(&self, now: Instant) -> Duration {
        if self.progress == SocketProgress::More {
            return Duration::ZERO;
        }
        let next = [self.network.timeout(&self.task), self.drain_until].into_iter().flatten().min();
        next.map_or(WATCHDOG_INTERVAL, |at| at.saturating_duration_since(now))
            .min(WATCHDOG_INTERVAL)
    }

    fn interval(&self) -> Duration {
        Duration::from_millis(self.network.parts.hello.interval_ms)
    }
}

const STOP: mio::Token = mio::Token(1);
const TICK: mio::Token = mio::Token(2);
/// The calm ticks needed after connecting, or after trouble, before the network's thread sleeps.
const CALM_TICKS: u32 = 3;
/// `Quiet` notices losses late, so a lossy path should stay `Busy`.
const CALM_TICKS_AFTER_LOSS: u32 = 30;
/// A sampler that has taken no turn for this many intervals is assumed to hang in a read.
const OVERDUE: u32 = 4;
/// How often the sleeping network thread checks for that. It is shorter than `IDLE_TIMEOUT`, so the
/// connection survives.
const WATCHDOG_INTERVAL: Duration = Duration::from_secs(10);
/// Up to this interval only every second tick reads the socket. That halves the decryption, and a loss is
/// still noticed within two seconds.
const SKIP_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// A broker's disk is given this long, however often the host ticks.
const LATE_MIN: Duration = Duration::from_millis(500);
/// How long a stopping agent waits for acknowledgements.
const DRAIN: Duration = Duration::from_secs(2);
const _: () = assert!(WATCHDOG_INTERVAL.as_secs() < strobe_wire::link::IDLE_TIMEOUT.as_secs());
