//! Resends, the defaults of other programs, and what an operator sees when lines do not appear.

use super::harness::{HOUR_NS, Server, entries_of, range_query, wall_ns};
use super::push::post;
use serde_json::{Value, json};
use std::process::Command;
use strobe_tests::{Folder, binary, http_get, wait};
use strobe_wire::utc::rfc3339;

#[test]
fn an_entry_is_stored_as_often_as_one_request_has_it() {
    let folder = Folder::new("log-resend");
    let pipelines = format!("{}/pipelines.toml", folder.text());
    std::fs::write(
        &pipelines,
        "[[pipeline]]\nname='a'\nmatch='{}'\nsteps=[{drop='|= noise'}, {redact='tokens'}]",
    )
    .unwrap();
    let mut server = Server::start(&folder, &["--logs-pipelines", &pipelines]);
    let time = wall_ns().to_string();
    let push = |server: &Server, app: &str, lines: Vec<String>| {
        let values =
            Vec::from_iter(lines.iter().flat_map(|line| [[&time, "noise"], [&time, line]]));
        let body = json!({"streams": [{"stream": {"app": app}, "values": values}]});
        assert_eq!(post(&server.http, "/loki/api/v1/push", &body.to_string()).0, 204);
    };
    for (numbers, copies) in [(0..80, 15_000), (30..100, 20_000), (0..100, 7)] {
        push(&server, "numbers", numbers.map(|number| format!("token={number}")).collect());
        push(&server, "equal", vec!["login failed".repeat(9); copies]);
        server.program.kill();
        server.restart();
    }
    for [app, count] in [["numbers", "100"], ["equal", "20000"]] {
        let answer = server
            .loki("query", &format!("query=sum(count_over_time(%7Bapp=%22{app}%22%7D%5B1h%5D))"));
        assert_eq!(answer["data"]["result"][0]["value"][1], count);
    }
}

