//! Gives a Redis back to a cluster that a restored copy of one of its brokers has fenced off.

use super::batch::{CommandBatch, ShardWrites};
use super::config::RedisConfig;
use super::epochs::ShardEpochs;
use super::error::RedisError;
use super::keys::{SHARDS, jittered};
use super::link::with_link;

/// Lowers the epochs in Redis to those that this cluster has agreed on. Returns how many shards that
/// affects. Refused brokers soon check again, and write what they held back.
///
/// # Errors
/// Redis does not answer, or refuses.
pub fn reclaim(config: &RedisConfig, epochs: &ShardEpochs) -> Result<usize, RedisError> {
    let ttl_s = u64::try_from(config.metadata_ms / 1000).unwrap_or(1);
    with_link(config, |link, keys| {
        let mut batch = CommandBatch::default();
        for shard in 0..SHARDS {
            batch.cmd("GET", &keys.epoch(shard));
        }
        let held = link.query(&batch)?;

        let (mut writes, mut newer) = (ShardWrites::default(), 0);
        for (shard, held) in held.into_iter().enumerate() {
            let held: Option<u64> = ::redis::from_redis_value(held)?;
            let (key, agreed) = (keys.epoch(shard), epochs.agreed(shard));
            // Without an owner, the shard's right epoch is unknown.
            let is_unknown = agreed == 0 && epochs.broker() != 0;
            if held.unwrap_or(0) <= agreed || is_unknown {
                continue;
            }
            newer += 1;

            // These writes are unfenced, as the fence would refuse them.
            if agreed == 0 {
                writes.unfenced("DEL", &key);
            } else {
                writes.unfenced("SET", &key).arg(agreed).arg("EX").arg(jittered(ttl_s, &key));
            }

            // What the copy recovered of lost logs has to be recovered again here. Duplicates are harmless.
            writes.unfenced("DEL", &keys.taken(shard));
        }
        if 0 < newer {
            link.query(&writes.unfenced)?;
        }
        Ok(newer)
    })
}
