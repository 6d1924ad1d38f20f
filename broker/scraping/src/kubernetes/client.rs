//! Requests to an API server.

use super::kubeconfig;
use crate::client::{BodyLimit, ConfiguredClient, KeptConnection, OutgoingRequest};
use serde_json::{Value, json};
use std::io::Read;
use std::path::Path;
use std::time::Duration;
use strobe_broker_base::system::clock::monotonic;
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml;
use strobe_scrape::kubernetes::config::ApiServer;
use ureq::BodyReader;

/// It reads the token's file for each request, since the kubelet rotates it.
pub(super) struct ApiClient {
    url: String,
    client: ConfiguredClient,
    connection: Option<KeptConnection>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum KubeError {
    /// The server cannot continue from this resource version, so the objects have to be listed again.
    #[error("the resource version is too old")]
    Outdated,
    /// There is no such object or resource.
    #[error("{0}")]
    Absent(String),
    #[error("{0}")]
    Failed(String),
}

impl ApiClient {
    pub(super) fn new(server: &ApiServer) -> Result<Self, String> {
        match server {
            ApiServer::Given { url, http } => Ok(Self::at(url.reveal(), http)),
            ApiServer::Kubeconfig(path) => {
                let settings = kubeconfig::read(path).map_err(|why| why.to_string())?;
                Self::described(&settings, path.parent().unwrap_or(path))
            }
            ApiServer::InCluster => {
                let [Ok(host), Ok(port)] =
                    ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"].map(std::env::var)
                else {
                    return Err("this is not a pod (KUBERNETES_SERVICE_HOST is not set), and no API server is configured".to_owned());
                };
                let host = if host.contains(':') { format!("[{host}]") } else { host };
                let settings = json!({"url": format!("https://{host}:{port}"), "bearer_token_file": "token", "tls_config": {"ca_file": "ca.crt"}});
                Self::described(&settings, ACCOUNT_DIR.as_ref())
            }
        }
    }

    /// Returns the body of a successful response. `timeout` includes reading it.
    pub(super) fn get(
        &mut self,
        path: &str,
        timeout: Duration,
    ) -> Result<BodyReader<'static>, KubeError> {
        let request = OutgoingRequest {
            url: &format!("{}{path}", self.url),
            headers: &[["accept", "application/json"]],
            body: None,
            deadline: monotonic() + timeout,
            limit: BodyLimit::of(0),
        };
        let response = self
            .client
            .open(&request, &mut self.connection)
            .map_err(|why| KubeError::Failed(why.to_string()))?;
        let status = response.status();
        let body = response.into_body().into_reader();
        if status == 200 {
            return Ok(body);
        }
        let said: Value = serde_json::from_reader(body.take(STATUS_BYTES_MAX)).unwrap_or_default();
        Err(KubeError::of_status(status.as_u16().into(), &said))
    }

    /// Takes the HTTP settings of `prometheus.yml`, and `url`.
    fn described(settings: &Value, folder: &Path) -> Result<Self, String> {
        let node = yaml::parse("the kubeconfig's credentials", settings.to_string().as_bytes());
        let http = node.and_then(|node| HttpSettings::read(&node, folder, &mut Vec::new()));
        Ok(Self::at(
            settings["url"].as_str().unwrap_or_default(),
            &http.map_err(|why| why.to_string())?,
        ))
    }

    fn at(url: &str, http: &HttpSettings) -> Self {
        Self {
            url: url.trim_end_matches('/').to_owned(),
            client: ConfiguredClient::new(http),
            connection: None,
        }
    }
}

impl KubeError {
    /// Takes a `Status` object.
    pub(super) fn of_status(code: u64, status: &Value) -> Self {
        // The second follows a restore of etcd.
        if code == 410 || status["details"]["causes"][0]["reason"] == "ResourceVersionTooLarge" {
            return Self::Outdated;
        }
        let message = status["message"].as_str().unwrap_or_default().replace(char::is_control, " ");
        let why = format!("the API server returned {code} {message:.400}");
        if code == 404 { Self::Absent(why) } else { Self::Failed(why) }
    }
}

impl From<std::io::Error> for KubeError {
    fn from(error: std::io::Error) -> Self {
        Self::Failed(format!("cannot read the API server's response: {error}"))
    }
}

pub(super) const ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const STATUS_BYTES_MAX: u64 = 64 << 10;
