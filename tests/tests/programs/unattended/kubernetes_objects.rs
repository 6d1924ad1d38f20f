//! Pod states, the Prometheus Operator's objects and a ConfigMap of rules, against a mock of the API server.

use super::{LoggedProgram, strobe};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::symlink;
use std::sync::{Arc, Mutex};
use strobe_tests::{Folder, http_get, query, reserve_address, wait};

/// An API server that is also the pods' exporter, and a broker that uses it.
struct MockCluster {
    broker: LoggedProgram,
    http: String,
    quic: String,
    port: u16,
    state: Arc<Mutex<MockState>>,
    work: Folder,
}

#[derive(Default)]
struct MockState {
    /// The status and the body at each path.
    pages: BTreeMap<String, (u16, String)>,
    /// The head of each request.
    requests: Vec<String>,
}

impl MockCluster {
    fn start(name: &str, flags: &str) -> Self {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = server.local_addr().unwrap().port();
        let state = Arc::new(Mutex::default());
        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            server.incoming().flatten().for_each(|stream| serve(stream, &shared));
        });

        let work = Folder::new(name);
        let config = json!({
            "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
            "clusters": [{"name": "k", "cluster": {"server": format!("http://127.0.0.1:{port}")}}],
            "users": [{"name": "u", "user": {"token": "own-token"}}],
        });
        fs::write(work.path().join("kubeconfig"), config.to_string()).unwrap();
        fs::create_dir(work.path().join("rules")).unwrap();

        let [http, quic] = [(); 2].map(|()| reserve_address());
        let line = format!(
            "strobe up --no-agent --listen {http} --broker-listen {quic} --rules rules \
             --set broker.kubernetes.kubeconfig=kubeconfig {flags}"
        );
        let broker = LoggedProgram::start(&work, "b", &line);
        broker.await_text("Strobe is ready");
        Self { broker, http, quic, port, state, work }
    }

    fn set(&self, path: &str, status: u16, body: impl std::fmt::Display) {
        self.state.lock().unwrap().pages.insert(path.to_owned(), (status, body.to_string()));
    }

    fn list(&self, path: &str, items: &[Value]) {
        self.set(path, 200, json!({"metadata": {"resourceVersion": "1"}, "items": items}));
    }

    fn await_count(&self, expression: &str, count: usize) {
        wait(expression, || query(&self.http, expression).len() == count);
    }

    fn await_target_text(&self, text: &str) {
        wait(text, || strobe(&self.work, "b", "targets").contains(text));
    }

    fn rules(&self) -> String {
        http_get(&self.http, "/api/v1/rules").unwrap().1
    }
}

/// Every watch expires at once, so that the broker lists again.
fn serve(mut stream: TcpStream, state: &Mutex<MockState>) {
    let lines = BufReader::new(&stream).lines().map_while(Result::ok);
    let head = Vec::from_iter(lines.take_while(|line| !line.is_empty())).join("\n");
    let path = head.split([' ', '?']).nth(1).unwrap_or_default();
    let mut state = state.lock().unwrap();
    let page = state.pages.get(path).cloned().unwrap_or((404, String::new()));
    let expired = json!({"type": "ERROR", "object": {"code": 410}});
    let (status, body) = if page.0 == 200 && head.contains("watch=1") {
        (200, format!("{expired}\n"))
    } else {
        page
    };
    state.requests.push(head);

    // The broker may have ended.
    let _ = write!(stream, "HTTP/1.0 {status} X\r\nContent-Type: text/plain\r\n\r\n{body}");
}

fn object(namespace: &str, name: &str, spec: &Value) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name, "uid": format!("uid-{name}")}, "spec": spec})
}

fn pod(name: &str, port: u16) -> Value {
    let spec = json!({"containers": [{"name": "app", "ports": [{"name": "http", "containerPort": port}]}]});
    let mut pod = object("shop", name, &spec);
    let container = json!({"name": "app", "restartCount": 8, "state": {"waiting": {"reason": "CrashLoopBackOff"}}});
    pod["status"] =
        json!({"phase": "Running", "podIP": "127.0.0.1", "containerStatuses": [container]});
    pod
}

