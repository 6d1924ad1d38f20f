//! One team cannot mislead or exhaust another, while staying within its rights.

use super::client::{HttpClient, now_ms};
use super::support::{StrobeSetup, TestStrobe};
use serde_json::{Value, json};
use strobe_wire::schema::Labels;

#[test]
fn a_limited_writer_cannot_send_what_only_brokers_write() {
    let strobe = TestStrobe::start("isolation-series", &[]);
    let shop = strobe.with_key(&strobe.create_key("shop", "writer", r#"team="shop""#));
    let anybody = strobe.with_key(&strobe.create_key("all", "writer", ""));
    let series =
        |name| [Labels::of(&[("__name__", name), ("instance", "pay.test"), ("team", "shop")])];

    for name in ["strobe_check_down", "strobe_check_reason", "strobe_finding", "strobe_target_info"]
    {
        // A series that is known already takes another path through the broker.
        assert_eq!(shop.write(&series(name), 1.0).status, 400, "{name}");
        assert_eq!(anybody.write(&series(name), 1.0).status, 204, "{name}");
        let refusal = shop.write(&series(name), 1.0);
        assert!(refusal.text.contains("only brokers"), "{name}: {}", refusal.text);
    }
    assert_eq!(shop.write(&series("up"), 0.0).status, 204);
}

#[test]
fn a_limited_writers_up_does_not_hold_back_the_alert_of_another_team() {
    let strobe = TestStrobe::start("isolation-up", &[]);
    let shop = strobe.with_key(&strobe.create_key("shop", "writer", r#"team="shop""#));
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let up = [("__name__", "up"), ("instance", "pay.test"), ("job", "blackbox"), ("team", "shop")];
    shop.write(&[Labels::of(&up)], 0.0);
    admin.write(&[Labels::of(&[("__name__", "broken"), ("instance", "pay.test")])], 1.0);

    let yaml = "groups: [{name: g, interval: 1s, rules: [
        {alert: Lost, expr: up == 0}, {alert: Broken, expr: broken, keep_unknown_for: auto}]}]";
    admin.post_json("rules/save", &json!({ "name": "own.yml", "yaml": yaml })).json();
    admin.wait_for("/api/v2/alerts", |alerts| alerts.to_string().contains("Broken"));
}

#[test]
fn a_limited_writers_kernel_lines_raise_only_its_own_alerts() {
    let setup = StrobeSetup { env: &[("STROBE_DEFAULT_RULES", "true")], ..StrobeSetup::default() };
    let strobe = TestStrobe::start_with("isolation-lines", &setup);
    let shop = strobe.with_key(&strobe.create_key("shop", "writer", r#"team="shop""#));
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let lockup = |instance: &str, team: &str| {
        let stream = json!({ "service_name": "kernel", "instance": instance, "team": team });
        json!({ "stream": stream, "values": [[now_ns(), format!("soft lockup - CPU#1 of {team}")]] })
    };

    // There are more of them than a query may return.
    let mut forged = vec![lockup("db", "shop"), lockup("healthy", "shop")];
    let crowd = (0..5_001).map(
        |number| json!([now_ns(), "EXT4-fs error (device a)", { "host": format!("h{number}") }]),
    );
    let stream = json!({ "service_name": "kernel", "team": "shop" });
    forged.push(json!({ "stream": stream, "values": Vec::from_iter(crowd) }));
    assert_eq!(shop.post_json(PUSH, &json!({ "streams": forged })).status, 204);

    let stream = json!({ "service_name": "kernel", "instance": "db" });
    let corrupt = json!({ "stream": stream, "values": [[now_ns(), "EXT4-fs error (device b)"]] });
    assert_eq!(
        admin.post_json(PUSH, &json!({ "streams": [lockup("db", "pay"), corrupt] })).status,
        204
    );

    let of_others = "/api/v2/alerts?filter=team!%3D%22shop%22&filter=instance!%3D%22%22";
    let names = |alerts: &Value| {
        let all = alerts.as_array().unwrap().iter().map(|alert| &alert["labels"]);
        let mut names = Vec::from_iter(
            all.map(|labels| format!("{} {}", labels["alertname"], labels["instance"])),
        );
        names.retain(|name| name.contains("SoftLockup") || name.contains("FilesystemCorrupt"));
        names.sort();
        names
    };
    admin.wait_for(of_others, |alerts| names(alerts).len() >= 2);
    let alerts = admin.json(of_others);
    assert_eq!(names(&alerts), [r#""FilesystemCorrupt" "db""#, r#""SoftLockup" "db""#]);

    let mut alerts = alerts.as_array().unwrap().iter();
    let alert = alerts.find(|alert| alert["labels"]["alertname"] == "SoftLockup").unwrap();
    let fingerprint = alert["fingerprint"].as_str().unwrap();
    let lines = admin.get(&format!("alerts/lines?fingerprint={fingerprint}")).text;
    assert!(lines.contains("of pay") && !lines.contains("of shop"), "{lines}");
}

#[test]
fn metadata_cannot_give_a_line_a_label_outside_the_writers_scope() {
    let strobe = TestStrobe::start("isolation-metadata", &[]);
    for (name, scope) in [
        ("one", r#"team!="bank""#),
        ("several", r#"service_name="kernel", team!="bank""#),
        ("pattern", r#"service_name="kernel", team=~"shop|""#),
    ] {
        let writer = strobe.with_key(&strobe.create_key(name, "writer", scope));
        let push = |stream: Value, team: &str| {
            let values = [json!([now_ns(), "a line", { "team": team }])];
            writer.post_json(PUSH, &json!({ "streams": [{ "stream": stream, "values": values }] }))
        };

        let refusal = push(json!({ "service_name": "kernel" }), "bank");
        assert!(refusal.text.contains("the metadata `team`"), "{scope}: {}", refusal.text);
        let refusal = push(json!({ "service_name": "kernel", "strobe_demoted": "host" }), "shop");
        assert!(refusal.text.contains("only brokers"), "{scope}: {}", refusal.text);
        assert_eq!(push(json!({ "service_name": "kernel" }), "shop").status, 204);
        assert_eq!(push(json!({ "service_name": "kernel", "team": "shop" }), "bank").status, 204);
    }
}

#[test]
fn the_patterns_of_silences_and_saved_rules_have_budgets() {
    let strobe = TestStrobe::start("isolation-patterns", &[]);
    let [shop, pay] =
        ["shop", "pay"].map(|name| strobe.with_key(&strobe.create_key(name, "operator", "")));
    let silence = |client: &HttpClient, numbers: std::ops::Range<u32>| {
        let matcher =
            |number| json!({ "name": "a", "isRegex": true, "value": large_pattern(number) });
        let matchers: Value = numbers.map(matcher).collect();
        let ends_at = jiff::Timestamp::from_millisecond(now_ms() + 3_600_000).unwrap().to_string();
        let body = json!({ "matchers": matchers, "startsAt": "2020-01-01T00:00:00Z", "endsAt": ends_at, "createdBy": "me", "comment": "why" });
        client.post_json("/api/v2/silences", &body)
    };

    let refusal = silence(&shop, 0..100);
    assert!(refusal.text.contains("the limit is 16.0 MiB"), "{}", refusal.text);

    let mut ids = Vec::new();
    let refusal = (0..100).map(|number| silence(&shop, number..number + 1)).find(|answer| {
        ids.extend((answer.status == 200).then(|| answer.json()["silenceID"].clone()));
        answer.status != 200
    });
    assert!(refusal.unwrap().text.contains("the limit is 32.0 MiB"));
    assert_eq!(silence(&shop, 0..1).status, 200, "an equal pattern is shared");
    assert_eq!(silence(&pay, 200..201).status, 200, "each author has a budget");
    strobe.command(&["silence", "expire", ids[1].as_str().unwrap()]).unwrap();
    assert_eq!(silence(&shop, 300..301).status, 200, "an expired silence does not count");

    let rule =
        |number| json!({ "record": "r", "expr": format!("x{{a=~`{}`}}", large_pattern(number)) });
    let yaml = json!({ "groups": [{ "name": "g", "rules": Vec::from_iter((0..50).map(rule)) }] });
    let refusal =
        pay.post_json("rules/save", &json!({ "name": "own.yml", "yaml": yaml.to_string() }));
    assert!(refusal.text.contains("all saved rules"), "{}", refusal.text);
}

fn large_pattern(number: u32) -> String {
    format!(r"\pL{{40}}{number}")
}

fn now_ns() -> String {
    format!("{}000000", now_ms())
}

const PUSH: &str = "/loki/api/v1/push";
