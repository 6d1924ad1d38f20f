//! What people do with alerts: list, acknowledge and silence them, by command, by the page's routes and by link.

use crate::alerts::receiver::{ReceivedMessage, WebhookReceiver, WebhookReply};
use crate::alerts::reference::amtool;
use crate::alerts::support::{AlertingSetup, TestStrobe, now_ms, routing_to, until_available};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use strobe_tests::wait;

#[test]
fn commands_list_acknowledge_and_silence() {
    let mut strobe = TestStrobe::start("commands", AlertingSetup::default());
    prints(&strobe, "alerts", "No alerts are firing.\nNo routes are configured");
    strobe.http.fire(&[alert("Slow", "a\u{1b}[2J"), alert("Slow", "b"), alert("Full", "b")]);
    prints(&strobe, "alerts alertname=Slow", "instance=a\\u001b[2J");

    // Only the id takes an alert over from somebody else.
    prints(&strobe, "ack Slow instance=b --by first --for 4h -c looking", "Acknowledged 1 alert.");
    prints(&strobe, "ack Slow --by second", "Acknowledged 1 alert.");
    fails(&strobe, "ack Slow instance=b --by third", "already acknowledged by \"first\"");
    let found = &strobe.http.json(&format!("{ALERTS}?host=b&q=slow"))["groups"][0]["alerts"][0];
    assert_eq!(found["ack"]["until_ms"], found["ack"]["at_ms"].as_i64().unwrap() + 4 * 3_600_000);
    prints(
        &strobe,
        &format!("ack {} --by third", found["fingerprint"].as_str().unwrap()),
        "1 alert",
    );
    let added =
        prints(&strobe, "silence add Full --for 2h --reason moving", "It currently mutes 1 alert.");

    strobe.broker.kill();
    strobe.restart();
    strobe.wait_until_alerting();
    prints(&strobe, "alerts instance=b", "acknowledged by third");
    prints(&strobe, &format!("alerts --state silenced --url {}", strobe.http.url()), "Full");
    prints(&strobe, "silence", "moving");

    prints(
        &strobe,
        &format!("silence expire {}", added.split(' ').nth(1).unwrap()),
        "Silence expired",
    );
    prints(&strobe, "silence", "No silences.");
    prints(&strobe, "ack Slow --undo", "2 alerts");
    prints(&strobe, "alerts --state firing --limit 1", "Showing 1 of 3");
    prints(&strobe, "alerts history Full", "still firing");
    prints(&strobe, "audit", "by=first comment=looking");

    fails(&strobe, "alerts histroy", "expected a subcommand or a matcher");
    fails(&strobe, "ack Nothing", "no such alert is firing");
    fails(&strobe, "ack Slow --for 4", "such as 30m");
    fails(&strobe, "alerts test ops", "configured channels: none");
}

