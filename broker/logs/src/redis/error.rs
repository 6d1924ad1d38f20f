//! Why logs did not get into Redis, or out of it. Every failure is retried.

use strobe_log_store::LogStoreError;
use strobe_store::redis::client::RedisCallError;

#[derive(Debug, thiserror::Error)]
pub(super) enum LogRedisError {
    #[error(transparent)]
    Call(#[from] RedisCallError),
    #[error("cannot read the logs for Redis: {0}")]
    Store(#[from] LogStoreError),
    #[error("Redis has lost or changed the copy of the logs; it is being checked")]
    Changed,
    #[error(
        "the logs in Redis have reached {limit}: raise it, or lower broker.logs.redis_retention"
    )]
    CopyFull { limit: &'static str },
    #[error(
        "Redis uses over {percent} % of its memory, and the rest is reserved for metrics: raise its maxmemory"
    )]
    MemoryReserved { percent: u64 },
    #[error("cannot store recovered logs: {0}")]
    Import(String),
}
