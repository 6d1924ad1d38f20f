//! The flight recorder's loop, which samples up to a hundred times a second.
//!
//! ```text
//! sleep until the next is due -> every LOOK_NS: stop, SIGUSR2, the kernel's watches of pressure -> sample
//! ```
//!
//! It sleeps in one `clock_nanosleep` and checks its descriptors only ten times a second. Waiting in epoll
//! with a timer would add two system calls to every sample. [`RecorderThrottle`] sets the pace.

use super::error::{AgentError, io_error};
use super::stop::StopHandle;
use crate::clock;
use crate::clock::thread_cpu_ns;
use crate::recorder::pressure::PressureWatches;
use crate::recorder::throttle::RecorderThrottle;
use crate::recorder::{BurstReason, BurstTrigger, FlightRecorder};
use crate::sampler::TickTime;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::eventfd::EventFd;
use nix::sys::signalfd::SignalFd;
use nix::sys::time::TimeSpec;
use nix::time::{ClockId, ClockNanosleepFlags, clock_nanosleep};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

/// The events found by one check of the descriptors.
#[derive(Default)]
struct RecorderEvents {
    stop: bool,
    signal: bool,
    /// Resources under pressure, and watches that are broken.
    pressed: [bool; 3],
    broken: [bool; 3],
}

/// Samples until the agent stops or `end` becomes readable.
pub(super) fn record(
    mut recorder: FlightRecorder,
    trigger: &BurstTrigger,
    mut watches: PressureWatches,
    every: Duration,
    stop: &StopHandle,
    end: &EventFd,
) -> Result<(), AgentError> {
    let mut throttle = RecorderThrottle::new(every);
    watches.files().for_each(|(resource, _)| recorder.set_watched(resource, true));
    let poll = RecorderPoll::new(&watches, stop, end)?;

    let (mut due_ns, mut polled_ns) = (clock::boottime_ns(), 0);
    loop {
        sleep_until(due_ns)?;
        let now = TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() };

        if polled_ns + LOOK_NS <= now.boottime_ns {
            polled_ns = now.boottime_ns;
            let seen = poll.events(stop)?;
            if seen.stop {
                return Ok(());
            }
            if seen.signal {
                trigger.fire(BurstReason::Signal);
            }
            for resource in 0..seen.pressed.len() {
                if seen.broken[resource] {
                    // A broken watch would be ready for ever. The recorder falls back on the totals.
                    watches.close(resource);
                    recorder.set_watched(resource, false);
                } else if seen.pressed[resource] {
                    recorder.on_pressure(resource);
                }
            }
        }

        recorder.sample(now);
        let step_ns = throttle.step_ns(now.boottime_ns, recorder.is_quiet());
        // Samples that were missed, as during a suspend, are not made up for.
        due_ns = due_ns.max(now.boottime_ns.saturating_sub(step_ns)).saturating_add(step_ns);
        if throttle.is_due(now.boottime_ns) && throttle.judge(now.boottime_ns, thread_cpu_ns()) {
            log::info!("recorder: {}", throttle.words());
        }
    }
}

fn sleep_until(due_ns: u64) -> Result<(), AgentError> {
    let due = TimeSpec::from(Duration::from_nanos(due_ns));
    loop {
        match clock_nanosleep(ClockId::CLOCK_BOOTTIME, ClockNanosleepFlags::TIMER_ABSTIME, &due) {
            Err(Errno::EINTR) => {}
            slept => return slept.map(drop).map_err(io_error("sleep until the next sample")),
        }
    }
}

/// An epoll over the stop events, SIGUSR2 and the pressure watches.
struct RecorderPoll(Epoll);

impl RecorderPoll {
    fn new(
        watches: &PressureWatches,
        stop: &StopHandle,
        end: &EventFd,
    ) -> Result<Self, AgentError> {
        let make = || -> nix::Result<Self> {
            let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
            let add = |fd: BorrowedFd<'_>, flags, what| epoll.add(fd, EpollEvent::new(flags, what));
            add(stop.0.event.as_fd(), EpollFlags::EPOLLIN, STOP)?;
            add(end.as_fd(), EpollFlags::EPOLLIN, STOP)?;
            if let Some(burst) = &stop.0.burst {
                add(burst.as_fd(), EpollFlags::EPOLLIN, SIGNAL)?;
            }
            for (resource, file) in watches.files() {
                add(file.as_fd(), EpollFlags::EPOLLPRI, PRESSED + resource as u64)?;
            }
            Ok(Self(epoll))
        };
        make().map_err(io_error("create the recorder's epoll instance"))
    }

    /// Returns the pending events without waiting.
    fn events(&self, stop: &StopHandle) -> Result<RecorderEvents, AgentError> {
        let mut events = [EpollEvent::empty(); 8];
        let count = match self.0.wait(&mut events, EpollTimeout::ZERO) {
            Ok(count) => count,
            Err(Errno::EINTR) => 0,
            Err(error) => return Err(io_error("poll the recorder's file descriptors")(error)),
        };

        let mut seen = RecorderEvents::default();
        for event in events.get(..count).unwrap_or_default() {
            match event.data() {
                STOP => seen.stop = true,
                SIGNAL => {
                    // Reading consumes the signal, so that it triggers only one burst.
                    let signals = stop.0.burst.as_ref().map(SignalFd::read_signal);
                    seen.signal |= matches!(signals, Some(Ok(Some(_))));
                }
                resource => {
                    let at = usize::try_from(resource - PRESSED).unwrap_or(usize::MAX);
                    if let (Some(pressed), Some(broken)) =
                        (seen.pressed.get_mut(at), seen.broken.get_mut(at))
                    {
                        *pressed = event.events().contains(EpollFlags::EPOLLPRI);
                        *broken = event.events().contains(EpollFlags::EPOLLERR);
                    }
                }
            }
        }
        Ok(seen)
    }
}

const STOP: u64 = 0;
const SIGNAL: u64 = 1;
/// The token of the first resource's watch. The others follow.
const PRESSED: u64 = 2;
const LOOK_NS: u64 = 100_000_000;
