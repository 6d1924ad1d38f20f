//! `make test-kubernetes` compares every label with Prometheus. These tests need no API server.

use super::config::{ApiServer, KubeDiscovery, ObjectKind};
use super::labels::LabelPacker;
use super::object::{KubeObject, object_key};
use super::targets::ObjectIndex;
use crate::groups::TargetGroup;
use proptest::prelude::*;
use serde_json::{Value, json};

fn read(text: &str) -> Result<KubeDiscovery, String> {
    let node = strobe_config::yaml::parse("p.yml", text.as_bytes()).unwrap();
    KubeDiscovery::read(&node, "/etc".as_ref(), &mut Vec::new()).map_err(|why| why.to_string())
}

fn groups(role: &str, edit: impl Fn(&mut Value)) -> Vec<TargetGroup> {
    let metadata =
        json!({"namespace": "shop", "name": "web", "labels": {"a.b/c": "1", "empty": ""}});
    let address = json!({"ip": "fd00::1", "nodeName": "n", "targetRef": {"kind": "Pod", "namespace": "shop", "name": "web"}});
    let containers = json!([{"name": "app", "ports": [{"containerPort": 80}, {"containerPort": 90}]}, {"name": "side"}]);
    let mut index = ObjectIndex::default();
    for (kind, mut json) in [
        (
            ObjectKind::Pod,
            json!({"metadata": metadata, "spec": {"containers": containers}, "status": {"podIP": "fd00::1"}}),
        ),
        (ObjectKind::Service, json!({"metadata": metadata, "spec": {"ports": [{"port": 8}]}})),
        (
            ObjectKind::Endpoints,
            json!({"metadata": metadata, "subsets": [{"ports": [{"port": 80}], "addresses": [address]}]}),
        ),
        (ObjectKind::Node, json!({"metadata": {"name": "n"}})),
    ] {
        edit(&mut json);
        index
            .0
            .entry(kind)
            .or_default()
            .insert(object_key(&json["metadata"]), KubeObject::parse(kind, &json).into());
    }
    let mut groups = Vec::new();
    assert!(
        index.visit_groups(&read(&format!("role: {role}")).unwrap(), &mut |it| groups.push(it))
    );
    groups
}

#[test]
fn each_role_has_its_addresses() {
    let addresses =
        |role| Vec::from_iter(groups(role, |_| {}).into_iter().flat_map(|it| it.addresses));
    assert_eq!(addresses("pod"), ["[fd00::1]:80", "[fd00::1]:90", "fd00::1"]);
    assert_eq!(addresses("endpoints"), ["[fd00::1]:80", "[fd00::1]:90"]);
    assert_eq!(addresses("service"), ["web.shop.svc:8"]);
    assert_eq!(groups("pod", |json| json["status"] = 7.into()), []);
}

#[test]
fn an_endpoint_has_the_labels_of_what_is_behind_it() {
    let labels = groups("endpoints", |_| {})[0].all_labels();
    let names = [
        "service_label_a_b_c",
        "pod_labelpresent_empty",
        "pod_container_name",
        "node_name",
        "pod_ready",
    ];
    assert_eq!(
        names.map(|it| labels.value(&format!("__meta_kubernetes_{it}"))),
        ["1", "true", "app", "n", "unknown"]
    );
}

#[test]
fn contradictions_are_refused_and_spelled_out_defaults_are_not() {
    for (text, part) in [
        ("role: pods", "must be one of"),
        ("role: pod, api_server: a, kubeconfig_file: b", "exclude"),
        ("role: pod, bearer_token: a", "requires `api_server`"),
        ("role: pod, api_server: a, namespaces: {own_namespace: true}", "own_namespace"),
        ("role: pod, selectors: [{role: service}]", "does not apply"),
        ("role: pod, selectors: [{role: pod}, {role: pod}]", "duplicate"),
    ] {
        assert!(read(&format!("{{{text}}}")).unwrap_err().contains(part), "{text}");
    }
    let generated = "{role: node, api_server: null, kubeconfig_file: '', follow_redirects: true, tls_config: {insecure_skip_verify: false}}";
    assert_eq!(read(generated).unwrap().server, ApiServer::InCluster);
}

proptest! {
    #[test]
    fn any_values_are_unpacked(values in prop::collection::vec("(?s).+", 0..5)) {
        let mut packer = LabelPacker::default();
        values.iter().for_each(|value| _ = packer.add(&["a"], value));
        prop_assert!(packer.pack().pairs().map(|[_, value]| value).eq(&values));
    }
}

#[test]
fn prometheus_3_scrapes_a_dual_stack_pod_once_and_its_sidecars_too() {
    let slice = |family: &str, address: &str| {
        let endpoint = json!({"addresses": [address], "targetRef": {"kind": "Pod", "name": "web"}});
        let metadata = json!({"name": family, "labels": {"kubernetes.io/service-name": "web"}});
        (
            ObjectKind::EndpointSlice,
            json!({"metadata": metadata, "addressType": family, "ports": [{"port": 80}], "endpoints": [endpoint]}),
        )
    };
    let spec = json!({
        "ipFamilyPolicy": "PreferDualStack", "ipFamilies": ["IPv4", "IPv6"], "initContainers": [{"ports": [{"containerPort": 90}]}],
    });
    let web = json!({"metadata": {"name": "web"}, "spec": spec, "status": {"podIP": "10.0.0.1"}});
    let mut index = ObjectIndex::default();
    for (kind, json) in [
        slice("IPv4", "10.0.0.1"),
        slice("IPv6", "fd00::1"),
        (ObjectKind::Service, web.clone()),
        (ObjectKind::Pod, web),
    ] {
        index
            .0
            .entry(kind)
            .or_default()
            .insert(object_key(&json["metadata"]), KubeObject::parse(kind, &json).into());
    }

    let targets = |is_third| {
        let mut found = Vec::new();
        index.visit_groups(
            &KubeDiscovery { is_third, ..read("role: endpointslice").unwrap() },
            &mut |it| {
                found.push(
                    it.addresses.concat()
                        + it.all_labels().value("__meta_kubernetes_pod_container_init"),
                );
            },
        );
        found
    };
    assert_eq!(targets(false), ["10.0.0.1:80", "[fd00::1]:80"]);
    assert_eq!(targets(true), ["10.0.0.1:80", "10.0.0.1:90true"]);
}
