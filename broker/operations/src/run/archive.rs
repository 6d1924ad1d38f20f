//! The thread that uploads to the archive. Each round stages a backup from hard links, uploads what is new in it, and
//! then evicts.

use crate::OperationServices;
use crate::backup;
use crate::backup_service::BackupService;
use crate::restore::folders::{BrokerPlace, FolderOrigin, authority_id, replaced_folders};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::storage::bucket::{BucketService, CLAIM_FILE};
use strobe_broker_base::storage::encryption_service::EncryptionService;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_bucket::{DiskPolicy, FolderWriter, StagedFiles};
use strobe_journal::cold::{SegmentOutline, is_segment};
use strobe_wire::back_off::BackOff;

struct ArchiveLoop {
    parts: BrokerParts,
    bucket: Arc<BucketService>,
    backups: Arc<BackupService>,
    encryption: Option<Arc<EncryptionService>>,
    writer: FolderWriter,
    back_off: BackOff,
    scrubbed_ms: u64,
}

pub(super) fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    backup::remove(&parts.config.dir.join(STAGED));
    let Some(bucket) = parts.bucket.clone() else { return Ok(()) };
    let writer = FolderWriter::new(bucket.target.clone(), parts.config.dir.join(CLAIM_FILE));
    let mut archive = ArchiveLoop {
        writer: writer
            .map_err(std::io::Error::other)
            .map_err(BrokerError::io("open the archive"))?,
        parts: parts.clone(),
        bucket,
        backups: Arc::clone(&services.backup),
        encryption: services.encryption.clone(),
        back_off: BackOff::even(2 * FIRST_PAUSE, Duration::MAX),
        scrubbed_ms: 0,
    };
    archive.publish();

    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-archive", move || {
        archive.bucket.work.wait(FIRST_PAUSE);
        while !stopping.is_set() {
            let next = archive.turn();
            archive.bucket.work.wait(next.saturating_duration_since(monotonic()));
        }
        archive.log_what_is_left();
    })
}

impl ArchiveLoop {
    /// Returns when the next round is due.
    fn turn(&mut self) -> Instant {
        let interval = Duration::from_millis(self.bucket.settings.interval_ms);
        let next = monotonic() + interval;
        let before = self.bucket.status();
        if before.is_paused {
            return next;
        }

        self.bucket.update(|status| status.rounds_begun += 1);
        let problem = self.round(next).err().map(|why| why.to_string());
        match (&before.problem, &problem) {
            _ if self.parts.threads.stop_flag().is_set() => {}
            (old, Some(new)) if old.as_ref() != Some(new) => log::warn!("archive: {new}"),
            (Some(_), None) => log::info!("the archive works again"),
            _ => {}
        }
        let has_failed = problem.is_some();

        let evicted_bytes = self.writer.evicted_bytes(&self.parts.config.dir);
        self.bucket.update(|status| {
            status.problem = problem;
            status.evicted_bytes = evicted_bytes;
            status.rounds_ended += 1;
        });
        if has_failed {
            return monotonic() + interval.min(self.back_off.failed_evenly());
        }
        self.back_off.succeeded();
        next
    }

    fn round(&mut self, until: Instant) -> Result<(), Box<dyn Error>> {
        // Nothing is staged while the archive is down.
        self.writer.begin(self.bucket.settings.snapshots_kept)?;
        let uploaded = self.upload();
        backup::remove(&self.parts.config.dir.join(STAGED));
        self.publish();

        // A full disk fails the upload, and is the best reason to evict.
        let balanced = self.balance(until);
        self.publish();
        let scrubbed = self.scrub();
        uploaded.and(balanced).and(scrubbed)
    }

    fn scrub(&mut self) -> Result<(), Box<dyn Error>> {
        let Some(period_ms) = self.bucket.settings.verify_ms else { return Ok(()) };
        let now_ms = u64::try_from(wall_ms())?;
        // Catching up after an outage would delay the uploads.
        let from_ms =
            self.scrubbed_ms.max(now_ms.saturating_sub(2 * self.bucket.settings.interval_ms));
        self.scrubbed_ms = now_ms;
        Ok(self.writer.scrub(from_ms..now_ms, period_ms)?)
    }

