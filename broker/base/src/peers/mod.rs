//! Asks the other brokers of the cluster, over the connections that the control plane has anyway.
//!
//! ```text
//!  query's thread --PeerRequest (bounded)--> network loop --a stream of the peer's connection--> that broker
//!        ^                                        |                                                  |
//!        +------- its own channel, a page --------+<---------- ApiResponse, about 1 MiB -------------+
//! ```
//!
//! Every member is asked at once, for one page at a time. The asker requests each next page, so what is in flight is
//! bounded by the numbers of members and queries. A member answers from its own store, on threads that do not run
//! queries of their own, so two brokers cannot wait for each other. A member that is not connected, or silent for
//! 2 s, is left out, and the answer's warnings name it. One that has just stopped, and has a copy, is waited for.

pub mod client;
mod error;
pub(crate) mod host_list;
mod protocol;
mod query;
pub mod question;
mod round;
pub mod stand_ins;
pub mod watched;

pub use client::PeerRequest;
pub use client::{LETTERS_MAX, PeerClient};
pub use error::PeerError;
pub use host_list::{decode_hosts, encode_hosts, newest};
pub use protocol::PATH;
pub use protocol::{
    ADOPT_PATH, ASK_PATH, AUDIT_PATH, COPY_LOG_QUERY_PATH, COPY_PAGE_PATH, COPY_PUSH_KEYS_PATH,
    FORWARD_PATH, HOSTS_PATH, LIST_TIMEOUT_MS, LOG_QUERY_PATH, LOG_TAIL_PATH, OFFER_PATH,
    PIECE_PATH, PING_PATH, PROBE_PATH, READS_PATH, SEGMENTS_PATH, SHARE_PATH, VERSIONS_PATH,
    VITALS_PATH,
};
pub use query::PeerQuery;
pub use round::PeerWatch;