#[test]
fn channels_are_listed_and_tested_without_showing_secrets() {
    let hook = WebhookReceiver::start();
    let routing = format!(
        "route: {{receiver: duty, escalation: [{{after: 1h, receiver: spare}}]}}\n\
         rotas: [{{name: duty, starts: '2020-01-06 09:00', receivers: [ops]}}]\n\
         receivers: [{{name: spare}}, {{name: ops, webhook_configs: [{{url: '{}/hunter2'}}]}}]",
        hook.url()
    );
    let strobe = TestStrobe::start(
        "channels",
        AlertingSetup { routing: &routing, ..AlertingSetup::default() },
    );

    prints(&strobe, "alerts test ops", "was delivered");
    hook.reply("/hunter2", WebhookReply::Status(401));
    fails(&strobe, "alerts test ops/webhook/0", "401");
    assert_eq!(hook.messages("/hunter2").len(), 2);

    prints(&strobe, "alerts oncall", "duty  ops");
    fails(&strobe, "alerts log opps", "configured channels: ops/webhook/0");
    assert_eq!(amtool(&strobe.http, "config routes test a=b").unwrap(), "duty");
    for shown in [
        prints(&strobe, "alerts channels --json", "rejected"),
        prints(&strobe, "alerts log ops", "delivered"),
        prints(&strobe, "audit", "channel=ops"),
        amtool(&strobe.http, "config show").unwrap(),
    ] {
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}

#[test]
fn a_link_works_once_and_fetching_it_does_nothing() {
    let hook = WebhookReceiver::start();
    let mut strobe = TestStrobe::start(
        "links",
        AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() },
    );
    strobe.http.fire(&["a", "b", "c", "d", "e"].map(|host| alert("Slow", host)));
    let message = hook.wait_for("/ops", |message| message.alerts().len() == 5);
    let [ack, silence] = ["acknowledgeURL", "silenceURL"].map(|key| token_param(&message, key));

    // This alert joins the group, but the reader of the message has not seen it.
    wait("the clock moves on", || message.at_ms < now_ms());
    strobe.http.fire(&[alert("Slow", "later")]);
    for _ in 0..2 {
        let described = strobe.http.json(&format!("{LINK}?{ack}"));
        assert!(described["is_used"] == false && described["total"] == 5, "{described}");
    }
    assert_eq!(strobe.http.post_form(LINK, &format!("{ack}AAAA")).status, 403);
    assert_eq!(strobe.http.json(ALERTS)["counts"]["firing"], 6);

    assert_eq!(strobe.http.post_form(LINK, &ack).json()["total"], 5);
    prints(&strobe, "alerts instance=a", "acknowledged by ops");

    strobe.broker.kill();
    strobe.restart();
    strobe.wait_until_alerting();
    assert!(strobe.http.post_form(LINK, &ack).text.contains("already been used"));
    strobe.http.post_form(LINK, &format!("{silence}&by=night")).json();
    let counts = &strobe.http.json(ALERTS)["counts"];
    assert!(counts["silenced"] == 5 && counts["firing"] == 1, "{counts}");
    assert!(!prints(&strobe, "audit", "by=night").contains(silence.trim_start_matches("token=")));
}

/// Whichever broker leads, two of the three have to forward, and must pass on who is asking.
#[test]
fn a_cluster_that_is_closed_to_http_obeys_commands_and_links_at_every_broker() {
    let hook = WebhookReceiver::start();
    let rules = "groups: [{name: g, interval: 1s, rules: [{alert: Always, expr: vector(1)}]}]";
    let args = &["--set", "broker.alerts.http_changes=false"];
    let brokers = TestStrobe::start_cluster(
        "closed",
        AlertingSetup { rules, routing: &routing_to(&hook.url()), args },
    );
    let link =
        token_param(&hook.wait_for("/ops", |message| message.fires("Always")), "acknowledgeURL");

    // An attempt that an election cuts short may have used the link all the same.
    wait("the link is used", || {
        brokers[1].http.post_form(LINK, &link).text.contains("already been used")
    });
    for (index, strobe) in brokers.iter().enumerate() {
        let page = strobe.http.json(ALERTS);
        assert!(page["can_change"] == false && page["counts"]["acknowledged"] == 1, "{page}");
        assert_eq!(strobe.http.json(&format!("{LINK}?{link}"))["is_used"], true);
        assert_eq!(strobe.http.post_form(SILENCES, SILENCE_FORM).status, 403);

        let name = format!("Other{index}");
        wait("the command is obeyed", || {
            strobe.command(&["silence", "add", &name, "-c", "why"]).is_ok()
        });
        assert!(until_available(|| brokers[0].http.get(SILENCES)).text.contains(&name));
        prints(strobe, "audit", &name);
    }
}

#[test]
fn another_sites_page_cannot_silence() {
    let strobe = TestStrobe::start("cross-site", AlertingSetup::default());
    let post_from = |origin: &str| {
        strobe.http.send(
            &format!("POST {SILENCES}?{SILENCE_FORM}"),
            &[&format!("Origin: {origin}")],
            b"",
        )
    };
    assert_eq!(post_from("http://other.example").status, 403);
    assert_eq!(strobe.http.json(&format!("{SILENCES}?{SILENCE_FORM}"))["total"], 0);

    let id = post_from(&strobe.http.url()).json()["id"].as_str().unwrap().to_owned();
    let ending = strobe.http.send(
        &format!("DELETE /api/v2/silence/{id}"),
        &["Origin: http://other.example"],
        b"",
    );
    assert_eq!(ending.status, 403);

    // Only a silence that is still in force keeps its id when it is edited.
    assert_eq!(
        strobe.http.post_form(SILENCES, &format!("duration=9h&id={id}&{SILENCE_FORM}")).json()["id"],
        id
    );
}

