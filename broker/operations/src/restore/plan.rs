//! The two files by which a restored member forms its cluster again at its next start.

use crate::backup::{self, BackupOrigin, PLAN_FILE, PLAN_IMAGE};
use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};
use strobe_broker_base::cluster::run::RAFT_FILE;
use strobe_broker_base::cluster::run::formation::FoundPlace;
use strobe_broker_base::cluster::run::reformation::FormerMember;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_store::redis::RESTORED;
use strobe_wire::at_rest;

/// Returns what the broker was, if it has yet to find its cluster. The keys of `dir` must be unlocked.
pub fn read(dir: &Path) -> io::Result<Option<FormerMember>> {
    if !dir.join(PLAN_FILE).exists() {
        return Ok(None);
    }
    if dir.join(RAFT_FILE).exists() {
        remove(dir);
        return Ok(None);
    }

    let BackupOrigin { cluster, broker, address } =
        serde_json::from_slice(&fs::read(dir.join(PLAN_FILE))?)?;
    let image = at_rest::read(&dir.join(PLAN_IMAGE))?;
    let state = AgreedState::of_image(&image).map_err(io::Error::other)?;
    let with_data = members::members(&state)
        .into_iter()
        .filter(|member| matches!(member.stage(), MemberStage::Voter | MemberStage::Draining));
    let mut addresses: BTreeMap<u64, String> =
        with_data.map(|member| (member.id, member.address)).collect();
    addresses.insert(broker, address);
    Ok(Some(FormerMember { cluster, id: broker, addresses, image }))
}

/// Saves the broker's place, and ends the plan.
pub fn complete(dir: &Path, place: &FoundPlace) -> io::Result<()> {
    // Only the founder checks that nobody writes to the cluster's Redis. The others would find the founder there.
    if matches!(place, FoundPlace::Member(_)) {
        backup::remove(&dir.join(RESTORED));
    }
    place.save(dir)?;
    remove(dir);
    Ok(())
}

fn remove(dir: &Path) {
    [PLAN_IMAGE, PLAN_FILE].iter().for_each(|name| backup::remove(&dir.join(name)));
}
