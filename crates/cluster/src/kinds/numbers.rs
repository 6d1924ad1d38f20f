//! The number of every kind. It identifies the kind's commands, and is the first byte of its keys.
//!
//! These numbers are in logs, in snapshots and at other brokers, so they never change. A new kind takes the next
//! one after the last. 0 belongs to the proposers' sessions.

pub(super) const MEMBERS: u8 = 1;
pub(super) const SHARDS: u8 = 2;
pub(super) const HOSTS: u8 = 3;
pub(super) const VERSIONS: u8 = 4;
pub(super) const TOKENS: u8 = 5;
pub(super) const REVOCATIONS: u8 = 6;
pub(super) const TARGETS: u8 = 9;
pub(super) const ROLLOUTS: u8 = 20;
pub(super) const AUDIT: u8 = 21;
pub(super) const DOCUMENTS: u8 = 22;
pub(super) const ALERTS: u8 = 23;
pub(super) const ACCOUNTS: u8 = 24;
pub(super) const SIGN_INS: u8 = 25;
pub(super) const DASHBOARDS: u8 = 26;
pub(super) const REPLICAS: u8 = 27;
pub(super) const COPIES: u8 = 28;
pub(super) const DELETIONS: u8 = 29;
pub(super) const GRANTS: u8 = 30;
pub(super) const JOB_RUNS: u8 = 31;
pub(super) const HOST_NOTES: u8 = 32;
pub(super) const MIXED_SERIES: u8 = 33;