#[test]
fn an_id_decides_whether_a_document_is_new() {
    let folder = Folder::new("log-ids");
    let server = Server::start(&folder, &[]);
    let actions = [
        json!({"index": {}}),
        json!({"index": {"_id": "a"}}),
        json!({"create": {"_id": "a"}}),
        json!({"create": {"_index": "y", "_id": "a"}}),
    ];
    let document = json!({"@timestamp": wall_ns() / 1_000_000, "message": "same"});
    let body = actions.map(|action| format!("{action}\n{document}\n")).concat();
    for expected in [[201, 201, 409, 201], [201, 200, 409, 409]] {
        let answer: Value =
            serde_json::from_str(&post(&server.http, "/elasticsearch/x/_bulk", &body).1).unwrap();
        let items = answer["items"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|it| it.as_object().unwrap().values());
        assert_eq!(Vec::from_iter(items.map(|it| it["status"].clone())), expected);
    }
    assert_eq!(post(&server.http, "/elasticsearch/x/_create/a", "{}").0, 409);
    assert!(
        post(&server.http, "/x/_doc/_bulk", "{\"create\":{\"_id\":\"a\"}}\n{}\n").1.contains("409")
    );
    assert_eq!(post(&server.http, "/x/_refresh", "").0, 200);
    assert_eq!(server.lines(r#"{index=~".+"}"#).len(), 4);
}

#[test]
fn the_paths_and_time_fields_of_other_programs_work() {
    let folder = Folder::new("log-defaults");
    let server = Server::start(&folder, &[]);
    let time_s = wall_ns() / 1_000_000_000 - 600;
    let time = rfc3339(time_s * 1000);
    for (path, body, status) in [
        ("/elasticsearch/a/_doc", json!({"message": "x", "time": time}), 201),
        ("/a/_doc", json!({"message": "x", "timestamp": time_s}), 201),
        ("/system/events", json!({"message": "x", "time": 35, "timereported": time}), 201),
        ("/elasticsearch/", json!({"MESSAGE": "x", "ISODATE": time}), 201),
        (
            "/api/prom/push",
            json!({"streams": [{"labels": "{a=\"b\"}", "entries": [{"ts": time, "line": "x"}]}]}),
            204,
        ),
        ("/elasticsearch/a/_search", json!({}), 404),
        ("/elasticsearch/_template/a", json!({}), 404),
    ] {
        assert_eq!(post(&server.http, path, &body.to_string()).0, status, "{path}");
    }
    let found = entries_of(
        &server.loki("query_range", &range_query(r#"{service_name=~".+"}"#, wall_ns() - HOUR_NS)),
    );
    assert_eq!(
        Vec::from_iter(found.iter().map(|entry| entry.time_ns)),
        [time_s * 1_000_000_000; 5]
    );
    assert_eq!(http_get(&server.http, "/ready").unwrap(), (200, "ready\n".to_owned()));
}

#[test]
fn tenants_keep_their_own_rule_groups() {
    let folder = Folder::new("log-tenants");
    let server = Server::start(&folder, &[]);
    let call = |tenant: &str, more: &[&str]| {
        let url = format!("http://{}/loki/api/v1/rules/space", server.http);
        let headers =
            ["-H", &format!("X-Scope-OrgID: {tenant}"), "-H", "Content-Type: application/yaml"];
        String::from_utf8(
            Command::new("curl")
                .args(["-s", &url])
                .args(headers)
                .args(more)
                .output()
                .unwrap()
                .stdout,
        )
        .unwrap()
    };
    for tenant in ["one", "two"] {
        let group = format!(
            "{{name: g, rules: [{{alert: Of_{tenant}, expr: 'rate({{a=\"b\"}}[1m]) > 1'}}]}}"
        );
        let answer = call(tenant, &["-d", &group]);
        assert!(answer.contains("success"), "{answer}");
    }
    assert!(call("one", &[]).contains("Of_one"));
    assert!(call("one", &["-XDELETE"]).contains("success"));
    assert!(!call("one", &[]).contains("Of_"));
    assert!(!call("", &[]).contains("Of_"));
    assert!(call("two", &[]).contains("Of_two"));
}

#[test]
fn the_log_and_the_list_of_sources_say_why_lines_do_not_appear() {
    let folder = Folder::new("log-sources");
    let path = |name: &str| format!("{}/{name}", folder.text());
    let text = format!(
        "{} EXT4-fs error\n{} new\n",
        rfc3339((wall_ns() - 4800 * HOUR_NS) / 1_000_000),
        rfc3339(wall_ns() / 1_000_000)
    );
    std::fs::write(path("a.txt"), &text).unwrap();
    let server = Server::start(&folder, &[]);
    let agent = server.agent(
        &folder,
        "web",
        &["--logs", &path("*.txt"), "--logs", &path("*.lgo"), "--log-level", "warn"],
    );
    let sources = |dir: &str| {
        let output = Command::new(binary("strobe"))
            .args(["logs", "sources", "--json", "--dir", dir])
            .output()
            .unwrap();
        Vec::from_iter(
            String::from_utf8_lossy(&output.stdout)
                .lines()
                .map(|it| serde_json::from_str::<Value>(it).unwrap()),
        )
    };

    let expected = json!({"input": "files", "source": path("a.txt"), "state": "current", "position": text.len(), "lag": 0, "last_error": null});
    wait("the file is delivered", || sources(&path("web/state")).contains(&expected));
    assert!(
        sources(&path("web/state"))
            .iter()
            .any(|it| it["source"] == path("*.lgo") && it["state"] == "no files")
    );
    wait("the broker lists the host", || {
        sources(server.dir.to_str().unwrap()).iter().any(|it| it["entries"] == 2)
    });

    assert_eq!(server.lines(r#"{service_name=~".+"}"#).len(), 1);
    assert_eq!(server.program.output().matches("raise broker.logs.retention").count(), 1);
    assert!(agent.program.output().contains(&format!("no log file matches {}", path("*.lgo"))));
    assert!(!agent.program.output().contains(": info: "));
}

#[test]
fn status_tells_what_arrives_and_what_is_wrong() {
    let folder = Folder::new("status");
    let mut server = Server::start(&folder, &[]);
    let dir = server.dir.display().to_string();
    let status = || strobe_tests::run("strobe", &["status", "--dir", &dir]);
    let mut agent = server.agent(&folder, "a", &[]);
    wait("the glob is a problem", || status().1.contains("match no file: 1"));
    agent.append("app.log", &["one".into(), "two".into()]);
    wait("all is well", || {
        let (is_ok, text, _) = status();
        eprintln!("{text}");
        is_ok && ["1 of 1", "1 sending", "minute: 2"].iter().all(|it| text.contains(it))
    });
    agent.append("binary.log", &["\x7fELF\x01\x02\0".repeat(500)]);
    wait(
        "the skipped file is a problem",
        || matches!(status(), (false, text, _) if text.contains("skipped log sources: 1")),
    );
    agent.program.stop();
    server.program.stop();
    assert!(!status().0);
}
