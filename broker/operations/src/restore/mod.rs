//! Restores a broker that takes the place of its original: `--restore`, and `strobe restore --replace`.
//!
//! Unlike a rehearsal, it uploads and notifies at once. A member leaves a plan in its directory, by which its next
//! start forms the cluster again; see [`strobe_broker_base::cluster::run::reformation`].

pub mod download;
pub mod folders;
pub(crate) mod gap;
pub mod plan;

use super::backup::{self, RestoreMode};
use download::SnapshotDownload;
use folders::{ArchiveFolders, BrokerPlace, FolderOrigin};
use std::error::Error;
use std::path::Path;
use std::{fs, io};
use strobe_broker_base::cluster::keys::FormationSettings;
use strobe_broker_base::cluster::run::RAFT_FILE;
use strobe_broker_base::cluster::run::formation::run_until_signal;
use strobe_broker_base::http::time::moment;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::storage::bucket::keys::BucketSettings;
use strobe_broker_base::storage::encryption::key_source;
use strobe_broker_base::storage::state_dir::StateDir;
use strobe_broker_base::system::threads::StopFlag;
use strobe_bucket::{ArchiveTarget, BucketError};
use strobe_store::encryption::{DirectoryKeys, KEYRING_FILES, KeyAccess, MasterKeys};

/// Fills an empty state directory from the archive, if the settings ask for that.
pub fn restore_if_asked(config: &BrokerConfig) -> io::Result<()> {
    let settings = BucketSettings::of(&config.settings).expect("checked with the config");
    let Some(settings) = settings.filter(|settings| settings.is_restore) else { return Ok(()) };

    let dir = &config.dir;
    let has_data = ["store", RAFT_FILE].iter().any(|name| dir.join(name).exists());
    if has_data && !dir.join(backup::DOWNLOAD).exists() {
        if backup::RestoreRecord::of(dir).is_none() {
            log::warn!("--restore has no effect, because {} is not empty", dir.display());
        }
        return Ok(());
    }
    clear_leftovers(dir)?;

    let restore =
        |stopping: &StopFlag| restore(config, &settings, stopping).map_err(|why| why.to_string());
    run_until_signal(restore, || {})?.map_err(io::Error::other)
}

/// Fails if the archive has a cluster that the seeds were meant to restore. Returns a reason to wait if it cannot be read.
pub fn check_founding(
    config: &BrokerConfig,
    formation: &FormationSettings,
    authority: &str,
    stopping: &StopFlag,
) -> Result<Option<String>, String> {
    let settings = BucketSettings::of(&config.settings).expect("checked with the config");
    let Some(settings) = settings else { return Ok(None) };
    let folders = match open(&settings, stopping).and_then(|target| ArchiveFolders::list(&target)) {
        Ok(folders) => folders,
        Err(why) => {
            return Ok(Some(format!("cannot tell whether the archive has one already: {why}")));
        }
    };

    let is_ours = |origin: &FolderOrigin| {
        origin.authority == authority
            || origin.cluster.as_ref().is_some_and(|it| formation.seeds.contains(&it.address))
    };
    let ours = folders.current().find(|folder| is_ours(&folder.origin));
    ours.map_or(Ok(None), |folder| {
        Err(format!(
            "all seeds are empty, but the archive has their cluster, as of {} in folder {}. Start each broker with \
             --restore; or, to begin anew, give them another archive",
            moment(folder.made_ms),
            folder.id
        ))
    })
}

fn restore(
    config: &BrokerConfig,
    settings: &BucketSettings,
    stopping: &StopFlag,
) -> Result<(), Box<dyn Error>> {
    let target = &open(settings, stopping)?;
    let formation = FormationSettings::of(&config.settings)?;
    let place =
        BrokerPlace { listen: Some(config.listen), formation, ..BrokerPlace::of(&config.dir)? };
    let folder = match settings.restore_id {
        Some(id) => id,
        None => ArchiveFolders::list(target)?
            .choose(&place)
            .map_err(|why| format!("{why}; choose one with --restore-id"))?,
    };
    log::warn!("restoring folder {folder} of the archive");

    let unlock = |dir: &Path| {
        let source = key_source(config)
            .ok_or("the archive is encrypted; pass its key file with --encryption-key-file")?;
        let unlocked = DirectoryKeys::unlock(dir, MasterKeys::read(&source)?, KeyAccess::Use);
        unlocked.map(drop).map_err(|why| format!("the archive's keys: {why}"))
    };
    let is_on_demand = settings.segment_bytes_max().is_some();
    let download = SnapshotDownload { target, folder, at_ms: None, dir: &config.dir, is_on_demand };
    let downloaded = download.run(&unlock, &|_| {})?;
    if let Some(first) = downloaded.damage.first() {
        return Err(format!(
            "the archive is damaged: {first}. `strobe restore --replace --allow-damage` restores the rest"
        )
        .into());
    }

    let manifest = downloaded.restore(&config.dir, RestoreMode::Replacement)?;
    log::warn!("restored the data up to {}", moment(manifest.made_ms));
    Ok(())
}

fn open(settings: &BucketSettings, stopping: &StopFlag) -> Result<ArchiveTarget, BucketError> {
    ArchiveTarget::new(&settings.address, settings.options.clone(), stopping.clone().into_atomic())
}

/// Removes what an empty broker has left that waited for its seeds, or what an interrupted restore has unpacked.
fn clear_leftovers(dir: &Path) -> io::Result<()> {
    let _lock = StateDir::open(dir).map_err(io::Error::other)?;

    // A download begins only in an empty directory, so all else there comes from it.
    let has_download = dir.join(backup::DOWNLOAD).exists();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let is_of_empty_broker = ["lock", "version", "ca", "link.secret"]
            .iter()
            .chain(&KEYRING_FILES)
            .any(|it| *it == name);
        if is_of_empty_broker || has_download && name != backup::DOWNLOAD && name != "lost+found" {
            backup::remove(&dir.join(name));
        }
    }
    Ok(())
}
