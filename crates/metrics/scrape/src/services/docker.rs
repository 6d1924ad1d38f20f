//! Docker's containers. The paths have no version, so they work with any Docker and with Podman.

use super::{
    MetaLabels, NamedFilter, ServerAddress, check_list, encode_pairs, items, text, with_port,
};
use crate::groups::TargetGroup;
use serde_json::{Value, json};
use std::collections::HashMap;

#[derive(Clone, Debug)]
pub struct DockerDiscovery {
    pub server: ServerAddress,
    /// For a container without a TCP port.
    pub(crate) port: i64,
    pub(crate) host_networking_host: String,
    pub(crate) matches_first_network: bool,
    pub(crate) filters: Vec<NamedFilter>,
}

impl DockerDiscovery {
    #[must_use]
    pub fn containers_path(&self) -> String {
        let mut filters = Value::Null;
        for filter in &self.filters {
            filter.values.iter().for_each(|value| filters[&filter.name][value] = json!(true));
        }
        if filters.is_null() {
            return "/containers/json".to_owned();
        }
        format!("/containers/json?{}", encode_pairs(&[("filters", filters.to_string())]))
    }

    /// Takes the responses for the containers and for [`NETWORKS_PATH`].
    pub fn targets(
        &self,
        containers: &Value,
        networks: &Value,
    ) -> Result<Vec<TargetGroup>, String> {
        let containers = check_list(containers)?;
        let (container_ids, network_ids) = (by_id(containers), by_id(check_list(networks)?));

        let mut targets = Vec::new();
        for container in containers {
            let Some(name) = items(&container["Names"]).first() else { continue };
            let mut labels = MetaLabels::new("__meta_docker_");
            labels.set("container_id", text(&container["Id"]));
            labels.set("container_name", text(name));
            labels.set("container_network_mode", network_mode(container));
            labels.set_all("container_label_", &container["Labels"]);

            let mut joined = joined_networks(container, &container_ids);
            if self.matches_first_network {
                joined.truncate(1);
            }
            for settings in joined {
                let mut labels = labels.clone();
                if let Some(network) = network_ids.get(text(&settings["NetworkID"])) {
                    set_network(&mut labels, network);
                }
                self.add_ports(container, text(&settings["IPAddress"]), labels, &mut targets);
            }
        }
        Ok(targets)
    }

    fn add_ports(
        &self,
        container: &Value,
        ip: &str,
        mut labels: MetaLabels,
        targets: &mut Vec<TargetGroup>,
    ) {
        labels.set("network_ip", ip);
        let count_before = targets.len();
        for port in items(&container["Ports"]).iter().filter(|port| port["Type"] == "tcp") {
            let mut labels = labels.clone();
            let private = port["PrivatePort"].as_i64().unwrap_or(0);
            labels.set("port_private", &private.to_string());
            if let Some(public) = port["PublicPort"].as_i64().filter(|public| *public > 0) {
                labels.set("port_public", &public.to_string());
                labels.set("port_public_ip", text(&port["IP"]));
            }
            targets.push(labels.at(with_port(ip, private)));
        }

        if targets.len() == count_before {
            targets.push(labels.at(match network_mode(container) {
                "host" => self.host_networking_host.clone(),
                _ => with_port(ip, self.port),
            }));
        }
    }
}

fn by_id(objects: &[Value]) -> HashMap<&str, &Value> {
    objects.iter().map(|object| (text(&object["Id"]), object)).collect()
}

fn network_mode(container: &Value) -> &str {
    text(&container["HostConfig"]["NetworkMode"])
}

/// Returns a container's settings in each of its networks, by their names. A sidecar has those of its peer.
fn joined_networks<'a>(
    mut container: &'a Value,
    containers: &HashMap<&str, &'a Value>,
) -> Vec<&'a Value> {
    for _ in 0..SIDECAR_CHAIN_MAX {
        let networks = container["NetworkSettings"]["Networks"].as_object();
        if let Some(networks) = networks.filter(|networks| !networks.is_empty()) {
            let mut named = Vec::from_iter(networks.iter().filter(|(_, it)| !it.is_null()));
            named.sort_by_key(|(name, _)| *name);
            return named.into_iter().map(|(_, settings)| settings).collect();
        }
        let peer = network_mode(container).strip_prefix("container:");
        let Some(peer) = peer.and_then(|id| containers.get(id)) else { break };
        container = peer;
    }
    Vec::new()
}

fn set_network(labels: &mut MetaLabels, network: &Value) {
    for (label, key) in [("network_id", "Id"), ("network_name", "Name"), ("network_scope", "Scope")]
    {
        labels.set(label, text(&network[key]));
    }
    for (label, key) in [("network_internal", "Internal"), ("network_ingress", "Ingress")] {
        labels.set(label, &(network[key] == true).to_string());
    }
    labels.set_all("network_label_", &network["Labels"]);
}

pub const NETWORKS_PATH: &str = "/networks";
/// Ends a cycle.
const SIDECAR_CHAIN_MAX: usize = 16;
