//! The routes of logs.

pub mod compact;
pub mod delete;
mod handover;
mod index;
mod line_schemas;
mod lines;
mod params;
mod peer_push;
mod peer_query;
mod push;
mod push_body;
mod push_bulk;
mod push_client;
mod push_influx;
mod push_rights;
mod query;
mod query_table;
pub mod statistics;
pub(crate) mod table;
mod tail;
