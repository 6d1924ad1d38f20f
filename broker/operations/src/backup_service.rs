//! Makes a backup of a running broker. [`crate::backup`] has the format and the work on files.

use super::backup::{self, BackupManifest, BackupOrigin};
use super::read_positions::PositionedLogs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::{PlaneRequest, PlaneResponse};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::bucket::BucketService;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::write_service::WriteService;
use strobe_cluster::AgreedState;
use strobe_journal::cold::{StoredFile, is_segment};
use strobe_log_store::LogStore;
use strobe_store::Store;

/// Makes backups, one at a time.
#[derive(Debug)]
pub(crate) struct BackupService {
    /// The state directory.
    pub(super) dir: PathBuf,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) writes: Arc<WriteService>,
    pub(super) logs: LogStore,
    pub(super) store: Store,
    pub(super) bucket: Option<Arc<BucketService>>,
    /// Whether an operator's backup is being made.
    pub(super) is_running: AtomicBool,
    /// Backups and the archive's snapshots all use the same folder of links in the state directory.
    pub(super) staging: Mutex<()>,
    /// The time of the last backup.
    pub(super) last_ms: Arc<Mutex<Option<i64>>>,
}

/// When a backup was made, and of whom.
pub(super) struct BackupMoment {
    pub(super) made_ms: i64,
    pub(super) cluster: Option<BackupOrigin>,
    /// The ids of that cluster's members.
    pub(super) members: Vec<u64>,
}

/// This broker's place in its cluster, and an image of the agreed state.
struct ClusterSnapshot {
    origin: BackupOrigin,
    members: Vec<u64>,
    image: Vec<u8>,
}

impl BackupService {
    /// Makes a backup in the folder `to`.
    pub(crate) fn create(&self, to: &Path) -> Result<BackupManifest, ServiceError> {
        if self.is_running.swap(true, Ordering::Acquire) {
            return Err(ServiceError::unavailable("a backup is already in progress"));
        }

        let made = self.with_staging(|| {
            let BackupMoment { made_ms, cluster, .. } = self.copy_to(to)?;
            self.fetch_evicted(to)?;
            // The manifest is written last, so an interrupted backup has none.
            backup::seal(to, made_ms, cluster).map_err(ServiceError::refused)
        });
        self.is_running.store(false, Ordering::Release);
        let manifest = made?;

        log::info!("created a backup in {}", to.display());
        *lock(&self.last_ms) = Some(manifest.made_ms);
        if let Err(why) =
            std::fs::write(self.dir.join(LAST_BACKUP_FILE), manifest.made_ms.to_string())
        {
            log::warn!("cannot save the time of the backup: {why}");
        }
        Ok(manifest)
    }

    /// Puts the files of a backup into `to`, without reading them for a manifest. Stubs stay stubs.
    pub(super) fn stage(&self, to: &Path) -> Result<BackupMoment, ServiceError> {
        self.with_staging(|| {
            self.copy_to(to).inspect(|_| backup::remove(&to.join(backup::UNSEALED)))
        })
    }

    fn with_staging<T>(&self, work: impl FnOnce() -> T) -> T {
        let _staging = lock(&self.staging);
        backup::clear(&self.dir);
        let outcome = work();
        // Also after a failure: links that stayed would keep expired segments on the disk.
        backup::clear(&self.dir);
        outcome
    }

    /// A backup must not depend on the archive, which deletes what expires.
    fn fetch_evicted(&self, to: &Path) -> Result<(), ServiceError> {
        let is_stub = |path: &&PathBuf| {
            is_segment(path) && StoredFile::open(path).is_ok_and(|it| it.stub().is_some())
        };
        for path in backup::list_files(to).map_err(ServiceError::refused)?.iter().filter(is_stub) {
            let bucket = self.bucket.as_ref().ok_or_else(|| {
                ServiceError::refused("older data is in an archive, but --archive is not set")
            })?;
            strobe_bucket::fetch_segment(&bucket.target, path).map_err(ServiceError::refused)?;
        }
        Ok(())
    }

    fn copy_to(&self, to: &Path) -> Result<BackupMoment, ServiceError> {
        let made_ms = wall_ms();
        let links = backup::begin(&self.dir, to).map_err(ServiceError::refused)?;
        let cluster = self.cluster_snapshot().map_err(ServiceError::refused)?;

        // A standalone broker's file lacks the commands that are still in its log.
        let standalone =
            cluster.is_none().then(|| self.plane.read(AgreedState::image)).transpose()?;

        // The writer only links the files. The slow copying is done on this thread, while ingest goes on.
        self.store
            .between_steps(|| self.writes.link_files(links.clone()))
            .map_err(ServiceError::refused)?;
        let logs = PositionedLogs::take(&self.dir, &self.logs).map_err(|why| {
            ServiceError::refused(format!("cannot copy the agent's log read positions: {why}"))
        })?;
        logs.snapshot.back_up(&to.join(backup::LOGS)).map_err(ServiceError::refused)?;
        backup::save_read_positions(&self.dir, to, &logs.positions)
            .map_err(ServiceError::refused)?;
        backup::gather(&self.dir, &links, to).map_err(ServiceError::refused)?;
        if let Some(cluster) = &cluster {
            backup::save_cluster_image(&self.dir, to, &cluster.image)
                .map_err(ServiceError::refused)?;
        }
        if let Some(image) = standalone.filter(|image| *image != AgreedState::default().image()) {
            backup::save_standalone_image(&self.dir, to, &image).map_err(ServiceError::refused)?;
        }

        // The keyring comes after the data, so it has every key even if one was added meanwhile.
        backup::copy_keyring(&self.dir, to).map_err(ServiceError::refused)?;

        let members = cluster.as_ref().map(|cluster| cluster.members.clone()).unwrap_or_default();
        Ok(BackupMoment { made_ms, cluster: cluster.map(|cluster| cluster.origin), members })
    }

    /// Returns `None` outside a cluster.
    fn cluster_snapshot(&self) -> Result<Option<ClusterSnapshot>, ServiceError> {
        if !self.plane.is_clustered() {
            return Ok(None);
        }

        let report = self.plane.report()?;
        let PlaneResponse::Image(image) = self.plane.ask_cluster(PlaneRequest::Image)? else {
            return Err(ServiceError::refused(
                "the control plane is not responding; try again later",
            ));
        };

        let me = report.members.iter().find(|member| member.id == report.me);
        let me = me.ok_or_else(|| ServiceError::refused("this broker is not a member"))?;
        let cluster = format!("{:032x}", report.cluster);
        let origin = BackupOrigin { cluster, broker: report.me, address: me.address.clone() };
        let members = report.members.iter().map(|member| member.id).collect();
        Ok(Some(ClusterSnapshot { origin, members, image }))
    }
}

/// Returns the time of the last backup of a state directory.
pub(super) fn last_backup_ms(dir: &Path) -> Option<i64> {
    std::fs::read_to_string(dir.join(LAST_BACKUP_FILE)).ok()?.parse().ok()
}

const LAST_BACKUP_FILE: &str = "last-backup";
