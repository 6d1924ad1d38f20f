//! This broker's place in a cluster: the control plane that it runs, and what the network loop knows
//! of it.
//!
//! ```text
//!  network loop --PlaneCommand (bounded, dropped when full)--> plane's thread: ControlPlane, redb
//!       ^   ^                                                     |        ^
//!       |   +--PeerMessage: bytes for peers (bounded, dropped)----+        | PlaneCommand::Ask
//!       +------PlaneEvent: map, outcomes (few)--------------------+   control socket
//! ```
//!
//! The network loop never waits for the plane: what it knows is the last [`ShardMap`] that it was given, and
//! that stays in force when the plane stalls or the quorum is lost. So a broken control plane stops
//! changes and not ingest. A store that several brokers write to has to refuse old epochs itself.

mod command_log;
pub mod feature_gate;
pub mod feature_support;
pub mod host_record;
pub mod join_request;
pub mod join_terms;
pub mod keys;
pub mod links;
mod peer_names;
mod plane;
pub mod released_join;
pub mod report;
pub mod run;
pub mod secret;
mod shard_map;
mod single_node;
mod standing;
mod trial_watchdog;

pub use crate::settings::desired::{Canary, DesiredConfig};
pub use plane::{
    ControlPlane, MAIL_MAX, ORDERS_MAX, PeerMessage, PlaneCommand, PlaneEvent, PlaneRequest,
    PlaneResponse, StateVisitor,
};
pub use report::{ClusterProgress, ClusterStatus, MemberStatus};
pub use report::{ClusterReport, MemberReport};
pub use shard_map::{ShardMap, ShardOwner};
pub(crate) use single_node::SingleNode;
pub use single_node::{FILE as ALONE_FILE, load as load_alone};
pub use standing::{RESTORED_MEMBER_FILE, ROLLED_BACK_FILE, note_rollback};

use sha2::{Digest, Sha256};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::versions::{self, ConfigVersion};

/// The versions of the configuration, as this broker knows them.
#[derive(Clone, Debug)]
pub struct ConfigVersions {
    /// This broker's id; 0 outside a cluster.
    pub me: u64,
    /// The versions that are retained, oldest first.
    pub all: Vec<ConfigVersion>,
    /// The one in force; number 0 if there was none yet.
    pub in_force: ConfigVersion,
}

impl ConfigVersions {
    fn of(state: &AgreedState, me: u64) -> Self {
        let in_force = versions::in_force(state).unwrap_or_default();
        Self { me, all: versions::history(state), in_force }
    }
}

/// Returns the hash under which a broker's join token is stored.
pub fn join_hash(secret: &[u8]) -> [u8; 32] {
    // The prefix keeps an agent's token from passing as a join token, which yields the authority's key.
    let mut hash = Sha256::new();
    hash.update(b"strobe cluster join");
    hash.update(secret);
    hash.finalize().into()
}
