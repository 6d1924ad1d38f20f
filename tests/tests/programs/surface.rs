//! What people and programs have in their hands: every command's help, and the form of every route's answer. Whoever
//! changes one of them sees it here. `STROBE_BLESS=1` writes them anew.

use std::fmt::Write as _;
use std::path::PathBuf;
use strobe_broker::control;
use strobe_tests::{Folder, Process, free_address, http_get, http_post, run, wait};
use strobe_wire::message::ApiRequest;

fn compare(name: &str, found: &str) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("golden/surface").join(name);
    if std::env::var_os("STROBE_BLESS").is_some() {
        std::fs::create_dir_all(path.parent().expect("in a folder")).expect("writable");
        std::fs::write(&path, found).expect("writable");
        return;
    }
    let wanted = std::fs::read_to_string(&path).unwrap_or_default();
    let mut lines = wanted.lines().zip(found.lines()).enumerate();
    let other = lines.find(|(_, (wanted, found))| wanted != found);
    assert!(other.is_none(), "{name}, line and (before, now): {other:?}");
    assert_eq!(wanted.lines().count(), found.lines().count(), "{name} is longer or shorter");
}

#[test]
fn every_commands_help() {
    let mut all = String::new();
    let mut todo: Vec<Vec<String>> = vec![Vec::new()];
    while let Some(command) = todo.pop() {
        let mut args: Vec<&str> = command.iter().map(String::as_str).collect();
        args.push("--help");
        let (ok, text, why) = run("strobe", &args);
        assert!(ok, "{args:?}: {why}");
        writeln!(all, "$ strobe {}\n{}", args.join(" "), text.trim_end()).expect("a String");

        let groups = text.split("ommands:\n").skip(1);
        let names = groups.flat_map(|group| group.lines().take_while(|line| !line.is_empty()));
        let names = names.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        for name in names.filter(|name| !name.is_empty() && *name != "help") {
            todo.push([&command[..], &[name.to_owned()]].concat());
        }
    }
    for program in ["strobe-agent", "strobe-broker", "strobe-viz"] {
        let (ok, text, why) = run(program, &["--help"]);
        assert!(ok, "{program}: {why}");
        writeln!(all, "$ {program} --help\n{}", text.trim_end()).expect("a String");
    }
    compare("help.txt", &all);
}

/// The form, for the values are of the moment: objects with their keys, of a list the first.
fn form(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::Null => "null".to_owned(),
        serde_json::Value::Bool(_) => "bool".to_owned(),
        serde_json::Value::Number(_) => "number".to_owned(),
        serde_json::Value::String(_) => "text".to_owned(),
        serde_json::Value::Array(all) => format!("[{}]", all.first().map(form).unwrap_or_default()),
        serde_json::Value::Object(all) => {
            let keys = all.iter().map(|(key, value)| format!("{key}: {}", form(value)));
            format!("{{{}}}", keys.collect::<Vec<_>>().join(", "))
        }
    }
}

