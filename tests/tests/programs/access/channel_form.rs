//! Channels that an administrator adds over HTTP.

use crate::access::client::repeat;
use crate::access::support::TestStrobe;
use serde_json::json;

#[test]
fn added_channels_get_every_alert_and_never_replace_a_file() {
    let strobe = TestStrobe::start("channel-form", &[]);
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let url = format!("{}/-/healthy?secret=hunter2", strobe.http.url());
    let add = |name: &str, kind: &str, key: &str, value: &str| {
        admin
            .post_json(
                "channels/add",
                &json!({"name": name, "kind": kind, "settings": {key: value}}),
            )
            .status
    };

    assert_eq!(
        ["alpha", "beta", "alpha"].map(|name| add(name, "webhook", "url", &url)),
        [200, 200, 409]
    );
    assert_eq!(add("file", "webhook", "url_file", &strobe.dir()), 400);
    assert_eq!(add("command", "command", "command", "true"), 400);
    assert_eq!(add("malformed", "webhook", "url", "hunter2"), 400);
    let receivers = || strobe.owner("GET", "alerts/route", &[("label", "a=b")]);
    repeat(receivers, |answer| answer.text.contains("alpha") && answer.text.contains("beta"));
    assert!(!json!(strobe.audit()).to_string().contains("hunter2"));

    admin.post_json("channels/remove", &json!({"name": "alpha"})).json();
    assert!(!receivers().text.contains("alpha"));
    assert_eq!(admin.json("channels")["is_editable"], true);

    let file = format!("{}/alertmanager.yml", strobe.folder.text());
    std::fs::write(&file, "{route: {receiver: own}, receivers: [{name: own}]}").expect("writable");
    let apply = || strobe.command(&["alerts", "apply", &file]).expect("it is applied");
    let report = apply();
    assert!(report.contains("replaced the channels added in the dashboard: beta"), "{report}");
    assert!(!apply().contains("replaced"));
    assert_eq!(add("gamma", "webhook", "url", &url), 422);
    assert_eq!(admin.json("channels")["is_editable"], false);
}

#[test]
fn the_log_names_added_channels_that_a_configured_file_has_replaced() {
    let strobe = TestStrobe::start("channel-file", &[]);
    let admin = strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let settings = json!({"url": format!("{}/-/healthy", strobe.http.url())});
    admin
        .post_json("channels/add", &json!({"name": "ops", "kind": "webhook", "settings": settings}))
        .json();

    let file = format!("{}/alertmanager.yml", strobe.folder.text());
    std::fs::write(&file, "{route: {receiver: own}, receivers: [{name: own}]}").expect("writable");
    let key = "broker.alerts.alertmanager_config";
    strobe.command(&["config", "set", key, &file, "--now"]).expect("it is applied");
    strobe.wait_for_line("replaced the channels added in the dashboard: ops");
}
