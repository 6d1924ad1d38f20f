//! What the registry does for hosts that have enrolled with a reusable token.

use super::{HostRegistry, RegistryError};
use crate::storage::grants::GrantTable;
use crate::storage::host_events::DEPARTURE;
use std::sync::Arc;
use strobe_wire::ids::HostId;

impl HostRegistry {
    /// Returns the grants as they were last set.
    pub fn grants(&self) -> Arc<GrantTable> {
        Arc::clone(&self.lock().grants)
    }

    /// Replaces the grants with newer ones.
    pub fn set_grants(&self, grants: Arc<GrantTable>) {
        self.lock().grants = grants;
    }

    /// Drops the records of hosts, unless they are connected or revoked.
    pub fn forget(&self, mut hosts: Vec<HostId>) -> Result<(), RegistryError> {
        let mut memory = self.lock();
        hosts.retain(|id| {
            let stays = memory.hosts.get(id).is_some_and(|it| it.connected)
                || memory.trust.of(*id).refused_s != 0;
            !stays && memory.hosts.remove(id).is_some() | memory.trust.forget(*id)
        });
        drop(memory);
        if hosts.is_empty() {
            return Ok(());
        }

        self.write(|tables| {
            for id in hosts {
                self.events().end(id, DEPARTURE);
                tables.hosts.remove(id.0)?;
                tables.certificates.remove(id.0)?;
            }
            Ok(())
        })
    }
}
