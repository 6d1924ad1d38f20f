//! Discovery and pod labels against a mock, for the faults that a real API server does not make on demand.

use super::LoggedProgram;
use serde_json::{Value, json};
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use strobe_tests::{Folder, escape, http_get, reserve_address, wait};

fn pod(name: &str) -> Value {
    let labels = json!({"example.com/team": name, "secret": "x", "namespace": "other"});
    json!({
        "metadata": {"namespace": "shop", "name": name, "uid": format!("uid-{name}"), "resourceVersion": "8", "labels": labels},
        "spec": {"containers": [{"name": "app"}]},
        "status": {"podIP": "127.0.0.1"},
    })
}

fn answer(server: &TcpListener, expected: &str, status: u16, body: &Value) -> TcpStream {
    let mut stream = server.accept().unwrap().0;
    let head = String::from_iter(
        BufReader::new(&stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()),
    );
    assert!(expected.split(' ').all(|part| head.contains(part)), "{expected} is not in {head}");
    writeln!(stream, "HTTP/1.0 {status} X\r\nConnection: close\r\n\r\n{body}").unwrap();
    stream
}

#[test]
fn jobs_and_logs_share_one_watch_that_outlasts_failures() {
    let work = Folder::new("kube-mock");
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let write = |name: &str, text: &str| {
        fs::create_dir_all(work.path().join(name).parent().unwrap()).unwrap();
        fs::write(work.path().join(name), text).unwrap();
    };
    let config = json!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
        "clusters": [{"name": "k", "cluster": {"server": format!("http://{}", server.local_addr().unwrap())}}],
        "users": [{"name": "u", "user": {"tokenFile": "token"}}],
    });
    write("kubeconfig", &config.to_string());
    write("token", "first-token");
    let job = "kubernetes_sd_configs: [{role: pod, kubeconfig_file: kubeconfig}], relabel_configs: [{action: drop}]";
    write("p.yml", &format!("scrape_configs: [{{job_name: a, {job}}}, {{job_name: b, {job}}}]"));
    let (http, at) = (reserve_address(), work.text());
    let logs = format!(
        "--logs {at}/pods/*/*/*.log --set broker.logs.pod_labels=example.com/team,namespace --set broker.logs.kubeconfig={at}/kubeconfig"
    );
    let strobe = LoggedProgram::start(
        &work,
        "b",
        &format!(
            "strobe up --listen {http} --broker-listen 127.0.0.1:0 --prometheus-config p.yml {logs}"
        ),
    );
    strobe.await_text("Strobe is ready");
    let get = |path: &str| http_get(&http, path).unwrap().1;
    let await_pods = |counts: [usize; 3]| {
        wait("the targets follow", || {
            let targets = get("/api/v1/targets");
            ["a", "b", "c"].map(|name| targets.matches(&format!("uid-{name}")).count()) == counts
        })
    };
    let page = |name: &str, next: &str| json!({"metadata": {"resourceVersion": "7", "continue": next}, "items": [pod(name)]});

    answer(&server, "/api/v1/pods? first-token", 200, &page("a", "more"));
    answer(&server, "continue=more", 200, &page("b", ""));
    let watch = answer(
        &server,
        "watch=1 resourceVersion=7",
        200,
        &json!({"type": "DELETED", "object": pod("a")}),
    );
    await_pods([0, 2, 0]);

    // A list that breaks off changes nothing.
    write("token", "second-token");
    drop(watch);
    answer(
        &server,
        "resourceVersion=8 second-token",
        200,
        &json!({"type": "ERROR", "object": {"code": 410}}),
    );
    answer(&server, "limit=", 200, &page("c", "more"));
    answer(&server, "continue=more", 403, &json!({"message": "pods is forbidden"}));
    strobe.await_text("403 pods is forbidden");
    await_pods([0, 2, 0]);
    answer(&server, "limit=", 200, &page("c", ""));
    await_pods([0, 0, 2]);

    for name in ["a", "b", "c"] {
        write(&format!("pods/shop_{name}_uid-{name}/app/0.log"), "a line\n");
    }
    for name in ["a", "b", "c"] {
        let query =
            escape(&format!(r#"{{example_com_team="{name}", namespace="shop", secret=""}}"#));
        wait("the line has its labels", || {
            get(&format!("/loki/api/v1/query_range?query={query}")).contains("a line")
        });
    }
}
