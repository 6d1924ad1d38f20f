//! The sensors of the baseboard management controller, under ipmi_exporter's names (IPMI 2.0, chapters 33 to 43).
//!
//! ```text
//! sensors: the requests ─▶ records: what each sensor is ─▶ states: what its bits mean ─▶ metrics
//! ```
//!
//! A BMC that stops answering keeps the last states of its sensors, so that their alerts do not resolve.

pub(crate) mod metrics;
mod records;
pub(crate) mod sensors;
mod states;

use crate::error::DeviceError;
use crate::ioctl::DeviceFile;
use crate::report::SampleWriter;
pub(crate) use sensors::IpmiRequest;
use sensors::SensorTable;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// What is remembered of the BMC between readings.
#[derive(Debug)]
pub(crate) struct WatchedBmc {
    device: PathBuf,
    table: SensorTable,
    /// Whether the last reading has succeeded, once there has been one.
    is_up: Option<bool>,
    reading_since: Option<Instant>,
}

/// One reading of all sensors.
#[derive(Debug)]
pub(crate) struct BmcJob {
    device: PathBuf,
    previous: SensorTable,
}

/// The result of a [`BmcJob`].
#[derive(Debug)]
pub(crate) struct BmcOutcome {
    table: Result<SensorTable, DeviceError>,
}

/// Returns the BMC's device, under any of the names that ipmitool tries.
pub(crate) fn find_device() -> Option<PathBuf> {
    let paths = ["/dev/ipmi0", "/dev/ipmi/0", "/dev/ipmidev/0"].map(PathBuf::from);
    paths.into_iter().find(|path| path.exists())
}

impl WatchedBmc {
    pub(crate) fn new(device: PathBuf) -> Self {
        Self { device, table: SensorTable::default(), is_up: None, reading_since: None }
    }

    pub(crate) fn is_being_read(&self) -> bool {
        self.reading_since.is_some()
    }

    pub(crate) fn begin(&mut self, now: Instant) -> Option<BmcJob> {
        if self.is_being_read() {
            return None;
        }
        self.reading_since = Some(now);
        Some(BmcJob { device: self.device.clone(), previous: self.table.clone() })
    }

    /// Returns a line for the log, if there is news.
    pub(crate) fn finish(&mut self, outcome: BmcOutcome) -> Option<String> {
        self.reading_since = None;
        let is_up = outcome.table.is_ok();
        let news = match outcome.table {
            Ok(table) => {
                self.table = table;
                format!("watching {} sensors", self.table.sensors.len())
            }
            Err(why) => format!("cannot read {}: {why}", self.device.display()),
        };
        (self.is_up.replace(is_up) != Some(is_up)).then_some(news)
    }

    pub(crate) fn write(&self, now: Instant, out: &mut SampleWriter<'_>) {
        let is_hanging = self.reading_since.is_some_and(|since| now >= since + HANGING_AFTER);
        let Some(is_up) = (if is_hanging { Some(false) } else { self.is_up }) else { return };
        out.sample("ipmi_up", &[("collector", "ipmi")], u8::from(is_up));

        for sensor in &self.table.sensors {
            metrics::write_state(sensor, out);
            if is_up {
                metrics::write_value(sensor, out);
            }
        }
    }
}

impl BmcJob {
    pub(crate) fn run(self) -> BmcOutcome {
        let device = DeviceFile::open(&self.device).map_err(DeviceError::from);
        let read =
            |mut device: DeviceFile| sensors::read(|request| device.ipmi(request), self.previous);
        BmcOutcome { table: device.and_then(read) }
    }
}

/// Listing the sensors takes about a thousand requests, and a slow interface needs 50 ms for each.
pub(crate) const HANGING_AFTER: Duration = Duration::from_secs(120);

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests;
