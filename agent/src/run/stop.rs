//! How a stop, by a call or by a signal, reaches every thread of an agent.

use super::error::{AgentError, io_error};
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{self, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
#[cfg(feature = "inputs")]
use std::io;
#[cfg(feature = "inputs")]
use std::os::fd::{AsFd, AsRawFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Stops one agent. Clone it for use on another thread.
#[derive(Clone, Debug)]
pub struct StopHandle(pub(super) Arc<StopSignals>);

#[derive(Debug)]
pub(super) struct StopSignals {
    /// The tick timer. The sampler waits for nothing else, so a stop fires it.
    pub(super) timer: TimerFd,
    stopped: AtomicBool,
    /// Becomes readable on a stop and stays so, because nobody reads it.
    pub(super) event: EventFd,
    /// Readable after SIGTERM or SIGINT, which the network loop turns into a stop.
    pub(super) signals: Option<SignalFd>,
    /// Readable after SIGUSR2, which asks for a burst.
    pub(super) burst: Option<SignalFd>,
}

impl StopHandle {
    /// Creates a handle that only [`Self::stop`] triggers.
    ///
    /// # Errors
    /// No descriptor is left.
    pub fn new() -> Result<Self, AgentError> {
        Self::with(None, None)
    }

    /// Creates a handle that SIGTERM and SIGINT trigger too, and that passes SIGUSR2 to the recorder. The
    /// three signals are blocked in this thread and in all that it starts afterwards.
    ///
    /// # Errors
    /// No descriptor is left.
    pub fn on_signals() -> Result<Self, AgentError> {
        let mut signals = SigSet::empty();
        signals.add(Signal::SIGTERM);
        signals.add(Signal::SIGINT);
        let burst = SigSet::from(Signal::SIGUSR2);

        // A signalfd receives only signals that are blocked.
        for set in [&signals, &burst] {
            set.thread_block().map_err(io_error("block signals"))?;
        }
        let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
        let open = |set| SignalFd::with_flags(set, flags).map_err(io_error("create a signalfd"));
        Self::with(Some(open(&signals)?), Some(open(&burst)?))
    }

    fn with(signals: Option<SignalFd>, burst: Option<SignalFd>) -> Result<Self, AgentError> {
        let flags = EfdFlags::EFD_NONBLOCK | EfdFlags::EFD_CLOEXEC;
        let event =
            EventFd::from_value_and_flags(0, flags).map_err(io_error("create an eventfd"))?;

        // Unlike the event, the timer blocks: reading it is how the sampler sleeps.
        let timer = TimerFd::new(timerfd::ClockId::CLOCK_BOOTTIME, TimerFlags::TFD_CLOEXEC)
            .map_err(io_error("create a timer"))?;
        let stopped = AtomicBool::new(false);
        Ok(Self(Arc::new(StopSignals { timer, stopped, event, signals, burst })))
    }

    /// Registers the stop signals with a poll, if this handle listens for signals.
    #[cfg(feature = "inputs")]
    pub(crate) fn watch(&self, registry: &mio::Registry, token: mio::Token) -> io::Result<()> {
        let Some(signals) = &self.0.signals else { return Ok(()) };
        let signals = signals.as_fd().as_raw_fd();
        registry.register(&mut mio::unix::SourceFd(&signals), token, mio::Interest::READABLE)
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.0.stopped.load(Ordering::SeqCst)
    }

    /// Stops the agent. It may be called any number of times, from any thread.
    pub(crate) fn stop(&self) {
        // The flag comes first, so that a sampler that sets its timer after this does not wait for it.
        self.0.stopped.store(true, Ordering::SeqCst);
        let at_once = Expiration::OneShot(TimeSpec::from(Duration::from_nanos(1)));
        // This cannot fail, because both the descriptor and the time are valid.
        let _ = self.0.timer.set(at_once, TimerSetTimeFlags::empty());
        // A write fails only if the counter is full, and then the event is readable anyway.
        let _ = self.0.event.write(1);
    }
}
