//! The loop. Once a minute: list the devices, read each on a thread of its own, write the report.

use crate::error::{HardwareError, failed_to};
use crate::exporters::RunningExporters;
use crate::monitor::{HardwareMonitor, JobOutcome, LeftToExporters};
use crate::options::{ReportMode, RunOptions};
use crate::report::{ReportFile, SampleWriter};
use crate::{bmc, drives, log};
use nix::sys::signal::{SigSet, Signal};
use std::io::{BufWriter, stdout};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

/// The monitor with the threads that work for it.
struct ReadLoop<'a> {
    options: &'a RunOptions,
    monitor: HardwareMonitor,
    exporters: RunningExporters,
    /// Holds at most one message for each device, and one for the signal.
    sender: Sender<LoopEvent>,
    events: Receiver<LoopEvent>,
    is_stopping: bool,
}

enum LoopEvent {
    Finished(JobOutcome),
    Stop,
}

/// Runs until SIGTERM or SIGINT.
pub(crate) fn run(options: &RunOptions) -> Result<(), HardwareError> {
    let path = options.report.display();
    let writing = format!("write {path}");
    let report = ReportFile::new(&options.report).map_err(failed_to(&writing))?;
    let verdicts = report.previous_lines(drives::VERDICT).unwrap_or_else(|why| {
        log(&format!("cannot read the previous report: {why}"));
        Vec::new()
    });
    let mut readings = ReadLoop::new(options, HardwareMonitor::new(verdicts));
    readings.stop_on_signal()?;
    log(&format!("writing {path} every {} s", INTERVAL.as_secs()));

    while !readings.is_stopping {
        let began = now();
        readings.start_round()?;

        // The report waits only briefly for slow devices. It is written again when they have answered or count
        // as hanging.
        for timeout in [PROMPT, drives::HANGING_AFTER] {
            readings.wait(now() + timeout, HardwareMonitor::is_idle);
            if readings.is_stopping {
                break;
            }
            report.replace(|out| readings.write(out)).map_err(failed_to(&writing))?;
            if readings.monitor.is_idle() {
                break;
            }
        }
        readings.wait(began + INTERVAL, |_| false);
    }
    report.withdraw().map_err(failed_to(&format!("remove {path}")))
}

/// Reads every device once, and prints the report.
pub(crate) fn print_once(options: &RunOptions) -> Result<(), HardwareError> {
    let mut readings = ReadLoop::new(options, HardwareMonitor::default());
    readings.start_round()?;
    readings.wait(now() + bmc::HANGING_AFTER, HardwareMonitor::is_idle);

    let mut text = BufWriter::new(stdout());
    let mut out = SampleWriter::new(&mut text);
    readings.write(&mut out);
    out.finish().map_err(failed_to("print"))
}

impl<'a> ReadLoop<'a> {
    fn new(options: &'a RunOptions, monitor: HardwareMonitor) -> Self {
        let (sender, events) = channel();
        let exporters = RunningExporters::default();
        Self { options, monitor, exporters, sender, events, is_stopping: false }
    }

    /// Must precede every other thread, which inherits the mask of signals.
    fn stop_on_signal(&self) -> Result<(), HardwareError> {
        let stops = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]);
        stops.thread_block().map_err(failed_to("handle signals"))?;
        self.spawn(move || {
            stops.wait().expect("these signals are valid");
            LoopEvent::Stop
        })
    }

    /// Starts a reading of each device that is not still in one.
    fn start_round(&mut self) -> Result<(), HardwareError> {
        let names = match self.options.drives {
            ReportMode::Off => Vec::new(),
            _ => drives::list(Path::new("/sys")).map_err(failed_to("list the drives in /sys"))?,
        };
        let bmc = bmc::find_device().filter(|_| self.options.bmc != ReportMode::Off);
        if [self.options.drives, self.options.bmc].contains(&ReportMode::Auto) {
            self.exporters.update(Path::new("/proc"));
        }

        for device in self.monitor.set_devices(names, bmc) {
            let Some(job) = self.monitor.begin(&device, now()) else { continue };
            self.spawn(move || LoopEvent::Finished(job.run()))?;

            // Taking turns keeps few threads alive at once, and spreads the commands.
            self.wait(now() + TURN, |monitor| !monitor.is_being_read(&device));
        }
        Ok(())
    }

    fn spawn(
        &self,
        work: impl FnOnce() -> LoopEvent + Send + 'static,
    ) -> Result<(), HardwareError> {
        let sender = self.sender.clone();
        // Sending fails only while the program exits.
        let send = move || drop(sender.send(work()));
        let thread = thread::Builder::new().stack_size(STACK_BYTES).spawn(send);
        thread.map(drop).map_err(failed_to("start a thread"))
    }

    /// Takes the results of jobs until `is_done`, the deadline or a signal.
    fn wait(&mut self, deadline: Instant, is_done: impl Fn(&HardwareMonitor) -> bool) {
        while !self.is_stopping && !is_done(&self.monitor) {
            match self.events.recv_timeout(deadline.saturating_duration_since(now())) {
                Ok(LoopEvent::Finished(outcome)) => {
                    if let Some(news) = self.monitor.finish(outcome, now()) {
                        log(&news);
                    }
                }
                Ok(LoopEvent::Stop) => self.is_stopping = true,
                // This holds a sender, so the error is the timeout.
                Err(_) => return,
            }
        }
    }

    fn write(&self, out: &mut SampleWriter<'_>) {
        let left = LeftToExporters {
            drives: self.options.drives == ReportMode::Auto && self.exporters.has_smartctl(),
            bmc: self.options.bmc == ReportMode::Auto && self.exporters.has_ipmi(),
        };
        self.monitor.write(left, now(), out);
    }
}

#[expect(clippy::disallowed_methods, reason = "the one place where the clock is read")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// The agent's `hardware` collector takes a report of three intervals' age to be stale.
const INTERVAL: Duration = Duration::from_secs(60);
/// How long one device may keep the next one waiting.
const TURN: Duration = Duration::from_millis(50);
const PROMPT: Duration = Duration::from_secs(5);
const STACK_BYTES: usize = 128 << 10;
