//! The Unix socket at which agents get the report.

use nix::sys::stat::{Mode, umask};
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};

/// A listener that removes its file when it is dropped, which tells the agent that measuring was switched off.
#[derive(Debug)]
pub(crate) struct ReportSocket {
    pub(crate) listener: UnixListener,
    path: PathBuf,
}

impl ReportSocket {
    pub(crate) fn bind(path: &Path) -> io::Result<Self> {
        let is_socket = path.symlink_metadata().is_ok_and(|file| file.file_type().is_socket());
        if is_socket {
            match UnixStream::connect(path) {
                Ok(_) => return Err(io::Error::other("another process is listening there")),
                Err(why) if why.kind() == ErrorKind::ConnectionRefused => fs::remove_file(path)?,
                Err(why) => return Err(why),
            }
        }

        // Anybody may see that the socket exists, but only this user and group may connect.
        let mask = umask(Mode::from_bits_truncate(0o022));
        let created = path.parent().map_or(Ok(()), fs::create_dir_all);
        umask(Mode::from_bits_truncate(0o117));
        let listener = created.and_then(|()| UnixListener::bind(path));
        umask(mask);

        let socket = Self { listener: listener?, path: path.to_owned() };
        socket.listener.set_nonblocking(true)?;
        Ok(socket)
    }
}

impl Drop for ReportSocket {
    fn drop(&mut self) {
        // If it stays, the next start replaces it.
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_dead_socket_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        drop(UnixListener::bind(&path).unwrap());
        let first = ReportSocket::bind(&path).unwrap();
        assert!(ReportSocket::bind(&path).is_err());
        drop(first);

        fs::write(&path, "notes").unwrap();
        assert!(ReportSocket::bind(&path).is_err());
        assert_eq!(fs::read(&path).unwrap(), b"notes");
    }
}
