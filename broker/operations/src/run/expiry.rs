//! The thread that keeps the [`ExpiryGuard`] up to date, and logs what it decides.

use crate::expiry_guard::ExpiryGuard;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;
use strobe_wire::back_off::BackOff;

pub(super) fn start(parts: &BrokerParts, guard: Arc<ExpiryGuard>) -> Result<(), BrokerError> {
    let stopping = parts.threads.stop_flag();

    // Where commits are rare, to spare a flash card, this is too.
    let save_interval_ms = SAVE_INTERVAL_MS.max(COMMITS_PER_SAVE * parts.config.commit_ms);
    parts.threads.spawn("strobe-expiry", move || {
        let mut logged = None;
        let mut saved_ms = 0;
        // Queries show expired lines until the retention is known, so the first turns follow each other closely.
        let mut back_off = BackOff::even(FIRST_PAUSE, PAUSE_MAX);
        loop {
            let is_last_turn = stopping.is_set();
            let trusted_ms = guard.update();
            if trusted_ms.abs_diff(saved_ms) >= save_interval_ms {
                saved_ms = trusted_ms;
                if let Err(why) = guard.save() {
                    log::warn!("cannot save the time, so the next start may delay expiry: {why}");
                }
            }
            if is_last_turn {
                return;
            }

            let delay = guard.delay();
            match &delay {
                _ if delay == logged => {}
                Some(delay) => log::warn!("this broker delays expiry: {}", delay.why),
                None => log::info!("data expires on time again"),
            }
            logged = delay;

            std::thread::park_timeout(back_off.failed_evenly());
        }
    })
}

const FIRST_PAUSE: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(500);
const SAVE_INTERVAL_MS: u64 = 60_000;
/// With the longest commit interval, it is still saved within the least `broker.clock_jump_max`.
const COMMITS_PER_SAVE: u64 = 8;
