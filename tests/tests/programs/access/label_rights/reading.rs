//! No route tells a limited requester of what is hidden.

use super::stream::LiveClient;
use super::teams::{self, COMMON_RULES, MARKER, SHOP, TeamHost};
use crate::access::client::{HttpAnswer, HttpClient, encode_form, repeat};
use crate::access::support::{TestStrobe, now_ms, until_available};
use serde_json::{Value, json};
use strobe_tests::Folder;

#[test]
fn no_route_shows_what_is_hidden() {
    let files = Folder::new("access-label-routing");
    let routing = format!("{}/alertmanager.yml", files.text());
    std::fs::write(&routing, ROUTING).unwrap();
    let strobe = TestStrobe::start("label-walk", &["--alertmanager-config", &routing]);
    let all = strobe.with_key(&strobe.create_key("all", "operator", ""));
    let shop = strobe.with_key(&strobe.create_key("shop", "operator", SHOP));

    let [own, hidden] = teams::start_hosts(&strobe, &all);
    teams::plant_series_and_rules(&all);
    until_available(|| {
        strobe.owner("POST", "hosts/add", &[("host", "zqx-printer"), ("address", "127.0.0.1")])
    });
    let silence = teams::silence(&all, "alertname=Busy", "zqx moves");
    let silence_id = silence["id"].as_str().unwrap();
    teams::silence(&all, "team=shop,instance=till,alertname=Quiet", "ours");
    let inhibitor =
        all.json("/api/v2/alerts?filter=alertname%3Dzqx_alert")[0]["fingerprint"].clone();
    let secrets = [MARKER, &hidden.id, silence_id, inhibitor.as_str().unwrap()];

    assert_filtered(&all, &shop);
    for path in ["cluster", "/api/v2/status", "/api/v2/receivers"] {
        teams::wait_for_text(&all, path, MARKER);
    }
    assert_no_route_has(&shop, &secrets);
    for path in
        ["/metrics", "cluster", "channels", "channels/log", "oncall", "rules/file?name=zqx.yml"]
    {
        assert_eq!([all.get(path).status, shop.get(path).status], [200, 403], "{path}");
    }

    // Counts are of what is visible, and states are true although their causes are hidden.
    let counts =
        json!({ "firing": 0, "acknowledged": 0, "silenced": 1, "inhibited": 1, "unknown": 1 });
    shop.wait_for("alerts/summary", |summary| summary["counts"] == counts);
    assert_eq!(shop.json("silences")["total"], 1);
    let rules = shop.json("rules")["groups"][0]["rules"].clone();
    assert_eq!(json!([rules[0]["firing"], rules[2]["name"]]), json!([1, "Quiet"]));

    // This fails for others, with an error that quotes two hidden series.
    let clash = [("query", "orders * on () group_left () factor")];
    assert!(all.post("/api/v1/query", &clash).text.contains(MARKER));
    assert_eq!(shop.post("/api/v1/query", &clash).json()["data"]["result"], json!([]));

    assert_eq!(history_of(&shop, &own.id).status, 200);
    assert_looks_unknown(&shop, &hidden);
}

#[test]
fn every_broker_of_a_cluster_hides_the_same() {
    let brokers = TestStrobe::start_cluster("label-cluster", &[]);
    let keys = [["all", ""], ["shop", SHOP]]
        .map(|[name, only]| brokers[0].create_key(name, "operator", only));
    let all = brokers[0].with_key(&keys[0]);
    let [_own, hidden] = teams::start_hosts(&brokers[0], &all);
    teams::plant_series_and_rules(&all);
    teams::silence(&all, "alertname=Busy", "zqx moves");

    // Two of the three have to forward what is about alerts, and to fetch the series from a peer.
    for broker in &brokers {
        let [all, shop] = keys.each_ref().map(|key| broker.with_key(key));
        let silence = teams::silence(&shop, "instance=till", "ours");
        assert_eq!(json!([silence["by"], silence["matchers"][1]]), json!(["key:shop", SHOP]));

        assert_filtered(&all, &shop);
        assert_looks_unknown(&shop, &hidden);
        LiveClient::watch(&all, &json!({ "fleet": true })).read_until(MARKER);
        let seen = LiveClient::watch(&shop, &json!({ "fleet": true })).read_until("till");
        assert!(!seen.contains(MARKER), "{seen}");
    }
}

