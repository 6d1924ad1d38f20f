//! This feature's routes, in the order of the documentation.

use super::encryption;
use crate::http::handler::{ServiceHandler, route};
use crate::http::route_entry::RouteAccess::Owner;
use crate::http::route_entry::RouteAudit::Always;
use crate::http::route_entry::RouteEntry;
use crate::http::route_entry::RouteMethods::{Get, Post};
use crate::http::route_entry::RouteScope::Refused;
use crate::storage::StorageServices;

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<StorageServices>>> {
    vec![
        route(Get, "/api/strobe/v1/encryption", Owner, Refused, encryption::status)
            .summary("Returns the ids of the encryption keys, and what is not encrypted yet."),
        route(Post, "/api/strobe/v1/encryption/reload", Owner, Refused, encryption::status)
            .summary("Reads the key file at once, and records its keys' ids in the audit log.")
            .audit(Always),
    ]
}
