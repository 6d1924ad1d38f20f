//! The loop: wait for an agent or the next tick, check the budget, read the maps, answer.

use crate::budget::{BudgetAction, CostReading, CpuBudget};
use crate::error::{KernelError, failed_to};
use crate::options::RunOptions;
use crate::probes::Probes;
use crate::report::{ProcessStatus, Reporter};
use crate::socket::ReportSocket;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::SignalFd;
use nix::time::{ClockId, clock_gettime};
use std::fmt::Display;
use std::io::{self, Write, stderr};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

/// Runs until SIGTERM or SIGINT.
pub(crate) fn run(options: &RunOptions) -> Result<(), KernelError> {
    let stops = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]);
    let signals = stops
        .thread_block()
        .and_then(|()| SignalFd::new(&stops))
        .map_err(failed_to("handle signals"))?;
    let cpus = aya::util::online_cpus().map_err(|(_, why)| failed_to("count the CPUs")(why))?.len();

    let mut probes = Probes::load()?;
    crate::system::release_free_memory();
    let path = options.socket.display();
    let socket =
        ReportSocket::bind(&options.socket).map_err(failed_to(&format!("listen on {path}")))?;
    probes.attach()?;
    log(&format!("attached; listening on {path}"));
    if !probes.has_exact_throttling {
        log(&INEXACT_THROTTLING);
    }

    let percent_per_core = 100.0 / cpus as f64;
    let mut budget =
        CpuBudget::new(options.cpu_percent_max / percent_per_core, read_cost(&probes)?);
    let mut reporter = Reporter::new(uptime());
    let mut read_at = Duration::ZERO;
    let mut detaches = 0;
    while wait(&socket, &signals)? {
        match budget.check(read_cost(&probes)?) {
            Some(BudgetAction::Detach { cores, pause }) => {
                probes.detach()?;
                detaches += 1;
                log(&format!(
                    "detached for {} s: measuring took {:.3} % of all CPUs, over the budget of {} % (--cpu-max)",
                    pause.as_secs(),
                    cores * percent_per_core,
                    options.cpu_percent_max
                ));
            }
            Some(BudgetAction::Attach) => {
                probes.attach()?;
                log(&"attached again");
            }
            None => {}
        }

        // The maps are read when an agent asks, so that the values belong to the time of its sample.
        let client = socket.listener.accept().ok();
        let now = uptime();
        let age_max = if client.is_some() { SHARED_REPORT_AGE_MAX } else { UNREAD_MAPS_AGE_MAX };
        let reading = if now > read_at + age_max {
            read_at = now;
            reporter.read(&probes, ProcessStatus { cpus, cpu_time: cpu_time(), detaches }, now)
        } else {
            reporter.collect_paths(&probes, now)
        };
        reading.map_err(failed_to("read the maps"))?;

        if let Some((client, _)) = client {
            // An agent notices that the last line is missing, and reports that.
            let _ = send(&client, &reporter.text);
        }
    }
    Ok(())
}

/// Writes a line to the log. There is nowhere to report that this has failed.
pub(crate) fn log(message: &dyn Display) {
    let _ = stderr().write_all(format!("strobe-kernel: {message}\n").as_bytes());
}

/// Returns whether to go on.
fn wait(socket: &ReportSocket, signals: &SignalFd) -> Result<bool, KernelError> {
    let mut polled =
        [signals.as_fd(), socket.listener.as_fd()].map(|file| PollFd::new(file, PollFlags::POLLIN));
    match poll(&mut polled, TICK_MS) {
        Ok(_) | Err(nix::Error::EINTR) => Ok(polled[0].any() != Some(true)),
        Err(why) => Err(failed_to("wait for an agent")(why)),
    }
}

/// The time is limited as a whole, so that a slow reader cannot keep the budget from being checked.
fn send(mut client: &UnixStream, text: &str) -> io::Result<()> {
    let deadline = uptime() + SEND_TIME_MAX;
    text.as_bytes().chunks(SEND_CHUNK_BYTES).try_for_each(|chunk| {
        // A timeout of zero is an error.
        client.set_write_timeout(Some(deadline.saturating_sub(uptime())))?;
        client.write_all(chunk)
    })
}

fn read_cost(probes: &Probes) -> Result<CostReading, KernelError> {
    let totals = probes.totals().map_err(failed_to("read the maps"))?;
    Ok(CostReading { at: uptime(), cost: cpu_time() + Duration::from_nanos(totals.cost_ns) })
}

fn uptime() -> Duration {
    clock_gettime(ClockId::CLOCK_MONOTONIC).expect("Linux has this clock").into()
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("Linux has this clock").into()
}

const INEXACT_THROTTLING: &str = "warning: this kernel does not time throttling exactly (Linux 6.6 does); \
    while a CPU runs below its top frequency, some of it is charged to neighbours";
const TICK_MS: u16 = 1000;
const SHARED_REPORT_AGE_MAX: Duration = Duration::from_millis(100);
/// Without an agent, the maps are still kept from filling up.
const UNREAD_MAPS_AGE_MAX: Duration = Duration::from_secs(10);
const SEND_TIME_MAX: Duration = Duration::from_secs(2);
const SEND_CHUNK_BYTES: usize = 32 << 10;
