//! Fenced writes: each carries its owner's epoch, and Redis refuses it if it has seen a newer one.
//!
//! A batch's writes to one shard run as one script, which checks the epoch first. In a Cluster, a migrating
//! slot answers TRYAGAIN while the script's keys are on two nodes.

use super::batch::{CommandBatch, ShardWrites};
use super::epochs::ShardEpochs;
use super::failpoint::{PlantedBug, has};
use super::failure::FENCED;
use super::keys::{RedisKeys, jittered};
use super::link::RedisLink;
use super::slots::slot;
use redis::{Arg, Cmd, RedisResult, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Sends writes, and knows which shards are no longer ours.
#[derive(Debug)]
pub(super) struct EpochFence {
    keys: RedisKeys,
    pub(super) epochs: Arc<ShardEpochs>,
    /// The time to live of an epoch's key.
    ttl_s: u64,
    /// Shards whose writes were refused, with the epoch that they carried.
    refused: BTreeMap<usize, u64>,
}

impl EpochFence {
    pub(super) fn new(keys: &RedisKeys, epochs: &Arc<ShardEpochs>, ttl_s: u64) -> Self {
        let (keys, epochs) = (keys.clone(), Arc::clone(epochs));
        Self { keys, epochs, ttl_s, refused: BTreeMap::new() }
    }

    /// Returns whether the last write to `shard` was refused.
    pub(super) fn is_refused(&self, shard: usize) -> bool {
        self.refused.contains_key(&shard)
    }

    /// Returns the number of refused shards.
    pub(super) fn refused(&self) -> usize {
        self.refused.len()
    }

    /// Allows writes again to refused shards whose epoch has changed, or to `all` of them.
    pub(super) fn retry(&mut self, all: bool) {
        let epochs = &self.epochs;
        self.refused.retain(|shard, epoch| !all && epochs.of(*shard) == *epoch);
    }

    /// Allows writes again to shards whose epoch in Redis is no longer ahead, as after
    /// [`super::reclaim()`].
    pub(super) fn recheck_refused(&mut self, link: &mut RedisLink) -> RedisResult<()> {
        if self.refused.is_empty() {
            return Ok(());
        }

        let mut batch = CommandBatch::default();
        for shard in self.refused.keys() {
            batch.cmd("GET", &self.keys.epoch(*shard));
        }
        let answers = link.query(&batch)?;

        let shards: Vec<usize> = self.refused.keys().copied().collect();
        for (shard, answer) in shards.into_iter().zip(answers) {
            // This is the script's own test: a missing key counts as 0, and an equal epoch may write.
            let held: Option<u64> = ::redis::from_redis_value(answer)?;
            if held.unwrap_or(0) <= self.epochs.of(shard) {
                self.refused.remove(&shard);
            }
        }
        Ok(())
    }

    /// Sends writes, skipping refused shards. A refusal is recorded, and is not an error.
    ///
    /// # Errors
    /// Any other failure. Some of the writes may have been applied.
    pub(super) fn send(&mut self, link: &mut RedisLink, writes: ShardWrites) -> RedisResult<()> {
        let mut batch = writes.unfenced;
        let unfenced_count = batch.commands.len();
        let mut sent = Vec::with_capacity(writes.shards.len());
        for (shard, commands) in writes.shards {
            if self.is_refused(shard) {
                continue;
            }
            let (key, epoch) = (self.keys.epoch(shard), self.epochs.of(shard));
            // The epoch of a broker that has left does not fit, and becomes the script's -1.
            let said = i64::try_from(epoch).unwrap_or(-1);
            let script = script(&key, said, jittered(self.ttl_s, &key), &commands);
            batch.push(slot(key.as_bytes()), script);
            sent.push((shard, epoch));
        }

        // Answers keep their order: the unfenced commands first, then one script for each shard.
        let answers = link.answers(&batch)?;
        for (at, answer) in answers.into_iter().enumerate() {
            let Value::ServerError(said) = answer else { continue };
            match at.checked_sub(unfenced_count).and_then(|at| sent.get(at)) {
                Some(&(shard, epoch)) if said.code() == FENCED => {
                    self.refused.insert(shard, epoch);
                }
                _ => return Err(said.into()),
            }
        }
        Ok(())
    }
}

/// Wraps one shard's commands in a call of [`SCRIPT`].
fn script(fence: &str, epoch: i64, ttl_s: u64, commands: &[Cmd]) -> Cmd {
    let args = |cmd: &Cmd| {
        let args = cmd.args_iter().filter_map(|arg| match arg {
            Arg::Simple(bytes) => Some(bytes.to_vec()),
            _ => None,
        });
        args.collect::<Vec<Vec<u8>>>()
    };
    let commands: Vec<Vec<Vec<u8>>> = commands.iter().map(args).collect();

    // A Cluster requires a script to declare every key that it touches.
    let keys: BTreeSet<&[u8]> =
        commands.iter().filter_map(|args| args.get(1).map(Vec::as_slice)).collect();

    let mut cmd = ::redis::cmd("EVAL");
    let script = if has(PlantedBug::NoFence) {
        SCRIPT.replace("0 <= mine and", "false and")
    } else {
        SCRIPT.to_owned()
    };
    cmd.arg(script).arg(1 + keys.len()).arg(fence);
    for key in keys {
        cmd.arg(key);
    }

    // The commands are flattened into the arguments, each preceded by its length.
    cmd.arg(epoch).arg(ttl_s);
    for args in &commands {
        cmd.arg(args.len());
        for arg in args {
            cmd.arg(arg.as_slice());
        }
    }
    cmd
}

/// Checks the epoch and runs the commands. The epoch lives as long as hosts do. Lua is exact up to 2^53.
const SCRIPT: &str = "local held = tonumber(redis.call('GET', KEYS[1]) or '0')
local mine = tonumber(ARGV[1])
if 0 <= mine and mine < held then
  return redis.error_reply('FENCED by epoch ' .. held .. ', this is of epoch ' .. mine)
end
if 0 < mine then redis.call('SET', KEYS[1], ARGV[1], 'EX', ARGV[2]) end
local at = 3
while ARGV[at] do
  local count = tonumber(ARGV[at])
  redis.call(unpack(ARGV, at + 1, at + count))
  at = at + 1 + count
end
return 1";