#[test]
fn ten_thousand_alerts_are_told_once_and_paged_worst_first() {
    let hook = WebhookReceiver::start();
    let strobe = TestStrobe::start(
        "many",
        AlertingSetup { routing: &routing_to(&hook.url()), ..AlertingSetup::default() },
    );
    for severity in ["info", "critical", "none", "warning", "page"] {
        let labels = |host| json!({ "alertname": severity, "severity": severity, "instance": format!("h{host}") });
        strobe.http.fire(&(0..2_000).map(labels).collect::<Vec<_>>());
        assert_eq!(hook.wait_for("/ops", |message| message.fires(severity)).alerts().len(), 2_000);
    }
    prints(&strobe, "ack page --by test", "2000 alerts");

    let page = strobe.http.json(ALERTS);
    let keys: Vec<&Value> =
        page["groups"].as_array().unwrap().iter().map(|group| &group["key"]).collect();
    assert_eq!(keys, ["critical", "warning", "info", "page", "none"]);
    assert!(page["total"] == 10_000 && page.to_string().len() < 100_000);

    let mut hosts = BTreeSet::new();
    for offset in [0, 700, 1_400] {
        let page = strobe
            .http
            .json(&format!("{ALERTS}?group=info&alerts_offset={offset}&alerts_limit=700"));
        assert!(
            page["groups"][0]["alerts"]
                .as_array()
                .unwrap()
                .iter()
                .all(|alert| hosts.insert(alert["host"].to_string()))
        );
    }
    assert_eq!(hosts.len(), 2_000);

    let summary = strobe.http.json(&format!("{ALERTS}/summary"));
    assert_eq!(summary["hosts"]["h7"], json!({ "total": 4, "firing": 3, "severity": "critical" }));
    assert_eq!(summary["newest"][0]["name"], "warning");
    assert_eq!(hook.messages("/ops").len(), 5);
}

#[test]
fn the_history_has_what_overlaps_a_window() {
    let strobe = TestStrobe::start("history", AlertingSetup::default());
    let mut posted = json!([{ "labels": alert("Slow", "a"), "startsAt": "2020-01-01T00:00:00Z" }]);
    assert_eq!(strobe.http.post_json("/api/v2/alerts", &posted).status, 200);
    posted[0]["endsAt"] = strobe_broker::api::moment(now_ms()).into();
    assert_eq!(strobe.http.post_json("/api/v2/alerts", &posted).status, 200);

    let history = strobe
        .http
        .wait_for(&format!("{ALERTS}/history"), |all| all["entries"][0]["ends_ms"].is_i64());
    let [starts_ms, ends_ms] =
        ["starts_ms", "ends_ms"].map(|key| history["entries"][0][key].as_i64().unwrap());
    for (window, total) in [
        (format!("host=a&from_ms={}&to_ms={}", starts_ms + 1, ends_ms - 1), 1),
        (format!("to_ms={}", starts_ms - 1), 0),
        (format!("from_ms={}", ends_ms + 1), 0),
        ("host=b".to_owned(), 0),
    ] {
        assert_eq!(
            strobe.http.json(&format!("{ALERTS}/history?{window}"))["total"],
            total,
            "{window}"
        );
    }
}

fn alert(name: &str, host: &str) -> Value {
    json!({ "alertname": name, "instance": host })
}

/// Returns `token=…` of one of a message's links.
fn token_param(message: &ReceivedMessage, key: &str) -> String {
    let url = message.json["strobe"][key].as_str().expect("a link");
    url.split_once("/#/alerts/link?").expect("the token is in the fragment").1.to_owned()
}

#[track_caller]
fn prints(strobe: &TestStrobe, line: &str, wanted: &str) -> String {
    let result = strobe.command(&Vec::from_iter(line.split(' ')));
    assert!(
        result.as_ref().is_ok_and(|printed| printed.contains(wanted)),
        "strobe {line}: {result:?}"
    );
    result.unwrap_or_default()
}

#[track_caller]
fn fails(strobe: &TestStrobe, line: &str, wanted: &str) {
    let result = strobe.command(&Vec::from_iter(line.split(' ')));
    assert!(result.as_ref().is_err_and(|why| why.contains(wanted)), "strobe {line}: {result:?}");
}

const ALERTS: &str = "/api/strobe/v1/alerts";
const LINK: &str = "/api/strobe/v1/alerts/link";
const SILENCES: &str = "/api/strobe/v1/silences";
const SILENCE_FORM: &str = "filter=a%3Db&by=test&comment=why&duration=1h";
