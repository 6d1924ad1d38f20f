//! Reads what is appended to a file, across its rotation. It keeps no position for the next run.

use nix::fcntl::OFlag;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

pub(super) struct LogTail {
    path: PathBuf,
    current: Option<OpenLog>,
    /// The server writes to a renamed file until it is told to open the new one.
    rotated: Option<OpenLog>,
}

struct OpenLog {
    file: File,
    inode: u64,
    /// The end of its last complete line.
    offset: u64,
}

impl LogTail {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, current: None, rotated: None }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns whether it is still there. A directory stands only for logs that may not be listed.
    pub(super) fn exists(&self) -> bool {
        self.path.is_file()
    }

    /// Takes another way to the same file, as through the new process of a container.
    pub(super) fn move_to(&mut self, path: PathBuf) {
        self.path = path;
    }

    /// Passes each new line to `visit`.
    pub(super) fn read(&mut self, visit: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        if let Some(mut rotated) = self.rotated.take() {
            let has_grown = rotated.read(visit)?;
            self.rotated = has_grown.then_some(rotated);
        }
        self.current.iter_mut().try_for_each(|current| current.read(visit).map(drop))?;

        let inode = fs::metadata(&self.path)?.ino();
        if self.current.as_ref().is_some_and(|current| current.inode == inode) {
            return Ok(());
        }

        // Opening a pipe in the log's place would block.
        let file =
            File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(&self.path)?;
        let found = file.metadata()?;
        if !found.is_file() {
            return Err(ErrorKind::InvalidInput.into());
        }
        let offset = if self.current.is_some() { 0 } else { found.len() };
        let mut opened = OpenLog { file, inode: found.ino(), offset };
        opened.read(visit)?;
        self.rotated = self.current.replace(opened);
        Ok(())
    }
}

impl OpenLog {
    /// Returns whether there was a line.
    fn read(&mut self, visit: &mut dyn FnMut(&[u8])) -> io::Result<bool> {
        let length = self.file.metadata()?.len();
        if length < self.offset {
            self.offset = 0;
        }
        if length - self.offset > ROUND_BYTES_MAX {
            log::warn!(
                "an access log grows too fast; {} bytes are not counted",
                length - self.offset - ROUND_BYTES_MAX
            );
            self.offset = length - ROUND_BYTES_MAX;
        }
        if length == self.offset {
            return Ok(false);
        }

        self.file.seek(SeekFrom::Start(self.offset))?;
        let mut reader =
            BufReader::with_capacity(BUFFER_BYTES, (&self.file).take(length - self.offset));
        let mut line = Vec::new();
        loop {
            line.clear();
            let bytes = (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? as u64;

            // A line that is still being written is read again in the next round.
            if !line.ends_with(b"\n") && bytes < LINE_BYTES_MAX {
                return Ok(true);
            }
            self.offset += bytes;
            visit(line.trim_ascii_end());
        }
    }
}

/// About 100,000 requests a second.
const ROUND_BYTES_MAX: u64 = 256 << 20;
const LINE_BYTES_MAX: u64 = 64 << 10;
const BUFFER_BYTES: usize = 32 << 10;

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    fn each_new_line_is_read_once_across_renames_and_truncation() {
        let dir = tempfile::tempdir().unwrap();
        let (path, old) = (dir.path().join("access.log"), dir.path().join("access.log.1"));
        let append = |path: &Path, text: &str| {
            let mut file = File::options().append(true).create(true).open(path).unwrap();
            file.write_all(text.as_bytes()).unwrap();
        };
        let mut tail = LogTail::new(path.clone());
        let mut read = || {
            let mut lines = Vec::new();
            tail.read(&mut |line| lines.push(String::from_utf8(line.to_vec()).unwrap())).unwrap();
            lines.join(" ")
        };

        append(&path, "yesterday\n");
        assert_eq!(read(), "");
        append(&path, "a\r\nb");
        assert_eq!(read(), "a");
        append(&path, "b\n");
        fs::rename(&path, &old).unwrap();
        append(&path, "long line\n");
        assert_eq!(read(), "bb long line");
        append(&old, "late\n");
        fs::write(&path, "c\n").unwrap();
        assert_eq!(read(), "late c");
    }
}
