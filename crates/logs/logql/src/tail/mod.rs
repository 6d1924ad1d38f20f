//! Following a query by polling. Brokers keep no state for it: the cursor has everything.
//!
//! The first call returns the newest lines, and each broker's place in its order of arrival. Each later call returns
//! what has arrived since, so a late line appears when it arrives.
//!
//! In a cluster, a failover or a drain makes a position arrive at a second broker. The asking broker drops it if
//! another broker's cursor has passed it. That broker may be down, so the cursor also has the positions shown last.

pub(crate) mod arrivals;
mod cursor;
pub(crate) mod poll;