#[test]
fn every_routes_answer() {
    let folder = Folder::new("surface");
    let [http, quic] = [free_address(), free_address()];
    let args = ["up", "--dir", folder.text(), "--listen", &http, "--broker-listen", &quic];

    // What the default rules say depends on the machine, so there is one rule that always fires instead.
    let files = Folder::new("surface-files");
    let [rules, routing] =
        ["rules.yml", "alertmanager.yml"].map(|name| format!("{}/{name}", files.text()));
    std::fs::write(&rules, RULES).expect("writable");
    std::fs::write(&routing, ROUTING.replace("ADDRESS", &http)).expect("writable");
    let alerting = ["--default-rules=false", "--rules", &rules, "--alertmanager-config", &routing];

    let mut strobe = Process::start("strobe", &[&args[..], &alerting].concat());
    assert!(strobe.line().contains("is ready"));
    wait("a host is there", || {
        http_get(&http, "/api/v1/query?query=up").is_ok_and(|(_, body)| body.contains("\"value\""))
    });
    wait("its rows are acknowledged", || {
        let cluster = http_get(&http, "/api/strobe/v1/cluster");
        cluster.is_ok_and(|(_, body)| !body.contains("\"ack_ms_p99\":null"))
    });
    fill_alerting_lists(&http);

    let mut all = String::new();
    for route in ROUTES {
        let (status, body) = http_get(&http, route).expect("it answers");
        let form = match serde_json::from_str(&body) {
            Ok(value) => form(&value),
            Err(_) => body.lines().next().unwrap_or_default().chars().take(60).collect(),
        };
        writeln!(all, "GET {route}\n{status} {form}").expect("a String");
    }
    compare("routes.txt", &all);

    let (_, openapi) = http_get(&http, "/api/strobe/v1/openapi.json").expect("it answers");
    let openapi: serde_json::Value = serde_json::from_str(&openapi).expect("JSON");
    let paths = openapi["paths"].as_object().expect("it has paths");
    for (path, operations) in paths {
        let is_owners =
            ["get", "post"].iter().any(|method| operations[method]["tags"][0] == "owner");
        let is_asked = |url: &&str| url.split('?').next() == path.strip_prefix(STROBE_API);
        assert!(!is_owners || OWNER_SESSION.iter().any(is_asked), "OWNER_SESSION lacks {path}");
    }
    compare("owner.txt", &owner_session(&folder));
    compare("doors.txt", &statuses_at_each_door(paths.keys(), &http, &folder));
    assert!(strobe.terminate());
}

/// An empty list would not show the form of its entries.
fn fill_alerting_lists(http: &str) {
    for list in ["/api/v1/alerts", "/api/strobe/v1/channels/log"] {
        wait(list, || http_get(http, list).is_ok_and(|(_, body)| body.contains("Always")));
    }

    for route in ["alerts/ack", "silences"] {
        let form = "filter=alertname=Always&by=test&comment=why&duration=1h";
        let (status, body) =
            http_post(http, &format!("{STROBE_API}{route}"), form).expect("it answers");
        assert_eq!(status, 200, "{body}");
    }
}

/// Every route, without parameters, by both methods and at both doors.
fn statuses_at_each_door(paths: serde_json::map::Keys<'_>, http: &str, folder: &Folder) -> String {
    let mut all = "HTTP GET, HTTP POST, socket GET, socket POST\n".to_owned();
    for path in paths {
        let url = path.replace("{name}", "job");
        let answers = [
            http_get(http, &url).expect("it answers"),
            http_post(http, &url, "").expect("it answers"),
            ask_owner(folder, "GET", &url, ""),
            ask_owner(folder, "POST", &url, ""),
        ];
        writeln!(all, "{:?} {path}", answers.map(|(status, _)| status)).expect("a String");
    }
    all
}

/// The answers to [`OWNER_SESSION`], and the audit entries that it leaves.
fn owner_session(folder: &Folder) -> String {
    let backups = Folder::new("surface-backup");
    let (mut all, mut token) = (String::new(), String::new());
    for step in OWNER_SESSION {
        let url =
            format!("{STROBE_API}{step}").replace("TOKEN", &token).replace("DIR", backups.text());
        let method = if step.starts_with("alerts/route") { "GET" } else { "POST" };
        let (status, body) = ask_owner(folder, method, &url, body_of(step));

        let shown = match serde_json::from_str::<serde_json::Value>(&body) {
            Ok(value) if status == 200 => top_level(&value),
            _ if step.contains("lifetime_ms") && !body.contains(' ') => {
                token = body.trim().to_owned();
                "a token".to_owned()
            }
            _ => steady_words(&body),
        };
        writeln!(all, "{step}\n{status} {shown}").expect("a String");

        if *step == "cluster/init" {
            wait("it has its shards", || {
                ask_owner(folder, "GET", "/api/strobe/v1/cluster/status", "")
                    .1
                    .contains("\"shards\":256")
            });
            wait("it does the alerting again", || {
                ask_owner(folder, "GET", "/api/v1/alerts", "").1.contains("Always")
            });
        }
    }

    let (_, log) = ask_owner(folder, "GET", "/api/strobe/v1/audit", "");
    for line in log.lines().filter(|line| !line.is_empty()) {
        let entry: serde_json::Value = serde_json::from_str(line).expect("JSON");
        let fields =
            ["what", "on", "outcome"].map(|key| steady_words(entry[key].as_str().expect("text")));
        writeln!(all, "audited: {}", fields.join(" | ")).expect("a String");
    }
    all
}

