//! The real services are in `tests/e2e/discovery`. These are the responses that they do not give.

use super::xml::XmlElement;
use super::*;
use crate::config::{DiscoveryKind, PrometheusConfig};
use proptest::prelude::*;
use serde_json::json;

fn source(text: &str) -> Result<ServiceKind, String> {
    let file = format!("scrape_configs: [{{job_name: j, {text}}}]");
    let config =
        PrometheusConfig::parse("p.yml", file.as_bytes()).map_err(|why| why.to_string())?;
    assert_eq!(config.warnings.len(), 0);
    match &config.jobs["j"].discovery[0].kind {
        DiscoveryKind::Service { kind, .. } => Ok(kind.clone()),
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_a_job_of_the_file_may_use_a_service() {
    let source = "docker_sd_configs: [{host: 'unix:///run/docker.sock'}]";
    let file = format!("alerting: {{alertmanagers: [{{{source}}}]}}");
    let config = PrometheusConfig::parse("p.yml", file.as_bytes()).unwrap();
    assert!(config.alertmanagers[0].discovery.is_empty());
    assert!(config.warnings[0].message.contains("not supported"));
    assert!(!config.alerting_text().contains("docker"));

    let job = format!("{{job_name: j, {source}}}");
    assert!(config.read_generated_job(job.as_bytes(), &mut Vec::new()).is_err());
}

#[test]
fn mistakes_are_refused_and_secrets_are_hidden() {
    for (text, wanted) in [
        ("docker_sd_configs: [{}]", "host"),
        ("docker_sd_configs: [{host: /run/docker.sock}]", "unix://"),
        ("consul_sd_configs: [{token: a, authorization: {credentials: b}}]", "not both"),
        ("consul_sd_configs: [{service: [a]}]", "services"),
        ("ec2_sd_configs: [{filters: [{name: a}]}]", "values"),
    ] {
        assert!(source(text).unwrap_err().contains(wanted), "{text}");
    }
    for text in [
        "consul_sd_configs: [{token: hunter2, username: a, password: hunter2}]",
        "ec2_sd_configs: [{access_key: a, secret_key: hunter2}]",
    ] {
        assert!(!format!("{:?}", source(text).unwrap()).contains("hunter2"));
    }
}

#[test]
fn a_response_of_another_shape_is_an_error_and_not_an_empty_list() {
    let Ok(ServiceKind::Docker(docker)) = source("docker_sd_configs: [{host: 'tcp://h:1'}]") else {
        panic!()
    };
    assert!(docker.targets(&json!({"message": "starting"}), &json!([])).is_err());
    let cycle = json!([{"Id": "a", "Names": ["/a"], "HostConfig": {"NetworkMode": "container:a"}}]);
    assert_eq!(docker.targets(&cycle, &Value::Null), Ok(Vec::new()));

    let Ok(ServiceKind::Ec2(ec2)) = source("ec2_sd_configs: [{region: r}]") else { panic!() };
    let endless = "<DescribeInstancesResponse><nextToken>a</nextToken></DescribeInstancesResponse>";
    for body in
        ["<html/>", "<DescribeInstancesResponse><reservationSet>", endless, &"<a>".repeat(99_999)]
    {
        let targets =
            ec2.targets("r", &ec2::ZoneIds::new(), |_| XmlElement::parse(body.as_bytes()));
        assert!(targets.is_err(), "{body:.40}");
    }
}

proptest! {
    #[test]
    fn escaped_text_reads_back(text in "\\PC*", noise in "[<>/&;#xa1 ]{0,30}") {
        let escaped = String::from_iter(text.chars().map(|it| format!("&#{};", u32::from(it))));
        let root = XmlElement::parse(format!("<a><b>{escaped}</b></a>").as_bytes()).unwrap();
        prop_assert_eq!(root.text("b"), text);
        drop(XmlElement::parse(format!("<a>{noise}</a>").as_bytes()));
    }
}
