//! Alertmanager's API: `amtool` and plain requests get the same answers from Strobe as from Alertmanager.

use crate::alerts::reference::{ReferenceServer, amtool};
use crate::alerts::support::{AlertingSetup, HttpClient, TestStrobe};
use serde_json::{Value, json};

#[test]
fn amtool_prints_the_same_for_strobe_as_for_alertmanager() {
    let expected = amtool_session(&ReferenceServer::alertmanager("amtool", ROUTING).http);
    assert_eq!(amtool_session(&TestStrobe::start("amtool", SETUP).http), expected);
    assert_eq!(amtool_session(&TestStrobe::start_apart("amtool-apart", SETUP).http), expected);
}

#[test]
fn lists_and_filters_are_those_of_alertmanager() {
    let (theirs, ours) =
        (ReferenceServer::alertmanager("lists", ROUTING), TestStrobe::start("lists", SETUP));
    for server in [&theirs.http, &ours.http] {
        let alerts = ["Down a db", "Slow a db", "Slow b db", "Slow c web", "Full c "].map(|words| {
            let labels: Value = ["alertname", "instance", "team"].into_iter().zip(words.split(' ')).collect();
            json!({
                "labels": labels, "annotations": { "summary": "<é>\n" }, "generatorURL": "http://127.0.0.1/graph",
                "startsAt": "2020-01-01T00:00:00.5Z", "endsAt": "2100-01-01T00:00:00Z",
            })
        });
        assert_eq!(server.post_json("/api/v2/alerts", &json!(alerts)).status, 200);
        server.post_json("/api/v2/silences", &silence(&json!({}))).json();
        server
            .post_json("/api/v2/silences", &silence(&json!({ "startsAt": "2099-01-01T00:00:00Z" })))
            .json();

        // Alertmanager groups and inhibits in the background.
        server.wait_for("/api/v2/alerts/groups", |groups| {
            groups.to_string().matches("fingerprint").count() == 5
        });
        server.wait_for("/api/v2/alerts?active=false", |muted| muted[1].is_object());
    }

    let filters = [
        "",
        "active=false",
        "silenced=false",
        "inhibited=false",
        "receiver=d.*",
        "receiver=d",
        "filter=team%3D%22%22",
        "filter=instance!~%22a|b%22&filter=alertname%3DSlow",
    ];
    let lists = filters
        .iter()
        .flat_map(|filter| [format!("alerts?{filter}"), format!("alerts/groups?{filter}")]);
    let others =
        ["silences", "silences?filter=instance%3D~%22b|x%22", "silences?filter=instance%3Db"];
    for list in lists.chain(others.map(str::to_owned)) {
        let answer =
            |server: &HttpClient| steady(server.json(&format!("/api/v2/{list}"))).to_string();
        assert_eq!(answer(&ours.http), answer(&theirs.http), "{list}");
    }

    // Strobe sorts receivers by name, which the manual lists as a difference.
    let mut receivers = theirs.http.json("/api/v2/receivers");
    receivers.as_array_mut().unwrap().sort_by_key(ToString::to_string);
    for receiver in receivers.as_array_mut().unwrap() {
        receiver["labels"] = json!({ "name": receiver["name"] });
    }
    assert_eq!(ours.http.json("/api/v2/receivers"), receivers);

    let [ours, theirs] = [&ours.http, &theirs.http].map(|server| server.json("/api/v2/status"));
    let keys = |object: &Value| Vec::from_iter(object.as_object().unwrap().keys().cloned());
    assert_eq!(keys(&ours), keys(&theirs));
    assert_eq!(keys(&ours["versionInfo"]), keys(&theirs["versionInfo"]));
    assert_eq!(ours["cluster"], theirs["cluster"]);
}

