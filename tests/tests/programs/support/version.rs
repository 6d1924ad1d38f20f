//! Which version of Strobe's programs a test starts.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use strobe_tests::binary;

#[derive(Clone, Debug)]
pub(crate) enum Version {
    /// The programs of this build.
    Current,
    /// The programs of an earlier release, in this directory.
    Release(PathBuf),
}

impl Version {
    /// Returns the command that starts `program` in this version, with its output in a pipe.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = match self {
            Self::Current => Command::new(binary(program)),
            Self::Release(directory) => Command::new(directory.join(program)),
        };

        command.env_remove("STROBE_DIR").stdout(Stdio::piped());
        command
    }
}