fn definitions(namespace: &str, plural: &str) -> String {
    format!("/apis/monitoring.coreos.com/v1/namespaces/{namespace}/{plural}")
}

#[test]
fn pod_states_yield_to_kube_state_metrics_pod_by_pod() {
    let flags =
        "--set broker.kubernetes.pod_states=true --set broker.kubernetes.trusted_namespaces=shop";
    let cluster = MockCluster::start("kube-states", flags);
    let pods = [pod("a", cluster.port), pod("b", 1)];
    cluster.list("/api/v1/pods", &pods);
    cluster.list("/api/v1/namespaces/shop/pods", &pods[..1]);
    cluster.list("/apis/batch/v1/jobs", &[]);
    cluster
        .await_count(r#"kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"}"#, 2);

    // Its pod `b` is that of another cluster.
    let phase = |name, uid| {
        format!(
            "kube_pod_status_phase{{namespace=\"shop\",pod=\"{name}\",uid=\"{uid}\",phase=\"Running\"}} 1\n"
        )
    };
    cluster.set("/metrics", 200, phase("a", "uid-a") + &phase("b", "elsewhere"));
    let spec =
        json!({"podMetricsEndpoints": [{"port": "http", "interval": "1s", "honorLabels": true}]});
    let bad = json!({"podMetricsEndpoints": [{"bearerTokenFile": "token"}]});
    let monitors = [object("shop", "ksm", &spec), object("shop", "bad", &bad)];
    cluster.list(&definitions("shop", "podmonitors"), &monitors);
    cluster.await_count(r#"kube_pod_info{job="strobe-kubernetes", pod="a"}"#, 0);
    cluster.await_count(r#"kube_pod_info{job="strobe-kubernetes", pod="b"}"#, 1);

    // The same page names the objects that are not in force.
    cluster.await_count(r#"strobe_kubernetes_object_refused{kind="PodMonitor", name="bad"}"#, 1);
    cluster.await_count("strobe_kubernetes_object_refused", 1);

    cluster.set("/api/v1/pods", 403, json!({"message": "pods is forbidden"}));
    cluster.await_count(r#"up{job="strobe-kubernetes"} == 0"#, 1);
    cluster.await_target_text("cannot watch pods");
}

#[test]
fn a_confined_monitor_reaches_only_its_pods_and_a_bad_one_harms_no_other() {
    let cluster =
        MockCluster::start("kube-monitors", "--set broker.kubernetes.monitor_namespaces=shop");
    let monitor = |name: &str, mut endpoint: Value| {
        endpoint["interval"] = "5s".into();
        object("shop", name, &json!({"podMetricsEndpoints": [endpoint]}))
    };
    let login = |name: &str| json!({"honorLabels": true, "authorization": {"credentials": {"name": name, "key": "k"}}});
    let elsewhere =
        json!({"targetLabel": "__address__", "replacement": format!("localhost:{}", cluster.port)});

    cluster.set("/metrics", 200, "orders{namespace=\"bank\"} 1\n");
    cluster.set(
        "/api/v1/namespaces/shop/secrets/login",
        200,
        json!({"data": {"k": BASE64_STANDARD.encode("sesame")}}),
    );
    cluster.list("/api/v1/namespaces/shop/pods", &[pod("a", cluster.port)]);
    let monitors = [
        monitor("good", login("login")),
        monitor("no-secret", login("gone")),
        monitor("file", json!({"bearerTokenFile": "kubeconfig"})),
        monitor("regex", json!({"relabelings": [{"action": "keep", "regex": "("}]})),
        monitor("elsewhere", json!({"path": "/private", "relabelings": [elsewhere]})),
    ];
    cluster.list(&definitions("shop", "podmonitors"), &monitors);

    cluster.await_count(r#"orders{namespace="shop", job="shop/good"}"#, 1);
    for reason in [
        "shop/no-secret: not scraped: there is no Secret gone",
        "shop/file: not scraped: `bearerTokenFile` is not allowed",
        "shop/regex: not scraped: invalid `regex`",
        "outside a trusted namespace",
    ] {
        cluster.await_target_text(reason);
    }

    let requests = cluster.state.lock().unwrap().requests.clone();
    assert!(
        requests
            .iter()
            .any(|head| head.starts_with("GET /metrics") && head.contains("Bearer sesame"))
    );
    assert!(!requests.iter().any(|head| head.starts_with("GET /private")));
    assert!(!cluster.broker.output().contains("sesame"));

    cluster.list(&definitions("shop", "podmonitors"), &[]);
    cluster.await_count("orders", 0);
}

#[test]
fn a_rule_object_outlasts_a_bad_edit_and_ends_with_its_deletion() {
    let flags = "--set broker.kubernetes.monitor_namespaces=shop --set broker.kubernetes.trusted_namespaces=ops";
    let cluster = MockCluster::start("kube-rules", flags);
    let set_rule = |namespace: &str, record: &str, expr: &str| {
        let group =
            json!({"name": "g", "interval": "5s", "rules": [{"record": record, "expr": expr}]});
        cluster.list(
            &definitions(namespace, "prometheusrules"),
            &[object(namespace, "r", &json!({"groups": [group]}))],
        );
    };
    set_rule("ops", "balance", r#"label_replace(vector(7), "namespace", "bank", "", "")"#);
    cluster.await_count(r#"balance{namespace="bank"}"#, 1);
    set_rule("shop", "seen", "sum(balance) or vector(0)");
    cluster.await_count(r#"seen{namespace="shop"} == 0"#, 1);

    set_rule("shop", "seen", "sum(");
    cluster.await_target_text("PrometheusRule shop/r: not loaded");
    assert!(cluster.rules().contains("kubernetes:shop/r"));
    assert!(
        strobe(&cluster.work, "b", "rules remove kubernetes:shop/r").contains("change it there")
    );

    cluster.list(&definitions("shop", "prometheusrules"), &[]);
    wait("the rule is gone", || !cluster.rules().contains("kubernetes:shop/r"));
    assert!(cluster.rules().contains("kubernetes:ops/r"));
}

#[test]
fn rule_files_are_followed_through_the_swap_of_a_config_map() {
    let cluster = MockCluster::start("kube-config-map", "");
    let dir = cluster.work.path().join("rules");
    symlink("..data/a.yml", dir.join("a.yml")).unwrap();

    for name in ["FirstAlert", "SecondAlert"] {
        let version = format!("..{name}");
        fs::create_dir(dir.join(&version)).unwrap();
        let text = format!("groups: [{{name: g, rules: [{{alert: {name}, expr: up}}]}}]");
        fs::write(dir.join(&version).join("a.yml"), text).unwrap();
        symlink(&version, dir.join("..data_tmp")).unwrap();
        fs::rename(dir.join("..data_tmp"), dir.join("..data")).unwrap();
        wait(name, || cluster.rules().contains(name));
    }
    assert!(!cluster.rules().contains("FirstAlert"));
}

#[test]
fn a_crashed_node_is_down_until_its_node_object_goes() {
    let cluster = MockCluster::start("kube-nodes", "--set broker.kubernetes.nodes=true");
    let quic = &cluster.quic;
    cluster.list("/api/v1/nodes", &[object("", "node-1", &json!({}))]);
    let token = strobe(&cluster.work, "b", "token create --reusable --ephemeral 2s");
    let agents = ["node-1", "outside"].map(|name| {
        LoggedProgram::agent(
            &cluster.work,
            name,
            &format!("--broker {quic} --instance {name} --token {}", token.trim()),
        )
    });
    cluster.await_count("node_load1", 2);
    drop(agents);

    let hosts = || strobe(&cluster.work, "b", "hosts");
    wait("the host that is no node retires", || !hosts().contains("outside"));
    strobe_tests::pause(3000);
    assert!(hosts().contains("node-1"), "{}", hosts());

    cluster.list("/api/v1/nodes", &[]);
    wait("the node retires", || !hosts().contains("node-1"));
}
