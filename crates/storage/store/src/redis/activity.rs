//! Detects whether brokers are writing to a Redis, before a restored backup starts to use it.
//!
//! A cluster's broker that is restored from a backup owns all shards, with epochs above any that Redis has
//! seen. If the original is still running, Redis would refuse its writes from then on. So every broker
//! writes a heartbeat to `Palive`, and a restored one first watches for heartbeats or other writes.

use super::batch::CommandBatch;
use super::config::RedisConfig;
use super::error::RedisError;
use super::keys::{RedisKeys, SHARDS};
use super::link::{RedisLink, with_link};
use super::stores::KnownStores;
use super::target::RedisTarget;
use redis::{RedisResult, Value};
use std::collections::BTreeMap;

/// A file that marks a restored state directory, until its Redis is known to have no other writer.
pub const RESTORED: &str = "restored";

/// A snapshot of the newest entries that brokers have written.
#[derive(Clone, PartialEq, Debug)]
pub struct WriteActivity(Vec<Value>);

/// Watches the heartbeats of all stores. Only changes count, so the brokers' clocks need not agree.
#[derive(Debug, Default)]
pub(super) struct HeartbeatWatch {
    values: BTreeMap<String, String>,
    /// When each running store's heartbeat was last seen to change.
    changed_ms: BTreeMap<u64, i64>,
}

impl HeartbeatWatch {
    /// Reads the heartbeats, and notes in `stores` whose brokers are running, and which of those are leaving.
    pub(super) fn read(
        &mut self,
        link: &mut RedisLink,
        keys: &RedisKeys,
        stores: &mut KnownStores,
        now_ms: i64,
    ) -> RedisResult<()> {
        let mut batch = CommandBatch::default();
        batch.cmd("HGETALL", &keys.alive());
        let answer = link.query(&batch)?.pop().unwrap_or(Value::Nil);
        let values: BTreeMap<String, String> = ::redis::from_redis_value(answer)?;

        for (name, value) in &values {
            if self.values.get(name).is_some_and(|before| before != value)
                && let Ok(store) = u64::from_str_radix(name, 16)
            {
                self.changed_ms.insert(store, now_ms);
            }
        }
        self.values = values;
        self.changed_ms.retain(|_, ms| (0..STOPPED_AFTER_MS).contains(&now_ms.saturating_sub(*ms)));

        let is_leaving = |store: &&u64| {
            self.values.get(&format!("{store:016x}")).is_some_and(|value| value.ends_with(LEAVING))
        };
        stores.running = self.changed_ms.keys().copied().collect();
        stores.leaving = self.changed_ms.keys().filter(is_leaving).copied().collect();
        Ok(())
    }
}

impl WriteActivity {
    /// Returns whether anything was written between two snapshots.
    #[must_use]
    pub fn has_grown_since(&self, before: &Self) -> bool {
        let is_empty = |value: &Value| match value {
            Value::Nil => true,
            Value::Array(all) => all.is_empty(),
            Value::Map(all) => all.is_empty(),
            _ => false,
        };

        // A key that has disappeared has only expired.
        let both = self.0.iter().zip(&before.0);
        both.into_iter().any(|(now, then)| now != then && !is_empty(now))
    }
}

/// Takes a snapshot of the newest writes.
///
/// # Errors
/// Redis is unreachable or denies access.
pub fn activity(config: &RedisConfig) -> Result<WriteActivity, RedisError> {
    with_link(config, |link, keys| {
        let mut batch = CommandBatch::default();
        for hash in [keys.alive(), keys.stores(), keys.logs()] {
            batch.cmd("HGETALL", &hash);
        }

        // Older brokers write no heartbeat, and show only by their hosts' rows.
        for shard in 0..SHARDS {
            for stream in [keys.queue(shard), keys.log(shard)] {
                batch.cmd("XREVRANGE", &stream).arg("+").arg("-").arg("COUNT").arg(1);
            }
        }
        link.query(&batch).map(WriteActivity)
    })
}

/// Returns the error that says that other brokers write to this Redis.
#[must_use]
pub fn in_use(config: &RedisConfig) -> RedisError {
    let address = RedisTarget::of(config).map(|target| target.address).unwrap_or_default();
    RedisError::InUse { address }
}

/// Records that this store's broker is running.
pub(super) fn write_heartbeat(
    link: &mut RedisLink,
    keys: &RedisKeys,
    store: u64,
    is_leaving: bool,
    now_ms: i64,
) -> RedisResult<()> {
    // Watchers only look whether the value changes, so it does not matter whose clock it is.
    let (mut batch, key) = (CommandBatch::default(), keys.alive());
    let value = format!("{now_ms}{}", if is_leaving { LEAVING } else { "" });
    batch.cmd("HSET", &key).arg(format!("{store:016x}")).arg(value);
    batch.cmd("EXPIRE", &key).arg(HEARTBEAT_TTL_S);

    // A full Redis refuses this too. That is ignored here, as writing blocks reports it.
    link.answers(&batch).map(drop)
}

pub(super) const HEARTBEAT_EVERY_MS: i64 = 2_000;
/// Ends the heartbeat of a broker that is being drained.
const LEAVING: &str = " leaving";
const STOPPED_AFTER_MS: i64 = 15_000;
const HEARTBEAT_TTL_S: i64 = 3_600;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_comes_is_told_from_what_goes() {
        let of = |entries: &[i64]| {
            let entry = |n: &i64| Value::Array(vec![Value::Int(*n)]);
            WriteActivity(entries.iter().map(entry).chain([Value::Array(Vec::new())]).collect())
        };
        let gone = WriteActivity(vec![Value::Array(Vec::new()); 2]);
        assert!(of(&[2]).has_grown_since(&of(&[1])) && of(&[1]).has_grown_since(&gone));
        assert!(!of(&[1]).has_grown_since(&of(&[1])) && !gone.has_grown_since(&of(&[1])));
    }
}
