//! Commits by io_uring or by plain calls.
//!
//! [`choose`] picks io_uring only if it beats two plain calls on the journal's own disk. Where io_uring is
//! missing or forbidden, plain calls are used.

use crate::disk::{self, OutputFile};
use crate::failpoint::{self, PlantedBug};
use crate::ring::CommitRing;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

/// How a commit reaches the disk.
pub(crate) enum CommitEngine {
    /// `write` and `fdatasync`.
    Plain,
    /// Both in one call.
    Uring(Box<CommitRing>),
    /// Imitates io_uring with plain calls that a test's disk hook can see.
    Watched,
}

/// The system calls with which a journal commits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommitMethod {
    /// `write` and `fdatasync`.
    Plain,
    /// Both in one call of io_uring.
    Uring,
}

/// Which half of a commit failed.
#[derive(Debug)]
pub(crate) enum CommitFault {
    /// The write failed. Earlier contents of the file are as durable as before.
    Write(io::Error),
    /// The sync failed. The kernel reports this once and then treats the pages as clean, whether or not
    /// they reached the disk (`fsync(2)`). The next sync would succeed and mean nothing.
    Sync(io::Error),
}

impl std::fmt::Debug for CommitEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Plain => "Plain",
            Self::Uring(_) => "Uring",
            Self::Watched => "Watched",
        })
    }
}

/// Picks the faster method for `dir`, by the median of a few commits with each. Falls back to plain calls
/// if the trial fails.
pub(crate) fn choose(dir: &Path) -> CommitEngine {
    match disk::watched_commits(dir) {
        Some(CommitMethod::Plain) => return CommitEngine::Plain,
        Some(CommitMethod::Uring) => return CommitEngine::Watched,
        None => {}
    }

    // The trial gets its own thread. When a ring is dropped, the kernel interrupts a system call of each
    // thread that used it (its exit work is queued as a signal), which must not hit the caller.
    let chosen = std::thread::scope(|scope| scope.spawn(|| trial(dir)).join());
    match chosen {
        Ok(Ok(Some(uring))) => CommitEngine::Uring(Box::new(uring)),
        Ok(Ok(None)) => CommitEngine::Plain,
        Ok(Err(error)) => {
            log::debug!("{}: io_uring is not used: {error}", dir.display());
            CommitEngine::Plain
        }
        Err(_) => CommitEngine::Plain,
    }
}

/// Checks whether this host provides the io_uring operations that a journal needs.
///
/// # Errors
/// The kernel is too old, or io_uring is not permitted.
pub fn try_uring() -> io::Result<()> {
    CommitRing::new().map(drop)
}

/// Times both methods on a scratch file. Returns the ring if it was faster.
fn trial(dir: &Path) -> io::Result<Option<CommitRing>> {
    let path = dir.join(PROBE);
    let chosen = CommitRing::new().and_then(|mut uring| {
        let mut file = OutputFile::create(&path)?;
        let (mut plain, mut linked) = ([Duration::ZERO; TRIES], [Duration::ZERO; TRIES]);
        let mut at = 0;
        for (plain, linked) in plain.iter_mut().zip(&mut linked) {
            *plain = timed(|| write_sync(&mut file, &PAGE, at).map_err(CommitFault::into_error))?;
            at += PAGE.len() as u64;
            *linked = timed(|| {
                uring.write_sync(file.file(), &PAGE, at).map(drop).map_err(CommitFault::into_error)
            })?;
            at += PAGE.len() as u64;
        }

        plain.sort_unstable();
        linked.sort_unstable();
        let (plain, linked) = (plain[TRIES / 2], linked[TRIES / 2]);
        log::debug!("{}: a commit takes {plain:?}, or {linked:?} with io_uring", dir.display());
        Ok((linked < plain).then_some(uring))
    });

    // Clean up whatever the outcome. If that fails, the next trial overwrites the file.
    let _ = std::fs::remove_file(&path);
    chosen
}

#[expect(clippy::disallowed_methods, reason = "the probe is what measures")]
fn timed(act: impl FnOnce() -> io::Result<()>) -> io::Result<Duration> {
    let start = Instant::now();
    act()?;
    Ok(start.elapsed())
}

impl CommitEngine {
    /// Creates the engine for `how`, without a trial.
    pub(crate) fn of(how: CommitMethod) -> io::Result<Self> {
        Ok(match how {
            CommitMethod::Plain => Self::Plain,
            CommitMethod::Uring => Self::Uring(Box::new(CommitRing::new()?)),
        })
    }

