//! The private directory that holds the workers' Unix socket.

use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::{fs, io, process};

/// A fresh directory that only our user may enter (mode 0700). Dropping it removes it.
#[derive(Debug)]
pub(super) struct SocketDir(PathBuf);

/// A server that listens on the socket of `dir`.
pub(super) struct BoundSocket<T> {
    pub(super) dir: SocketDir,
    pub(super) server: T,
}

impl SocketDir {
    /// Creates it in `dir`, and has `bind` put the socket there. If that disk is full, others are tried: the dashboard is
    /// needed most then.
    pub(super) fn create_with<T>(
        dir: &Path,
        bind: impl Fn(&Path) -> io::Result<T>,
    ) -> io::Result<BoundSocket<T>> {
        let attempt = |base: &Path| {
            let dir = Self::create_in(base)?;
            bind(&dir.socket()).map(|server| BoundSocket { dir, server })
        };

        // A socket's path has at most 108 bytes, of which our two names take up to 40.
        let fits = dir.as_os_str().len() + 40 < 108 && fs::create_dir_all(dir).is_ok();
        let temporary = std::env::temp_dir();
        attempt(if fits { dir } else { &temporary }).or_else(|first_error| {
            attempt(&temporary).or_else(|_| attempt(Path::new(IN_MEMORY))).or(Err(first_error))
        })
    }

    fn create_in(base: &Path) -> io::Result<Self> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        remove_left_behind(base);

        // An existing directory is never reused: in the temporary directory it could be anybody's.
        let mut builder = fs::DirBuilder::new();
        builder.mode(0o700);
        for _ in 0..100 {
            // Relaxed: only uniqueness within this process counts.
            let number = NEXT.fetch_add(1, Ordering::Relaxed);
            let folder = base.join(format!("viz-{}-{number}", process::id()));
            match builder.create(&folder) {
                Ok(()) => return Ok(Self(folder)),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => {
                    let why = format!("creating {}: {error}", folder.display());
                    return Err(io::Error::new(error.kind(), why));
                }
            }
        }
        Err(io::Error::other(format!("cannot find an unused directory name in {}", base.display())))
    }

    pub(super) fn socket(&self) -> PathBuf {
        self.0.join(SOCKET)
    }
}

impl Drop for SocketDir {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            log::warn!("removing {}: {error}", self.0.display());
        }
    }
}

/// Removes the directories of killed processes: those on whose socket nobody listens.
fn remove_left_behind(base: &Path) {
    let Ok(entries) = fs::read_dir(base) else { return };
    for folder in entries.flatten().map(|entry| entry.path()) {
        let ours = folder.file_name().and_then(|name| name.to_str()).is_some_and(|name| {
            name.strip_prefix("viz-")
                .is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-'))
        });
        let socket = folder.join(SOCKET);
        let dead = || match UnixStream::connect(&socket) {
            Ok(_) => false,
            Err(error) => error.kind() == io::ErrorKind::ConnectionRefused,
        };

        if ours && dead() && fs::remove_file(&socket).is_ok() {
            // Whatever else lies in it is not ours to remove.
            let _ = fs::remove_dir(&folder);
        }
    }
}

const SOCKET: &str = "http.sock";
const IN_MEMORY: &str = "/dev/shm";

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn what_killed_processes_left_behind_is_removed_and_nothing_else() {
        let base = std::env::temp_dir().join(format!("viz-left-{}", process::id()));
        let make = |name: &str| {
            fs::create_dir_all(base.join(name)).unwrap();
            UnixListener::bind(base.join(name).join(SOCKET)).unwrap()
        };
        drop(make("viz-1-0"));
        drop(make("viz-notes"));
        let _running = make("viz-2-0");
        remove_left_behind(&base);
        let there = |name: &str| base.join(name).exists();
        let left = (there("viz-1-0"), there("viz-notes"), there("viz-2-0"));
        fs::remove_dir_all(&base).unwrap();
        assert_eq!(left, (false, true, true));
    }
}
