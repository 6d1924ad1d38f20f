//! Encrypts the values that Redis has from before encryption was turned on, a few batches at each pass.
//!
//! It finds them as queries do, by hosts and indexes, so it includes blocks that no directory has any more.
//! Progress is not saved: after a restart it begins again, and skips what is encrypted. The entries of a
//! log cannot be changed, and go when they are trimmed.

use super::batch::CommandBatch;
use super::catalog::RedisCatalog;
use super::cipher::ENCRYPTED_FIELD;
use super::keys::{BlockAddress, RedisKeys, SHARDS, shard};
use super::link::RedisLink;
use crate::compact::level::{HOURS, MINUTES};
use crate::state::StoreState;
use redis::{FromRedisValue, RedisResult};
use std::collections::{BTreeMap, BTreeSet};
use strobe_wire::at_rest::is_encrypted;
use strobe_wire::ids::HostId;

/// How far the conversion has come.
#[derive(Debug, Default)]
pub(super) struct ValueConversion {
    next_shard: usize,
    /// What is left of the current shard.
    hosts: BTreeSet<u128>,
    /// What is left of the current host.
    blocks: Vec<BlockField>,
    /// The schemas that are done. Many hosts share each.
    schemas: BTreeSet<u64>,
}

/// What a conversion works with.
pub(super) struct ConversionParts<'a> {
    pub(super) link: &'a mut RedisLink,
    pub(super) keys: &'a RedisKeys,
    pub(super) catalog: &'a RedisCatalog,
    pub(super) shared: &'a StoreState,
}

#[derive(Debug)]
struct BlockField {
    key: String,
    field: String,
}

impl ValueConversion {
    /// Does a bounded part of the work. Returns whether all is done.
    pub(super) fn step(&mut self, parts: &mut ConversionParts<'_>) -> RedisResult<bool> {
        // Work leaves its list only when it has succeeded, so a failed pass is repeated.
        for _ in 0..BATCHES_PER_PASS {
            if !self.blocks.is_empty() {
                let from = self.blocks.len().saturating_sub(BLOCKS_PER_BATCH);
                parts.convert_blocks(&self.blocks[from..])?;
                self.blocks.truncate(from);
            } else if let Some(&source) = self.hosts.first() {
                parts.convert_host(source)?;
                parts.convert_schemas(source, &mut self.schemas)?;
                self.blocks = parts.list_blocks(source)?;
                self.hosts.remove(&source);
            } else if self.next_shard < SHARDS {
                // A stream of fresh rows is of no use encrypted, and is no longer written.
                parts.ask::<()>("DEL", &parts.keys.queue(self.next_shard), &[])?;
                self.hosts = parts.list_hosts(self.next_shard)?;
                self.next_shard += 1;
            } else {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl ConversionParts<'_> {
    fn list_hosts(&mut self, of_shard: usize) -> RedisResult<BTreeSet<u128>> {
        let names = self.members(&self.keys.hosts(of_shard))?;
        let listed = names.iter().filter_map(|name| name.parse().ok()).map(|HostId(id)| id);

        // Labels and schemas reach Redis with the first row, but the index only with the first block.
        let local = self.shared.sources().into_iter().map(|source| source.id);
        Ok(listed.chain(local.filter(|id| shard(*id) == of_shard)).collect())
    }

    fn convert_host(&mut self, source: u128) -> RedisResult<()> {
        let key = self.keys.host(source);
        let fields: BTreeMap<String, Vec<u8>> = self.ask("HGETALL", &key, &[])?;
        let plain: Vec<&[u8]> =
            fields.keys().filter(|name| *name != ENCRYPTED_FIELD).map(String::as_bytes).collect();
        if plain.is_empty() {
            return Ok(());
        }

        // The new field comes first, so the hash is never empty and keeps its time to live.
        let texts = self.catalog.open_host(source, fields.clone())?;
        let value = self.catalog.encrypt_host(source, &texts);
        self.ask::<()>("HSET", &key, &[ENCRYPTED_FIELD.as_bytes(), &value])?;
        self.ask("HDEL", &key, &plain)
    }

    fn convert_schemas(&mut self, source: u128, done: &mut BTreeSet<u64>) -> RedisResult<()> {
        let listed = self.members(&self.keys.sections(source))?;
        let mut ids: BTreeSet<u64> =
            listed.iter().filter_map(|id| u64::from_str_radix(id, 16).ok()).collect();
        {
            let source = self.shared.source(source);
            let state = source.read();
            ids.extend(state.sections.keys().chain(state.idle.keys()));
        }

        for id in &ids - done {
            let key = self.keys.schema(id);
            let text: Option<Vec<u8>> = self.ask("GET", &key, &[])?;
            if let Some(text) = text.filter(|text| !is_encrypted(text)) {
                let value = self.catalog.cipher.encrypt(&key, &text);
                self.ask::<()>("SET", &key, &[&value, b"XX", b"KEEPTTL"])?;
            }
            done.insert(id);
        }
        Ok(())
    }

    fn list_blocks(&mut self, source: u128) -> RedisResult<Vec<BlockField>> {
        let keys = self.keys;
        let indexes =
            [0, MINUTES.step_ms, HOURS.step_ms].map(|step| (step, keys.index(source, step)));

        let unrolled = [0, MINUTES.step_ms].map(|step| (step, keys.unrolled_index(source, step)));

        let mut blocks = Vec::new();
        let others = unrolled.into_iter().chain([(0, keys.late_index(source))]);
        for (step_ms, index) in indexes.into_iter().chain(others) {
            for field in self.members(&index)? {
                let Ok(BlockAddress { first_ms, .. }) = field.parse() else { continue };
                blocks.push(BlockField { key: keys.blocks(source, step_ms, first_ms), field });
            }
        }
        Ok(blocks)
    }

    fn convert_blocks(&mut self, blocks: &[BlockField]) -> RedisResult<()> {
        let mut reads = CommandBatch::default();
        for BlockField { key, field } in blocks {
            reads.cmd("HGET", key).arg(field);
        }

        // A block's contents never change, so these writes need no fence.
        let mut writes = CommandBatch::default();
        for (BlockField { key, field }, answer) in blocks.iter().zip(self.link.query(&reads)?) {
            let bytes: Option<Vec<u8>> = ::redis::from_redis_value(answer)?;
            let Some(bytes) = bytes.filter(|bytes| !is_encrypted(bytes)) else { continue };
            writes.cmd("HSET", key).arg(field).arg(&*self.catalog.cipher.encrypt(key, &bytes));

            // A key that has expired since the read would otherwise come back for ever.
            writes.cmd("EXPIRE", key).arg(REVIVED_TTL_S).arg("NX");
        }
        if writes.is_empty() { Ok(()) } else { self.link.query(&writes).map(drop) }
    }

    fn members(&mut self, key: &str) -> RedisResult<Vec<String>> {
        self.ask("ZRANGE", key, &[b"0", b"-1"])
    }

    fn ask<T: FromRedisValue>(&mut self, name: &str, key: &str, args: &[&[u8]]) -> RedisResult<T> {
        let mut batch = CommandBatch::default();
        batch.cmd(name, key).arg(args);
        let answer = self.link.query(&batch)?.pop().unwrap_or(::redis::Value::Nil);
        Ok(::redis::from_redis_value(answer)?)
    }
}

/// New segments are mirrored between two passes.
const BATCHES_PER_PASS: usize = 32;
/// A few megabytes.
const BLOCKS_PER_BATCH: usize = 64;
const REVIVED_TTL_S: u64 = 60;
