//! Receives Prometheus text from the user's own collectors: [`server`] reads a Unix socket, and
//! [`readings`] turns the lines into rows.

pub(super) mod config;
pub(super) mod readings;
mod server;

pub(crate) use server::SocketServer;
