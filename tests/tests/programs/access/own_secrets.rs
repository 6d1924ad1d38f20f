//! Strobe's own credentials do not reach its logs.

use crate::access::client::{encode_form, now_ms, repeat};
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::json;
use strobe_tests::{Folder, Process};

#[test]
fn credentials_are_masked_on_every_way_in_and_the_setup_link_is_not_logged() {
    let strobe = TestStrobe::start_with("own-secrets", &StrobeSetup::default());
    strobe.wait_for_line("strobe user link");
    assert!(!strobe.output().contains("token="), "{}", strobe.output());

    let key = strobe.create_key("root", "administrator", "");
    let token = strobe.command(&["token", "create", "--reusable"]).unwrap();
    let job = strobe.command(&["checks", "add", "--every", "1h", "backup"]).unwrap();
    let (ping, _) = job.split_once("/ping/").unwrap().1.split_at(32);
    let line =
        format!("sudo: STROBE_KEY={key} agent --token {token}; curl /api/strobe/v1/ping/{ping}");

    let http = strobe.with_key(&key);
    let pushed = json!({"streams": [{"stream": {"team": "a"}, "values": [[format!("{}000000", now_ms()), line]]}]});
    assert_eq!(http.post_json("/loki/api/v1/push", &pushed).status, 204);
    assert_eq!(http.store_here(&json!({"team": "a"}), now_ms(), &[&line]).status, 200);

    let folder = Folder::new("own-secrets-agent");
    let file = format!("{}/auth.log", folder.text());
    std::fs::write(&file, format!("{line}\n")).unwrap();
    let dir = format!("{}/agent", folder.text());
    let _agent = Process::start(
        "strobe-agent",
        &["--broker", &strobe.quic, "--token", &token, "--dir", &dir, "--logs", &file],
    );

    let path = format!(
        "/loki/api/v1/query_range?{}",
        encode_form(&[("query", r#"{service_name=~".+"} |= "sudo""#)])
    );
    let lines = repeat(
        || http.get(&path),
        |answer| answer.text.matches("sudo: STROBE_KEY=strobe_***").count() == 3,
    );
    for secret in [key.trim_start_matches("strobe_"), token.trim_start_matches("strobe1."), ping] {
        assert!(!lines.text.contains(secret), "{}", lines.text);
    }
}
