//! Receives Prometheus remote-write from this machine: [`server`] speaks HTTP, and [`rows`] turns requests
//! into rows. The decoder is [`strobe_formats::remote_write`], which the broker uses too.

pub(super) mod config;
mod pending;
pub(super) mod rows;
mod server;

pub(crate) use server::RemoteWriteServer;
