//! In place of the client library's `ring/sync.rs`: its orderings, each of which a test can weaken.

#[expect(unused_imports, reason = "the library's file also names the atomic replaced here")]
#[path = "../../../../crates/logs/client/src/ring/sync.rs"]
mod library;

pub(super) use crate::sync::AtomicU64;
use crate::sync::ModelOrdering::{self, Named};
use crate::sync::NamedOrdering;

pub(super) const PUBLISH: ModelOrdering = Named(NamedOrdering::Publish, library::PUBLISH);
pub(super) const READ: ModelOrdering = Named(NamedOrdering::Read, library::READ);
pub(super) const FREE: ModelOrdering = Named(NamedOrdering::Free, library::FREE);
pub(super) const REUSE: ModelOrdering = Named(NamedOrdering::Reuse, library::REUSE);
