//! Reduces an object of the API to what its targets need. A field that is missing or of another type counts as empty.

use super::config::ObjectKind;
use super::json_fields::{find, items, text};
use super::labels::{LabelPacker, PackedLabels};
use super::states::{ObjectState, PodState};
use serde_json::Value;

/// A change that leaves this equal, such as a node's heartbeat, changes no target.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct KubeObject {
    pub uid: Box<str>,
    /// Its Kubernetes labels.
    pub labels: PackedLabels,
    /// What else it adds to its own targets, and to those that refer to it.
    pub(super) details: PackedLabels,
    /// The key of the service that it belongs to.
    pub(super) service: Box<str>,
    /// A slice's type of addresses, or the first family of a service that has two.
    pub(super) ip_family: Box<str>,
    pub(super) targets: Vec<ObjectTarget>,
    /// What is kept of it for other uses than targets.
    pub state: Option<Box<ObjectState>>,
}

#[derive(PartialEq, Eq, Debug, Default)]
pub(super) struct ObjectTarget {
    /// Empty for a pod that has no IP address yet.
    pub(super) address: Box<str>,
    pub(super) port: Option<u64>,
    pub(super) labels: PackedLabels,
    /// For a container, the labels that the roles of endpoints lack.
    pub(super) own_labels: PackedLabels,
    /// The labels that Prometheus 3 adds.
    pub(super) later_labels: PackedLabels,
    pub(super) is_init_container: bool,
    /// The keys of the objects behind it.
    pub(super) node: Box<str>,
    pub(super) pod: Box<str>,
}

/// Returns `NAMESPACE/NAME` of an object's `metadata`, or of a reference.
#[must_use]
pub fn object_key(metadata: &Value) -> Box<str> {
    format!("{}/{}", text(&metadata["namespace"]), text(&metadata["name"])).into()
}

impl KubeObject {
    #[must_use]
    pub fn parse(kind: ObjectKind, json: &Value) -> Self {
        let metadata = &json["metadata"];
        let [labels, mut details] =
            [["labels", "_label"], ["annotations", "_annotation"]].map(|[field, word]| {
                let mut packer = LabelPacker::default();
                for (name, value) in metadata[field].as_object().into_iter().flatten() {
                    packer
                        .add(&[kind.name(), word, "_", name], &text(value))
                        .add(&[kind.name(), word, "present_", name], "true");
                }
                packer
            });
        if kind != ObjectKind::Namespace {
            details.add(&[kind.name(), "_name"], &text(&metadata["name"]));
        }
        let namespace = text(&metadata["namespace"]);
        details
            .add(&["namespace"], &namespace)
            .add(&["endpointslice_address_type"], &text(&json["addressType"]));

        let mut targets = match kind {
            ObjectKind::Pod => pod_targets(json, &mut details),
            ObjectKind::Service => service_targets(json),
            ObjectKind::Endpoints => endpoints_targets(json),
            ObjectKind::EndpointSlice => slice_targets(json),
            ObjectKind::Node => node_target(json).into_iter().collect(),
            ObjectKind::Ingress => ingress_targets(json),
            ObjectKind::Namespace => Vec::new(),
        };
        targets.shrink_to_fit();
        let service = match kind {
            ObjectKind::Endpoints => object_key(metadata),
            ObjectKind::EndpointSlice => {
                format!("{namespace}/{}", text(&metadata["labels"]["kubernetes.io/service-name"]))
                    .into()
            }
            _ => Box::default(),
        };
        let is_dual_stack = matches!(
            json["spec"]["ipFamilyPolicy"].as_str(),
            Some("PreferDualStack" | "RequireDualStack")
        );
        Self {
            ip_family: text(if is_dual_stack {
                &json["spec"]["ipFamilies"][0]
            } else {
                &json["addressType"]
            })
            .into(),
            uid: text(&metadata["uid"]).into(),
            labels: labels.pack(),
            details: details.pack(),
            service,
            targets,
            state: (kind == ObjectKind::Pod)
                .then(|| ObjectState::Pod(PodState::parse(json)).into()),
        }
    }

    /// Returns an object that has no targets.
    #[must_use]
    pub fn of_state(json: &Value, state: ObjectState) -> Self {
        Self {
            uid: text(&json["metadata"]["uid"]).into(),
            state: Some(state.into()),
            ..Self::default()
        }
    }
}

impl ObjectTarget {
    fn new(host: &str, port: &Value, labels: &LabelPacker) -> Self {
        let port = port.as_u64();
        let address = match port.filter(|_| !host.is_empty()) {
            Some(port) if host.contains(':') => format!("[{host}]:{port}"),
            Some(port) => format!("{host}:{port}"),
            None => host.to_owned(),
        };
        Self { address: address.into(), port, labels: labels.pack(), ..Self::default() }
    }

