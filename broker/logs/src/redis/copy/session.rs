//! What a thread needs to work on copies.

use crate::ingest::queue::LogIngest;
use crate::redis::key_names::LogKeyNames;
use crate::redis::service::LogRedisService;
use std::sync::Arc;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::threads::StopFlag;
use strobe_log_store::LogStore;
use strobe_store::redis::client::RedisClient;

/// A connection of the thread's own, and handles to the broker.
#[derive(Debug)]
pub(crate) struct CopySession {
    pub(in crate::redis) client: RedisClient,
    pub(in crate::redis) keys: LogKeyNames,
    /// This state directory's id in Redis.
    pub(in crate::redis) store_id: u64,
    pub(in crate::redis) retention_ms: i64,
    pub(in crate::redis) service: Arc<LogRedisService>,
    pub(in crate::redis) store: LogStore,
    pub(in crate::redis) ingest: LogIngest,
    pub(in crate::redis) peers: PeerClient,
    pub(in crate::redis) stopping: StopFlag,
}

impl CopySession {
    /// Returns a time to live for keys that list pages, and must outlive them.
    pub(super) fn listing_ttl_s(&self) -> i64 {
        self.retention_ms / 1000 + 86_400
    }
}
