//! Dates the rows of earlier runs by their time since boot, if the wall clock was set after they were made.
//!
//! The broker does that for the rows of the current run. For the others it cannot tell whether the machine has restarted
//! since. So a file beside the spool has the last known difference between the two clocks for each run:
//!
//! ```text
//! for each run, little-endian: its boot id u128 | the kernel's boot id u128 | wall time minus time since boot, i64 ns
//!                              | 1 if a time service had set the clock, u8
//! ```
//!
//! Without that file, or with a damaged one, rows keep their times. If the machine restarted before a time service had set
//! its clock, nothing can tell the true time of its rows, and sending them logs a warning.

use crate::adjust::clock_discipline;
use crate::clock::wall_offset_ns;
use bytes::Bytes;
use std::path::{Path, PathBuf};
use strobe_wire::ids::BootId;
use strobe_wire::{at_rest, frame, pki};

/// How the wall clock stands to the time since boot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ClockReading {
    /// Which start of the kernel the time since boot counts from.
    pub(crate) kernel_boot: u128,
    pub(crate) offset_ns: i64,
    pub(crate) is_synchronized: bool,
}

/// The readings of the runs that may have frames in the spool, oldest first.
#[derive(Debug)]
pub(super) struct RunClocks {
    path: PathBuf,
    runs: Vec<RunClock>,
    /// Whether the file has, or should have had, exactly these.
    is_saved: bool,
    /// The kernel's start whose times were last reported as doubtful.
    doubted_boot: Option<u128>,
}

#[derive(Clone, Copy, Debug)]
struct RunClock {
    boot: BootId,
    reading: ClockReading,
}

impl ClockReading {
    pub(crate) fn now(kernel_boot: u128) -> Self {
        let is_synchronized =
            clock_discipline().is_some_and(|clock| clock.state != libc::TIME_ERROR);
        Self { kernel_boot, offset_ns: wall_offset_ns(), is_synchronized }
    }
}

impl RunClocks {
    pub(super) fn load(spool_dir: &Path) -> Self {
        let path = spool_dir.with_file_name(FILE_NAME);
        let bytes = at_rest::read(&path).unwrap_or_default();
        let runs = bytes.as_chunks::<RUN_BYTES>().0.iter().filter_map(RunClock::decode).collect();
        Self { path, runs, is_saved: !bytes.is_empty(), doubted_boot: None }
    }

    /// Takes a reading for all runs since the kernel's start. The file exists only while the spool `has_files`.
    pub(super) fn note(&mut self, boot: BootId, reading: ClockReading, has_files: bool) {
        let mut has_changed = self.runs.last().is_none_or(|run| run.boot != boot);
        if has_changed {
            self.runs.drain(..self.runs.len().saturating_sub(RUNS_MAX));
            self.runs.push(RunClock { boot, reading });
        }
        for run in self.runs.iter_mut().filter(|run| run.reading.kernel_boot == reading.kernel_boot)
        {
            let step_ns = run.reading.offset_ns.abs_diff(reading.offset_ns);
            let is_newly_synchronized = reading.is_synchronized && !run.reading.is_synchronized;
            if step_ns > SECOND_NS.unsigned_abs() || is_newly_synchronized {
                run.reading = reading;
                has_changed = true;
            }
        }

        if has_files && (has_changed || !self.is_saved) {
            let bytes: Vec<u8> = self.runs.iter().flat_map(RunClock::encode).collect();
            let dir = self.path.parent().unwrap_or(&self.path);
            if let Err(why) = pki::write_private(dir, FILE_NAME, &bytes) {
                log::warn!("if the clock is corrected, spooled rows may keep a wrong time: {why}");
            }
        } else if !has_files && self.is_saved {
            // If it stays, it only names boots of which nothing is spooled.
            let _ = std::fs::remove_file(&self.path);
        }
        self.is_saved = has_files;
    }

    /// Returns a frame of an earlier run with its corrected time, if its own is wrong.
    pub(super) fn correct(&mut self, bytes: &[u8]) -> Option<Bytes> {
        let header = frame::open(bytes).ok()?.header;
        let run = *self.runs.iter().find(|run| run.boot == header.boot)?;
        self.warn_if_doubtful(run.reading);

        let wall_ns = run.reading.offset_ns.checked_add_unsigned(header.boottime_ns)?;

        // With whole seconds, rows keep their spacing.
        let error_s =
            wall_ns.checked_sub(header.wall_ns)?.checked_add(SECOND_NS / 2)?.div_euclid(SECOND_NS);
        let corrected_ns = header.wall_ns.checked_add(error_s.checked_mul(SECOND_NS)?)?;
        (error_s.abs() > TOLERATED_S).then(|| frame::at_wall(bytes, corrected_ns).into())
    }

    /// Warns, once for each start of the kernel, if `reading` was the last one before a reboot and no time service backed it.
    fn warn_if_doubtful(&mut self, reading: ClockReading) {
        let has_rebooted =
            self.runs.last().is_some_and(|run| run.reading.kernel_boot != reading.kernel_boot);
        let boot = Some(reading.kernel_boot);
        if has_rebooted && !reading.is_synchronized && self.doubted_boot != boot {
            self.doubted_boot = boot;
            log::warn!(
                "spooled samples may have a wrong time: the machine rebooted before its clock was synchronized"
            );
        }
    }
}