    /// Adds the node and the pod that an endpoint names.
    fn behind(self, endpoint: &Value) -> Self {
        let reference = &endpoint["targetRef"];
        let node =
            if reference["kind"] == "Node" { &reference["name"] } else { &endpoint["nodeName"] };
        let pod = if reference["kind"] == "Pod" { object_key(reference) } else { Box::default() };
        Self { node: node_key(node), pod, ..self }
    }
}

impl LabelPacker {
    /// Adds a label for each pair of a name's end and a JSON pointer.
    fn copy(&mut self, prefix: &str, from: &Value, fields: &[[&str; 2]]) -> &mut Self {
        for [name, pointer] in fields {
            self.add(&[prefix, name], &text(from.pointer(pointer).unwrap_or(&Value::Null)));
        }
        self
    }
}

fn pod_targets(pod: &Value, details: &mut LabelPacker) -> Vec<ObjectTarget> {
    let status = &pod["status"];
    let ready = find(&status["conditions"], "type", &"Ready".into())["status"].as_str();
    details
        .add(&["pod_ready"], &ready.unwrap_or("unknown").to_lowercase())
        .copy("pod_", status, &[["ip", "/podIP"], ["host_ip", "/hostIP"], ["phase", "/phase"]])
        .copy("pod_", pod, &[["uid", "/metadata/uid"], ["node_name", "/spec/nodeName"]])
        .copy(
            "pod_controller_",
            find(&pod["metadata"]["ownerReferences"], "controller", &true.into()),
            REFERENCE,
        );

    let mut targets = Vec::new();
    for (list, statuses, is_init) in [
        ("containers", "containerStatuses", false),
        ("initContainers", "initContainerStatuses", true),
    ] {
        let later_labels =
            LabelPacker::default().add(&["pod_container_init"], &is_init.to_string()).pack();
        for container in items(&pod["spec"][list]) {
            let own_labels = LabelPacker::default()
                .add(&["pod_container_init"], &is_init.to_string())
                .add(
                    &["pod_container_id"],
                    &text(&find(&status[statuses], "name", &container["name"])["containerID"]),
                )
                .pack();
            for port in items_or_null(&container["ports"]) {
                let mut labels = LabelPacker::default();
                labels
                    .copy("pod_container_", container, &[["name", "/name"], ["image", "/image"]])
                    .copy("pod_container_", port, PORT)
                    .copy("pod_container_", port, &[["port_number", "/containerPort"]]);
                targets.push(ObjectTarget {
                    own_labels: own_labels.clone(),
                    later_labels: later_labels.clone(),
                    is_init_container: is_init,
                    node: node_key(&pod["spec"]["nodeName"]),
                    ..ObjectTarget::new(&text(&status["podIP"]), &port["containerPort"], &labels)
                });
            }
        }
    }
    targets
}

fn service_targets(service: &Value) -> Vec<ObjectTarget> {
    let spec = &service["spec"];
    let host = format!(
        "{}.{}.svc",
        text(&service["metadata"]["name"]),
        text(&service["metadata"]["namespace"])
    );
    let of_type: &[[&str; 2]] = match spec["type"].as_str() {
        Some("ExternalName") => &[["external_name", "/externalName"]],
        Some("LoadBalancer") => {
            &[["cluster_ip", "/clusterIP"], ["loadbalancer_ip", "/loadBalancerIP"]]
        }
        _ => &[["cluster_ip", "/clusterIP"]],
    };
    let target = |port: &Value| {
        let mut labels = LabelPacker::default();
        labels.copy("service_", spec, of_type).copy("service_", spec, &[["type", "/type"]]);
        labels.copy("service_", port, PORT).copy("service_", port, &[["port_number", "/port"]]);
        ObjectTarget::new(&host, &port["port"], &labels)
    };
    items(&spec["ports"]).iter().map(target).collect()
}

fn endpoints_targets(endpoints: &Value) -> Vec<ObjectTarget> {
    let mut targets = Vec::new();
    for subset in items(&endpoints["subsets"]) {
        for port in items(&subset["ports"]) {
            for [list, ready] in [["addresses", "true"], ["notReadyAddresses", "false"]] {
                let room = OBJECT_TARGETS_MAX - targets.len();
                targets.extend(items(&subset[list]).iter().take(room).map(|address| {
                    let mut labels = LabelPacker::default();
                    labels
                        .add(&["endpoint_ready"], ready)
                        .copy("endpoint_", port, PORT)
                        .copy("endpoint_", address, ENDPOINT)
                        .copy("endpoint_address_target_", &address["targetRef"], REFERENCE);
                    ObjectTarget::new(&text(&address["ip"]), &port["port"], &labels).behind(address)
                }));
            }
        }
    }
    targets
}

