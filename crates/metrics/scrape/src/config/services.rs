//! Reads `docker_sd_configs`, `consul_sd_configs` and `ec2_sd_configs`.

use super::keys::{self, SectionKeys};
use crate::services::consul::ConsulDiscovery;
use crate::services::docker::DockerDiscovery;
use crate::services::ec2::Ec2Discovery;
use crate::services::{HiddenText, NamedFilter, ServerAddress, ServiceKind};
use strobe_config::yaml::{FileProblem, YamlNode};

pub(super) struct ServiceReader {
    pub(super) key: &'static str,
    pub(super) keys: SectionKeys,
    /// The default.
    pub(super) refresh_ms: i64,
    pub(super) read: fn(&YamlNode) -> Result<ServiceKind, FileProblem>,
}

pub(super) const READERS: [ServiceReader; 3] = [
    ServiceReader {
        key: "docker_sd_configs",
        keys: keys::DOCKER,
        refresh_ms: 60_000,
        read: docker,
    },
    ServiceReader {
        key: "consul_sd_configs",
        keys: keys::CONSUL,
        refresh_ms: 30_000,
        read: consul,
    },
    ServiceReader { key: "ec2_sd_configs", keys: keys::EC2, refresh_ms: 60_000, read: ec2 },
];

fn docker(node: &YamlNode) -> Result<ServiceKind, FileProblem> {
    let host = node.required("host")?;
    let server = match host.text()?.split_once("://") {
        Some(("unix", path)) if !path.is_empty() => ServerAddress::of_socket(path),
        Some(("tcp", rest)) if !rest.is_empty() => ServerAddress::of_url(&format!("http://{rest}")),
        Some(("http" | "https", rest)) if !rest.is_empty() => ServerAddress::of_url(host.text()?),
        _ => {
            return Err(host.problem("`host` must begin with unix://, tcp://, http:// or https://"));
        }
    };
    Ok(ServiceKind::Docker(DockerDiscovery {
        server,
        port: port(node)?,
        host_networking_host: text_or(node, "host_networking_host", "localhost")?,
        matches_first_network: node
            .optional("match_first_network", YamlNode::boolean)?
            .unwrap_or(true),
        filters: filters(node)?,
    }))
}

fn consul(node: &YamlNode) -> Result<ServiceKind, FileProblem> {
    let text = |key| text_or(node, key, "");
    let texts = |key| node.optional(key, YamlNode::texts).map(Option::unwrap_or_default);
    let (token, username, password) = (text("token")?, text("username")?, text("password")?);
    let has_any = |keys: &[&str]| keys.iter().any(|key| node.field(key).is_some());
    if !token.is_empty() && has_any(&["authorization", "oauth2"]) {
        return Err(node.problem("set `token`, or `authorization` or `oauth2`, not both"));
    }
    let has_login = !username.is_empty() || !password.is_empty();
    if has_login && has_any(&["basic_auth"]) {
        return Err(node.problem("set `username` and `password`, or `basic_auth`, not both"));
    }

    let (server, scheme) = (text_or(node, "server", "localhost:8500")?, text("scheme")?);
    let scheme = if scheme.is_empty() { "http" } else { &scheme };
    let (scheme, rest) = match server.trim().split_once("://") {
        Some(("http", rest)) => (scheme, rest),
        Some(parts) => parts,
        None => (scheme, server.trim()),
    };
    let prefix =
        if scheme != "unix" && rest.contains('/') { String::new() } else { text("path_prefix")? };
    let mut server = match scheme {
        _ if rest.is_empty() => return Err(node.problem("`server` is empty")),
        "unix" => ServerAddress::of_socket(rest),
        "http" | "https" => ServerAddress::of_url(&format!("{scheme}://{rest}")),
        _ => return Err(node.problem("the scheme must be http, https or unix")),
    };
    server.append(&prefix);

    let node_meta = node.optional("node_meta", YamlNode::entries)?.unwrap_or_default().iter();
    let node_meta = node_meta.map(|it| Ok(format!("{}:{}", it.name(), it.value.text()?)));
    Ok(ServiceKind::Consul(Box::new(ConsulDiscovery {
        server,
        token: HiddenText(token),
        login: has_login.then(|| HiddenText(format!("{username}:{password}"))),
        datacenter: text("datacenter")?,
        namespace: text("namespace")?,
        partition: text("partition")?,
        services: texts("services")?,
        tags: texts("tags")?,
        node_meta: node_meta.collect::<Result<_, FileProblem>>()?,
        catalog_filter: text("filter")?,
        health_filter: text("health_filter")?,
        tag_separator: text_or(node, "tag_separator", ",")?,
        allows_stale: node.optional("allow_stale", YamlNode::boolean)?.unwrap_or(true),
    })))
}

fn ec2(node: &YamlNode) -> Result<ServiceKind, FileProblem> {
    let text = |key| text_or(node, key, "");
    let filters = filters(node)?;
    if filters.iter().any(|filter| filter.values.is_empty()) {
        return Err(node.required("filters")?.problem("each filter needs `values`"));
    }
    Ok(ServiceKind::Ec2(Box::new(Ec2Discovery {
        region: text("region")?,
        endpoint: HiddenText(text("endpoint")?),
        access_key: text("access_key")?,
        secret_key: HiddenText(text("secret_key")?),
        profile: text("profile")?,
        role_arn: text("role_arn")?,
        external_id: text("external_id")?,
        port: port(node)?,
        filters,
    })))
}

fn text_or(node: &YamlNode, key: &str, default: &str) -> Result<String, FileProblem> {
    Ok(node.optional(key, YamlNode::text)?.unwrap_or(default).to_owned())
}

fn port(node: &YamlNode) -> Result<i64, FileProblem> {
    Ok(node.optional("port", YamlNode::integer)?.unwrap_or(80))
}

fn filters(node: &YamlNode) -> Result<Vec<NamedFilter>, FileProblem> {
    let read = |filter: &YamlNode| {
        filter.check_keys("a filter", &["name", "values"])?;
        let values = filter.optional("values", YamlNode::texts)?.unwrap_or_default();
        Ok(NamedFilter { name: text_or(filter, "name", "")?, values })
    };
    node.list("filters")?.iter().map(read).collect()
}