fn body_of(step: &str) -> &'static str {
    match step {
        "alerts/apply" => {
            r#"{"config":{"name":"new.yml","text":"{route: {receiver: a}, receivers: [{name: a}]}"},"templates":[]}"#
        }
        "rules/compile" | "rules/rehearse" => {
            r#"{"yaml":"groups: [{name: b, rules: [{alert: B, expr: b > 1}]}]"}"#
        }
        "rules/save" => {
            r#"{"name":"new.yml","yaml":"groups: [{name: b, rules: [{alert: B, expr: b > 1}]}]"}"#
        }
        "rules/delete" => r#"{"name":"new.yml"}"#,
        _ if step.starts_with("config/") => "[broker]\nquery_time = \"20s\"\n",
        _ => "",
    }
}

fn ask_owner(folder: &Folder, method: &str, url: &str, body: &str) -> (u16, String) {
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let (method, path, query) = (method.into(), path.into(), query.into());
    let request = ApiRequest { method, path, query, body: body.into(), ..ApiRequest::default() };
    let answer =
        control::ask(folder.path(), request, strobe_tests::WAIT_LIMIT).expect("it answers");
    (answer.status, String::from_utf8_lossy(&answer.body).into_owned())
}

/// Only the keys, for what is below them depends on how far a change has come.
fn top_level(value: &serde_json::Value) -> String {
    value
        .as_object()
        .map_or_else(|| "a list".to_owned(), |all| format!("{:?}", Vec::from_iter(all.keys())))
}

/// The first line, without the words that have digits: ids, sizes, times and temporary folders.
fn steady_words(text: &str) -> String {
    let words = text.lines().next().unwrap_or_default().split(' ');
    // The random name of a temporary folder need not have a digit.
    let varies =
        |word: &str| word.contains(|c: char| c.is_ascii_digit()) || word.contains("strobe-surface");
    let steady = words.map(|word| if varies(word) { "#" } else { word });
    steady.collect::<Vec<_>>().join(" ")
}

const STROBE_API: &str = "/api/strobe/v1/";

const RULES: &str = "groups: [{name: a, interval: 2s, rules: [{alert: Always, expr: vector(1) > 0, labels: {instance: a}}]}]";

/// Its webhook is Strobe's own health check, which takes any request.
const ROUTING: &str = "
route:
  receiver: nobody
  routes: [{receiver: ops, matchers: [alertname=Always], group_by: [alertname], group_wait: 0s}]
receivers: [{name: nobody}, {name: ops, webhook_configs: [{url: 'http://ADDRESS/-/healthy'}]}]
rotas: [{name: duty, starts: '2020-01-06 09:00', receivers: [ops, nobody]}]
";

