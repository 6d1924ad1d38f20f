//! The thread that moves what operators have said about a host to its new name.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_alerting::document_service::DocumentService;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::storage::registry::NameChange;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_hosts::machine_service::MachineService;

struct PendingRename {
    rename: NameChange,
    attempts: u32,
}

/// Starts the thread. It tries a rename again while the cluster cannot store it, as during an election.
pub fn start(
    parts: &BrokerParts,
    machines: Arc<MachineService>,
    documents: Arc<DocumentService>,
) -> Result<(), BrokerError> {
    let registry = parts.registry.clone();
    let mut pending = HashMap::new();
    parts.threads.repeat("strobe-renames", move || {
        for (id, rename) in registry.take_renames() {
            let new = rename.new.clone();
            pending.entry(id).or_insert(PendingRename { rename, attempts: 0 }).rename.new = new;
        }

        pending.retain(|_, PendingRename { rename, attempts }| {
            let Err(why) = follow(rename, &machines, &documents) else { return false };
            *attempts += 1;
            if *attempts == ATTEMPTS_MAX {
                let NameChange { old, new } = rename;
                log::warn!("{new} did not get all the details of its old name {old}: {why}");
            }
            *attempts < ATTEMPTS_MAX
        });
        EVERY
    })
}

fn follow(
    rename: &NameChange,
    machines: &MachineService,
    documents: &DocumentService,
) -> Result<(), ServiceError> {
    // The details stay with any other host that still has the name.
    if machines.has_host(&rename.old) {
        return Ok(());
    }
    machines.follow_rename(rename)?;
    documents.rename_host(&rename.old, &rename.new)
}

const EVERY: Duration = Duration::from_secs(1);
const ATTEMPTS_MAX: u32 = 600;
