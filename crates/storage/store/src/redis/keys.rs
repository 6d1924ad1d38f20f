//! The names of Redis keys and their times to live. [`super`] has the table.

use crate::compact::level::{HOURS, MINUTES};
use crate::directory::number_in_name;
use crate::segment::{FooterEntry, Segment};
use std::fmt;
use std::str::FromStr;
use strobe_wire::ids::HostId;
use strobe_wire::shard::Shard;

/// Names of keys, all below one prefix.
#[derive(Clone, Debug)]
pub(super) struct RedisKeys {
    prefix: String,
}

/// Where a block is: its field in its window's hash, and its member in the index.
///
/// `<first ms>:<last ms>:<schema>:<store>.<segment>.<offset>`; store, segment and offset say which
/// file of which state directory it is a copy of.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct BlockAddress {
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) schema: u64,
    pub(super) store: u64,
    pub(crate) segment: u64,
    pub(super) offset: u64,
}

/// What a segment is called in block addresses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct SegmentName {
    pub(super) store: u64,
    pub(super) number: u64,
}

impl SegmentName {
    /// An adopted segment keeps its first name, so Redis has its blocks once, whoever writes them.
    pub(super) fn of(segment: &Segment, me: u64) -> Self {
        match segment.origin {
            0 => Self { store: me, number: segment.number },
            store => Self { store, number: number_in_name(&segment.path, 3).unwrap_or(0) },
        }
    }
}

impl RedisKeys {
    pub(super) fn new(prefix: &str) -> Self {
        Self { prefix: prefix.to_owned() }
    }

    /// The hash of a window's blocks.
    pub(super) fn blocks(&self, source: u128, step_ms: u32, first_ms: i64) -> String {
        let window = window_ms(step_ms);
        let t = first_ms.div_euclid(window) * window;
        match step_ms {
            0 => format!("{}:{t}", self.host_key("metrics", source)),
            step => format!("{}:{step}:{t}", self.host_key("rollup", source)),
        }
    }

    /// Block addresses by their first millisecond.
    pub(super) fn index(&self, source: u128, step_ms: u32) -> String {
        match step_ms {
            0 => self.host_key("index:metrics", source),
            step => format!("{}:{step}", self.host_key("index:rollup", source)),
        }
    }

    /// Addresses of blocks that are longer than [`span_ms`], by their last millisecond.
    pub(super) fn late_index(&self, source: u128) -> String {
        self.host_key("index:late", source)
    }

    /// Addresses of blocks that a stopped store never rolled up, by their last millisecond.
    pub(super) fn unrolled_index(&self, source: u128, step_ms: u32) -> String {
        format!("{}:{step_ms}", self.host_key("index:unrolled", source))
    }

    /// Up to which announcement of a stopped store such blocks are listed.
    pub(super) fn unrolled_mark(&self, store: u64) -> String {
        format!("{}unrolled:{store:016x}", self.prefix)
    }

    /// Hosts of a shard by their last sample.
    pub(super) fn hosts(&self, shard: usize) -> String {
        self.shard_key("index:hosts", shard)
    }

    pub(super) fn host(&self, source: u128) -> String {
        self.host_key("hosts", source)
    }

    /// Schemas of a host by their last sample.
    pub(super) fn sections(&self, source: u128) -> String {
        self.host_key("sections", source)
    }

    pub(super) fn schema(&self, id: u64) -> String {
        format!("{}schema:{id:016x}", self.prefix)
    }

    /// The stream of a shard's fresh rows.
    pub(super) fn queue(&self, shard: usize) -> String {
        self.shard_key("queue:metrics", shard)
    }

    /// How far a shard has a store's segments.
    pub(super) fn mark(&self, shard: usize, store: u64) -> String {
        format!("{}:{store:016x}", self.shard_key("mark", shard))
    }

    /// Each store's progress.
    pub(super) fn stores(&self) -> String {
        format!("{}stores", self.prefix)
    }

    /// The wrapped data keys.
    pub(super) fn keyring(&self) -> String {
        format!("{}keyring", self.prefix)
    }

    /// Each broker's last heartbeat.
    pub(super) fn alive(&self) -> String {
        format!("{}alive", self.prefix)
    }

    /// The newest owner's epoch.
    pub(super) fn epoch(&self, shard: usize) -> String {
        self.shard_key("epoch", shard)
    }

    /// The newest records of a shard's part of the log.
    pub(super) fn log(&self, shard: usize) -> String {
        self.shard_key("log", shard)
    }

    /// How far a shard's log has a store's records.
    pub(super) fn log_mark(&self, shard: usize, store: &str) -> String {
        format!("{}:{store}", self.shard_key("mark:log", shard))
    }

    /// How far all shards have a store's records.
    pub(super) fn log_of(&self, store: &str) -> String {
        format!("{}logs:{store}", self.prefix)
    }

    /// The stores that have logs, and their brokers.
    pub(super) fn logs(&self) -> String {
        format!("{}logs", self.prefix)
    }

    /// How far a shard's owner has recovered lost brokers' logs.
    pub(super) fn taken(&self, shard: usize) -> String {
        self.shard_key("taken", shard)
    }

