//! A limited operator or writer changes only what is in its scope, and under its own name.

use super::teams::{self, SHOP, series};
use crate::access::support::{TestStrobe, until_available};
use serde_json::json;

#[test]
fn an_operator_touches_only_its_own_alerts() {
    let strobe = TestStrobe::start("label-acks", &[]);
    let all = strobe.with_key(&strobe.create_key("all", "operator", ""));
    strobe.add_user("clerk", "operator", SHOP);
    let shop = strobe.sign_in("clerk");
    let alerts = json!(
        ["bank", "shop"].map(|team| json!({ "labels": { "alertname": "Hot", "team": team } }))
    );

    all.json("alerts");
    let refusal = shop.post_json("/api/v2/alerts", &alerts).text;
    assert!(
        refusal.contains("alert 1: you may only post") && refusal.contains("1 of 2"),
        "{refusal}"
    );
    assert_eq!(all.json("alerts")["total"], 1);
    until_available(|| all.post_json("/api/v2/alerts", &alerts));

    let of_team =
        |team| all.json(&format!("alerts?filter=team%3D{team}"))["groups"][0]["alerts"][0].clone();
    let hidden = of_team("bank")["fingerprint"].as_str().unwrap().to_owned();
    let wide = [("filter", "alertname=Hot"), ("by", "typed")];
    assert_eq!(shop.post("alerts/ack", &[("fingerprint", &hidden)]).status, 404);
    assert_eq!(shop.post("alerts/ack", &wide).json()["acknowledged"], 1);
    assert_eq!(
        json!([of_team("shop")["ack"]["by"], of_team("bank")["ack"]]),
        json!(["clerk", null])
    );

    all.post("alerts/ack", &wide).json();
    assert_eq!(shop.post("alerts/unack", &wide).json()["unacknowledged"], 1);
    assert_eq!(of_team("bank")["ack"]["by"], "key:all");
    assert_eq!(teams::silence(&shop, "alertname=Hot", "ours")["alerts"], 1);

    // A rule reads all series, and could copy them into the scope.
    for path in
        ["rules/save", "rules/delete", "/-/reload", "channels/test", "hosts/retire", "hosts/add"]
    {
        assert_eq!(shop.post(path, &[]).status, 403, "{path}");
    }
}

#[test]
fn a_silence_stays_within_the_scope_of_its_author() {
    let strobe = TestStrobe::start("label-silences", &[]);
    let all = strobe.with_key(&strobe.create_key("all", "operator", ""));
    let shop = strobe.with_key(&strobe.create_key("shop", "operator", SHOP));
    let wide = teams::silence(&all, "team=~shop|bank", "theirs");
    let wide_id = wide["id"].as_str().unwrap();

    let save = |filter, id| {
        shop.post(
            "silences",
            &[("filter", filter), ("id", id), ("comment", "c"), ("duration", "1h")],
        )
    };
    let save_v2 = |id: &str| {
        let silence = json!({
            "id": id, "matchers": [{ "name": "alertname", "value": "Hot" }],
            "startsAt": "", "endsAt": "2999-01-01T00:00:00Z", "createdBy": "typed", "comment": "c",
        });
        shop.post_json("/api/v2/silences", &silence)
    };
    assert_eq!(["team=bank", "", "a=~.*"].map(|filter| save(filter, "").status), [403, 400, 400]);
    assert_eq!(save("team=shop", "").json()["matchers"], json!([SHOP]));
    assert_eq!(save("team=~.+", "").json()["matchers"], json!([r#"team=~".+""#, SHOP]));

    // An edit is confined in the same way, and so is still the same silence.
    let own_id = save_v2("").json()["silenceID"].as_str().unwrap().to_owned();
    let own = shop.json(&format!("/api/v2/silence/{own_id}"));
    assert_eq!([&own["createdBy"], &own["matchers"][1]["value"]], ["key:shop", "shop"]);
    assert_eq!(save("alertname=Hot", &own_id).json()["id"], own_id);
    assert_eq!(shop.post("silences/expire", &[("id", &own_id)]).status, 200);

    let attempts = [
        save("team=shop", wide_id),
        save_v2(wide_id),
        shop.get(&format!("/api/v2/silence/{wide_id}")),
        shop.send(&format!("DELETE /api/v2/silence/{wide_id}"), &[], b""),
        shop.post("silences/expire", &[("id", wide_id)]),
    ];
    assert_eq!(attempts.map(|answer| answer.status), [404; 5]);
    assert_eq!(all.json(&format!("/api/v2/silence/{wide_id}"))["status"]["state"], "active");
}

#[test]
fn a_writer_stores_only_its_own_series() {
    let strobe = TestStrobe::start("label-writes", &[]);
    let all = strobe.with_key(&strobe.create_key("all", "viewer", ""));
    let shop = strobe.with_key(&strobe.create_key("shop", "writer", SHOP));

    let sent = ["bank", "shop", "shop2"].map(|team| series("orders", "till", team));
    let answer = shop.write(&sent, 1.0);
    assert_eq!(answer.status, 400);
    assert!(answer.text.contains("2 of 3 samples") && answer.text.contains(SHOP), "{answer:?}");
    assert_eq!(all.json("/api/v1/label/team/values")["data"], json!(["shop"]));
    assert!(all.get("/metrics").text.contains("{reason=\"out_of_scope\"} 2\n"));
    assert_eq!(shop.write(&sent[1..2], 2.0).status, 204);
}