/// Every route of the owner and the changes to alerting, in an order in which most succeed on one broker. `TOKEN` is the last one made.
const OWNER_SESSION: &[&str] = &[
    "tokens?lifetime_ms=600000",
    "hosts/register?host=new&address=127.0.0.1&token=TOKEN",
    "tokens/revoke?token=TOKEN",
    "tokens/reusable/create?hosts=1",
    "hosts/add?host=web&address=127.0.0.1&group=shop&tag=eu",
    "hosts/set?host=web&add_tag=db&note=spare",
    "checks/add?host=web&check=tls:1",
    "checks/remove?host=web&check=tls:1",
    "hosts/retire?host=web",
    "hosts/remove?host=web",
    "hosts/find",
    "ask?what=top&host=00000000000000000000000000000007",
    "revoke?host=00000000000000000000000000000007",
    "alerts/unack?filter=alertname=Always",
    "channels/test?channel=ops",
    "alerts/route?label=a=b",
    "alerts/apply",
    "alerts/reload",
    "alerts/resume",
    "rules/compile",
    "rules/rehearse",
    "rules/save",
    "rules/delete",
    "config/try",
    "config/apply?reason=test&now=yes",
    "config/show",
    "config/history",
    "config/diff",
    "config/status",
    "config/running",
    "config/rollback",
    "backup?to=DIR/first",
    "store/resume-expiry",
    "store/forget-losses",
    "audit?verify=1",
    "setup/link",
    "local-sign-in/link",
    "encryption",
    "encryption/reload",
    "cluster/doctor",
    "cluster/join",
    "cluster/share",
    "cluster/reclaim",
    "cluster/init",
    "cluster/status",
    "cluster/copies",
    "cluster/set-copies?count=2",
    "cluster/token?lifetime_ms=60000",
    "cluster/add?lifetime_ms=60000",
    "cluster/transfer-leader?broker=1",
    "cluster/move?shard=7&broker=1",
    "cluster/drain?broker=1",
    "cluster/remove?broker=1",
];

const ROUTES: &[&str] = &[
    "/",
    "/-/healthy",
    "/-/ready",
    "/-/writable",
    "/metrics",
    "/nothing",
    "/live",
    "/api/v1/query",
    "/api/v1/query?query=up",
    "/api/v1/query?query=up%5B10s%5D",
    "/api/v1/query?query=1",
    "/api/v1/query?query=sum(",
    "/api/v1/query_range?query=up&start=1&end=2&step=1",
    "/api/v1/series?match%5B%5D=up",
    "/api/v1/labels?match%5B%5D=up",
    "/api/v1/label/job/values",
    "/api/v1/format_query?query=up",
    "/api/v1/metadata?metric=up",
    "/api/v1/status/buildinfo",
    "/api/v1/status/tsdb",
    "/api/v1/status/config",
    "/api/v1/status/flags",
    "/api/v1/status/runtimeinfo",
    "/api/v1/targets",
    "/api/v1/targets/metadata",
    "/api/v1/scrape_pools",
    "/api/v1/alertmanagers",
    "/api/strobe/v1/targets",
    "/api/v1/rules",
    "/api/v1/alerts",
    "/api/v1/write",
    "/api/v1/nothing",
    "/api/strobe/v1/hosts",
    "/api/strobe/v1/checks",
    "/api/strobe/v1/cluster",
    "/api/strobe/v1/bursts?host=nobody",
    "/api/strobe/v1/history",
    "/api/strobe/v1/hosts/register",
    "/api/strobe/v1/tokens",
    "/api/strobe/v1/nothing",
    "/api/strobe/v1/whoami",
    "/api/strobe/v1/alerts?host=a",
    "/api/strobe/v1/alerts/history?host=a",
    "/api/strobe/v1/alerts/link?token=x",
    "/api/strobe/v1/silences",
    "/api/strobe/v1/channels",
    "/api/strobe/v1/channels/log",
    "/api/strobe/v1/oncall",
    "/api/strobe/v1/rules",
    "/api/strobe/v1/dashboards",
    "/api/strobe/v1/dashboards/get?uid=x",
    "/api/v2/status",
    "/api/v2/receivers",
    "/api/v2/alerts?receiver=ops",
    "/api/v2/alerts/groups?receiver=ops",
    "/api/v2/silences",
    "/api/v2/silence/x",
    "/loki/api/v1/query?query=vector(1)",
    "/loki/api/v1/query_range",
    "/loki/api/v1/query_range?query=%7Ba%3D%22b%22%7D",
    "/loki/api/v1/labels",
    "/loki/api/v1/index/stats",
    "/loki/api/v1/status/buildinfo",
    "/loki/api/v1/tail",
    "/api/strobe/v1/logs/lines?query=%7B%7D",
    "/api/strobe/v1/logs/tail?query=%7B%7D",
];