    /// Writes `bytes` to `output` from `at` on and makes them durable.
    ///
    /// # Errors
    /// An I/O operation failed. Some of the bytes may be in the file.
    pub(crate) fn write_sync(
        &mut self,
        output: &mut OutputFile,
        bytes: &[u8],
        at: u64,
    ) -> Result<(), CommitFault> {
        // A real ring would bypass a disk hook that was installed after the journal was opened.
        let written = match self {
            Self::Plain => return write_sync(output, bytes, at),
            Self::Uring(uring) if !disk::is_watched() => {
                uring.write_sync(output.file(), bytes, at)?
            }
            Self::Uring(_) | Self::Watched => imitate_ring(output, bytes, at)?,
        };

        if written == bytes.len() {
            return Ok(());
        }

        // The write was short. A plain call either writes the rest or reports the reason.
        let rest = bytes.get(written..).unwrap_or_default();
        let behind =
            if failpoint::is_planted(PlantedBug::RestAtStart) { 0 } else { written as u64 };
        write_sync(output, rest, at + behind)
    }
}

fn write_sync(output: &mut OutputFile, bytes: &[u8], at: u64) -> Result<(), CommitFault> {
    output.write_all_at(bytes, at).map_err(CommitFault::Write)?;
    output.sync_data().map_err(CommitFault::Sync)
}

/// Does the same as [`CommitRing::write_sync`], through calls that the disk hook sees.
fn imitate_ring(output: &OutputFile, bytes: &[u8], at: u64) -> Result<usize, CommitFault> {
    let written = output.write_at(bytes, at).map_err(CommitFault::Write)?;
    if written == bytes.len() {
        output.sync_data().map_err(CommitFault::Sync)?;
    }
    Ok(written)
}

impl CommitFault {
    /// Returns the underlying I/O error.
    pub(crate) fn into_error(self) -> io::Error {
        let (Self::Write(error) | Self::Sync(error)) = self;
        error
    }
}

const PROBE: &str = "probe.tmp";
const PAGE: [u8; 4096] = [0; 4096];
const TRIES: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_commits_leave_the_expected_bytes_and_errors() {
        check_commits("plain", CommitEngine::Plain);
    }

    #[test]
    fn io_uring_commits_leave_the_expected_bytes_and_errors() {
        let uring = CommitRing::new().expect("this test needs io_uring");
        check_commits("uring", CommitEngine::Uring(Box::new(uring)));
    }

    #[test]
    fn the_trial_cleans_up_and_picks_an_available_method() {
        let dir = scratch_dir("trial");
        let chosen = choose(&dir);

        assert!(try_uring().is_ok() || matches!(chosen, CommitEngine::Plain), "{chosen:?}");
        assert!(!dir.join(PROBE).exists());
        std::fs::remove_dir_all(&dir).unwrap();
    }

    fn check_commits(name: &str, mut engine: CommitEngine) {
        let dir = scratch_dir(name);
        let path = dir.join("file");
        let mut output = OutputFile::create(&path).unwrap();
        let mut expected = Vec::new();
        for size in [1, 4096, 5_000_000, 3] {
            let bytes = vec![u8::try_from(size % 251).unwrap(); size];
            engine.write_sync(&mut output, &bytes, expected.len() as u64).unwrap();
            expected.extend(bytes);
        }

        // As a commit that failed half-way leaves it.
        output.cut(4097).unwrap();
        engine.write_sync(&mut output, b"end", 4097).unwrap();
        expected.truncate(4097);
        expected.extend(b"end");
        assert_eq!(std::fs::read(&path).unwrap(), expected);

        // A full disk, and after it a good one.
        let mut full = OutputFile::create(Path::new("/dev/full")).unwrap();
        let fault = engine.write_sync(&mut full, &PAGE, 0).unwrap_err();
        assert!(matches!(fault, CommitFault::Write(_)), "{fault:?}");
        assert_eq!(fault.into_error().kind(), io::ErrorKind::StorageFull, "{engine:?}");
        engine.write_sync(&mut output, b"!", 4100).unwrap();
        assert!(std::fs::read(&path).unwrap().ends_with(b"end!"));
        std::fs::remove_dir_all(&dir).unwrap();
    }

    fn scratch_dir(name: &str) -> std::path::PathBuf {
        let dir = std::env::temp_dir().join(format!("journal-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        dir
    }
}
