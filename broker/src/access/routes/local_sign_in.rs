//! Makes and redeems [local links](crate::access::local_links).

use crate::access::AccessServices;
use crate::access::local_links::{NAME, accepts_links};
use crate::http::audit_event::AuditNote;
use crate::http::body::{Form, Json};
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::system::threads::lock;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A link that signs in the operator of this machine.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LocalLink {
    /// What follows the dashboard's URL in the link.
    pub path: String,
    /// The URL of the dashboard in the broker's process, if there is one.
    pub dashboard: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct LocalLinkToken {
    /// The token in the link.
    token: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct LocalCredential {
    /// A bearer token. It ends when the broker stops, or after 30 days.
    credential: String,
}

pub(crate) fn link(
    call: &ServiceCall<'_, AccessServices>,
) -> Result<Json<LocalLink>, ServiceError> {
    let path = call.services.auth.issue_local_link()?;
    Ok(Json(LocalLink { path, dashboard: lock(&call.services.dashboard_url).clone() }))
}

pub(crate) fn redeem(
    call: &ServiceCall<'_, AccessServices>,
    Form(form): Form<LocalLinkToken>,
) -> Result<Json<LocalCredential>, ServiceError> {
    if !accepts_links(call.requester.origin()) {
        return Err(ServiceError::forbidden(
            "this link works only on loopback, for a browser that needs no sign-in; sign in, or create the first \
             account with `strobe user link`",
        ));
    }
    let credential = call.services.auth.redeem_local_link(&form.token)?;
    call.note(AuditNote { who: Some(NAME.to_owned()), ..AuditNote::default() });
    Ok(Json(LocalCredential { credential }))
}
