//! Tells whether a server's process still runs and, if not, whether it has stopped cleanly.
//!
//! The first of these that knows decides: its exit status, which the kernel keeps since Linux 6.15; systemd; and its
//! Unix socket, which all three servers remove at a clean stop. Without any of them, an end is a failure.

use super::connection::AskError;
use crate::collectors::common::FileRoots;
use crate::collectors::unit_state;
use crate::kernel::pidfd::ProcessHandle;
use crate::kernel::process_files::ProcessStat;
use crate::kernel::sysfs::read_text;
use crate::services::finding::FoundServer;
use crate::services::target::ServerAddress;
use std::os::unix::process::ExitStatusExt;

pub(super) struct ServerProcess {
    pub(super) server: FoundServer,
    handle: Option<ProcessHandle>,
    last_sign: ServerSign,
}

/// What a server has done when it was last asked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ServerSign {
    Answered,
    AnnouncedStop,
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ProcessCondition {
    Running,
    /// By a signal. Its children may still answer, but nobody can connect.
    Suspended,
    Ended,
}

impl ServerProcess {
    pub(super) fn new(server: FoundServer, roots: &FileRoots) -> Self {
        // In another PID namespace than that of `procfs`, the number would name another process.
        let own_stat = read_text(&roots.procfs.join("self/stat")).unwrap_or_default();
        let shares_pids = own_stat.starts_with(&format!("{} ", std::process::id()));
        let handle = shares_pids.then(|| ProcessHandle::open(server.pid)).flatten();
        Self { server, handle, last_sign: ServerSign::Failed }
    }

    pub(super) fn condition(&self, roots: &FileRoots) -> ProcessCondition {
        let text = read_text(&self.server.directory(&roots.procfs).join("stat"));
        match text.and_then(|text| ProcessStat::parse(text.as_bytes())) {
            Some(stat) if stat.started != self.server.started || stat.has_ended() => {
                ProcessCondition::Ended
            }
            Some(stat) if stat.state == b'T' => ProcessCondition::Suspended,
            Some(_) => ProcessCondition::Running,
            None => ProcessCondition::Ended,
        }
    }

    pub(super) fn note_answer(&mut self) {
        self.last_sign = ServerSign::Answered;
    }

    /// Notes that asking it has failed. Returns whether it may be on its way to a clean stop.
    pub(super) fn is_stopping(&mut self, error: &AskError, roots: &FileRoots) -> bool {
        let before = self.last_sign;
        self.last_sign = match (error, before) {
            (AskError::Stopping, _) | (AskError::Closed, ServerSign::AnnouncedStop) => {
                ServerSign::AnnouncedStop
            }
            _ => ServerSign::Failed,
        };

        // A server closes its listeners a moment before it removes its socket, so a first refusal proves nothing.
        if matches!(error, AskError::Closed) && before != ServerSign::Failed {
            return true;
        }
        match self.unit_state(roots) {
            Some(state) => state == "deactivating",
            None => self.has_removed_socket(),
        }
    }

    /// Returns how a process that has ended has failed, or `None` if it has stopped cleanly.
    pub(super) fn failure(&self, roots: &FileRoots) -> Option<&'static str> {
        if let Some(status) = self.handle.as_ref().and_then(ProcessHandle::exit_status) {
            return match status.signal() {
                Some(libc::SIGKILL) => Some("was killed"),
                Some(_) => Some("has crashed"),
                None => (!status.success()).then_some("has exited with an error"),
            };
        }

        let is_clean = match self.unit_state(roots) {
            Some(state) => matches!(state.as_str(), "inactive" | "deactivating"),
            None => self.has_removed_socket(),
        };
        (!is_clean).then_some("has ended unexpectedly")
    }

    fn unit_state(&self, roots: &FileRoots) -> Option<String> {
        unit_state(&roots.rootfs, self.server.owner.unit.as_ref()?)
    }

    /// A container's socket is reached through its process, so its absence proves nothing.
    fn has_removed_socket(&self) -> bool {
        let is_gone = |path: &std::path::Path| path.try_exists().is_ok_and(|exists| !exists);
        self.server.owner.container.is_none()
            && matches!(&self.server.address, Some(ServerAddress::Unix(path)) if is_gone(path))
    }
}
