//! Where a container gets S3 keys: ECS's task roles and EKS Pod Identity name an endpoint in its environment.

use crate::error::{BucketError, io_error};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::Path;
use url::{Host, Url};

/// The request that returns a container's keys.
pub(crate) struct ContainerEndpoint {
    pub(crate) url: Url,
    pub(crate) authorization: Option<String>,
}

impl ContainerEndpoint {
    /// Returns `None` if the environment names no endpoint. The token's file is read anew, because EKS rotates it.
    pub(crate) fn of(environment: &BTreeMap<String, String>) -> Result<Option<Self>, BucketError> {
        let variable = |name: &str| environment.get(name).map(|value| value.trim());
        let (name, text) = match (variable(RELATIVE_URI), variable(FULL_URI)) {
            // The slash keeps a path from becoming a part of the host.
            (Some(path), _) => {
                (RELATIVE_URI, format!("http://{ECS_HOST}/{}", path.trim_start_matches('/')))
            }
            (None, Some(url)) => (FULL_URI, url.to_owned()),
            (None, None) => return Ok(None),
        };
        let url = Url::parse(&text).ok().filter(is_private).ok_or_else(|| {
            BucketError::Refused(format!(
                "{name} must be an https:// URL, or name a loopback address or the agent of ECS or EKS"
            ))
        })?;

        let authorization = match variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").map(Path::new)
        {
            Some(path) => Some(std::fs::read_to_string(path).map_err(io_error("read", path))?),
            None => variable("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(str::to_owned),
        };
        Ok(Some(Self { url, authorization: authorization.map(|token| token.trim().to_owned()) }))
    }
}

/// Returns whether the token and the keys cannot be read on their way. AWS's SDKs have the same rule.
fn is_private(url: &Url) -> bool {
    let is_local = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback() || [ECS_HOST, EKS_HOST].contains(&ip),
        Some(Host::Ipv6(ip)) => ip.is_loopback() || ip == EKS_HOST_V6,
        None => false,
    };
    url.scheme() == "https" || url.scheme() == "http" && is_local
}

const RELATIVE_URI: &str = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
const FULL_URI: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const ECS_HOST: Ipv4Addr = Ipv4Addr::new(169, 254, 170, 2);
const EKS_HOST: Ipv4Addr = Ipv4Addr::new(169, 254, 170, 23);
const EKS_HOST_V6: Ipv6Addr = Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23);

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the URL, and requests nothing.
    fn url(variables: &[(&str, &str)]) -> Option<String> {
        let environment = variables.iter().map(|&(name, value)| (name.into(), value.into()));
        Some(ContainerEndpoint::of(&environment.collect()).ok()??.url.into())
    }

    #[test]
    fn a_relative_uri_is_at_the_agent_of_ecs_and_wins() {
        let both = [(RELATIVE_URI, "/v2/credentials/id"), (FULL_URI, "http://127.0.0.1/keys")];
        assert_eq!(url(&both).unwrap(), "http://169.254.170.2/v2/credentials/id");
        assert_eq!(url(&[(RELATIVE_URI, "@other/x")]).unwrap(), "http://169.254.170.2/@other/x");
    }

    #[test]
    fn a_full_uri_without_tls_must_be_local() {
        for good in [
            "http://169.254.170.23/v1/credentials",
            "http://[fd00:ec2::23]/v1/credentials",
            "http://localhost:8000/",
            "https://keys.example/",
        ] {
            assert_eq!(url(&[(FULL_URI, good)]).unwrap(), good);
        }
        for bad in ["http://keys.example/", "http://192.0.2.1/", "ftp://127.0.0.1/", "keys"] {
            assert_eq!(url(&[(FULL_URI, bad)]), None);
        }
    }
}
