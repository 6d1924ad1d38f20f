//! Asks Docker, Consul and EC2 for targets. No error quotes a response, which may repeat the request's credentials.

mod aws_account;
mod aws_signature;
mod ec2;

use super::client::{BodyLimit, ConfiguredClient, KeptConnection, OutgoingRequest};
use aws_account::variable;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use strobe_broker_base::http::client::RequestError;
use strobe_broker_base::system::clock::monotonic;
use strobe_config::http_settings::HttpSettings;
use strobe_scrape::groups::TargetGroup;
use strobe_scrape::services::consul::{AGENT_PATH, ConsulDiscovery};
use strobe_scrape::services::docker::{DockerDiscovery, NETWORKS_PATH};
use strobe_scrape::services::{ServerAddress, ServiceKind};

/// The targets of each part of a source, or why that part has failed. Each of Consul's services is a part.
pub(super) type FoundParts = BTreeMap<String, Result<Vec<TargetGroup>, String>>;

/// What a source keeps between its refreshes.
pub(super) struct ServiceClient {
    client: ConfiguredClient,
    /// Consul's, if it is not configured.
    datacenter: Option<String>,
    ec2: Option<ec2::Ec2Session>,
}

/// The requests of one refresh.
struct JsonApi<'a> {
    client: &'a ConfiguredClient,
    server: &'a ServerAddress,
    headers: &'a [[&'a str; 2]],
    connection: Option<KeptConnection>,
}

impl ServiceClient {
    pub(super) fn new(kind: &ServiceKind, http: &HttpSettings) -> Self {
        let socket = match kind {
            ServiceKind::Docker(docker) => docker.server.socket.clone(),
            ServiceKind::Consul(consul) => consul.server.socket.clone(),
            ServiceKind::Ec2(_) => None,
        };
        Self { client: ConfiguredClient::for_service(http, socket), datacenter: None, ec2: None }
    }

    /// Fails if not even the list of parts is known.
    pub(super) fn refresh(&mut self, kind: &ServiceKind) -> Result<FoundParts, String> {
        let whole = |targets| FoundParts::from([(kind.name().to_owned(), Ok(targets))]);
        match kind {
            ServiceKind::Docker(docker) => self
                .containers(docker)
                .map(whole)
                .map_err(|why| format!("Docker at {}: {why}", docker.server)),
            ServiceKind::Consul(consul) => {
                self.services(consul).map_err(|why| format!("Consul at {}: {why}", consul.server))
            }
            ServiceKind::Ec2(config) => ec2::instances(config, &self.client, &mut self.ec2)
                .map(whole)
                .map_err(|why| format!("EC2: {why}")),
        }
    }

    fn containers(&self, docker: &DockerDiscovery) -> Result<Vec<TargetGroup>, String> {
        let mut api = JsonApi {
            client: &self.client,
            server: &docker.server,
            headers: &[],
            connection: None,
        };
        docker.targets(
            &api.get(&docker.containers_path()).map_err(|why| why.to_string())?,
            &api.get(NETWORKS_PATH).map_err(|why| why.to_string())?,
        )
    }

    fn services(&mut self, configured: &ConsulDiscovery) -> Result<FoundParts, String> {
        let consul = with_environment(configured)?;
        let login =
            consul.login.as_ref().map(|it| format!("Basic {}", BASE64_STANDARD.encode(&it.0)));
        let mut headers = vec![
            ["x-consul-token", &consul.token.0],
            ["authorization", login.as_deref().unwrap_or("")],
        ];
        headers.retain(|[_, value]| !value.is_empty());
        let mut api = JsonApi {
            client: &self.client,
            server: &consul.server,
            headers: &headers,
            connection: None,
        };

        if consul.datacenter.is_empty() && self.datacenter.is_none() {
            let agent = api.get(AGENT_PATH).map_err(|why| why.to_string())?;
            let name =
                agent["Config"]["Datacenter"].as_str().ok_or("the agent names no datacenter")?;
            self.datacenter = Some(name.to_owned());
        }
        let datacenter = self.datacenter.as_deref().unwrap_or(&consul.datacenter);

        let mut parts = FoundParts::new();
        let mut failure: Option<String> = None;
        let mut failures_in_a_row = 0;
        for service in consul.service_names(|path| api.get(path).map_err(|why| why.to_string()))? {
            // A server that hangs would take its timeout for each of a thousand services.
            let found = match failure.clone().filter(|_| failures_in_a_row >= FAILURES_IN_A_ROW_MAX)
            {
                Some(why) => Err(why),
                None => {
                    let answer = api.get(&consul.instances_path(&service));
                    let has_answered = matches!(answer, Ok(_) | Err(RequestError::Status(_)));
                    failures_in_a_row = if has_answered { 0 } else { failures_in_a_row + 1 };
                    (answer.map_err(|why| why.to_string()))
                        .and_then(|entries| consul.targets(&service, datacenter, &entries))
                        .map_err(|why| {
                            format!("Consul at {}, service {service:.100?}: {why}", consul.server)
                        })
                }
            };
            failure = found.as_ref().err().cloned();
            parts.insert(format!("service {service}"), found);
        }
        Ok(parts)
    }
}

impl JsonApi<'_> {
    fn get(&mut self, path: &str) -> Result<Value, RequestError> {
        let request = OutgoingRequest {
            url: &[self.server.url.reveal(), path].concat(),
            headers: self.headers,
            body: None,
            deadline: monotonic() + REQUEST_TIMEOUT,
            limit: BodyLimit::of(RESPONSE_BYTES_MAX),
        };
        let response = self.client.send(&request, &mut self.connection)?;
        serde_json::from_slice(&response.body.bytes).map_err(|_| RequestError::NotJson)
    }
}

/// Fills in what Consul's own client takes from the environment.
fn with_environment(configured: &ConsulDiscovery) -> Result<ConsulDiscovery, String> {
    let mut consul = configured.clone();
    if consul.token.0.is_empty()
        && let Some(path) = variable("CONSUL_HTTP_TOKEN_FILE")
    {
        let text = strobe_wire::text_file::read(path.as_ref());
        text.map_err(|why| format!("cannot read {path}: {why}"))?
            .trim()
            .clone_into(&mut consul.token.0);
    }
    for (value, name) in [
        (&mut consul.token.0, "CONSUL_HTTP_TOKEN"),
        (&mut consul.namespace, "CONSUL_NAMESPACE"),
        (&mut consul.partition, "CONSUL_PARTITION"),
    ] {
        if value.is_empty() {
            *value = variable(name).unwrap_or_default();
        }
    }
    Ok(consul)
}

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: usize = 32 << 20;
const FAILURES_IN_A_ROW_MAX: usize = 3;
