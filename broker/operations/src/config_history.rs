//! Finds versions in the history of the fleet's configuration.

use strobe_broker_base::cluster::ConfigVersions;
use strobe_broker_base::http::error::ServiceError;
use strobe_cluster::kinds::versions::{ConfigVersion, VersionStage};

pub(crate) fn version_on_trial(versions: &ConfigVersions) -> Option<&ConfigVersion> {
    versions.all.iter().find(|version| version.stage() == VersionStage::OnTrial)
}

/// Returns the number of the last version before `number` that came into force, or 0.
pub(crate) fn version_before(versions: &ConfigVersions, number: u64) -> u64 {
    let mut older = versions.all.iter().rev().filter(|version| version.number < number);
    older
        .find(|version| version.stage() == VersionStage::InForce)
        .map_or(0, |version| version.number)
}

pub(crate) fn version_text(versions: &ConfigVersions, number: u64) -> Result<&str, ServiceError> {
    // Version 0 stands for the empty configuration before the first.
    if number == 0 {
        return Ok("");
    }

    let found = versions.all.iter().find(|version| version.number == number);
    found.map(|version| version.text.as_str()).ok_or_else(|| {
        ServiceError::not_found(format!(
            "version {number} does not exist or is no longer kept; see `strobe config history`"
        ))
    })
}
