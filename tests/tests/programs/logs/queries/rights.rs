//! Sign-in, rights by label and deletion, through a `strobe-viz` of its own.

use super::{
    ALL, Follower, SECOND_NS, TailSocket, logs_command, loki_url, push, seconds_ago_ns, texts,
};
use crate::access::client::HttpClient;
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::json;

#[test]
fn a_scope_hides_other_streams_on_every_route() {
    let strobe = start("log-scopes", &[]);
    let admin = &strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let shop = &strobe.with_key(&strobe.create_key("shop", "viewer", SHOP));
    let writer = &strobe.with_key(&strobe.create_key("writer", "writer", ""));
    push_both(writer, "stored");

    let count = format!("count_over_time({ALL}[1h])");
    let all = [("query", ALL), ("match[]", ALL)];
    for url in [
        loki_url("query", &[("query", &count)]),
        loki_url("query_range", &all),
        loki_url("labels", &[]),
        loki_url("label/team/values", &[]),
        loki_url("series", &all),
        loki_url("index/volume", &all),
        loki_url("index/volume_range", &all),
        loki_url("detected_labels", &all),
        loki_url("detected_fields", &all),
        loki_url("detected_field/owner/values", &all),
        loki_url("patterns", &all),
        "logs/patterns".to_owned(),
        "logs/top?field=owner".to_owned(),
        loki_url("lines", &all).replace("/loki/api/v1/", "logs/"),
        loki_url("tail", &all).replace("/loki/api/v1/", "logs/"),
    ] {
        assert!(admin.json(&url).to_string().contains("bank"), "{url}");
        assert!(!shop.json(&url).to_string().contains("bank"), "{url}");
        assert_eq!([&strobe.http, writer].map(|http| http.get(&url).status), [401, 403], "{url}");
    }
    let entries = |http: &HttpClient| http.json(&loki_url("index/stats", &all))["entries"].clone();
    assert_eq!([entries(admin), entries(shop)], [2, 1]);

    let line = &admin.post("logs/lines", &[("query", r#"{team="bank"}"#)]).json()["lines"][0];
    let place = json!({ "stream": line["stream"], "key": "0.0.0" });
    let request = json!({ "lines": [place], "before": 1, "after": 1 });
    assert_eq!(&admin.post_json("logs/context", &request).json()["contexts"][0]["after"][0], line);
    assert_eq!(shop.post_json("logs/context", &request).json()["contexts"][0]["after"], json!([]));
}

#[test]
fn tails_outlast_the_rate_limit_and_end_with_their_key() {
    let strobe = start("log-tail-rights", &["--key-rate", "8"]);
    let secret = strobe.create_key("shop", "viewer", SHOP);
    let writer = &strobe.with_key(&strobe.create_key("writer", "writer", ""));
    let shop = &strobe.with_key(&secret);
    push_both(writer, "stored");

    assert_eq!(TailSocket::open(&strobe.http, &[("query", ALL)]).err(), Some(401));
    let mut socket = TailSocket::open(shop, &[("query", ALL)]).unwrap();
    let mut command = logs_command(&strobe, &["--url", &strobe.http.url()]);
    let mut follower = Follower::start(&strobe, command.env("STROBE_KEY", &secret));
    assert_eq!(socket.lines(1), ["owner=shop shop=stored"]);
    follower.wait_for("stored");

    let audited = strobe.audit().len();
    while shop.get("/loki/api/v1/labels").status != 429 {}
    push_both(writer, "live");
    assert_eq!(socket.lines(1), ["owner=shop shop=live"]);
    assert_eq!(follower.wait_for("live"), "owner=shop shop=stored\nowner=shop shop=live\n");
    assert_eq!(strobe.audit().len(), audited);

    strobe.command(&["key", "revoke", "shop"]).unwrap();
    assert_eq!(socket.message(), Err(4401));
    assert!(!follower.process.ended_well());
}

#[test]
fn only_administrators_delete_and_they_are_audited() {
    let strobe = start("log-deletion", &[]);
    let admin = &strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let operator = &strobe.with_key(&strobe.create_key("operator", "operator", ""));
    push_both(admin, "first");
    push_both(admin, "second");

    let start = (seconds_ago_ns(600) / SECOND_NS).to_string();
    let delete = |http: &HttpClient, method: &str, query: &str, start: &str| {
        let url = loki_url("delete", &[("query", query), ("start", start)]);
        http.send(&format!("{method} {url}"), &[], b"").status
    };
    assert_eq!(delete(operator, "POST", ALL, &start), 403);
    assert_eq!(delete(admin, "POST", ALL, ""), 400);
    assert_eq!(delete(admin, "POST", ALL, &format!("{start}000")), 400, "milliseconds");
    assert_eq!(delete(admin, "POST", &format!("{ALL} |= `first`"), &start), 204);
    assert_eq!(delete(admin, "PUT", r#"{team="shop"}"#, &start), 204);
    let left = admin.json(&loki_url("query_range", &[("query", ALL)]));
    assert_eq!(texts(&left["data"]["result"]), ["owner=bank bank=second"]);

    let entry = strobe.audit().pop().unwrap();
    assert_eq!(entry["on"], format!(r#"query={{team="shop"}} start={start}"#));
    assert_eq!([&entry["what"], &entry["outcome"]], ["/loki/api/v1/delete", "done"]);

    let list = admin.json("/loki/api/v1/delete");
    assert_eq!(list[1]["query"], r#"{team="shop"}"#);
    let cancel =
        |id| admin.send(&format!("DELETE {}", loki_url("delete", &[("request_id", id)])), &[], b"");
    assert_eq!(cancel(list[1]["request_id"].as_str().unwrap()).status, 400);
    assert_eq!(cancel("none").status, 404);
}

fn start(name: &str, args: &[&str]) -> TestStrobe {
    TestStrobe::start_with(
        name,
        &StrobeSetup { args, viz_args: Some(&[]), ..StrobeSetup::default() },
    )
}

/// The bank's name is in a label name, a label value, a field name and a field value.
fn push_both(http: &HttpClient, text: &str) {
    for team in ["bank", "shop"] {
        let stream = json!({ "service_name": team, "team": team, team: "yes" });
        push(http, &stream, seconds_ago_ns(5), &[format!("owner={team} {team}={text}")]);
    }
}

const SHOP: &str = r#"team="shop""#;
