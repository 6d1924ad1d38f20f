//! The requests that karma makes, as its source has them. Debian has no build of it.

use crate::alerts::support::{AlertingSetup, TestStrobe, now_ms};
use serde_json::json;

#[test]
fn karma_lists_silences_and_finds_the_history_of_an_alert() {
    let rules = "groups: [{name: g, interval: 1s, rules: [{alert: Slow, expr: vector(1)}]}]";
    let args = &["--set", "viz.names=karma.example"];
    let strobe = TestStrobe::start("karma", AlertingSetup { rules, routing: "", args });
    let http = &strobe.http;

    // Its decoder reads labels and annotations token by token, and cannot take null for them.
    let groups = http.wait_for(GROUPS, |groups| groups[0].is_object());
    let alert = &groups[0]["alerts"][0];
    assert!(
        [&groups[0]["labels"], &alert["labels"], &alert["annotations"]]
            .iter()
            .all(|it| it.is_object())
    );
    assert!(groups[0]["receiver"]["name"].is_string());

    // Its proxy replaces `Host`, and passes on the browser's other headers.
    let proxied = [
        "Content-Type: application/json",
        "Origin: http://karma.example:8080",
        "Sec-Fetch-Site: same-origin",
    ];
    let silence = json!({
        "matchers": [{ "name": "alertname", "value": "Slow", "isRegex": false, "isEqual": true }],
        "startsAt": "2020-01-01T00:00:00.000Z", "endsAt": "2100-01-01T00:00:00.000Z",
        "createdBy": "test", "comment": "ACK!",
    });
    let made = http.send("POST /api/v2/silences", &proxied, silence.to_string().as_bytes()).json();
    let id = made["silenceID"].as_str().unwrap();
    assert_eq!(http.json("/api/v2/silences")[0]["matchers"], silence["matchers"]);
    assert_eq!(http.json(GROUPS)[0]["alerts"][0]["status"]["silencedBy"], json!([id]));
    assert_eq!(http.send(&format!("DELETE /api/v2/silence/{id}"), &proxied[1..], b"").status, 200);
    assert_eq!(http.json(GROUPS)[0]["alerts"][0]["status"]["state"], "active");

    // For the history it appends Prometheus' routes to the path of the alert's source.
    let source = alert["generatorURL"].as_str().unwrap();
    assert!(source.starts_with(&format!("{}/#", http.url())), "{source}");
    http.wait_for("/api/v1/labels?match[]=%7B__name__%3D%22ALERTS_FOR_STATE%22%7D", |names| {
        names["data"] == json!(["__name__", "alertname"])
    });
    let end_s = now_ms() / 1000 + 1;
    let query = "changes(ALERTS_FOR_STATE%7Balertname%3D%22Slow%22%7D%5B1h%5D)";
    let form = format!("query={query}&start={}&end={end_s}&step=3600", end_s - 23 * 3600);
    let history = http.post_form("/api/v1/query_range", &form).json();
    assert_eq!(history["data"]["result"][0]["values"][0][1], "0", "{history}");
}

const GROUPS: &str = "/api/v2/alerts/groups";
