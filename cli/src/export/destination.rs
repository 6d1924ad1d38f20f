//! Where an export goes: standard output, a pipe or device, or a file that is renamed into place when it is complete.

use crate::error::CliError;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

pub(super) enum Destination {
    Stdout,
    /// Not a regular file, so it must not be replaced.
    Device {
        path: PathBuf,
        file: File,
    },
    File {
        path: PathBuf,
        /// The name of `file` until it is complete.
        partial: Option<PathBuf>,
        file: File,
    },
}

impl Destination {
    pub(super) fn open(path: Option<&Path>) -> Result<Self, CliError> {
        let Some(path) = path else { return Ok(Self::Stdout) };
        Self::open_path(path).map_err(CliError::action(format!("write to {}", path.display())))
    }

    fn open_path(path: &Path) -> io::Result<Self> {
        // `/dev/stdout` may lead to a regular file, which the shell has opened and must not lose.
        let existing = fs::metadata(path).ok();
        let is_descriptor =
            ["/dev/stdout", "/dev/fd", "/proc"].iter().any(|it| path.starts_with(it));
        if is_descriptor || existing.as_ref().is_some_and(|existing| !existing.is_file()) {
            let file = File::options().append(true).open(path)?;
            return Ok(Self::Device { path: path.to_owned(), file });
        }

        // A symbolic link stays, and its target is replaced.
        let path = if path.is_symlink() { fs::canonicalize(path)? } else { path.to_owned() };
        let partial = path.with_added_extension(format!("{}.partial", std::process::id()));
        let file = File::create_new(&partial)?;
        if let Some(existing) = existing {
            file.set_permissions(existing.permissions())?;
        }
        Ok(Self::File { path, partial: Some(partial), file })
    }

    pub(super) fn is_terminal(&self) -> bool {
        match self {
            Self::Stdout => io::stdout().is_terminal(),
            Self::Device { file, .. } | Self::File { file, .. } => file.is_terminal(),
        }
    }

    pub(super) fn is_file(&self) -> bool {
        matches!(self, Self::File { .. })
    }

    pub(super) fn writer(&self) -> io::Result<Box<dyn Write + Send>> {
        match self {
            Self::Stdout => Ok(Box::new(io::stdout())),
            Self::Device { file, .. } | Self::File { file, .. } => Ok(Box::new(file.try_clone()?)),
        }
    }

    /// Gives a file its name. Its writer must have been flushed.
    pub(super) fn commit(&mut self) -> io::Result<()> {
        if let Self::File { path, partial, file } = self
            && let Some(name) = partial
        {
            file.sync_all()?;
            fs::rename(name, path)?;
            *partial = None;
        }
        Ok(())
    }
}

impl Drop for Destination {
    fn drop(&mut self) {
        if let Self::File { partial: Some(partial), .. } = self {
            // The command reports why it failed, and this file's name says that it is incomplete.
            let _ = fs::remove_file(partial);
        }
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stdout => f.write_str("standard output"),
            Self::Device { path, .. } | Self::File { path, .. } => path.display().fmt(f),
        }
    }
}
