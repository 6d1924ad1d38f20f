//! Keeps the blocks that a stopped store never rolled up, for as long as their rollups would have stayed.
//!
//! A broker that dies leaves up to an hour of raw samples without minutes, and up to a day of minutes
//! without hours. They would expire with their level, and leave a hole in the coarser ones. So any other
//! broker extends their keys, and lists them in an index that is not pruned. Queries roll them up as they
//! read them ([`super::foreign`]).

use super::batch::{CommandBatch, ShardWrites};
use super::extent::block_life_max_ms;
use super::foreign::ForeignStore;
use super::keys::{BlockAddress, shard};
use super::link::RedisLink;
use super::mirror::RedisMirror;
use super::stores::LineageKey;
use super::visibility::ForeignRollups;
use crate::TimeRange;
use crate::compact::horizon::ResolutionFloors;
use crate::compact::level::{HOURS, MINUTES};
use redis::RedisResult;
use std::collections::BTreeMap;

impl RedisMirror {
    /// Returns whether a search is under way and can go on. It begins anew after a restart, so it runs without pauses.
    pub(super) fn has_unrolled_work(&self) -> bool {
        !self.unrolled.stores.is_empty() && self.fence.refused() == 0
    }

    /// Does a bounded part of the work, if a store has stopped.
    pub(super) fn keep_unrolled(&mut self, link: &mut RedisLink, now_ms: i64) -> RedisResult<()> {
        // A refused shard would be skipped, so the search waits until this broker knows the epochs.
        if 0 < self.fence.refused() {
            return Ok(());
        }
        if self.unrolled.stores.is_empty() {
            let stores = self.newly_stopped_stores(link, now_ms)?;
            if stores.is_empty() {
                return Ok(());
            }
            self.unrolled.hosts = self.catalog.list_hosts(link)?;
            self.unrolled.stores = stores;
        }

        let from = self.unrolled.hosts.len().saturating_sub(HOSTS_PER_PASS);
        let mut writes = ShardWrites::default();
        for &source in &self.unrolled.hosts[from..] {
            for store in self.newest_blocks(link, source)? {
                self.add_unrolled(&mut writes, source, &store, now_ms);
            }
        }
        self.fence.send(link, writes)?;
        if self.fence.refused() == 0 {
            self.unrolled.hosts.truncate(from);
        }

        if self.unrolled.hosts.is_empty() {
            let mut writes = ShardWrites::default();
            for (store, announcements) in &self.unrolled.stores {
                let mark = writes.unfenced("SET", &self.keys.unrolled_mark(*store));
                mark.arg(announcements).arg("EX").arg(self.catalog.ttl_s());
            }
            self.fence.send(link, writes)?;
            self.unrolled.done.append(&mut self.unrolled.stores);
        }
        Ok(())
    }

    /// Returns the stopped stores that no broker has dealt with.
    fn newly_stopped_stores(
        &mut self,
        link: &mut RedisLink,
        now_ms: i64,
    ) -> RedisResult<BTreeMap<u64, u64>> {
        let mut stopped = BTreeMap::new();
        let first_pass_ms = *self.unrolled.first_pass_ms.get_or_insert(now_ms);
        let has_watched = WATCH_FIRST_MS <= now_ms.abs_diff(first_pass_ms);

        let stores = &self.marks.stores;
        for store in stores.ids().filter(|id| *id != self.store_id.id) {
            let Some(written) = stores.of(store) else { continue };

            // Single brokers do not share a Redis, so another one is this broker's predecessor.
            let is_predecessor = written.broker == 0 && self.broker() == 0;
            let is_quiet = has_watched && QUIET_MS < written.last_ms.abs_diff(now_ms);
            let is_done = self.unrolled.done.get(&store) == Some(&written.segments);
            let has_left =
                self.shared.redis_history.get().is_some_and(|it| it.has_left(written.broker));
            let is_silent = (is_predecessor || is_quiet) && !stores.running.contains(&store);
            if is_done || !(has_left || is_silent) {
                continue;
            }

            let mut batch = CommandBatch::default();
            batch.cmd("GET", &self.keys.unrolled_mark(store));
            let mark = link.query(&batch)?.pop().unwrap_or(::redis::Value::Nil);
            if ::redis::from_redis_value::<Option<u64>>(mark)? == Some(written.segments) {
                self.unrolled.done.insert(store, written.segments);
            } else {
                stopped.insert(store, written.segments);
            }
        }
        Ok(stopped)
    }

    /// Returns the newest blocks of a host, for each store of the running search.
    fn newest_blocks(&self, link: &mut RedisLink, source: u128) -> RedisResult<Vec<ForeignStore>> {
        let indexes =
            [0, MINUTES.step_ms, HOURS.step_ms].map(|it| (it, self.keys.index(source, it)));
        let indexes = [&indexes[..], &[(0, self.keys.late_index(source))]].concat();
        let mut batch = CommandBatch::default();
        for (_, index) in &indexes {
            batch.cmd("ZRANGE", index).arg(0).arg(NEWEST_BLOCKS - 1).arg("REV");
        }

        let mut stores = BTreeMap::new();
        for ((step_ms, _), answer) in indexes.iter().zip(link.query(&batch)?) {
            let texts: Vec<String> = ::redis::from_redis_value(answer)?;
            let addresses = texts.iter().filter_map(|text| text.parse::<BlockAddress>().ok());
            for address in addresses.filter(|at| self.unrolled.stores.contains_key(&at.store)) {
                // With these floors every block counts as one that is about to expire.
                let new = || ForeignStore {
                    lineage: LineageKey::Known(address.store),
                    is_relative: false,
                    rollups: ForeignRollups::Needed,
                    floors: ResolutionFloors { raw_ms: i64::MAX, minutes_ms: i64::MAX },
                    sections: BTreeMap::new(),
                };
                stores.entry(address.store).or_insert_with(new).add(*step_ms, address);
            }
        }
        Ok(stores.into_values().collect())
    }

    fn add_unrolled(
        &self,
        writes: &mut ShardWrites,
        source: u128,
        store: &ForeignStore,
        now_ms: i64,
    ) {
        let life_ms = block_life_max_ms(&self.config, &self.shared.config());
        let kept =
            TimeRange::new(self.shared.expiry.clamp_ms(now_ms).saturating_sub(life_ms), i64::MAX);

        for (step_ms, address) in store.unrolled_blocks(kept).addresses {
            let left_ms = address.last_ms.saturating_sub(kept.start_ms).min(life_ms);
            let Ok(ttl_s @ 1..) = u64::try_from(left_ms / 1000) else { continue };

            let (shard, index) = (shard(source), self.keys.unrolled_index(source, step_ms));
            writes.cmd(shard, "ZADD", &index).arg(address.last_ms).arg(address.to_string());
            writes.cmd(shard, "EXPIRE", &index).arg(ttl_s).arg("NX");
            for key in [&index, &self.keys.blocks(source, step_ms, address.first_ms)] {
                writes.cmd(shard, "EXPIRE", key).arg(ttl_s).arg("GT");
            }
        }
    }
}

/// It takes a few heartbeats to see which stores are running.
const WATCH_FIRST_MS: u64 = 15_000;
/// The newest block of a broker that runs, or only restarts, is younger than this.
const QUIET_MS: u64 = 11 * 60_000;
/// For a host of 30 sections, this is 5 hours of raw samples and 34 hours of minutes.
const NEWEST_BLOCKS: usize = 1024;
const HOSTS_PER_PASS: usize = 32;
