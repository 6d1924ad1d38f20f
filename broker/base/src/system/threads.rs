//! Starting, waking and joining threads.

use super::clock::{monotonic, sleep_until};
use super::error::BrokerError;
use mio::Waker;
use std::os::unix::net::UnixListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;
pub use strobe_wire::sync::lock;

/// The threads that a stopping broker waits for.
#[derive(Debug, Default)]
pub struct BrokerThreads {
    stopping: StopFlag,
    pub handles: Mutex<ThreadHandles>,
}

/// What has to be joined, closed or released to stop a broker.
#[derive(Debug, Default)]
pub struct ThreadHandles {
    pub network: Option<JoinHandle<()>>,
    pub others: Vec<JoinHandle<()>>,
    pub control_socket: Option<UnixListener>,
}

/// Tells loops that the broker is stopping; clones share it.
///
/// It is set with `Release` and read with `Acquire`, and carries nothing but itself.
#[derive(Clone, Debug, Default)]
pub struct StopFlag(Arc<AtomicBool>);

/// Wakes one loop. Unlike an unpark, it is not used up while that loop waits on a channel.
#[derive(Debug, Default)]
pub struct WakeSignal {
    is_raised: Mutex<bool>,
    raised: Condvar,
}

impl BrokerThreads {
    /// Starts a thread that is unparked and joined when the broker stops.
    pub fn spawn(
        &self,
        name: &'static str,
        run: impl FnOnce() + Send + 'static,
    ) -> Result<(), BrokerError> {
        let thread = spawn(name, run)?;
        lock(&self.handles).others.push(thread);
        Ok(())
    }

    /// Starts such a thread, which calls `turn` and then waits as long as that says.
    pub fn repeat(
        &self,
        name: &'static str,
        mut turn: impl FnMut() -> Duration + Send + 'static,
    ) -> Result<(), BrokerError> {
        let stopping = self.stop_flag();
        self.spawn(name, move || {
            while !stopping.is_set() {
                let wait = turn();
                // Waiting for an answer within the turn may have used up the unpark that says stop.
                if !stopping.is_set() {
                    std::thread::park_timeout(wait);
                }
            }
        })
    }

    /// Returns the flag that is set when the broker stops.
    pub fn stop_flag(&self) -> StopFlag {
        self.stopping.clone()
    }
}

impl StopFlag {
    /// Tells the threads to stop.
    pub fn set(&self) {
        self.0.store(true, Ordering::Release);
    }

    /// Returns whether the threads should stop.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// Waits for so long, or until soon after the flag is set.
    pub fn sleep(&self, time: Duration) {
        let end = monotonic() + time;
        while !self.is_set() && monotonic() < end {
            sleep_until(end.min(monotonic() + Duration::from_millis(100)));
        }
    }

    /// Returns the flag as other crates take it.
    pub fn into_atomic(self) -> Arc<AtomicBool> {
        self.0
    }
}

impl WakeSignal {
    /// Ends the present or the next wait.
    pub fn raise(&self) {
        *lock(&self.is_raised) = true;
        self.raised.notify_one();
    }

    /// Returns once the signal has been raised since the last call, or after `timeout`.
    pub fn wait(&self, timeout: Duration) {
        let waited = self.raised.wait_timeout_while(lock(&self.is_raised), timeout, |is| !*is);
        *waited.unwrap_or_else(PoisonError::into_inner).0 = false;
    }
}

/// Starts a named thread. Nobody waits for it unless the caller does.
pub fn spawn(
    name: &'static str,
    run: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, BrokerError> {
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(run)
        .map_err(|source| BrokerError::Io { doing: "start a thread", source })
}

/// Waits for a thread to end, and logs it if it has panicked.
pub fn join(thread: Option<JoinHandle<()>>) {
    if thread.is_some_and(|thread| thread.join().is_err()) {
        log::error!("a broker thread panicked");
    }
}

/// Ends the network loop's wait, so that it looks at its queues.
pub fn wake(waker: &Waker) {
    if let Err(error) = waker.wake() {
        log::error!("cannot wake the network loop: {error}");
    }
}