    /// A key that is never written, on which commands are tried.
    pub(super) fn probe(&self, shard: usize) -> String {
        self.shard_key("probe", shard)
    }

    fn host_key(&self, what: &str, source: u128) -> String {
        format!("{}:{}", self.shard_key(what, shard(source)), HostId(source))
    }

    fn shard_key(&self, what: &str, shard: usize) -> String {
        // The braces are a hash tag, which keeps a shard's keys in one slot of a Cluster.
        format!("{}{what}:{{s{shard:03}}}", self.prefix)
    }
}

impl BlockAddress {
    pub(super) fn of(entry: &FooterEntry, store: u64, segment: u64) -> Self {
        let FooterEntry { schema, first_ms, last_ms, offset, .. } = *entry;
        Self { first_ms, last_ms, schema, store, segment, offset }
    }
}

impl fmt::Display for BlockAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first_ms, last_ms, schema, store, segment, offset } = self;
        write!(f, "{first_ms}:{last_ms}:{schema:016x}:{store:016x}.{segment:x}.{offset:x}")
    }
}

impl FromStr for BlockAddress {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut parts = text.split([':', '.']);
        let mut decimal = || parts.next()?.parse().ok();
        let (first_ms, last_ms) = (decimal().ok_or(())?, decimal().ok_or(())?);
        let mut hex = || u64::from_str_radix(parts.next()?, 16).ok();
        let (schema, store) = (hex().ok_or(())?, hex().ok_or(())?);
        let (segment, offset) = (hex().ok_or(())?, hex().ok_or(())?);
        let place = Self { first_ms, last_ms, schema, store, segment, offset };
        if parts.next().is_none() { Ok(place) } else { Err(()) }
    }
}

pub(super) fn shard(source: u128) -> usize {
    usize::from(Shard::of(HostId(source)).0)
}

/// One key holds the blocks that begin within a window of this length.
fn window_ms(step_ms: u32) -> i64 {
    match step_ms {
        0 => RAW_WINDOW_MS,
        step if step == HOURS.step_ms => HOURS.window_ms,
        _ => MINUTES.window_ms,
    }
}

/// Returns the longest span of a block in the ordinary index. Longer ones, such as days of late rows, are
/// in the late index.
pub(super) fn span_ms(step_ms: u32) -> i64 {
    if step_ms == 0 { RAW_SPAN_MS } else { window_ms(step_ms) }
}

/// Varies a time to live by ±5 %, fixed for each key, so that keys written together do not expire together.
pub(super) fn jittered(seconds: u64, key: &str) -> u64 {
    let share = u64::from(crc32fast::hash(key.as_bytes()) % 1001);
    (seconds.saturating_mul(9500 + share) / 10_000).max(1)
}

/// Like [`jittered`], but never shortens it: for keys that queries rely on until their time is over.
pub(super) fn jittered_up(seconds: u64, key: &str) -> u64 {
    let share = u64::from(crc32fast::hash(key.as_bytes()) % 501);
    (seconds.saturating_mul(10_000 + share) / 10_000).max(1)
}

pub(super) const SHARDS: usize = strobe_wire::limits::SHARDS as usize;
const RAW_WINDOW_MS: i64 = 600_000;
const RAW_SPAN_MS: i64 = 3_600_000;

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn lives_are_within_five_percent_and_differ() {
        let lives: BTreeSet<u64> = (0..1000).map(|n| jittered(604_800, &format!("k{n}"))).collect();
        assert!(100 < lives.len(), "{}", lives.len());
        assert!(lives.iter().all(|s| (574_560..=635_040).contains(s)), "{lives:?}");
        assert_eq!(jittered(1, "a"), 1);
    }

    #[test]
    fn a_place_is_read_as_it_was_written() {
        let place = BlockAddress {
            first_ms: -5,
            last_ms: 1_700_000_000_123,
            schema: 0xab,
            store: u64::MAX,
            segment: 17,
            offset: 0x1f0,
        };
        assert_eq!(place.to_string().parse(), Ok(place));
        for wrong in ["", "1:2:3", "1:2:ab:cd.1.2.3", "x:2:ab:cd.1.2"] {
            assert_eq!(wrong.parse::<BlockAddress>(), Err(()), "{wrong}");
        }
    }

    #[test]
    fn names_are_as_documented() {
        let keys = RedisKeys::new("monitor:");
        let host = HostId(7);
        let shard = shard(7);
        let check = |found: String, wanted: &str| {
            assert_eq!(found, wanted.replace("S", &format!("{{s{shard:03}}}:{host}")));
        };
        check(keys.blocks(7, 0, 1_200_001), "monitor:metrics:S:1200000");
        check(keys.blocks(7, 60_000, 7_200_001), "monitor:rollup:S:60000:7200000");
        check(keys.index(7, 0), "monitor:index:metrics:S");
        check(keys.index(7, 60_000), "monitor:index:rollup:S:60000");
        check(keys.host(7), "monitor:hosts:S");
        assert_eq!(RedisKeys::new("x").mark(7, 10), "xmark:{s007}:000000000000000a");
        assert_eq!(keys.epoch(7), "monitor:epoch:{s007}");
    }
}