fn slice_targets(slice: &Value) -> Vec<ObjectTarget> {
    let mut targets = Vec::new();
    for endpoint in items(&slice["endpoints"]) {
        for port in items(&slice["ports"]) {
            let mut labels = LabelPacker::default();
            labels
                .copy("endpointslice_", port, PORT)
                .copy(
                    "endpointslice_",
                    port,
                    &[["port", "/port"], ["port_app_protocol", "/appProtocol"]],
                )
                .copy("endpointslice_address_target_", &endpoint["targetRef"], REFERENCE)
                .copy("endpointslice_endpoint_", endpoint, ENDPOINT)
                .copy("endpointslice_endpoint_", endpoint, &[["zone", "/zone"]]);
            for name in ["ready", "serving", "terminating"] {
                labels.add(
                    &["endpointslice_endpoint_conditions_", name],
                    &text(&endpoint["conditions"][name]),
                );
            }
            for (name, value) in endpoint["deprecatedTopology"].as_object().into_iter().flatten() {
                labels.add(&["endpointslice_endpoint_topology_", name], &text(value));
                labels.add(&["endpointslice_endpoint_topology_present_", name], "true");
            }
            let hosts =
                items(&endpoint["addresses"]).iter().take(OBJECT_TARGETS_MAX - targets.len());
            targets.extend(hosts.map(|host| {
                ObjectTarget::new(&text(host), &port["port"], &labels).behind(endpoint)
            }));
        }
    }
    targets
}

fn node_target(node: &Value) -> Option<ObjectTarget> {
    let addresses = &node["status"]["addresses"];
    let host = NODE_ADDRESS_TYPES
        .into_iter()
        .find_map(|it| find(addresses, "type", &it.into())["address"].as_str())?;

    // Of two labels with one name, the later wins.
    let mut labels = LabelPacker::default();
    for address in items(addresses).iter().rev() {
        labels.add(&["node_address_", &text(&address["type"])], &text(&address["address"]));
    }
    labels.copy("node_", node, &[["provider_id", "/spec/providerID"]]);
    let mut conditions = LabelPacker::default();
    for condition in items(&node["status"]["conditions"]) {
        conditions.add(
            &["node_condition_", &text(&condition["type"]).to_lowercase()],
            &text(&condition["status"]).to_lowercase(),
        );
    }

    let no_port = 0.into();
    let port = node.pointer("/status/daemonEndpoints/kubeletEndpoint/Port").unwrap_or(&no_port);
    Some(ObjectTarget { later_labels: conditions.pack(), ..ObjectTarget::new(host, port, &labels) })
}

fn ingress_targets(ingress: &Value) -> Vec<ObjectTarget> {
    let spec = &ingress["spec"];
    let mut targets = Vec::new();
    for rule in items(&spec["rules"]) {
        let host = text(&rule["host"]);
        let wildcard = format!("*{}", host.trim_start_matches(|it| it != '.'));
        let has_tls = items(&spec["tls"])
            .iter()
            .flat_map(|it| items(&it["hosts"]))
            .any(|it| *it == *host || *it == wildcard);
        for path in items_or_null(&rule["http"]["paths"]) {
            let mut labels = LabelPacker::default();
            labels
                .add(&["ingress_host"], &host)
                .add(&["ingress_scheme"], if has_tls { "https" } else { "http" })
                .add(
                    &["ingress_path"],
                    path["path"].as_str().filter(|it| !it.is_empty()).unwrap_or("/"),
                )
                .copy("ingress_", spec, &[["class_name", "/ingressClassName"]]);
            targets.push(ObjectTarget::new(&host, &Value::Null, &labels));
        }
    }
    targets
}

fn node_key(name: &Value) -> Box<str> {
    format!("/{}", text(name)).into()
}

/// For a list whose absence still gives one target.
fn items_or_null(list: &Value) -> &[Value] {
    if items(list).is_empty() { &[Value::Null] } else { items(list) }
}

const PORT: &[[&str; 2]] = &[["port_name", "/name"], ["port_protocol", "/protocol"]];
const REFERENCE: &[[&str; 2]] = &[["kind", "/kind"], ["name", "/name"]];
const ENDPOINT: &[[&str; 2]] = &[["hostname", "/hostname"], ["node_name", "/nodeName"]];
/// The preferred first.
const NODE_ADDRESS_TYPES: [&str; 6] =
    ["InternalIP", "InternalDNS", "ExternalIP", "ExternalDNS", "LegacyHostIP", "Hostname"];
/// Addresses times ports. It is as many as a broker scrapes in all.
pub(super) const OBJECT_TARGETS_MAX: usize = 100_000;
