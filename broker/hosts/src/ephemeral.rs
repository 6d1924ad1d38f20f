//! Decides when a host that enrolled as ephemeral retires, and when it is back. The owner of its shard does that.

use strobe_broker_scraping::kubernetes::nodes::NodeState;
use strobe_cluster::kinds::grants::{GrantChange, HostGrant, HostRetirement};
use strobe_wire::message::HostInfo;

/// `listened_ms` is for how long this broker would have heard the host.
pub(super) fn change_for(
    grant: &HostGrant,
    info: &HostInfo,
    node: NodeState,
    now_ms: i64,
    listened_ms: i64,
) -> Option<GrantChange> {
    let timeout_ms = grant.terms.ephemeral_ms?;
    let has_timed_out =
        now_ms - info.last_seen_ms >= timeout_ms && listened_ms >= timeout_ms.min(RECONNECT_MS);
    let has_left = !info.connected
        && match node {
            NodeState::MayExist => false,
            NodeState::Deleted => true,
            NodeState::Absent => has_timed_out,
        };
    let at_ms = match &grant.retirement {
        Some(retirement) if info.connected || info.last_seen_ms > retirement.at_ms => 0,
        None if has_left => now_ms,
        _ => return None,
    };
    Some(GrantChange::Retire(HostRetirement { instance: info.hello.instance.clone(), at_ms }))
}

/// A running agent finds its broker within this time.
const RECONNECT_MS: i64 = 60_000;
