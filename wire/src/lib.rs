//! What agents, brokers and viz say to each other, and what else all of Strobe's programs share.
//!
//! - Data: [`ids`], [`limits`], [`schema`], [`frame`], [`burst`], [`score`], [`health`], [`shard`].
//! - Transport: [`message`], the QUIC [`link`], [`lookup`], [`back_off`].
//! - Identity: [`pki`], [`enrol`].
//! - Configuration: [`settings`], [`fleet_config`], [`text_file`], [`secret_source`], [`secret_url`].
//! - Start-up and output: [`program`], [`foreign`], [`utc`].
//!
//! Time is always an argument, except for the timestamps of log lines. Only [`link`] has a socket, and only
//! [`program::spawn`] uses `unsafe`.

pub mod at_rest;
pub mod back_off;
pub mod bounded_cache;
pub mod burst;
pub mod enrol;
pub mod fleet_config;
pub mod foreign;
pub mod frame;
pub mod health;
pub mod helper_threads;
pub mod ids;
pub mod limits;
pub mod link;
pub mod logs;
pub mod lookup;
pub mod message;
pub mod networks;
pub mod pki;
pub mod program;
pub mod random;
pub mod replace;
pub mod schema;
pub mod score;
pub mod secret_source;
pub mod secret_url;
pub mod server_trust;
pub mod settings;
pub mod shard;
pub mod shared_sort;
pub mod sync;
pub mod text_file;
pub mod utc;
