//! What is known of all devices, and which of them are being read. It does no I/O.
//!
//! ```text
//! set_devices ─▶ names ─▶ begin(name) ─▶ a thread runs the job ─▶ finish(outcome) ─▶ write
//! ```
//!
//! A device has one job at a time, so one that hangs costs one thread and delays no other.

use crate::bmc::{BmcJob, BmcOutcome, WatchedBmc};
use crate::drives::{DriveJob, DriveOutcome, WatchedDrive, is_failed_line};
use crate::report::SampleWriter;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

/// The drives and the BMC of this host.
#[derive(Debug, Default)]
pub(crate) struct HardwareMonitor {
    drives: BTreeMap<String, WatchedDrive>,
    bmc: Option<WatchedBmc>,
    /// The verdicts in the previous run's report, until the first list of drives has taken them over.
    previous_verdicts: Vec<String>,
}

/// Names a device.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum DeviceId {
    Drive(String),
    Bmc,
}

/// One reading of a device, which may block for any time.
#[derive(Debug)]
pub(crate) enum ReadJob {
    Drive(DriveJob),
    Bmc(BmcJob),
}

/// The result of a [`ReadJob`].
#[derive(Debug)]
pub(crate) enum JobOutcome {
    Drive { name: String, outcome: DriveOutcome },
    Bmc(BmcOutcome),
}

/// Which series an exporter on this host reports already.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeftToExporters {
    pub(crate) drives: bool,
    pub(crate) bmc: bool,
}

impl HardwareMonitor {
    pub(crate) fn new(previous_verdicts: Vec<String>) -> Self {
        Self { previous_verdicts, ..Self::default() }
    }

    /// Adds and removes devices. Returns all of them.
    pub(crate) fn set_devices(
        &mut self,
        names: Vec<String>,
        bmc: Option<PathBuf>,
    ) -> Vec<DeviceId> {
        // A drive that vanishes in a reading stays until that ends, or its successor would get the outcome.
        self.drives.retain(|name, drive| names.contains(name) || drive.is_being_read());
        let verdicts = std::mem::take(&mut self.previous_verdicts);
        for name in names {
            let had_failed = verdicts.iter().any(|line| is_failed_line(line, &name));
            self.drives.entry(name).or_insert_with(|| WatchedDrive::new(had_failed));
        }

        // A BMC is never removed: if its device vanishes, it has stopped answering.
        self.bmc = self.bmc.take().or_else(|| bmc.map(WatchedBmc::new));
        let drives = self.drives.keys().cloned().map(DeviceId::Drive);
        self.bmc.iter().map(|_| DeviceId::Bmc).chain(drives).collect()
    }

    /// Returns the device's next job, unless its last one is still running.
    pub(crate) fn begin(&mut self, device: &DeviceId, now: Instant) -> Option<ReadJob> {
        match device {
            DeviceId::Drive(name) => {
                self.drives.get_mut(name)?.begin(name, now).map(ReadJob::Drive)
            }
            DeviceId::Bmc => self.bmc.as_mut()?.begin(now).map(ReadJob::Bmc),
        }
    }

    /// Takes a job's result. Returns a line for the log if the device's state has changed.
    pub(crate) fn finish(&mut self, outcome: JobOutcome, now: Instant) -> Option<String> {
        match outcome {
            JobOutcome::Drive { name, outcome } => {
                let news = self.drives.get_mut(&name)?.finish(outcome, now)?;
                Some(format!("{name}: {news}"))
            }
            JobOutcome::Bmc(outcome) => {
                Some(format!("BMC: {}", self.bmc.as_mut()?.finish(outcome)?))
            }
        }
    }

    pub(crate) fn is_being_read(&self, device: &DeviceId) -> bool {
        match device {
            DeviceId::Drive(name) => self.drives.get(name).is_some_and(WatchedDrive::is_being_read),
            DeviceId::Bmc => self.bmc.as_ref().is_some_and(WatchedBmc::is_being_read),
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        !self.is_being_read(&DeviceId::Bmc)
            && !self.drives.values().any(WatchedDrive::is_being_read)
    }

    pub(crate) fn write(&self, left: LeftToExporters, now: Instant, out: &mut SampleWriter<'_>) {
        // The BMC comes first, so that a host with too many series loses attributes of its last drives.
        match &self.bmc {
            Some(_) if left.bmc => out.sample(EXPORTER, &[("exporter", "ipmi")], 1),
            Some(bmc) => bmc.write(now, out),
            None => {}
        }

        for (name, drive) in &self.drives {
            drive.write_state(name, left.drives, now, out);
        }
        let count = self.drives.values().filter(|drive| drive.has_health()).count();
        if left.drives {
            out.sample(EXPORTER, &[("exporter", "smartctl")], 1);
            return;
        }

        if count > 0 {
            out.sample("smartctl_devices", &[], count);
        }
        self.drives.iter().for_each(|(name, drive)| drive.write_health(name, now, out));
        self.drives.iter().for_each(|(name, drive)| drive.write_attributes(name, out));
    }
}

impl ReadJob {
    pub(crate) fn run(self) -> JobOutcome {
        match self {
            Self::Drive(job) => JobOutcome::Drive { outcome: job.run(), name: job.name },
            Self::Bmc(job) => JobOutcome::Bmc(job.run()),
        }
    }
}

const EXPORTER: &str = "strobe_hardware_exporter";
