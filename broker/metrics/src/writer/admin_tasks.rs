//! Tasks that need a store with nothing uncommitted: a backup's snapshot, and handovers between brokers.

use super::messages::HandoverCommand;
use crate::write_error::WriteError;
use std::path::{Path, PathBuf};
use std::sync::mpsc::SyncSender;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_store::StoreWriter;

/// The tasks that wait for the next commit, each with the channel for its result.
#[derive(Debug, Default)]
pub(super) struct AdminTasks {
    backups: Vec<(PathBuf, SyncSender<Result<(), WriteError>>)>,
    handovers: Vec<(HandoverCommand, SyncSender<Result<(), WriteError>>)>,
}

impl AdminTasks {
    pub(super) fn push_backup(&mut self, to: PathBuf, reply: SyncSender<Result<(), WriteError>>) {
        self.backups.push((to, reply));
    }

    pub(super) fn push_handover(
        &mut self,
        handover: HandoverCommand,
        reply: SyncSender<Result<(), WriteError>>,
    ) {
        self.handovers.push((handover, reply));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.backups.is_empty() && self.handovers.is_empty()
    }

    /// Runs all tasks. Call it right after a commit; if that has failed, they are refused.
    pub(super) fn run(
        &mut self,
        store: &mut StoreWriter,
        registry: &HostRegistry,
        commit_failed: bool,
        now_ms: i64,
    ) {
        let refusal = || Err(WriteError::Rejecting);

        for (to, reply) in std::mem::take(&mut self.backups) {
            let result =
                if commit_failed { refusal() } else { snapshot(store, registry, &to, now_ms) };
            if reply.try_send(result).is_err() {
                // The caller has given up, and nobody else would remove these hard links.
                drop(std::fs::remove_dir_all(&to));
            }
        }

        for (handover, reply) in std::mem::take(&mut self.handovers) {
            let result = if commit_failed { refusal() } else { hand_over(store, handover, now_ms) };
            drop(reply.try_send(result));
        }
    }
}

fn snapshot(
    store: &mut StoreWriter,
    registry: &HostRegistry,
    to: &Path,
    now_ms: i64,
) -> Result<(), WriteError> {
    // After a commit, the saved windows claim no frame that is missing from the log's closed files.
    store.link_to(&to.join("store"), now_ms)?;
    registry.copy_to(&to.join("registry.redb")).map_err(WriteError::from)
}

fn hand_over(
    store: &mut StoreWriter,
    handover: HandoverCommand,
    now_ms: i64,
) -> Result<(), WriteError> {
    // After a commit, every accepted row is in the head in memory, from where it is sealed.
    let result = match handover {
        HandoverCommand::Complete => store.complete(now_ms),
        HandoverCommand::Adopt(broker, whole_from) => store.adopt(broker, whole_from, now_ms),
    };
    result.map_err(WriteError::from)
}
