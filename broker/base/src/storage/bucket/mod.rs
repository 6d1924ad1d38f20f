//! This broker's archive in a bucket or a directory. Its thread is in `broker/operations/src/run/archive.rs`.

pub mod keys;

use crate::http::error::ServiceError;
use crate::settings::config::BrokerConfig;
use crate::system::clock::wall_ms;
use crate::system::clock::{monotonic, sleep_until};
use crate::system::threads::{StopFlag, WakeSignal, lock};
use keys::BucketSettings;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};
use strobe_bucket::{ArchiveTarget, PageReader};
use strobe_journal::cold::{self, ColdSource};
use strobe_store::Store;
use strobe_wire::settings::SettingSource;

/// This broker's archive, and the state of its uploads.
#[derive(Debug)]
pub struct BucketService {
    pub settings: BucketSettings,
    pub target: ArchiveTarget,
    pub work: WakeSignal,
    dir: PathBuf,
    started_ms: i64,
    status: Mutex<BucketStatus>,
    /// The stores find it by their directory, for as long as it is held here.
    _reader: Arc<dyn ColdSource>,
}

/// The state of a broker's archive.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct BucketStatus {
    /// The bucket or directory.
    pub url: String,
    /// The id of this broker's folder in it.
    pub folder: String,
    /// Whether the broker was restored, and only reads.
    pub is_paused: bool,
    /// The archive has all that was acknowledged before this time, in ms since 1970.
    pub newest_ms: Option<i64>,
    /// The time since then, or else since the broker's start.
    pub lag_s: u64,
    /// Whether that is too long.
    pub is_behind: bool,
    /// What went wrong in the last round.
    pub problem: Option<String>,
    /// Whether its newest snapshot still needs the folder that it was restored from.
    pub needs_other_folder: bool,
    /// The size of the folder.
    pub stored_bytes: u64,
    /// The size of the segments that are only there.
    pub evicted_bytes: u64,
    /// Rounds since the broker's start.
    pub rounds_begun: u64,
    /// Those of them that are over.
    pub rounds_ended: u64,
}

impl BucketService {
    /// Returns `None` without an archive. Call it before a thread uses the stores.
    pub fn open(
        config: &BrokerConfig,
        store: &Store,
        stopping: StopFlag,
    ) -> io::Result<Option<Arc<Self>>> {
        let Some(settings) = BucketSettings::of(&config.settings).expect("checked with the config")
        else {
            return Ok(None);
        };
        let target =
            ArchiveTarget::new(&settings.address, settings.options.clone(), stopping.into_atomic())
                .map_err(io::Error::other)?;
        let reader = PageReader::new(target.clone(), &config.dir, settings.page_cache_bytes());
        let reader: Arc<dyn ColdSource> = Arc::new(reader.map_err(io::Error::other)?);
        cold::attach(&config.dir, &reader);

        // The archive follows retention, but must not follow a loss.
        let has_lost_logs = !config.dir.join(LOGS_VERSION).exists()
            && fs::remove_file(config.dir.join(HAS_LOGS_FILE)).is_ok();
        if (has_lost_logs || store.has_lost_segments())
            && fs::remove_file(config.dir.join(CLAIM_FILE)).is_ok()
        {
            log::warn!(
                "segments are missing from the disk: the archive's folder is left as it is, and a new one begins"
            );
        }

        if settings.segment_bytes_max().is_some()
            && *config.settings.source("broker.size_max") == SettingSource::Default
        {
            log::warn!(
                "broker.size_max and broker.logs.size_max limit the history in the archive too: raise them to keep more"
            );
        }

        let url = config.settings.text("broker.archive").to_owned();
        let status = BucketStatus {
            url,
            is_paused: config.dir.join(PAUSED_FILE).exists(),
            ..BucketStatus::default()
        };
        let (dir, work) = (config.dir.clone(), WakeSignal::default());
        Ok(Some(Arc::new(Self {
            settings,
            target,
            work,
            dir,
            started_ms: wall_ms(),
            status: status.into(),
            _reader: reader,
        })))
    }

    /// Returns the present state of the uploads.
    pub fn status(&self) -> BucketStatus {
        let status = lock(&self.status).clone();
        let lag_ms =
            u64::try_from(wall_ms() - status.newest_ms.unwrap_or(self.started_ms)).unwrap_or(0);
        let is_behind = lag_ms > LAG_MS_MAX.max(3 * self.settings.interval_ms);
        BucketStatus { lag_s: lag_ms / 1000, is_behind, ..status }
    }

    /// Changes the status under its lock.
    pub fn update(&self, change: impl FnOnce(&mut BucketStatus)) {
        change(&mut lock(&self.status));
    }

    /// Returns the status before that round.
    pub fn request_round(&self) -> Result<BucketStatus, ServiceError> {
        let status = self.status();
        if status.is_paused {
            return Err(ServiceError::refused(PAUSED));
        }
        self.work.raise();
        Ok(status)
    }

    /// Uploads what the archive lacks, for a broker that stops. Its disk may be about to be discarded.
    pub fn finish_uploads(&self) {
        // An archive that is paused or failing would only delay the stop.
        let Ok(before @ BucketStatus { problem: None, .. }) = self.request_round() else { return };
        let deadline = monotonic() + LAST_ROUND_MAX;
        while self.status().rounds_ended <= before.rounds_begun && monotonic() < deadline {
            sleep_until(monotonic() + LAST_ROUND_POLL);
        }
    }

    /// Lets the next start notice if the whole log store is gone.
    pub fn note_logs(&self) -> io::Result<()> {
        if self.dir.join(LOGS_VERSION).exists() {
            fs::write(self.dir.join(HAS_LOGS_FILE), "")
        } else {
            Ok(())
        }
    }

    /// Lets paused uploads go on.
    pub fn resume(&self) -> io::Result<()> {
        let mut status = lock(&self.status);
        if status.is_paused {
            fs::remove_file(self.dir.join(PAUSED_FILE))?;
            status.is_paused = false;
        }
        strobe_journal::disk::sync_dir(&self.dir)
    }
}

impl BucketStatus {
    /// Returns what the operator has to look into.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        match (&self.problem, self.newest_ms) {
            _ if self.is_paused => Some(PAUSED.to_owned()),
            (Some(problem), _) => Some(problem.clone()),
            (None, None) => self.is_behind.then(|| "the first upload is not finished".to_owned()),
            (None, Some(_)) => self
                .is_behind
                .then(|| format!("its newest data is {} minutes old", self.lag_s / 60)),
        }
    }
}

/// Returns what to tell the operator of a broker without an archive, if some of its history is in one.
pub fn stranded_history(dir: &Path) -> Option<String> {
    (strobe_bucket::count_evicted(dir) > 0)
        .then(|| "part of the history is only in the archive, but --archive is not set".to_owned())
}

/// It is in the store, so that an emptied store does not empty its folder.
pub const CLAIM_FILE: &str = "store/archive-folder";
/// Every restore creates it.
pub const PAUSED_FILE: &str = "archive-paused";
const PAUSED: &str =
    "nothing is uploaded after a restore; unless this is a rehearsal, run `strobe archive resume`";
const LAG_MS_MAX: u64 = 15 * 60_000;
const HAS_LOGS_FILE: &str = "store/archive-has-logs";
const LOGS_VERSION: &str = "logs/version";
/// Half of the time after which the packaged units and the chart kill a broker that stops.
const LAST_ROUND_MAX: Duration = Duration::from_secs(30);
const LAST_ROUND_POLL: Duration = Duration::from_millis(20);
