//! Objects are translated, read as jobs, and given the labels that discovery would find.

use super::*;
use crate::config::{PrometheusConfig, ScrapeJob};
use strobe_config::labels::LabelSet;
use strobe_formats::prometheus_text::BoundLabel;

fn translate(kind: MonitorKind, is_trusted: bool, spec: &Value) -> Result<Value, MonitorError> {
    let monitor =
        Monitor { kind, namespace: "shop", name: "web", spec, is_trusted, kubeconfig: None };
    let mut lookup = |reference: &KeyReference| Ok(format!("{}.{}", reference.name, reference.key));
    Ok(monitor.jobs(&mut lookup)?.remove(0))
}

fn read(job: &Value) -> ScrapeJob {
    let config = PrometheusConfig::parse("empty.yml", b"").unwrap();
    config.read_generated_job(job.to_string().as_bytes(), &mut Vec::new()).unwrap()
}

/// Returns the URL and the labels of a target whose discovered labels are `name=value`, without their prefix.
fn target(job: &ScrapeJob, found: &str) -> Option<String> {
    let pairs = found.split(' ').filter_map(|pair| pair.split_once('='));
    let labels: LabelSet = pairs
        .map(|(name, value)| (format!("__meta_kubernetes_{name}"), value.to_owned()))
        .collect();
    let target = job.target(job.discovered_labels("10.0.0.1:80", &labels)).ok()?;
    let labels = target.labels.0.iter().map(|(name, value)| format!(" {name}={value}"));
    Some(target.url.clone() + &labels.collect::<String>())
}

const POD: &str = "namespace=shop pod_name=web-1 pod_container_name=app pod_phase=Running";

#[test]
fn a_service_monitor_selects_and_names_its_targets() {
    let spec = json!({
        "selector": {
            "matchLabels": {"app.kubernetes.io/name": "a.b"},
            "matchExpressions": [{"key": "tier", "operator": "NotIn", "values": ["test"]}],
        },
        "jobLabel": "team",
        "targetLabels": ["tier"],
        "endpoints": [{
            "port": "http", "path": "/m", "scheme": "HTTPS", "params": {"x": ["1"]},
            "relabelings": [{"action": "Replace", "targetLabel": "container", "replacement": ""}],
        }],
    });
    let job = read(&translate(MonitorKind::Service, false, &spec).unwrap());
    assert_eq!(job.name, "serviceMonitor/shop/web/0");

    let service = "service_name=web endpoint_port_name=http service_label_app_kubernetes_io_name=a.b \
                   service_labelpresent_app_kubernetes_io_name=true";
    let with = |more: &str| target(&job, &format!("{POD} {service} {more}"));
    assert_eq!(
        with("service_label_tier=prod").unwrap(),
        "https://10.0.0.1:80/m?x=1 endpoint=http instance=10.0.0.1:80 job=web namespace=shop pod=web-1 service=web tier=prod"
    );
    assert!(with("service_label_team=red").unwrap().contains(" job=red "));
    for other in [
        "endpoint_port_name=grpc",
        "pod_phase=Succeeded",
        "service_label_app_kubernetes_io_name=axb",
        "service_label_tier=test service_labelpresent_tier=true",
    ] {
        assert_eq!(with(other), None, "{other}");
    }
}

#[test]
fn only_a_selected_service_tells_of_its_other_port() {
    let spec =
        json!({"selector": {"matchLabels": {"app": "web"}}, "endpoints": [{"port": "http"}]});
    let job = read(&translate(MonitorKind::Service, false, &spec).unwrap());
    let other_port = |app: &str, port: &str| {
        let found = [
            ("namespace", "shop"),
            ("service_label_app", app),
            ("service_labelpresent_app", "true"),
            ("endpoint_port_name", port),
        ];
        let labels = found.map(|(name, value)| (format!("__meta_kubernetes_{name}"), value));
        let labels = job.discovered_labels("10.0.0.1:80", &LabelSet::from_iter(labels));
        crate::relabel::unwanted_port(&job.relabeling, labels)
    };
    assert_eq!(other_port("web", "metrics").as_deref(), Some("metrics"));
    assert_eq!(other_port("web", "http"), None);
    assert_eq!(other_port("database", "metrics"), None);
}

#[test]
fn a_pod_monitor_is_its_own_job() {
    let spec = json!({"selector": {}, "podMetricsEndpoints": [{"targetPort": 80}]});
    let job = read(&translate(MonitorKind::Pod, false, &spec).unwrap());
    assert_eq!(
        target(&job, &format!("{POD} pod_container_port_number=80")).unwrap(),
        "http://10.0.0.1:80/metrics container=app endpoint=80 instance=10.0.0.1:80 job=shop/web namespace=shop pod=web-1"
    );
    assert_eq!(target(&job, &format!("{POD} pod_container_port_number=81")), None);
}

#[test]
fn only_a_trusted_monitor_scrapes_the_address_of_a_pod_that_has_ended() {
    let spec = json!({"selector": {}, "podMetricsEndpoints": [{"filterRunning": false}]});
    for is_trusted in [false, true] {
        let job = read(&translate(MonitorKind::Pod, is_trusted, &spec).unwrap());
        assert_eq!(target(&job, &format!("{POD} pod_phase=Succeeded")).is_some(), is_trusted);
    }
}

