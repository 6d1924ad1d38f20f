//! A time of day that moves only when told, and that libfaketime shows to a program.
//!
//! The program's monotonic clock stays real, so its connections and its pacing keep their usual timeouts.

use crate::run;
use std::fs;
use std::io::{self, Error};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

pub(super) struct FastClock {
    /// libfaketime reads the offset from the real time here, at every call.
    offset_file: PathBuf,
    now_ms: i64,
}

impl FastClock {
    /// Begins at the real time.
    pub(super) fn new(dir: &Path) -> io::Result<Self> {
        let mut clock = Self { offset_file: dir.join("clock"), now_ms: real_ms() };
        clock.advance(0)?;
        Ok(clock)
    }

    /// Returns a script that runs `program` on this clock.
    pub(super) fn wrap(&self, program: &Path) -> io::Result<PathBuf> {
        let library = LIBRARIES.iter().find(|path| Path::new(path).exists());
        let library = library
            .ok_or_else(|| Error::other("libfaketime is missing: run scripts/setup perf"))?;

        // The paths reach the script as links beside it, so none of them has to be quoted.
        let script = self.offset_file.with_file_name("on-clock");
        std::os::unix::fs::symlink(
            fs::canonicalize(program)?,
            script.with_file_name("strobe-broker"),
        )?;
        let text = format!(
            "#!/bin/sh\nhere=$(dirname \"$0\")\nexport FAKETIME_TIMESTAMP_FILE=\"$here/clock\" \
             FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_DONT_FAKE_UTIME=1 NO_FAKE_STAT=1\n\
             LD_PRELOAD={library} exec \"$here/strobe-broker\" \"$@\"\n"
        );
        fs::write(&script, text)?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
        Ok(script)
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.now_ms
    }

    pub(super) fn advance(&mut self, by_ms: i64) -> io::Result<()> {
        self.now_ms += by_ms;

        // The file is replaced at once, so that it is never read half written.
        let next = self.offset_file.with_extension("next");
        fs::write(&next, format!("{:+}\n", (self.now_ms - real_ms()).div_euclid(1000) + 1))?;
        fs::rename(next, &self.offset_file)
    }
}

fn real_ms() -> i64 {
    i64::try_from(run::wall_ms()).unwrap_or(0)
}

/// The build of libfaketime for programs with threads.
const LIBRARIES: [&str; 3] = [
    "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib64/faketime/libfaketimeMT.so.1",
];
