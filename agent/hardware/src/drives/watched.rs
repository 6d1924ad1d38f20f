//! What is remembered of one drive between readings.
//!
//! A drive that sleeps, hangs or stops answering keeps its last verdict and counters. Otherwise the alert of a
//! failing drive would resolve just when it gets worse. `strobe_drive_state` says how current they are.

use super::health::{DriveAnswer, DriveHealth, VERDICT};
use super::job::{DriveFinding, DriveJob, DriveOutcome};
use crate::report::SampleWriter;
use std::time::{Duration, Instant};

/// One drive.
#[derive(Debug, Default)]
pub(crate) struct WatchedDrive {
    /// `None` before its first reading, and for a virtual disk.
    state: Option<DriveState>,
    serial: String,
    health: Option<Box<DriveHealth>>,
    /// Whether this program's previous run saw it fail. It counts only until the drive answers.
    had_failed: bool,
    sectors_moved: Option<u64>,
    /// When it last answered, if only to say that it sleeps.
    answered_at: Option<Instant>,
    reading_since: Option<Instant>,
}

/// The `state` label.
#[derive(Clone, Copy, PartialEq, Debug)]
enum DriveState {
    Read,
    Idle,
    Asleep,
    Hanging,
    Error,
    Denied,
    Usb,
    Raid,
    NoSmart,
    Exporter,
}

/// Returns whether a line of a report says that the drive `name` has failed.
pub(crate) fn is_failed_line(line: &str, name: &str) -> bool {
    line == format!("{VERDICT}{{device=\"{name}\"}} 0")
}

impl WatchedDrive {
    pub(crate) fn new(had_failed: bool) -> Self {
        Self { had_failed, ..Self::default() }
    }

    pub(crate) fn is_being_read(&self) -> bool {
        self.reading_since.is_some()
    }

    pub(crate) fn has_health(&self) -> bool {
        self.health.is_some()
    }

    pub(crate) fn begin(&mut self, name: &str, now: Instant) -> Option<DriveJob> {
        if self.is_being_read() {
            return None;
        }
        self.reading_since = Some(now);

        let has_trouble = matches!(self.state, Some(DriveState::Error | DriveState::Denied));
        let is_overdue = has_trouble || self.answered_at.is_none_or(|at| now >= at + REST_MAX);
        Some(DriveJob { name: name.to_owned(), sectors_moved: self.sectors_moved, is_overdue })
    }

    /// Returns a line for the log, if there is news.
    pub(crate) fn finish(&mut self, outcome: DriveOutcome, now: Instant) -> Option<String> {
        let DriveOutcome { serial, sectors_moved, finding } = outcome;
        if !serial.is_empty() {
            // A new drive under an old name inherits nothing.
            if !self.serial.is_empty() && self.serial != serial {
                *self = Self::default();
            }
            self.serial = serial;
        }
        self.reading_since = None;
        self.sectors_moved = sectors_moved;

        let before = self.state;
        let mut reason = String::new();
        self.state = match finding {
            DriveFinding::Answer(answer) => Some(self.take_answer(answer, now)),
            DriveFinding::Error(why) => {
                reason = format!(": {why}");
                Some(if why.is_denied() { DriveState::Denied } else { DriveState::Error })
            }
            // One that was asleep, or has no SMART, is still so.
            DriveFinding::Idle if before != Some(DriveState::Read) => before,
            DriveFinding::Idle => Some(DriveState::Idle),
            DriveFinding::Usb => Some(DriveState::Usb),
            DriveFinding::Raid => Some(DriveState::Raid),
            DriveFinding::Virtual => None,
        };

        let news = self.state?.description();
        (before.map(DriveState::description) != Some(news)).then(|| format!("{news}{reason}"))
    }

    pub(crate) fn write_state(
        &self,
        name: &str,
        has_exporter: bool,
        now: Instant,
        out: &mut SampleWriter<'_>,
    ) {
        let is_hanging = self.reading_since.is_some_and(|since| now >= since + HANGING_AFTER);
        let state = match self.state {
            _ if is_hanging => DriveState::Hanging,
            Some(DriveState::Read | DriveState::Idle) if has_exporter => DriveState::Exporter,
            Some(state) => state,
            None => return,
        };
        let serial = self.health.as_ref().map_or(&self.serial, |health| &health.serial);
        let labels = [("device", name), ("serial_number", serial), ("state", state.label())];
        out.sample("strobe_drive_state", &labels, 1);
    }

    pub(crate) fn write_health(&self, name: &str, now: Instant, out: &mut SampleWriter<'_>) {
        let Some(health) = &self.health else {
            if self.had_failed {
                out.sample(VERDICT, &[("device", name)], 0);
            }
            return;
        };
        health.write(name, out);

        let is_recent = self.answered_at.is_some_and(|at| now < at + TEMPERATURE_AGE_MAX);
        if is_recent && matches!(self.state, Some(DriveState::Read | DriveState::Idle)) {
            health.write_temperature(name, out);
        }
    }

    pub(crate) fn write_attributes(&self, name: &str, out: &mut SampleWriter<'_>) {
        if let Some(health) = &self.health {
            health.write_attributes(name, out);
        }
    }

    fn take_answer(&mut self, answer: DriveAnswer, now: Instant) -> DriveState {
        self.answered_at = Some(now);
        match answer {
            DriveAnswer::Health(health) => {
                self.health = Some(health);
                DriveState::Read
            }
            DriveAnswer::Asleep => DriveState::Asleep,
            DriveAnswer::NoSmart => {
                // Switching SMART off does not repair a drive, but a good verdict no longer holds.
                self.health.take_if(|health| health.has_passed);
                DriveState::NoSmart
            }
        }
    }
}

impl DriveState {
    fn label(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Idle => "idle",
            Self::Asleep => "asleep",
            Self::Hanging => "hanging",
            Self::Error => "error",
            Self::Denied => "denied",
            Self::Usb => "usb",
            Self::Raid => "raid",
            Self::NoSmart => "no_smart",
            Self::Exporter => "exporter",
        }
    }

    /// For the log. States that alternate in normal use share their words.
    fn description(self) -> &'static str {
        match self {
            Self::Read | Self::Idle | Self::Asleep | Self::Exporter => "watched",
            Self::Hanging | Self::Error => "cannot be read",
            Self::Denied => "needs root with CAP_SYS_ADMIN and CAP_SYS_RAWIO",
            Self::Usb => "not watched: it is behind a USB bridge",
            Self::Raid => "not watched: it is a volume of a RAID controller",
            Self::NoSmart => "not watched: SMART is absent or disabled (smartctl --smart=on)",
        }
    }
}

pub(crate) const HANGING_AFTER: Duration = Duration::from_secs(30);
/// How long a disk without I/O is left alone. It is longer than ATA's longest ordinary standby timer, 5.5 hours.
const REST_MAX: Duration = Duration::from_hours(6);
const TEMPERATURE_AGE_MAX: Duration = Duration::from_mins(5);
