//! Copies a leaving broker's logs to a member that stays, segment by segment.
//!
//! The receiver drops what it has already, and queries count once what both have. So a handover can be interrupted
//! and repeated at any point. It goes on only while the receiver has room for all that is left, and keeps it as long.

use super::forwarded_push::encode_keys;
use super::ingest::queue::{LogIngest, LogPayload, LogReply};
use super::query_service::LogQueryService;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::broker_health::BrokerFault;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_log_store::{
    LogSnapshot, LogStore, LogStoreConfig, PortableSegment, RetentionRule, SourceCoverage,
};
use strobe_store::LabelMatcher;
use strobe_wire::logs::{LogSourceId, PositionSet};

/// The sending side. Only the drain's thread calls it.
#[derive(Debug)]
pub struct LogHandover {
    store: LogStore,
    ingest: LogIngest,
    queries: LogQueryService,
    peers: PeerClient,
    stopping: StopFlag,
    progress: Mutex<Option<HandoverProgress>>,
    /// For readers that cannot wait for `progress`. Relaxed: it publishes nothing but itself.
    is_complete: AtomicBool,
}

/// What a broker can take over, and how long it would keep it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LogCapacity {
    pub(super) room_bytes: u64,
    pub(super) retention_ms: i64,
    pub(super) retention_rules: Vec<StreamRetention>,
    /// The ids of the deletions that it knows.
    pub(super) deletions: Vec<String>,
}

/// A retention rule between brokers.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StreamRetention {
    pub(super) matchers: Vec<LabelMatcher>,
    pub(super) retention_ms: i64,
}

#[derive(Debug, Default)]
struct HandoverProgress {
    receiver: u64,
    /// What the receiver has acknowledged.
    sent: BTreeMap<LogSourceId, PositionSet>,
    sent_entries: u64,
    sent_bytes: u64,
    /// Why some entries could not be read in the last pass.
    unreadable: Option<String>,
}

impl LogHandover {
    pub(super) fn new(parts: &BrokerParts, ingest: LogIngest, queries: LogQueryService) -> Self {
        Self {
            store: parts.logs.clone(),
            ingest,
            queries,
            peers: parts.peers.clone(),
            stopping: parts.threads.stop_flag(),
            progress: Mutex::default(),
            is_complete: AtomicBool::new(false),
        }
    }

    /// Returns once one of the `staying` members has all readable logs, and no more are taken here. The error says
    /// what the handover waits for. `on_status` is told of the progress, and returns whether to go on.
    pub fn complete(
        &self,
        staying: &[u64],
        on_status: &dyn Fn(String) -> bool,
    ) -> Result<(), String> {
        let mut state = lock(&self.progress);
        if state.take_if(|progress| !staying.contains(&progress.receiver)).is_some() {
            self.is_complete.store(false, Ordering::Relaxed);
        }
        if self.is_complete() {
            return Ok(());
        }

        // Most is sent while pushes are still taken, and the rest after they have been shut out.
        self.send_all(&mut state, staying, on_status)?;
        self.close();
        // The reply shows that the writer has finished all earlier jobs. On a full disk, they have failed.
        if let LogReply::Retry(why) = self.ingest.write(LogPayload::Seal)
            && !self.store.stats().is_full
        {
            return Err(format!("sealing its logs: {why}"));
        }
        self.send_all(&mut state, staying, on_status)?;

        let is_whole = state.as_ref().is_none_or(|progress| progress.unreadable.is_none());
        // If some lines could not be sent, a resend is their only way back. An older receiver takes no keys.
        if let Some(progress) = state.as_ref().filter(|_| is_whole)
            && let Err(why) = self.send_push_keys(progress.receiver)
        {
            log::warn!("a log push that is repeated after this drain may be stored twice: {why}");
        }
        self.is_complete.store(is_whole, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the broker that the logs go to, if there are any.
    pub fn receiver(&self) -> Option<u64> {
        Some(lock(&self.progress).as_ref()?.receiver)
    }

    /// Returns why [`Self::complete`] had to leave some logs out.
    pub fn unreadable(&self) -> Option<String> {
        lock(&self.progress).as_ref()?.unreadable.clone()
    }

    /// Returns whether another member has all of this broker's logs.
    pub(super) fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Relaxed)
    }

    /// Has the broker take no more writes, which no query would find here.
    pub fn close(&self) {
        self.peers.health.set(BrokerFault::Leaving, true);
    }

    /// Has it take writes again, because this broker is not draining.
    pub fn cancel(&self) {
        *lock(&self.progress) = None;
        self.is_complete.store(false, Ordering::Relaxed);
        self.peers.health.set(BrokerFault::Leaving, false);
    }

    fn send_all(
        &self,
        state: &mut Option<HandoverProgress>,
        staying: &[u64],
        on_status: &dyn Fn(String) -> bool,
    ) -> Result<(), String> {
        let stats = self.store.stats();
        if stats.entries == 0 && stats.damaged == 0 {
            return Ok(());
        }
        self.sync_deletions()?;
        let snapshot = self.store.snapshot();
        let progress = match state {
            Some(progress) => {
                self.ask_room(progress.receiver, &snapshot)?;
                progress
            }
            None => {
                let receiver = self.choose_receiver(staying, &snapshot, stats.bytes)?;
                state.insert(HandoverProgress { receiver, ..HandoverProgress::default() })
            }
        };

        let to = progress.receiver;
        let sent = progress.sent.clone().into_iter();
        let sent: Vec<_> =
            sent.map(|(source, positions)| SourceCoverage { source, positions }).collect();
        let unreadable = snapshot.send_segments(&sent, &mut |segment| {
            let percent = (100 * progress.sent_entries / stats.entries.max(1)).min(99);
            if !on_status(format!("copying its logs to broker {to}: {percent} %"))
                || self.stopping.is_set()
            {
                return Err("the copying of its logs was interrupted".to_owned());
            }

            // The receiver's own logs grow meanwhile.
            let room_bytes =
                self.peers.ask_json(to, ROOM_PATH, &()).map_err(|why| why.to_string())?;
            check_room(to, room_bytes, stats.bytes.saturating_sub(progress.sent_bytes))?;
            self.send(segment, progress)
        })?;
        progress.unreadable = unreadable.map(|why| why.to_string());
        Ok(())
    }

