//! Changes single details of a machine, and leaves all others as they are.

use super::machine_service::{MachineService, target_of_agent};
use crate::http::error::ServiceError;
use strobe_cluster::kinds::host_notes::{self, HostNote};
use strobe_cluster::kinds::targets::{OPERATOR, TargetRecord};

/// `None` keeps a detail, and an empty text removes it.
#[derive(Debug, Default)]
pub(crate) struct MachineEdit {
    pub(crate) address: Option<String>,
    pub(crate) group: Option<String>,
    pub(crate) added_tags: Vec<String>,
    pub(crate) removed_tags: Vec<String>,
    pub(crate) note: Option<String>,
    pub(crate) link: Option<String>,
}

impl MachineService {
    /// Applies an edit to the machine of this name.
    pub(crate) fn set_details(&self, name: &str, edit: &MachineEdit) -> Result<(), ServiceError> {
        // A form sends all its fields, and one that is unchanged must not need the feature.
        let before = self.note(name)?.unwrap_or_default();
        let note = edit.note.clone().filter(|note| note != before.note());
        let link = edit.link.clone().filter(|link| link != before.link());
        let changes_note = note.is_some() || link.is_some();
        if changes_note {
            self.gate.check(host_notes::FEATURE)?;
        }

        self.edit(name, |before| {
            edit.apply_to(before.unwrap_or_else(|| target_of_agent(name))).map(Some)
        })?;
        if changes_note {
            self.plane.propose(HostNote { name: name.to_owned(), note, link }.command())?;
        }
        Ok(())
    }

    pub(crate) fn note(&self, name: &str) -> Result<Option<HostNote>, ServiceError> {
        let name = name.to_owned();
        self.plane.read(move |state| host_notes::of_machine(state, &name))
    }

    pub(crate) fn remove_note(&self, name: &str) -> Result<(), ServiceError> {
        if self.note(name)?.is_some() {
            let empty = || Some(String::new());
            self.plane.propose(
                HostNote { name: name.to_owned(), note: empty(), link: empty() }.command(),
            )?;
        }
        Ok(())
    }
}

impl MachineEdit {
    fn apply_to(&self, mut target: TargetRecord) -> Result<TargetRecord, ServiceError> {
        // Discovery replaces any address but an operator's, and a record of checks alone describes no machine.
        let new_address = self.address.as_ref().filter(|address| **address != target.address);
        if new_address.is_some() || target.is_only_checks() {
            OPERATOR.clone_into(&mut target.source);
        }
        if let Some(address) = new_address {
            target.address.clone_from(address);
        }
        if let Some(group) = &self.group {
            target.group.clone_from(group);
        }

        target.tags.retain(|tag| !self.removed_tags.contains(tag));
        target.tags.extend(self.added_tags.iter().cloned());
        target.tags.sort();
        target.tags.dedup();
        if !target.fits() {
            return Err(ServiceError::invalid(
                "a machine can have 32 tags and checks, of 4 KiB in total",
            ));
        }
        Ok(target)
    }
}