/// Asserts that each route with data has the marker for `all`, and for `shop` only its own.
fn assert_filtered(all: &HttpClient, shop: &HttpClient) {
    for path in FILTERED {
        repeat(|| ask(all, "GET", path), |answer| answer.text.contains(MARKER));
        repeat(
            || ask(shop, "GET", path),
            |answer| {
                assert!(!answer.text.contains(MARKER), "{path}: {}", answer.text);
                answer.status == 200 && ["till", "shop"].iter().any(|own| answer.text.contains(own))
            },
        );
    }
}

/// Calls every route that the broker documents, so that a new one is tried without a change here.
fn assert_no_route_has(client: &HttpClient, secrets: &[&str]) {
    let document = client.json("openapi.json");
    let paths = document["paths"].as_object().expect("it has paths");
    assert!(FILTERED.len() < paths.len());
    for (path, methods) in paths {
        for method in methods.as_object().expect("a path has methods").keys() {
            let answer = ask(client, &method.to_uppercase(), path);
            assert!(!matches!(answer.status, 0 | 429), "{method} {path}: {answer:?}");
            let leak = secrets.iter().find(|secret| answer.text.contains(**secret));
            assert_eq!(leak, None, "{method} {path}: {}", answer.text);
        }
    }
}

/// Asks a route for as much as it has.
fn ask(client: &HttpClient, method: &str, path: &str) -> HttpAnswer {
    let [start, end] = [-600, 60].map(|seconds| (now_ms() / 1000 + seconds).to_string());
    let selector = r#"{__name__=~"orders|node_load1|ALERTS|.*_metric|.*:sum"}"#;
    let form = [
        ("query", selector),
        ("start", &start),
        ("end", &end),
        ("step", "30"),
        ("match[]", selector),
    ];

    let form = match path {
        "/api/strobe/v1/history" => return client.post_json(path, &teams::history_request()),
        "/api/strobe/v1/rules/rehearse" => {
            let body = json!({
                "yaml": COMMON_RULES, "over": "10m", "step": "2s", "budget": "30s", "charts": true,
            });
            return client.post_json(path, &body);
        }
        "/api/v1/series" => encode_form(&form),
        _ => encode_form(&form[..4]),
    };
    let path = path.replace("{name}", "team").replace("{id}", "1");
    client.send(&format!("{method} {path}?{form}"), &[], b"")
}

fn assert_looks_unknown(client: &HttpClient, host: &TeamHost) {
    let [hidden, unknown] = [&host.id, &"7".repeat(32)].map(|id| {
        repeat(|| history_of(client, id), |answer| answer.status != 503).text.replace(id, "ID")
    });
    assert_eq!(hidden, unknown);
}

fn history_of(client: &HttpClient, host: &str) -> HttpAnswer {
    let mut request = teams::history_request();
    request["host"] = Value::from(host);
    client.post_json("history", &request)
}

const FILTERED: [&str; 19] = [
    "/api/v1/query",
    "/api/v1/query_range",
    "/api/v1/series",
    "/api/v1/labels",
    "/api/v1/label/{name}/values",
    "/api/v1/rules",
    "/api/v1/alerts",
    "/api/v2/alerts",
    "/api/v2/alerts/groups",
    "/api/v2/silences",
    "/api/strobe/v1/alerts",
    "/api/strobe/v1/alerts/summary",
    "/api/strobe/v1/alerts/history",
    "/api/strobe/v1/silences",
    "/api/strobe/v1/rules",
    "/api/strobe/v1/rules/rehearse",
    "/api/strobe/v1/hosts",
    "/api/strobe/v1/history",
    "/api/strobe/v1/bursts",
];

const ROUTING: &str = "
route: {receiver: ops, routes: [{matchers: [team=zqx-bank], receiver: zqx-desk}]}
receivers: [{name: ops}, {name: zqx-desk}]
inhibit_rules: [{source_matchers: [alertname=zqx_alert], target_matchers: [alertname=Shaky]}]
";
