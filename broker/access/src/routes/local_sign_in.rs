//! Makes and redeems [local links](crate::local_links).

use crate::AccessServices;
use crate::local_links::{NAME, accepts_links};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::threads::lock;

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
