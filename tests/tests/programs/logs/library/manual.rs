//! Runs the Python examples of `docs/logs/client.md` as they are printed.

use super::search;
use crate::access::support::TestStrobe;
use crate::logs::harness::Server;
use crate::logs::python::python;
use std::process::Command;
use strobe_tests::{Folder, wait};

#[test]
fn pythons_syslog_handler_reaches_the_agent() {
    let folder = Folder::new("log-python-syslog");
    let server = Server::start(&folder, &[]);
    let socket = folder.path().join("syslog");
    let _agent =
        server.agent(&folder, "web", &["--syslog", &format!("unix://{}", socket.display())]);
    wait("the agent listens", || socket.exists());
    run(&mut python(), &example("SysLogHandler").replace("/run/strobe", folder.text()));

    let query = r#"{service_name="shop"} | detected_level="warn" | pid!="""#;
    wait(query, || !server.lines(query).is_empty());
    assert_eq!(server.lines(query), ["order 42 is not paid"]);
}

#[test]
fn opentelemetrys_sdk_reaches_a_broker_with_a_key() {
    let strobe = TestStrobe::start("log-python-otlp", &[]);
    let reader = strobe.with_key(&strobe.create_key("reader", "viewer", ""));
    let key = strobe.create_key("shop", "writer", "");
    strobe.with_key(&key);

    let mut python = python();
    python.env("OTEL_SERVICE_NAME", "shop").env("OTEL_EXPORTER_OTLP_ENDPOINT", strobe.http.url());
    python
        .env("OTEL_EXPORTER_OTLP_HEADERS", format!("Authorization=Bearer%20{key}"))
        .env("no_proxy", "*");
    run(&mut python, example("OTLPLogExporter"));

    let query = r#"{service_name="shop"} | detected_level="warn" | user="alice""#;
    assert_eq!(search(&reader, query), ["order 42 is not paid"]);
}

fn example(word: &str) -> &'static str {
    let blocks = include_str!("../../../../../docs/logs/client.md").split("```");
    blocks
        .filter_map(|block| block.strip_prefix("python\n"))
        .find(|code| code.contains(word))
        .unwrap()
}

#[track_caller]
fn run(python: &mut Command, code: &str) {
    let output = python.args(["-c", code]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
