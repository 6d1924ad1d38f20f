//! A wall clock that the test can set forward, and that libfaketime shows to the brokers.

use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) struct SteppedClock {
    file: PathBuf,
    offset_ms: i64,
}

impl SteppedClock {
    /// Starts a minute into the next hour, so that seals and rollups are due when the plan says, and not
    /// by the time of day.
    pub(crate) fn new(folder: &Path) -> Self {
        let mut clock = Self { file: folder.join("clock"), offset_ms: 0 };
        clock.advance(HOUR_MS - clock.now_ms() % HOUR_MS + MINUTE_MS);
        clock
    }

    pub(crate) fn now_ms(&self) -> i64 {
        crate::support::redis::now_ms() + self.offset_ms
    }

    pub(crate) fn advance(&mut self, by_ms: i64) {
        self.offset_ms += by_ms / 1000 * 1000;

        // Brokers read the file at any time, so it is replaced and not rewritten.
        let next = self.file.with_extension("next");
        std::fs::write(&next, format!("+{}", self.offset_ms / 1000)).unwrap();
        std::fs::rename(next, &self.file).unwrap();
    }

    /// Returns a `strobe` command that runs by this clock.
    pub(crate) fn strobe(&self) -> Command {
        let mut command = Command::new(crate::logs::harness::program_path("strobe"));
        self.show_to(&mut command);
        command
    }

    pub(crate) fn show_to(&self, command: &mut Command) {
        let library = LIBRARIES.iter().find(|path| Path::new(path).exists());
        command
            .env_remove("STROBE_DIR")
            .env("LD_PRELOAD", library.expect("libfaketime is installed; run scripts/setup test"))
            .env("FAKETIME_TIMESTAMP_FILE", &self.file)
            .envs(SWITCHES.map(|name| (name, "1")));
    }
}

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;

const SWITCHES: [&str; 4] = [
    "FAKETIME_NO_CACHE",
    "FAKETIME_DONT_FAKE_MONOTONIC",
    "FAKETIME_DONT_FAKE_UTIME",
    "NO_FAKE_STAT",
];
const LIBRARIES: [&str; 3] = [
    "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib64/faketime/libfaketimeMT.so.1",
];
