//! Commands do what they seem to: each case is one that can succeed and still do something else.

use crate::access::client::{HttpAnswer, HttpClient, now_ms, repeat};
use crate::access::support::TestStrobe;
use crate::logs::harness::Server;
use serde_json::{Value, json};
use std::net::TcpListener;
use strobe_tests::{Folder, escape, run};
use strobe_wire::schema::Labels;

#[test]
fn a_hosts_silence_and_that_of_its_exporters_are_one_thing() {
    let strobe = TestStrobe::start("meant-silences", &["--default-rules=true"]);
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let exporter = [("__name__", "up"), ("instance", "127.0.0.1:9121"), ("agent_host", "web-2")];
    let host = [("__name__", "up"), ("instance", "web-2")];
    admin.write(&[Labels::of(&exporter), Labels::of(&host)], 1.0);
    admin.wait_for("/api/v1/query?query=count(up)", |answer| {
        answer["data"]["result"][0]["value"][1] == "2"
    });

    // Alertmanager's API has each of the two, as the dispatcher does.
    let active = || {
        let all = admin.json("/api/v2/silences");
        let active = all.as_array().unwrap().iter().filter(|it| it["status"]["state"] == "active");
        let text = |it: &Value| format!("{} {}", it["matchers"][0]["name"], it["comment"]);
        let mut texts: Vec<_> = active.map(|it| text(it).replace('"', "")).collect();
        texts.sort();
        texts
    };
    let listed = || {
        let list = admin.json("silences?state=active");
        let [silence] = &list["silences"].as_array().unwrap()[..] else { panic!("{list}") };
        assert_eq!(silence["covers_exporters"], true);
        silence["id"].as_str().unwrap().to_owned()
    };

    strobe.command(&["silence", "add", "web-2", "--comment", "work"]).unwrap();
    assert_eq!(active(), ["agent_host work", "instance work"]);

    let id = listed();
    let edit = [("id", &*id), ("filter", "instance=web-2"), ("comment", "more"), ("by", "me")];
    admin.post("silences", &[&edit[..], &[("duration", "1 day")]].concat()).json();
    assert_eq!(active(), ["agent_host more", "instance more"]);

    strobe.command(&["silence", "expire", &listed()]).unwrap();
    assert!(active().is_empty());

    let save = |word| {
        let fields = [("word", word), ("duration", "1h"), ("by", "me"), ("comment", "why")];
        admin.post("silences", &fields).json()
    };
    let known = save("HostLost");
    assert_eq!(known["matchers"], json!([r#"alertname="HostLost""#]));
    assert!(known["warning"].is_null(), "{known}");
    assert!(save("web-3")["warning"].as_str().unwrap().contains("no alert and no host"));

    let fields = [("filter", "instance=nope"), ("duration", "1h"), ("comment", "why")];
    assert!(admin.post("silences", &fields).json()["warning"].to_string().contains("no host"));

    let both = [
        ("filter", "instance=a"),
        ("filter", "instance=b"),
        ("duration", "1h"),
        ("comment", "why"),
    ];
    assert!(
        admin.post("silences", &both).json()["warning"].to_string().contains("matches no alert")
    );
}

#[test]
fn alerts_that_match_no_channel_are_reported() {
    let strobe = TestStrobe::start("meant-unrouted", &[]);
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let add = |name, filter| {
        let channel = ["alerts", "add-channel", name, "webhook", "--only", filter];
        strobe.command(&[&channel[..], &["url=http://127.0.0.1:1/"]].concat()).unwrap();
    };

    add("shop", "team=shop");
    admin.post_json("/api/v2/alerts", &json!([{ "labels": { "alertname": "A", "team": "pay" } }]));
    admin.wait_for("channels", |list| list["unrouted_alerts"] == 1);
    assert!(strobe.command(&["alerts", "channels"]).unwrap().contains("match no channel"));

    add("pay", "team=pay");
    admin.wait_for("channels", |list| list["unrouted_alerts"] == 0);
}

#[test]
fn setting_a_detail_keeps_the_others_also_over_a_restart() {
    let mut strobe = TestStrobe::start("meant-hosts", &[]);
    let add = ["hosts", "add", "db-1", "--address", "127.0.0.1", "--check", "tcp:1"];
    strobe.command(&[&add[..], &["--tag", "old,db"]].concat()).unwrap();
    let set = |more: &[&str]| strobe.command(&[&["hosts", "set", "db-1"], more].concat());
    let said = set(&["--tag", "team=shop", "--untag", "old", "--note", "Rack 4 🙂"]).unwrap();
    assert!(said.contains("A tag is no label"), "{said}");
    set(&["--link", "https://wiki.test/db-1"]).unwrap();
    set(&["--link", "javascript:alert(1)"]).unwrap_err();

    assert!(strobe.broker.terminate());
    strobe.restart();
    let host = strobe.owner("GET", "hosts", &[]).json()[0].clone();
    let details = ["address", "tags", "note", "link"].map(|name| host[name].clone());
    assert_eq!(
        json!(details),
        json!(["127.0.0.1", ["db", "team=shop"], "Rack 4 🙂", "https://wiki.test/db-1"]),
        "{host}"
    );
    assert!(strobe.command(&["checks"]).unwrap().contains("tcp:1"));

    let said = strobe.command(&["hosts", "add", "db-1", "--tag", "db"]).unwrap();
    assert!(said.contains("address 127.0.0.1, tag team=shop"), "{said}");
}

#[test]
fn a_host_whose_name_is_in_no_dns_is_checked_at_its_agents_address() {
    let folder = Folder::new("meant-address");
    let server = Server::start(&folder, &[]);
    let http = HttpClient::new(&server.http);

    // The resolver refuses a label of this length without asking a server.
    let name = "x".repeat(64);
    let _agent = server.agent(&folder, &name, &[]);
    http.wait_for("hosts", |list| list[0]["state"] == "fresh");

    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    let check = format!("tcp:{}", service.local_addr().unwrap().port());
    let dir = server.dir.to_str().unwrap();
    let (is_done, _, why) =
        run("strobe", &["checks", "add", &check, "--host", &name, "--dir", dir]);
    assert!(is_done, "{why}");
    let is_up = |answer: &HttpAnswer| answer.text.contains(r#""state":"up""#);
    repeat(|| http.get("checks"), is_up);
}

#[test]
fn the_end_of_a_jobs_message_is_kept_for_those_who_may_see_the_job() {
    let strobe = TestStrobe::start("meant-job", &[]);
    let add = ["checks", "add", "--every", "1 day", "Nightly backup", "--label", "team=shop"];
    let said = strobe.command(&add).unwrap();
    let url = said.split_whitespace().find(|word| word.contains("/ping/")).unwrap();
    let path = url.split_at(url.find("/api/").unwrap()).1;

    let body = format!("first words {}\n3 files copied\n", ".".repeat(100_000));
    assert_eq!(strobe.http.send(&format!("POST {path}/0"), &[], body.as_bytes()).status, 200);

    let query = escape(r#"{service_name="strobe-job"}"#);
    let ask = format!("/loki/api/v1/query_range?query={query}&end={}000000", now_ms() + 60_000);
    let streams_of = |team: &str| {
        let key = strobe.create_key(team, "viewer", &format!("team={team:?}"));
        strobe.with_key(&key).json(&ask)["data"]["result"].clone()
    };
    let streams = streams_of("shop");
    let text = streams[0]["values"][0][1].as_str().unwrap();
    assert!(text.ends_with(".\n3 files copied") && text.len() <= 4096, "{text}");
    assert_eq!(streams_of("bank"), json!([]));

    let why = strobe.command(&["checks", "pause", "job:Nightly-backup"]).unwrap_err();
    assert!(why.contains(r#""Nightly backup"; name that with --host"#), "{why}");
    strobe.command(&["checks", "pause", "job:Nightly-backup", "--host", "Nightly backup"]).unwrap();
}

#[test]
fn an_edited_channel_keeps_its_secrets_and_one_without_a_recipient_is_refused() {
    let strobe = TestStrobe::start("meant-channel", &[]);
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let url = format!("url={}/-/healthy?secret=hunter2", strobe.http.url());
    let only = ["--only", "severity=critical", "--only", "severity=warning"];
    let add = ["alerts", "add-channel", "ops", "webhook", &url, "bearer_token=t"];
    strobe.command(&[&add[..], &only].concat()).unwrap();

    let waits_for_route = |label, receiver| {
        let route = || strobe.owner("GET", "alerts/route", &[("label", label)]);
        repeat(route, |answer| answer.text.starts_with(receiver));
    };
    waits_for_route("severity=warning", "ops");
    waits_for_route("severity=critical", "ops");
    waits_for_route("severity=info", "nobody");

    let edit = json!({"name": "ops", "kind": "webhook", "settings": {}, "replace": true, "filter": ["instance=db-9"]});
    assert!(admin.post_json("channels/add", &edit).json()["warnings"].to_string().contains("db-9"));
    waits_for_route("instance=db-9", "ops");
    let listed = admin.json("channels/added");
    assert_eq!(listed["channels"][0]["secrets"], json!(["bearer_token", "url"]));
    assert!(!listed.to_string().contains("hunter2"));
    assert!(strobe.command(&["alerts", "export"]).unwrap().contains("hunter2"));

    let settings = json!({"url": "http://localhost:1/"});
    let moved = json!({"name": "ops", "kind": "webhook", "settings": settings, "replace": true});
    assert!(admin.post_json("channels/add", &moved).text.contains("again: `bearer_token`"));

    let chat = ["alerts", "add-channel", "chat", "rocketchat", "token=a", "token_id=b"];
    assert!(strobe.command(&chat).unwrap_err().contains("needs a recipient"));
    assert!(
        strobe
            .command(&[&chat[..], &["channel=ops"]].concat())
            .unwrap_err()
            .contains("set `api_url`")
    );
}
