//! A wall clock that keeps being set forward must not make every scrape overdue, so that none takes place.

use super::support::{ScrapeSite, job, mock, respond};
use crate::model::clock::SteppedClock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;
use strobe_tests::{Process, pause, reserve_address, wait};

#[test]
#[expect(clippy::disallowed_methods, reason = "it counts scrapes against the real clock")]
fn scrapes_keep_their_pace_while_the_clock_is_set_again_and_again() {
    static SCRAPES: AtomicU32 = AtomicU32::new(0);
    let site = ScrapeSite::new("clock-steps");
    let target = mock(|_, stream| {
        SCRAPES.fetch_add(1, Ordering::Relaxed);
        respond(stream, "200 OK", "m 1\n")
    });
    site.write_jobs(&[job("steady", &target, "")]);

    let mut clock = SteppedClock::new(site.folder.path());
    let mut command = clock.strobe();
    command.args(["up", "--no-agent", "--prometheus-config", &site.file]);
    command.args(["--listen", &reserve_address(), "--broker-listen", &reserve_address()]);
    command.arg("--dir").arg(site.folder.path().join("state"));
    let _strobe = Process::start_logged(&mut command, &site.folder.path().join("strobe.log"));
    wait("the first scrape", || SCRAPES.load(Ordering::Relaxed) > 0);

    for step_ms in [10_000, -10_000] {
        let started = Instant::now();
        SCRAPES.store(0, Ordering::Relaxed);
        wait("four scrapes", || {
            clock.advance(step_ms);
            pause(50);
            SCRAPES.load(Ordering::Relaxed) >= 4
        });

        // They are half an interval apart at least.
        assert!(started.elapsed().as_millis() > 1000, "{step_ms}: {:?}", started.elapsed());
    }
}
