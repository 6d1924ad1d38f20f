//! Changes single details of a machine, and leaves all others as they are.

use super::machine_service::{MachineService, parse_checks, target_of_agent, url_checks_of};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::registry::NameChange;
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

    /// Returns whether a listed host has this name.
    pub fn has_host(&self, name: &str) -> bool {
        self.hosts.fleet().iter().any(|host| host.instance() == name)
    }

    /// Moves a host's details and checks to its new name. What that name has already stays. After a failure, it can
    /// be called again.
    pub fn follow_rename(&self, rename: &NameChange) -> Result<(), ServiceError> {
        let NameChange { old, new } = rename;
        let described = self.target(old)?;
        if let Some(former) = described.filter(|old| !old.is_removed() && !old.is_only_checks()) {
            self.edit(new, |known| Ok(Some(merge(known, &former, new))))?;

            // The URL of a job and the history of a site belong to the name, so these stay, as after a removal.
            self.edit(old, |known| Ok(known.as_ref().and_then(url_checks_of)))?;
        }

        if let Some(former) = self.note(old)? {
            if self.note(new)?.is_none() {
                self.plane.propose(HostNote { name: new.clone(), ..former }.command())?;
            }
            self.remove_note(old)?;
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

/// Returns the record of `name`, with what `former` adds to what is `known` of it.
fn merge(known: Option<TargetRecord>, former: &TargetRecord, name: &str) -> TargetRecord {
    let mut target = known.unwrap_or_else(|| target_of_agent(name));
    if target.address.is_empty() {
        target.address.clone_from(&former.address);
        target.source.clone_from(&former.source);
    }
    if target.group.is_empty() {
        target.group.clone_from(&former.group);
    }
    target.tags.extend(former.tags.iter().cloned());
    target.tags.sort();
    target.tags.dedup();

    let own = parse_checks(&target);
    for check in parse_checks(former) {
        if check.own_name().is_none() && own.iter().all(|other| other.label() != check.label()) {
            target.checks.push(check.to_string());
        }
    }
    TargetRecord { retired_ms: 0, removed_ms: 0, ..target }
}