impl RunClock {
    fn encode(&self) -> Vec<u8> {
        let ClockReading { kernel_boot, offset_ns, is_synchronized } = self.reading;
        let boots = [self.boot.0.to_le_bytes(), kernel_boot.to_le_bytes()];
        [boots.as_flattened(), &offset_ns.to_le_bytes(), &[is_synchronized.into()]].concat()
    }

    fn decode(bytes: &[u8; RUN_BYTES]) -> Option<Self> {
        let (boot, rest) = bytes.split_first_chunk()?;
        let (kernel_boot, rest) = rest.split_first_chunk()?;
        let reading = ClockReading {
            kernel_boot: u128::from_le_bytes(*kernel_boot),
            offset_ns: i64::from_le_bytes(*rest.first_chunk()?),
            is_synchronized: rest.last() == Some(&1),
        };
        Some(Self { boot: BootId(u128::from_le_bytes(*boot)), reading })
    }
}

const FILE_NAME: &str = "spool-clocks";
const RUN_BYTES: usize = 16 + 16 + 8 + 1;
const RUNS_MAX: usize = 1000;
const SECOND_NS: i64 = 1_000_000_000;
/// As much as a broker tolerates.
const TOLERATED_S: i64 = 60;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_test_support::TestDir;
    use strobe_wire::frame::{EventPayload, FrameHeader, FrameKind};
    use strobe_wire::ids::{HostId, SchemaId, Seq};

    fn reading(kernel_boot: u128, offset_s: i64) -> ClockReading {
        ClockReading { kernel_boot, offset_ns: offset_s * SECOND_NS, is_synchronized: false }
    }

    /// Returns the time of a frame that run 1 made 5 s after boot, with an offset of 1,000 s, after these readings.
    fn corrected_s(readings: &[(u128, u128, i64)]) -> Option<i64> {
        let dir = TestDir::new("clocks");
        for &(run, kernel_boot, offset_s) in [(1, 1, 1000)].iter().chain(readings) {
            let reading = reading(kernel_boot, offset_s);
            RunClocks::load(&dir.join("spool")).note(BootId(run), reading, true);
        }
        let corrected = RunClocks::load(&dir.join("spool")).correct(&frame_of_run_1())?;
        Some(frame::open(&corrected).unwrap().header.wall_ns / SECOND_NS)
    }

    fn frame_of_run_1() -> Vec<u8> {
        let header = FrameHeader {
            kind: FrameKind::Event,
            host: HostId(1),
            boot: BootId(1),
            seq: Seq(1),
            wall_ns: 1005 * SECOND_NS,
            boottime_ns: 5_000_000_000,
            schema: SchemaId(0),
        };
        let event = EventPayload { name: "start".into(), text: String::new() };
        frame::seal_event(&header, &event).unwrap().to_vec()
    }

    #[test]
    fn times_are_doubted_only_after_a_reboot_without_a_time_service() {
        for (was_synchronized, kernel_boot, doubted) in
            [(false, 2, Some(1)), (true, 2, None), (false, 1, None)]
        {
            let dir = TestDir::new("clocks-doubt");
            let mut clocks = RunClocks::load(&dir.join("spool"));
            for is_synchronized in [false, was_synchronized, false] {
                clocks.note(BootId(1), ClockReading { is_synchronized, ..reading(1, 1000) }, true);
            }

            let mut clocks = RunClocks::load(&dir.join("spool"));
            clocks.note(BootId(2), reading(kernel_boot, 1000), true);
            clocks.correct(&frame_of_run_1());
            assert_eq!(clocks.doubted_boot, doubted);
        }
    }

    #[test]
    fn a_row_follows_the_last_reading_before_the_machine_restarted() {
        assert_eq!(corrected_s(&[(1, 1, 8200), (2, 1, 8200)]), Some(8205), "set while it ran");
        assert_eq!(corrected_s(&[(2, 1, 8200)]), Some(8205), "set while it was stopped");
        assert_eq!(
            corrected_s(&[(2, 1, 1000), (2, 1, 200)]),
            Some(205),
            "set back in the next run"
        );
        assert_eq!(corrected_s(&[(2, 1, 8200), (3, 2, 99_000)]), Some(8205), "set, and rebooted");
        assert_eq!(corrected_s(&[(2, 2, 99_000)]), None, "rebooted");
        assert_eq!(corrected_s(&[(2, 1, 1030)]), None, "set by a little");
    }

    #[test]
    fn the_file_goes_with_the_spool() {
        let dir = TestDir::new("clocks-file");
        let mut clocks = RunClocks::load(&dir.join("spool"));
        for has_files in [false, true, false] {
            clocks.note(BootId(1), reading(1, 0), has_files);
            assert_eq!(dir.join(FILE_NAME).exists(), has_files);
        }
    }
}