    /// Lets the receiver recognise a resend of what was pushed here.
    fn send_push_keys(&self, to: u64) -> Result<(), String> {
        let keys = self.ingest.list_push_keys().ok_or("the log writer is not responding")?;
        keys.chunks(KEYS_PER_MESSAGE)
            .try_for_each(|part| {
                self.peers.ask_one(to, INHERITED_KEYS_PATH, encode_keys(part)).map(drop)
            })
            .map_err(|why| why.to_string())
    }

    /// Both sides have to know the cluster's deletions. One that either learned later would also take the lines that
    /// arrived after it.
    pub(super) fn sync_deletions(&self) -> Result<(), String> {
        let synced = self.queries.run_internal(|engine| engine.sync_deletions());
        synced.map_err(|why| format!("fetching log deletions: {why}"))?;
        if self.store.awaits_deletions() {
            Err("fetching log deletions".to_owned())
        } else {
            Ok(())
        }
    }

    /// Returns the suitable member with the most room, or why each one is unsuitable.
    fn choose_receiver(
        &self,
        staying: &[u64],
        snapshot: &LogSnapshot,
        bytes: u64,
    ) -> Result<u64, String> {
        let mut best = None;
        let mut obstacles = Vec::new();
        for &id in staying {
            match self
                .ask_room(id, snapshot)
                .and_then(|room| check_room(id, room, bytes).map(|()| room))
            {
                Ok(room_bytes) => best = best.max(Some((room_bytes, id))),
                Err(why) => obstacles.push(why),
            }
        }
        match best {
            Some((_, id)) => Ok(id),
            None if obstacles.is_empty() => Err("no other broker is up".to_owned()),
            None => Err(format!("no other broker can keep its logs: {}", obstacles.join("; "))),
        }
    }

    /// Returns a broker's room, or fails if it would not keep the snapshot's entries.
    fn ask_room(&self, id: u64, snapshot: &LogSnapshot) -> Result<u64, String> {
        let capacity: LogCapacity = self.peers.ask_json(id, CAPACITY_PATH, &()).map_err(|why| {
            format!("broker {id} is not ready for logs, or needs an upgrade ({why})")
        })?;
        // The newest one stands for all, since a full list forgets its oldest.
        let newest = self.store.deletions().into_iter().max_by_key(|it| it.deletion.created_ns);
        if newest.is_some_and(|it| !capacity.deletions.contains(&it.deletion.id)) {
            return Err(format!("broker {id} is fetching log deletions"));
        }

        let rules = capacity.retention_rules.into_iter();
        let config = LogStoreConfig {
            retention_ms: capacity.retention_ms,
            retention_rules: rules
                .map(|it| RetentionRule { matchers: it.matchers, retention_ms: it.retention_ms })
                .collect(),
            ..*snapshot.config()
        };
        match snapshot
            .is_kept_shorter_by(config)
            .map_err(|why| format!("reading its logs: {why}"))?
        {
            false => Ok(capacity.room_bytes),
            true => Err(format!(
                "broker {id} keeps logs for a shorter time: raise broker.logs.retention or \
                 broker.logs.retention_rules there, or lower it here"
            )),
        }
    }

    fn send(
        &self,
        segment: PortableSegment,
        progress: &mut HandoverProgress,
    ) -> Result<(), String> {
        let coverage = segment.coverage();
        let entries = segment.entries();
        let body = segment.encode();
        let bytes = body.len() as u64;

        let to = progress.receiver;
        let sent = self.peers.ask_while(to, SEGMENT_PATH, body, || !self.stopping.is_set());
        sent.map_err(|why| format!("copying its logs to broker {to}: {why}"))?;

        progress.sent_entries += entries;
        progress.sent_bytes += bytes;
        for SourceCoverage { source, positions } in coverage {
            let sent = progress.sent.entry(source).or_default();
            positions.ranges().iter().for_each(|range| sent.insert(range.clone()));
        }
        Ok(())
    }
}

fn check_room(id: u64, room_bytes: u64, needed_bytes: u64) -> Result<(), String> {
    if room_bytes >= needed_bytes {
        return Ok(());
    }
    Err(format!(
        "broker {id} has room for {} of {} MiB of logs: increase broker.logs.size_max or the disk size there",
        room_bytes >> 20,
        needed_bytes.div_ceil(1 << 20),
    ))
}

/// Asks a broker for its [`LogCapacity`].
pub(super) const CAPACITY_PATH: &str = "/peer/v1/logs/capacity";
/// Asks a broker how many bytes of logs it can take without removing any.
pub(super) const ROOM_PATH: &str = "/peer/v1/logs/room";
/// Gives a broker a [`PortableSegment`].
pub(super) const SEGMENT_PATH: &str = "/peer/v1/logs/segment";
/// Gives a broker the keys of the recent pushes whose lines it has taken over.
pub(super) const INHERITED_KEYS_PATH: &str = "/peer/v1/logs/inherited-keys";
/// They take 2 MiB.
const KEYS_PER_MESSAGE: usize = 1 << 18;
