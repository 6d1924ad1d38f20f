//! The tenants that a request names in `X-Scope-OrgID`.
//!
//! A write gives its series and streams the label [`TENANT_LABEL`]. A read sees the tenants that it names, and all that
//! has no tenant. A deletion removes only what such a read sees. As in Loki and Mimir, the header separates data, and proves nothing.

use super::error::ServiceError;
use super::requester::Requester;
use super::route_entry::{RouteAccess, RouteEntry, RouteScope};
use strobe_promql::LabelScope;

/// Returns the tenant that a write is for, if there is one.
pub fn of_write(requester: &Requester) -> Result<Option<&str>, ServiceError> {
    match named_tenants(requester)?[..] {
        [] => Ok(None),
        [tenant] => Ok(Some(tenant)),
        _ => Err(ServiceError::invalid("X-Scope-OrgID must name one tenant in a write")),
    }
}

/// Returns the requester with its scope narrowed to the tenants that it names, if that applies to the route.
pub fn narrow<H>(
    route: &RouteEntry<H>,
    requester: &Requester,
) -> Result<Option<Requester>, ServiceError> {
    // Alerts and rules belong to no tenant.
    let reads_data = route.access == RouteAccess::Read
        && route.scope == RouteScope::Filtered
        && !route.is_at_alerting_broker;
    if !reads_data && !DELETION_PATHS.contains(&route.path) {
        return Ok(None);
    }

    let tenants = named_tenants(requester)?;
    if tenants.is_empty() {
        return Ok(None);
    }

    // The last alternative is empty, for what has no tenant.
    let alternatives = String::from_iter(tenants.iter().map(|tenant| regex::escape(tenant) + "|"));
    let mut matchers = format!("{TENANT_LABEL}=~{alternatives:?}");
    if requester.scope().is_limited() {
        matchers = format!("{matchers}, {}", requester.scope());
    }
    let scope = LabelScope::parse(&matchers)
        .map_err(|why| ServiceError::invalid(format!("X-Scope-OrgID: {why}")))?;
    Ok(Some(requester.clone().with_scope(scope)))
}

fn named_tenants(requester: &Requester) -> Result<Vec<&str>, ServiceError> {
    let names = requester.origin().details.tenant.split('|');
    let mut tenants = Vec::from_iter(names.filter(|name| !NO_TENANT.contains(name)));
    tenants.dedup();

    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"!-_.*'()".contains(&byte);
    if tenants.iter().any(|name| name.len() > NAME_BYTES_MAX || !name.bytes().all(is_allowed)) {
        return Err(ServiceError::invalid(format!(
            "X-Scope-OrgID: a tenant has up to {NAME_BYTES_MAX} letters, digits and !-_.*'()"
        )));
    }
    Ok(tenants)
}

/// Loki and Mimir have this label in the results of several tenants.
pub const TENANT_LABEL: &str = "__tenant_id__";
/// `fake` and `anonymous` are what Loki and Mimir call the tenant when they have only one.
const NO_TENANT: [&str; 3] = ["", "fake", "anonymous"];
const NAME_BYTES_MAX: usize = 150;
const DELETION_PATHS: [&str; 3] =
    ["/loki/api/v1/delete", "/api/strobe/v1/logs/delete", "/api/v1/admin/tsdb/delete_series"];
