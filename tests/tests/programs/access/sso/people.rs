//! Who a sign-on makes somebody, and at which brokers.

use super::mock_provider::{MockProvider, NAME, PendingSignOn, outcome};
use crate::access::client::repeat;
use crate::access::support::{PASSWORD, StrobeSetup, TestStrobe};
use serde_json::json;
use strobe_tests::wait;

#[test]
fn rights_follow_the_groups_and_no_name_is_taken_over() {
    let provider = MockProvider::start(None);
    let setup =
        StrobeSetup { config: &provider.config(), viz_args: Some(&[]), ..StrobeSetup::default() };
    let strobe = TestStrobe::start_with("sso-people", &setup);
    let sign_on = |changes| provider.sign_on(&strobe.http, &changes);
    strobe.add_user("local@example.org", "administrator", "");

    let administrator =
        strobe.http.with_cookies_of(&sign_on(json!({"groups": ["staff", "admins"]})));
    assert_eq!(administrator.json("whoami")["role"], "administrator");
    for changes in [
        json!({"sub": "2", "email": "local@example.org"}),
        json!({"sub": "2", "email": "LOCAL@example.org"}),
        json!({"sub": "2", "email": NAME}),
        json!({"sub": "2", "email": "two\nlines"}),
    ] {
        assert_eq!(outcome(&sign_on(changes.clone())), "name", "{changes}");
    }
    assert_eq!(strobe.http.post("sign-in", &[("name", NAME), ("password", PASSWORD)]).status, 401);

    // What the provider has taken away does not live on in another browser.
    let viewer = strobe.http.with_cookies_of(&sign_on(json!({"groups": "staff"})));
    assert_eq!(viewer.json("whoami")["role"], "viewer");
    assert_eq!(administrator.get("users").status, 401);
    assert_eq!(outcome(&sign_on(json!({"groups": ["other"]}))), "no_role");
    assert_eq!(viewer.get("hosts").status, 401);

    // Nor does it under a former name.
    let former = strobe.http.with_cookies_of(&sign_on(json!({"email": "former@example.org"})));
    assert_eq!(former.json("whoami")["role"], "operator");
    assert_eq!(outcome(&sign_on(json!({"groups": "staff"}))), "signed in");
    assert_eq!(former.get("hosts").status, 401);

    // Somebody who is disabled here cannot come back under a new name.
    strobe.owner("POST", "users/set", &[("name", NAME), ("disabled", "true")]).json();
    assert_eq!(outcome(&sign_on(json!({}))), "name");
    assert_eq!(outcome(&sign_on(json!({"email": "renamed@example.org"}))), "name");

    wait("successes and failures are in the audit log", || {
        let log = strobe.owner("GET", "audit/entries", &[("what", "sso")]).json();
        let entries = log["entries"].as_array().unwrap();
        entries.iter().any(|entry| entry["who"] == NAME && entry["failed"] == false)
            && entries.iter().any(|entry| entry["failed"] == true)
    });
}

#[test]
fn a_dashboard_behind_a_proxy_is_returned_to() {
    let provider = MockProvider::start(None);
    let config = provider.config()
        + "dashboard_url = 'http://localhost/strobe/'\n[broker.auth]\nsession_idle = '1d'";
    let strobe = TestStrobe::start_with(
        "sso-proxy",
        &StrobeSetup { config: &config, ..StrobeSetup::default() },
    );

    let pending = PendingSignOn::start(&strobe.http);
    assert!(pending.parameter("redirect_uri").starts_with("http%3A%2F%2Flocalhost%2Fstrobe%2Fapi"));
    provider.vouch(&pending, &json!({}));
    let answer = pending.finish(&strobe.http);
    assert_eq!(outcome(&answer), "signed in");
    assert_eq!(answer.header("Location"), Some("http://localhost/strobe/"));

    // However long sessions may idle, the provider is asked again within half a day.
    let session = &strobe.http.with_cookies_of(&answer).json("sessions")["sessions"][0];
    let [start_ms, end_ms] =
        ["started_ms", "expires_ms"].map(|name| session[name].as_i64().unwrap());
    assert_eq!(end_ms - start_ms, 12 * 3_600_000);
}

#[test]
fn any_broker_takes_the_callback_even_without_a_quorum() {
    let provider = MockProvider::start(None);
    let [mut first, mut second, mut third] = TestStrobe::start_cluster("sso-cluster", &[]);
    for strobe in [&mut first, &mut second] {
        std::fs::write(strobe.folder.path().join("strobe.toml"), provider.config()).unwrap();
        strobe.broker.kill();
        strobe.restart();
    }
    assert_eq!(third.http.get("sso/start").status, 404);

    // A new user has to be agreed on, which an election can delay.
    let pending = PendingSignOn::start(&first.http);
    provider.vouch(&pending, &json!({}));
    let answer = repeat(|| pending.finish(&second.http), |answer| outcome(answer) == "signed in");
    for strobe in [&first, &second, &third] {
        strobe.http.with_cookies_of(&answer).wait_for("whoami", |who| who["identity"] == NAME);
    }

    second.broker.kill();
    third.broker.kill();
    let answer = provider.sign_on(&first.http, &json!({}));
    assert_eq!(first.http.with_cookies_of(&answer).json("whoami")["role"], "operator");
}
