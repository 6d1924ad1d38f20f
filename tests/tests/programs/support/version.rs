//! Which version of Strobe's programs a test starts.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use strobe_tests::binary;

#[derive(Clone, Debug)]
pub(crate) enum Version {
    /// The programs of this build.
    Current,
    /// The programs of this build, limited to the protocols of the first release.
    OldProtocols,
    /// The programs of an earlier release, in this directory.
    Release(PathBuf),
}

impl Version {
    /// Returns the command that starts `program` in this version, with its output in a pipe.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = match self {
            Self::Current | Self::OldProtocols => Command::new(binary(program)),
            Self::Release(directory) => Command::new(directory.join(program)),
        };
        if matches!(self, Self::OldProtocols) {
            command.env(PREVIOUS.0, PREVIOUS.1);
        }

        command.env_remove("STROBE_DIR").stdout(Stdio::piped());
        command
    }
}

/// The variable that limits a program that was built for tests to the old protocols.
pub(crate) const PREVIOUS: (&str, &str) = ("STROBE_TEST_PREVIOUS", "1");
