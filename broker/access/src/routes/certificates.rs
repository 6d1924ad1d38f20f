//! `strobe user certificate`: signs a client certificate, with which a user signs in.

use crate::AccessServices;
use rustls::pki_types::CertificateSigningRequestDer;
use rustls::pki_types::pem::PemObject as _;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::wall_s;
use strobe_wire::pki::{PersonSubject, pem};
use strobe_wire::settings::duration_within;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct UserCertificateOrder {
    /// The user's name.
    name: String,
    /// A certificate signing request in PEM. Only its key is used.
    request: String,
    /// How long the certificate is valid. Default: `90d`.
    #[serde(rename = "for")]
    lifetime: Option<String>,
}

/// A client certificate that was issued for a user.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserCertificate {
    /// In PEM.
    pub certificate: String,
    pub expires_ms: u64,
}

pub(crate) fn sign(
    call: &ServiceCall<'_, AccessServices>,
    Form(order): Form<UserCertificateOrder>,
) -> Result<Json<UserCertificate>, ServiceError> {
    let name = &order.name;
    let user = call.services.auth.user(name).ok_or_else(|| {
        ServiceError::refused(format!("there is no enabled user {name:?}; see `strobe user list`"))
    })?;
    if user.record.subject.is_some() {
        return Err(ServiceError::refused(
            "a single sign-on user signs in only through the provider, and cannot get a client certificate",
        ));
    }

    let lifetime = order.lifetime.as_deref().unwrap_or("90d");
    let lifetime_ms = duration_within(lifetime, 1_000, LIFETIME_MS_MAX)
        .map_err(|why| ServiceError::invalid(format!("the lifetime {lifetime:?}: {why}")))?;

    // The requester makes the private key, so that it never travels.
    let request = CertificateSigningRequestDer::from_pem_slice(order.request.as_bytes())
        .map_err(|_| ServiceError::invalid("`request` is not a CERTIFICATE REQUEST in PEM"))?;

    // The stamp ties it to the user as they are now, and not to a later one of the same name.
    let person = PersonSubject { name: &user.record.name, stamp: &user.record.stamp_text() };
    let (now_s, lifetime_s) = (wall_s(), lifetime_ms / 1000);
    let signed = call.services.auth.authority().sign_person(&request, &person, now_s, lifetime_s);
    let certificate = signed.map_err(|why| ServiceError::invalid(why.to_string()))?;

    let expires_ms = (now_s + lifetime_s) * 1000;
    call.note(AuditNote {
        after: Some(json!({ "expires_ms": expires_ms })),
        ..AuditNote::default()
    });
    Ok(Json(UserCertificate { certificate: pem("CERTIFICATE", &certificate), expires_ms }))
}

const LIFETIME_MS_MAX: u64 = 10 * 365 * 86_400_000;
