//! Adds, pauses and removes single checks.
//!
//! A check of a name that is no machine is kept in a record that only holds checks, and that no list of machines shows.

use super::machine_service::{MachineService, parse_checks};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_broker_base::settings::host_checks::checks_for_all;
use strobe_broker_base::system::clock::wall_ms;
use strobe_cluster::kinds::job_runs::{JobChange, JobRecord};
use strobe_cluster::kinds::targets::{self, CHECK, TargetRecord};

impl MachineService {
    /// Adds a check, or replaces its options. `replaced` is the label of another check that it takes the place of.
    /// Returns the URL of a new job.
    pub(super) fn put_check(
        &self,
        name: &str,
        check: &AnyCheck,
        replaced: Option<&str>,
    ) -> Result<Option<String>, ServiceError> {
        let label = check.label();
        let mut url = None;
        self.edit(name, |before| {
            // What is left of a removed host has to stay, so that the host stays hidden.
            let mut target = match before {
                Some(known) if known.is_only_checks() || !known.is_removed() => known,
                _ => TargetRecord {
                    name: name.to_owned(),
                    source: CHECK.to_owned(),
                    first_ms: wall_ms(),
                    removed_ms: before.map_or(0, |removed| removed.removed_ms),
                    ..TargetRecord::default()
                },
            };

            let is_new = find(&target, &label).is_none();
            let is_paused =
                find(&target, replaced.unwrap_or(&label)).is_some_and(|old| old.is_paused);
            if let Some(label) = replaced {
                remove_from(&mut target, label)?;
            }
            put_into(&mut target, &AnyCheck { is_paused, ..check.clone() })?;

            // The URL comes first, so that no job is ever without one.
            if is_new && check.job().is_some() {
                url = Some(self.jobs.issue_url(JobRecord::named(name, &label), JobChange::Add)?);
            }
            Ok(Some(target))
        })?;
        Ok(url)
    }

    pub(super) fn set_paused(
        &self,
        name: &str,
        label: &str,
        is_paused: bool,
    ) -> Result<(), ServiceError> {
        let for_all = checks_for_all(&self.config.settings).unwrap_or_default();
        self.edit(name, |before| {
            let mut target = before.ok_or_else(|| unknown_check(name, label))?;
            if is_paused
                && !target.is_only_checks()
                && for_all.iter().any(|check| check.label() == label)
            {
                return Err(ServiceError::refused(format!(
                    "{label} is in broker.checks, so it cannot be paused; silence its alert instead"
                )));
            }
            let check = find(&target, label).ok_or_else(|| unknown_check(name, label))?;
            put_into(&mut target, &AnyCheck { is_paused, ..check })?;
            Ok(Some(target))
        })
    }

    pub(super) fn has_check(&self, name: &str, label: &str) -> Result<bool, ServiceError> {
        Ok(self.target(name)?.is_some_and(|target| find(&target, label).is_some()))
    }

    /// Returns the names under which a check with this label is kept.
    pub(super) fn owners_of_check(&self, label: &str) -> Result<Vec<String>, ServiceError> {
        let mut all = self.plane.read(targets::targets)?;
        all.retain(|target| find(target, label).is_some());
        Ok(all.into_iter().map(|target| target.name).collect())
    }

    pub(super) fn remove_check(&self, name: &str, label: &str) -> Result<(), ServiceError> {
        self.edit(name, |before| {
            let blank = || TargetRecord { name: name.to_owned(), ..TargetRecord::default() };
            let mut target = before.unwrap_or_else(blank);
            remove_from(&mut target, label)?;

            let is_needless =
                target.is_only_checks() && target.checks.is_empty() && target.removed_ms == 0;
            Ok((!is_needless).then_some(target))
        })
    }
}

fn find(target: &TargetRecord, label: &str) -> Option<AnyCheck> {
    parse_checks(target).into_iter().find(|check| check.label() == label)
}

fn put_into(target: &mut TargetRecord, check: &AnyCheck) -> Result<(), ServiceError> {
    // The options count towards the limit on its length.
    let text = check.to_string();
    text.parse::<AnyCheck>().map_err(ServiceError::invalid)?;
    target.checks.retain(|other| label_of(other) != label_of(&text));
    target.checks.push(text);
    if !target.fits() {
        return Err(ServiceError::invalid(format!(
            "{} has too many checks: one name can have 32 checks and tags, of 4 KiB in total; use another name",
            target.name
        )));
    }
    Ok(())
}

/// Returns the label of a stored check.
fn label_of(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

fn remove_from(target: &mut TargetRecord, label: &str) -> Result<(), ServiceError> {
    if !target.checks.iter().any(|text| label_of(text) == label) {
        return Err(unknown_check(&target.name, label));
    }
    target.checks.retain(|text| label_of(text) != label);
    Ok(())
}

fn unknown_check(name: &str, label: &str) -> ServiceError {
    ServiceError::not_found(format!("{name} has no check {label} of its own; see `strobe checks`"))
}
