//! What a dashboard asks of its broker for itself: a certificate for HTTPS, and the first administrator's token.
//!
//! These paths are not in the table of routes, so no client's request can reach them. They are answered for the
//! dashboard in this process and for those in `broker.trusted_dashboards`, from memory and without blocking.

use super::services::Services;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::response;
use strobe_broker_base::system::clock::wall_s;
use strobe_broker_base::system::threads::lock;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// The body, as JSON, of a request to [`CERTIFICATE_PATH`].
#[derive(Serialize, Deserialize, Debug)]
pub struct CertificateOrder {
    /// The signing request for the dashboard's key.
    pub csr_der: Vec<u8>,
    /// The host names and IP addresses that browsers use.
    pub names: Vec<String>,
}

pub(crate) fn is_own_path(path: &str) -> bool {
    [AUTHORITY_PATH, CERTIFICATE_PATH, SETUP_PATH].contains(&path)
}

/// Answers a dashboard that is known to be trusted.
pub(crate) fn answer(services: &Services, request: &ApiRequest) -> ApiResponse {
    let body = match request.path.as_str() {
        AUTHORITY_PATH => Ok(services.access.auth.authority().certificate_der().to_vec()),
        CERTIFICATE_PATH => sign(services, &request.body),
        // The cluster secret is about to give the first administrator, or the cluster has one.
        SETUP_PATH if lock(&services.operations.health.unready).is_some() => Ok(Vec::new()),
        SETUP_PATH => Ok(services.access.auth.setup_token().unwrap_or_default().into_bytes()),
        path => Err(format!("{path} is not a path for dashboards")),
    };

    match body {
        Ok(body) => ApiResponse { status: 200, content_type: String::new(), body },
        Err(why) => response::error(400, "bad_data", &why),
    }
}

fn sign(services: &Services, body: &[u8]) -> Result<Vec<u8>, String> {
    // This runs on the network thread, which a huge order would keep from the agents.
    if ORDER_BYTES_MAX < body.len() {
        return Err("too many names for one certificate; shorten viz.names".to_owned());
    }

    let CertificateOrder { csr_der, names } =
        serde_json::from_slice(body).map_err(|why| why.to_string())?;
    let signed =
        services.access.auth.authority().sign_dashboard(&csr_der, &names, wall_s(), LIFETIME_S);
    let certificate = signed.map_err(|why| why.to_string())?;
    log::info!("signed a dashboard's certificate for {}", names.join(", "));
    Ok(certificate)
}

/// Answers with the certificate (DER) of the fleet's authority.
pub const AUTHORITY_PATH: &str = "/dashboard/authority";
/// Answers a [`CertificateOrder`] with the certificate (DER).
pub const CERTIFICATE_PATH: &str = "/dashboard/certificate";
/// Answers with the token that makes the first administrator, or with nothing if there is one.
pub const SETUP_PATH: &str = "/dashboard/setup";
/// The route that tells what a client may see of the live stream. It never blocks.
pub const GRANT_PATH: &str = "/api/strobe/v1/live/grant";
/// The query string with which that is asked before the body of a write is read.
pub const GRANT_FOR_WRITE: &str = "write";

/// Nothing revokes a dashboard's certificate, so it is short. Apple's systems accept 825 days at most.
const LIFETIME_S: u64 = 90 * 86_400;
const ORDER_BYTES_MAX: usize = 32 << 10;
