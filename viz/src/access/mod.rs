//! Who is let in. The broker decides that for every request; viz keeps no user and checks no credential.
//!
//! Viz asks the broker itself ([`grants`]) for two things only: the live stream, which no route guards, and
//! whether a client is a *stranger*, one who has not signed in. Strangers get small bodies, workers of their own
//! and a part of the memory, and their connections are closed first when there are too many.

pub(crate) mod config;
pub(crate) mod grants;
pub(crate) mod local_users;