#[test]
fn what_alertmanager_refuses_is_refused_with_a_reason() {
    let (theirs, ours) =
        (ReferenceServer::alertmanager("refusals", ROUTING), TestStrobe::start("refusals", SETUP));
    let matching =
        |pattern| json!({ "matchers": [{ "name": "a", "value": pattern, "isRegex": true }] });
    let backwards = json!([{ "labels": { "a": "b" }, "startsAt": "2030-01-01T00:00:00Z", "endsAt": "2020-01-01T00:00:00Z" }]);

    for (route, body, status, reason) in [
        ("alerts", json!({}), 400, "line 1"),
        ("alerts", json!([{ "labels": { "a": 1 } }]), 400, "expected a string"),
        ("alerts", json!([{ "labels": { "a": "b" }, "endsAt": "soon" }]), 400, "is not a time"),
        ("alerts", backwards, 400, "alert 1"),
        (
            "alerts",
            json!([{ "labels": {} }, { "labels": { "alertname": "Good" } }]),
            400,
            "1 of 2 alerts were accepted",
        ),
        ("silences", silence(&matching("(")), 400, "regular expression"),
        ("silences", silence(&matching(".*")), 400, "match"),
        ("silences", silence(&json!({ "endsAt": "2021-01-01T00:00:00Z" })), 400, "end"),
        ("silences", silence(&json!({ "id": UNKNOWN_ID })), 404, UNKNOWN_ID),
    ] {
        let path = format!("/api/v2/{route}");
        let answer = ours.http.post_json(&path, &body);
        assert_eq!(
            [answer.status, theirs.http.post_json(&path, &body).status],
            [status; 2],
            "{body}"
        );
        assert!(
            serde_json::from_str::<String>(&answer.text).unwrap().contains(reason),
            "{answer:?}"
        );
    }

    for server in [&theirs.http, &ours.http] {
        assert_eq!(server.json("/api/v2/alerts")[0]["labels"]["alertname"], "Good");
        assert_eq!(server.get("/api/v2/alerts?filter=a%3D~%22(%22").status, 400);
        assert_eq!(server.get(&format!("/api/v2/silence/{UNKNOWN_ID}")).status, 404);
        assert_eq!(server.send("DELETE /api/v2/silences", &[], b"").status, 405);
    }

    // The differences that the manual lists.
    let (both, end_unknown) =
        ([&theirs.http, &ours.http], format!("DELETE /api/v2/silence/{UNKNOWN_ID}"));
    assert_eq!(
        both.map(|server| server.post_json("/api/v2/silences", &json!({})).status),
        [422, 400]
    );
    assert_eq!(both.map(|server| server.send(&end_unknown, &[], b"").status), [500, 404]);
}

/// Returns what the commands print, as far as it has no ids and no present times.
fn amtool_session(server: &HttpClient) -> Vec<String> {
    let run =
        |line: &str| amtool(server, line).unwrap_or_else(|why| panic!("amtool {line}: {why}"));
    run(
        "alert add Slow instance=a team=db --annotation=summary=first --start=2020-01-01T00:00:00Z",
    );
    run("alert add Full instance=b --annotation=summary=second --start=2020-01-02T00:00:00Z");
    let queries = [
        "alert",
        "alert query Full",
        "alert query -r db",
        "config routes",
        "config routes test team=db",
    ];
    let mut printed = queries.map(run).to_vec();
    assert!(printed[0].contains("first") && printed[0].contains("second"), "{printed:?}");

    let id = run(
        "silence add instance=~a|x team!=web --author=test --comment=before --end=2100-01-01T00:00:00Z",
    );
    assert!(run(&format!("silence update {id} --comment=after")).contains(&id));
    printed.extend(
        ["silence", "alert", "alert query --silenced"].map(|line| run(line).replace(&id, "ID")),
    );

    run(&format!("silence expire {id}"));
    assert_eq!(run("silence query --expired -q"), id);
    printed.extend(["silence", "alert"].map(run));
    printed
}

/// Returns a good silence, with some fields replaced.
fn silence(changes: &Value) -> Value {
    let mut silence = json!({
        "matchers": [{ "name": "instance", "value": "b|x", "isRegex": true }],
        "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z", "createdBy": "test", "comment": "why",
    });
    for (key, value) in changes.as_object().expect("an object") {
        silence[key] = value.clone();
    }
    silence
}

/// Replaces ids and present times by their lengths, and removes what only later Alertmanagers have.
fn steady(value: Value) -> Value {
    let is_active_silence = value["createdBy"].is_string() && value["status"]["state"] == "active";
    let is_silence = value["createdBy"].is_string();
    let is_newer =
        |key: &str| ["mutedBy", "routeLabels"].contains(&key) || is_silence && key == "annotations";
    let varies = |key: &str| {
        ["id", "silencedBy", "updatedAt"].contains(&key) || is_active_silence && key == "startsAt"
    };
    match value {
        Value::Array(items) => items.into_iter().map(steady).collect(),
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(key, _)| !is_newer(key))
            .map(|(key, value)| {
                if varies(&key) {
                    (key, value.to_string().len().into())
                } else {
                    (key, steady(value))
                }
            })
            .collect(),
        other => other,
    }
}

const UNKNOWN_ID: &str = "00000000-0000-4000-8000-000000000000";
const SETUP: AlertingSetup<'_> = AlertingSetup { rules: "", routing: ROUTING, args: &[] };
const ROUTING: &str = "
route:
  receiver: ops
  group_by: [alertname]
  routes:
  - {receiver: db, matchers: [team=db], continue: true}
  - {receiver: web, match_re: {team: web|www}, match: {instance: c}, group_by: [alertname, instance]}
inhibit_rules:
- {source_matchers: [alertname=Down], target_matchers: [alertname=Slow], equal: [instance]}
receivers: [{name: ops}, {name: web}, {name: db}]
";