#[test]
fn secrets_become_text_and_never_a_file() {
    let key = |name: &str| json!({"name": name, "key": "k"});
    let endpoint = json!({
        "bearerTokenSecret": {"name": "", "key": ""},
        "basicAuth": {"username": key("user"), "password": key("word")},
        "tlsConfig": {"ca": {"configMap": key("ca")}, "cert": {}, "serverName": "web"},
    });
    let job = translate(MonitorKind::Service, false, &json!({"endpoints": [endpoint]})).unwrap();
    assert_eq!(job["basic_auth"], json!({"username": "user.k", "password": "word.k"}));
    assert_eq!(job["tls_config"], json!({"ca": "ca.k", "server_name": "web"}));
    assert_eq!(job.get("bearer_token"), None);
    read(&job);
}

#[test]
fn not_even_a_trusted_object_reads_the_brokers_files_or_foreign_secrets() {
    for endpoint in [
        json!({"bearerTokenFile": "/var/run/secrets/kubernetes.io/serviceaccount/token"}),
        json!({"tlsConfig": {"keyFile": "/etc/strobe/secret/key"}}),
        json!({"oauth2": {"tlsConfig": {"certFile": "/a"}}}),
        json!({"oauth2": {"client_secret_file": "/a"}}),
        json!({"authorization": {"credentialsFile": "/a"}}),
        json!({"bearer_token_file": "/a"}),
        json!({"proxyFromEnvironment": true}),
        json!({"authorization": {"credentials": {"name": "../../other/secrets/a", "key": "k"}}}),
        json!({"authorization": {"credentials": {"name": "a", "key": "k", "namespace": "other"}}}),
        json!({"basicAuth": {"password": "env:HOME"}}),
    ] {
        let job = translate(MonitorKind::Service, true, &json!({"endpoints": [endpoint]}));
        assert!(job.is_err(), "{endpoint}");
    }
}

#[test]
fn only_a_trusted_object_reaches_beyond_its_namespace() {
    for spec in [
        json!({"endpoints": [{}], "namespaceSelector": {"matchNames": ["shop", "other"]}}),
        json!({"endpoints": [{}], "attachMetadata": {"node": true}}),
        json!({"endpoints": [{"proxyUrl": "http://proxy"}]}),
        json!({"endpoints": [{"interval": "10ms"}]}),
    ] {
        let refusal = translate(MonitorKind::Service, false, &spec).unwrap_err();
        assert!(matches!(refusal, MonitorError::NeedsTrust(_)), "{spec}");
        read(&translate(MonitorKind::Service, true, &spec).unwrap());
    }

    let spec = json!({"endpoints": [{}], "namespaceSelector": {"any": true}});
    let namespaces = |is_trusted| {
        translate(MonitorKind::Service, is_trusted, &spec).unwrap()["kubernetes_sd_configs"][0]["namespaces"].clone()
    };
    assert_eq!(namespaces(false), json!({"names": ["shop"]}));
    assert_eq!(namespaces(true), Value::Null);
}

#[test]
fn confined_series_that_differ_only_in_their_namespace_stay_apart() {
    let spec = json!({"endpoints": [{"honorLabels": true}]});
    let job = read(&translate(MonitorKind::Service, false, &spec).unwrap());
    let target = job.target(job.discovered_labels("10.0.0.1:80", &LabelSet::default())).unwrap();
    for (series, wanted) in [
        ("a", "namespace=shop"),
        (r#"a{namespace="shop"}"#, "namespace=shop"),
        (r#"a{namespace="shop-2"}"#, "exported_namespace=shop-2 namespace=shop"),
        (
            r#"a{namespace="b",exported_namespace="c"}"#,
            "exported_exported_namespace=b exported_namespace=c namespace=shop",
        ),
    ] {
        let labels = job.series_labels(&target, series.as_bytes(), BoundLabel::default());
        let labels = labels.unwrap().unwrap().0.into_iter();
        let found = labels.filter(|(name, _)| name.ends_with("namespace"));
        let found: Vec<_> = found.map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(found.join(" "), wanted);
    }
}

#[test]
fn a_confined_series_keeps_its_namespace_whatever_the_object_or_the_target_says() {
    let forge = json!([{"targetLabel": "namespace", "replacement": "other"}]);
    let spec = json!({"endpoints": [{"honorLabels": true, "relabelings": forge, "metricRelabelings": forge}]});
    for (is_trusted, wanted) in [(false, "shop"), (true, "other")] {
        let job = read(&translate(MonitorKind::Service, is_trusted, &spec).unwrap());
        let target =
            job.target(job.discovered_labels("10.0.0.1:80", &LabelSet::default())).unwrap();
        assert_eq!(target.labels.value("namespace"), Some(wanted));

        let series = job.series_labels(&target, br#"a{namespace="third"}"#, BoundLabel::default());
        assert_eq!(series.unwrap().unwrap().value("namespace"), Some(wanted));
    }
}
