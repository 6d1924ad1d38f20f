//! What the mirror needs to know of hosts, which a store's owner keeps.

use std::fmt::Debug;
use strobe_wire::ids::HostId;
use strobe_wire::message::HostInfo;

/// Describes hosts for Redis, and takes back those that Redis remembers. A broker's registry is one.
pub trait HostDirectory: Debug + Send + Sync {
    /// Returns what is known of one host.
    fn host(&self, host: HostId) -> Option<HostInfo>;

    /// Takes a host that was read back from Redis.
    fn restore(&self, info: HostInfo);
}
