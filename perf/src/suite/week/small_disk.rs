//! A file system in memory that can be filled to its last block. Only this process and its children see it.

use crate::churn::run_tool;
use nix::sched::{CloneFlags, unshare};
use std::fs::{self, File};
use std::io::{self, Error, ErrorKind};
use std::path::PathBuf;

pub(super) struct SmallDisk {
    dir: PathBuf,
}

impl SmallDisk {
    pub(super) fn mount(dir: PathBuf) -> io::Result<Self> {
        unshare(CloneFlags::CLONE_NEWNS).map_err(|why| {
            Error::other(format!("a namespace for mounts: {why}; this needs root"))
        })?;
        run_tool("mount", &["--make-rprivate", "/"])?;

        fs::create_dir_all(&dir)?;
        run_tool(
            "mount",
            &["-t", "tmpfs", "-o", "size=1g,mode=700", "week", &dir.to_string_lossy()],
        )?;
        Ok(Self { dir })
    }

    pub(super) fn fill(&self) -> io::Result<()> {
        let mut ballast =
            io::BufWriter::with_capacity(1 << 20, File::create(self.dir.join(BALLAST))?);
        match io::copy(&mut io::repeat(0), &mut ballast) {
            Err(why) if why.kind() == ErrorKind::StorageFull => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    pub(super) fn free(&self) -> io::Result<()> {
        fs::remove_file(self.dir.join(BALLAST))
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The mount ends with this process anyway, but its directory could not be removed before.
        drop(run_tool("umount", &["--lazy", &self.dir.to_string_lossy()]));
    }
}

const BALLAST: &str = "ballast";
