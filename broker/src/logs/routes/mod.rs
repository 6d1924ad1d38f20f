//! The routes of logs.

pub(crate) mod compact;
pub(crate) mod delete;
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
pub(crate) mod statistics;
pub(crate) mod table;
mod tail;