    fn upload(&mut self) -> Result<(), Box<dyn Error>> {
        // A folder that is in use has the plain files already, and evictions have to make room for their conversion.
        if self.writer.made_ms().is_none()
            && self.encryption.as_ref().is_some_and(|it| it.check_backup().is_err())
        {
            return Err(
                "uploads wait until all files are encrypted; see `strobe encryption status`".into(),
            );
        }
        let missing = self.missing_segments()?;
        let vanished = missing
            .first()
            .map(|first| format!("{first} is missing from the disk; the archive keeps it"));
        self.bucket.note_logs()?;

        let root = self.parts.config.dir.join(STAGED);
        let moment = self.backups.stage(&root).map_err(|why| why.message)?;
        let BrokerPlace { host, dir, .. } = BrokerPlace::of(&self.parts.config.dir)?;
        let origin = serde_json::to_value(FolderOrigin {
            host,
            dir,
            cluster: moment.cluster,
            members: moment.members,
            authority: authority_id(&self.parts.plane.authority()),
            restored: backup::RestoreRecord::of(&self.parts.config.dir),
            replaces: replaced_folders(&self.parts.config.dir),
        })?;
        let paths = backup::list_files(&root)?;
        let paths = paths
            .iter()
            .filter_map(|path| Some(path.strip_prefix(&root).ok()?.to_str()?.to_owned()))
            .collect();

        match self
            .writer
            .upload(StagedFiles { root, paths, missing, made_ms: moment.made_ms, origin, outline })?
            .as_slice()
        {
            [] => vanished.map_or(Ok(()), |why| Err(why.into())),
            lost @ [first, ..] => Err(format!(
                "evicted segments that are missing or damaged in the archive: {}, such as {first}; check that --archive is unchanged",
                lost.len()
            )
            .into()),
        }
    }

    /// Lists the segments that a store uses and the disk lacks. It also marks them all, for the next start.
    fn missing_segments(&self) -> Result<Vec<String>, Box<dyn Error>> {
        let in_use = || {
            Ok::<_, Box<dyn Error>>(
                [self.parts.store.finished_files()?, self.parts.logs.finished_files()?].concat(),
            )
        };
        let absent =
            Vec::from_iter(in_use()?.into_iter().filter(|path| is_segment(path) && !path.exists()));
        // One that has just expired is not in the second listing.
        let missing = in_use()?.into_iter().filter(|path| absent.contains(path));
        Ok(missing
            .filter_map(|path| {
                Some(path.strip_prefix(&self.parts.config.dir).ok()?.to_str()?.to_owned())
            })
            .collect())
    }

    fn balance(&mut self, until: Instant) -> Result<(), Box<dyn Error>> {
        // Slow uploads must leave some time for this, or the disk would fill.
        let until = until.max(monotonic() + BALANCE_TIME_MIN);
        let bytes_max = self.bucket.settings.segment_bytes_max();
        let local_bytes = self.writer.balance_disk(&DiskPolicy {
            dir: &self.parts.config.dir,
            bytes_max,
            pinned: &self.parts.store.unrolled_segments(),
            free_bytes_min: self.parts.config.hot.free_bytes_min.saturating_mul(4),
            on_swap: &|path| {
                self.parts.store.reopen_segment(path);
                monotonic() < until
            },
        })?;
        match local_bytes.filter(|bytes| bytes_max.is_some_and(|max| *bytes > max)) {
            Some(bytes) => Err(format!(
                "broker.archive_cache is too small: indexes, and data that is not rolled up yet, take {} MiB",
                bytes.div_ceil(1 << 20)
            )
            .into()),
            None => Ok(()),
        }
    }

    /// Whoever stops a broker may be about to discard its disk.
    fn log_what_is_left(&self) {
        let left = self.writer.made_ms().map_or_else(
            || "has no snapshot of this broker".to_owned(),
            |made_ms| format!("lacks this broker's last {} s", (wall_ms() - made_ms).max(0) / 1000),
        );
        log::info!("the archive {left}");
    }

    fn publish(&self) {
        self.bucket.update(|status| {
            status.folder = self.writer.folder().to_string();
            status.newest_ms = self.writer.made_ms();
            status.needs_other_folder = self.writer.needs_other_folder();
            status.stored_bytes = self.writer.stored_bytes();
        });
    }
}

fn outline(segment: &Path) -> Option<SegmentOutline> {
    match segment.parent()?.ends_with("logs/segments") {
        true => strobe_log_store::segment_outline(segment),
        false => strobe_store::segment_outline(segment),
    }
}

/// In the state directory.
const STAGED: &str = "archive.part";
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const BALANCE_TIME_MIN: Duration = Duration::from_secs(30);
