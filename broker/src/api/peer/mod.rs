//! Handlers of what brokers ask each other, `/peer/v1/…`. Their routes stand in `api/route.rs`, and
//! [`crate::peers`] is the asking side.
//!
//! They answer from what this broker has itself, so that two brokers do not wait for each other. The one exception is
//! an adoption, which asks the leaving broker for its hosts.

pub(super) mod fleet;
pub(super) mod handover;
pub(super) mod samples;
