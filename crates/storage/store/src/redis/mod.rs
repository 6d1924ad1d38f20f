//! Redis beside the segments: every sealed block is written there, and read back when the local
//! directory no longer has it.
//!
//! ```text
//! WAL ───────────committed rows──▶ RowStream ──────────────────────────▶ Redis ──▶ mark
//! segment files ──one at a time──▶ RedisMirror ──pipelines of ≤ 4 MiB──▶ Redis ──▶ mark
//!                                  at start ◀── hosts, schemas ────────────┤
//! query ──────what is not local──▶ RedisHistory ◀── addresses, blocks ─────┘
//! ```
//!
//! It needs Redis 7 or later: one server, the primary that Sentinels name, or a Cluster. Below, `P` is the
//! prefix, `monitor:` by default. `{s017}` is the host's shard, which keeps its keys in one slot.
//!
//! | Key | |
//! |---|---|
//! | `Pmetrics:{s017}:<host>:<t>` | hash: the HB1 blocks that begin in the ten minutes from `t` ms on, by address |
//! | `Prollup:{s017}:<host>:<step>:<t>` | the same of a rollup, `step` in ms; an hour or a day from `t` on |
//! | `Pindex:metrics:{s017}:<host>` | sorted set: addresses by their first ms |
//! | `Pindex:rollup:{s017}:<host>:<step>` | the same of a rollup |
//! | `Pindex:late:{s017}:<host>` | sorted set: addresses of blocks longer than an hour (late rows) by their last ms |
//! | `Pindex:unrolled:{s017}:<host>:<step>`, `Punrolled:<store>` | see `unrolled.rs` |
//! | `Pindex:hosts:{s017}` | sorted set: hosts by their last sample's ms |
//! | `Phosts:{s017}:<host>` | hash: `job`, `instance`, `label:…`, and an agent's hello |
//! | `Psections:{s017}:<host>` | sorted set: schema ids by their last sample's ms |
//! | `Pschema:<id>` | JSON: section and columns, in the order of the block's columns |
//! | `Plog:{s017}`, `Pmark:log:…`, `Plogs…`, `Ptaken:…` | of class `wal+redis`: see `ack_log.rs` |
//! | `Pqueue:metrics:{s017}` | stream: fresh rows of agents, the newest few thousand |
//! | `Pstores` | hash: by store the end of its newest block, its broker, and more: see `stores.rs` |
//! | `Pkeyring` | hash, only with encryption: see `cipher.rs` |
//! | `Palive` | hash: by store its broker's last heartbeat |
//! | `Pepoch:{s017}` | the newest owner's epoch; there is none with one broker |
//! | `Pmark:{s017}:<store>` | hash: the store, the last segment written whole (`raw`, `rollup`), `elsewhere`, `wal` |
//!
//! An address is `<first ms>:<last ms>:<schema>:<store>.<segment>.<offset>`. A window has one block for
//! each section, and more where rows came late, so `<t>` alone does not identify a block. The address does,
//! permanently, and it shows whether the local directory has the same bytes.
//!
//! Every other key than the keyring has a time to live: a block's is what is left of its retention, plus up to 5 %
//! by a hash of its key, so that they do not expire all at once. Hosts and schemas outlive every block.
//!
//! Invariants:
//! - The segments are the queue: nothing is kept in memory for Redis but one pipeline, and ingest
//!   never waits for Redis nor knows of it.
//! - A mark is written after its segment was acknowledged, and read before every pass: an empty,
//!   flushed or exchanged Redis lacks it and is refilled with everything still held locally. What
//!   is not sealed yet lies in the WAL and comes with its segment.
//! - A query asks Redis only for times up to `elsewhere`, the end of the last block that Redis may have
//!   and this directory lacks: the directory's creation, or what retention has removed since. If Redis is
//!   down, such a query costs one timeout and gets a warning; other queries are not affected.
//! - Every write to a shard is one script that checks its epoch first. If two brokers believe that they
//!   own the shard, the one with the older epoch is refused ([`ShardEpochs`]).
//! - A mark is on the same node as its shard's blocks and is written after them, so a failover that loses
//!   the blocks loses the mark too. In a Cluster, schemas are on other nodes and are written again with
//!   every new link.
//! - Ids and times that Redis makes are compared with Redis' clock, never with a broker's, which may be
//!   hours apart. Times to live are sent as durations.
//! - No KEYS, no SCAN: hosts are found by shard, blocks by host and time.

mod ack_log;
mod activity;
mod announcement;
mod batch;
mod blocks;
mod catalog;
mod cipher;
pub mod client;
mod clock;
mod config;
mod confirmed;
mod conversion;
mod counts;
mod epochs;
mod error;
mod extent;
mod failpoint;
mod failure;
mod fence;
pub(crate) mod foreign;
mod history;
mod horizons;
mod host_directory;
mod import;
mod keys;
mod lineage;
mod link;
mod listing;
mod log_recovery;
mod marks;
mod metadata_refresh;
mod mirror;
mod mirror_tasks;
mod mirrored_cuts;
mod queries;
mod query_stats;
mod reclaim;
mod recovered;
mod required;
mod slots;
mod store_id;
mod stores;
mod stream;
mod target;
mod tls_connection;
pub mod transport;
mod unrolled;
mod visibility;

pub use ack_log::AckLog;
pub use activity::{RESTORED, WriteActivity, activity, in_use};
pub use config::RedisConfig;
pub use confirmed::ConfirmedPosition;
pub use counts::MirrorCounts;
pub use epochs::{ShardAssignment, ShardEpochs, ShardOwner};
pub use error::RedisError;
pub use failpoint::PlantedBug;
#[cfg(feature = "plant")]
pub use failpoint::plant;
pub use failure::{RedisFailure, TROUBLES};
pub use host_directory::HostDirectory;
pub use import::{AttachedRedis, SegmentImport};
pub use link::reach;
pub use log_recovery::{RESTORING, restore};
pub use mirror::{MirrorParts, RedisMirror};
pub use mirrored_cuts::CUTS_FILE;
pub use queries::{AnnouncedStore, ArchiveVisibility};
pub use reclaim::reclaim;
pub use recovered::RecoveredRecords;
pub use required::check_commands;
pub use target::check_files;

pub(crate) use history::RedisHistory;
pub(crate) use keys::BlockAddress;
pub(crate) use listing::RedisListing;
pub(crate) use query_stats::QueryStats;
pub(crate) use stores::LineageKey;
pub(crate) use visibility::ForeignRollups;
