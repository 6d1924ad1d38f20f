//! The routes of forwarding.

pub(super) mod federate;
pub(super) mod table;
