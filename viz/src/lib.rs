//! How a person sees a fleet: HTTP API, WebSocket stream, dashboard.
//!
//! A request is accepted by the event loop (`run`), parsed and bounded by [`http_connection`], and handed
//! to the `workers`. There `routes` answers it or forwards it to the [`backend`]: a broker in this process,
//! or a [`remote`] one behind [`link_run`]. The broker's updates go through [`live`] to each
//! [`web_socket`]. `access` says who is let in, and `tls` keeps the certificate.

mod access;
pub mod assets;
pub mod backend;
mod brokers;
mod client;
mod clock;
pub mod config;
pub mod counters;
pub mod fleet;
pub mod http_connection;
pub mod link_run;
pub mod live;
mod log_tail;
mod port_probe;
mod refusals;
pub mod relay;
pub mod remote;
mod routes;
mod run;
mod session;
mod streamed_body;
mod tls;
mod traffic;
mod transport;
pub mod web_socket;
mod workers;
mod write_buffer;
mod zfs_cache;

pub use access::config::AccessConfig;
pub use config::VizConfig;
pub use run::{VizError, VizServer};
pub use tls::check_tls_files;
