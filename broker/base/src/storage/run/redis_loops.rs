//! The two threads that write to Redis.

use crate::system::clock::{monotonic, wall_ms};
use crate::system::error::BrokerError;
use crate::system::threads::{BrokerThreads, StopFlag};
use std::time::Duration;
use strobe_store::redis::{AckLog, RedisMirror};

/// What the threads own, before they are started.
pub struct RedisLoops {
    pub(crate) mirror: RedisMirror,
    pub(crate) ack_log: AckLog,
}

impl RedisLoops {
    /// Starts the threads that write to Redis.
    pub fn start(self, threads: &BrokerThreads) -> Result<(), BrokerError> {
        let stopping = threads.stop_flag();
        threads.spawn("strobe-redis", move || run_mirror(self.mirror, &stopping))?;

        // Acknowledgements wait for the log, so it must not queue behind the mirror's segments.
        let stopping = threads.stop_flag();
        threads.spawn("strobe-log", move || run_ack_log(self.ack_log, &stopping))
    }
}

/// Copies the store to Redis, pass after pass.
fn run_mirror(mut mirror: RedisMirror, stopping: &StopFlag) {
    while !stopping.is_set() {
        let next_pass_at = monotonic() + mirror.pass(wall_ms());

        // The wait is cut into pieces, so that a stopping broker does not sit out a back-off.
        while !stopping.is_set() {
            let left = next_pass_at.saturating_duration_since(monotonic());
            if left.is_zero() {
                break;
            }
            std::thread::park_timeout(left.min(CHECK_STOP_EVERY));
        }
    }
}

/// Copies the write-ahead log to Redis.
fn run_ack_log(mut log: AckLog, stopping: &StopFlag) {
    while !stopping.is_set() {
        let wait = log.pass(wall_ms());
        // A commit unparks this thread, so new records do not wait that long.
        std::thread::park_timeout(wait.min(CHECK_STOP_EVERY));
    }
}

const CHECK_STOP_EVERY: Duration = Duration::from_millis(200);
