//! Takes over log segments: those of a broker that leaves, or of a lost broker's copy.

use super::compaction::CompactionRequests;
use super::live_settings::LiveLogSettings;
use super::{LogIngest, LogPayload, LogReply, LogServices};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::time::Duration;
use strobe_log_store::{LogStore, PortableSegment};

/// Takes the logs of another broker into this one's store.
#[derive(Debug)]
pub struct LogAdoption {
    store: LogStore,
    ingest: LogIngest,
    compactions: Arc<CompactionRequests>,
    settings: Arc<LiveLogSettings>,
    state_dir: PathBuf,
}

impl LogAdoption {
    /// Takes what it needs from the log services.
    pub fn new(services: &LogServices) -> Self {
        Self {
            store: services.store.clone(),
            ingest: services.ingest.clone(),
            compactions: Arc::clone(&services.compactions),
            settings: Arc::clone(&services.live_settings),
            state_dir: services.state_dir.clone(),
        }
    }

    /// Returns how many bytes of logs fit without removing any.
    pub(crate) fn room_bytes(&self) -> Result<u64, String> {
        if self.store.expiry_limit().is_suspended() {
            return Err("its retention is not known yet".to_owned());
        }
        let config = &self.settings.current().store;
        let free_bytes =
            strobe_journal::free_bytes(&self.state_dir).map_err(|why| why.to_string())?;
        let on_disk = free_bytes.saturating_sub(config.free_bytes_min);

        // Filled to the limit, the store would evict old lines at its next commit.
        let usable_bytes = config.bytes_max / 10 * 9;
        Ok(on_disk.min(usable_bytes.saturating_sub(self.store.stats().bytes)))
    }

    /// Fails unless the log store has room for this many bytes.
    pub fn check_room(&self, bytes: u64) -> Result<(), String> {
        if self.room_bytes()? < bytes {
            return Err(
                "no room for more logs: increase broker.logs.size_max or the disk size".to_owned()
            );
        }
        Ok(())
    }

    /// Makes this broker recognise a resend of what was pushed to the store that it has adopted.
    pub fn inherit_push_keys(&self, keys: Vec<u64>) -> Result<(), String> {
        match self.ingest.write(LogPayload::InheritedPushKeys(keys)) {
            LogReply::Retry(why) | LogReply::Uncopied(why) | LogReply::Refused(why) => Err(why),
            LogReply::Stored => Ok(()),
        }
    }

    /// Returns once the segment is durable.
    pub fn adopt(&self, segment: PortableSegment) -> Result<(), String> {
        let (done, is_durable) = sync_channel(1);
        if let LogReply::Retry(why) | LogReply::Uncopied(why) | LogReply::Refused(why) =
            self.ingest.write(LogPayload::Segment { segment, done })
        {
            return Err(why);
        }

        self.compactions.work.raise();
        let late = "the log segment is not stored yet; this broker's log may say why";
        is_durable.recv_timeout(ADOPTION_TIMEOUT).map_err(|_| late.to_owned())
    }
}

/// Shorter than a sending broker waits.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(20);
