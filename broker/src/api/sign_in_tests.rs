//! Tries what sessions, keys, certificates and the first link must not allow.

use super::route_tests::TestBroker;
use super::test_accounts::{PASSWORD, local_browser, stranger, with_cookies};
use strobe_broker_access::counts::AuthEvent;
use strobe_broker_base::http::account::{AccountRole, ExternalIdentity};
use strobe_broker_base::http::proof::{CredentialError, SessionClaims};
use strobe_broker_base::system::clock::{wall_ms, wall_s};
use strobe_wire::message::{ClientCertificate, RequestOrigin};

const READ: &str = "GET /api/v1/labels";

fn start(name: &str, args: &[&str]) -> TestBroker {
    let broker = TestBroker::start_with(name, args);
    broker.add_user("reader", "viewer");
    broker
}

fn claims(broker: &TestBroker, origin: &RequestOrigin) -> SessionClaims {
    broker.0.services.access.auth.authenticate(&origin.clone().into()).session().unwrap().clone()
}

fn signed(broker: &TestBroker, claims: &SessionClaims) -> RequestOrigin {
    let token = broker.0.services.access.auth.state().session_signer.sign(claims);
    RequestOrigin { cookie: format!("strobe_session={token}"), ..stranger() }
}

fn with_certificate(stamp: Option<String>, issued_s: u64) -> RequestOrigin {
    let certificate = Some(ClientCertificate { name: "reader".into(), stamp, issued_s });
    RequestOrigin { certificate, ..stranger() }
}

#[test]
fn a_token_that_has_expired_was_altered_or_is_another_fleets_is_refused() {
    let (broker, other) = (start("tokens", &[]), start("other-fleet", &[]));
    let claims = claims(&broker, &broker.sign_in("READER"));
    let good = signed(&broker, &claims);
    assert_eq!(broker.status(&good, READ), 200);

    let expired = SessionClaims { exp: claims.iat, ..claims.clone() };
    assert_eq!(broker.status(&signed(&broker, &expired), READ), 401);
    assert_eq!(broker.status(&signed(&other, &claims), READ), 401);
    for (at, letter) in good.cookie.char_indices() {
        let mut altered = good.clone();
        altered.cookie.replace_range(at..=at, if letter == 'A' { "B" } else { "A" });
        assert_eq!(broker.status(&altered, READ), 401, "altered at {at}");
    }

    // Over HTTPS only the cookie counts that no other subdomain can have set.
    assert_eq!(broker.status(&RequestOrigin { is_secure: true, ..good }, READ), 401);

    let key = broker.create_key("name=k&role=viewer&for=1d");
    assert_eq!([broker.status(&key, READ), other.status(&key, READ)], [200, 401]);
    let tomorrow = broker.0.services.access.auth.state().identify(&key, wall_ms() + 86_400_000);
    assert_eq!(tomorrow.unwrap_err(), CredentialError::ExpiredKey);
}

#[test]
fn a_session_is_renewed_up_to_its_end_and_all_its_tokens_end_together() {
    let broker = start("renewal", &[]);
    let secure = RequestOrigin { is_secure: true, ..stranger() };
    let answer = broker.http(&secure, &format!("POST sign-in?name=reader&password={PASSWORD}"));
    let (pair, attributes) = answer.headers[0].value.split_once("; ").unwrap();
    assert!(pair.starts_with("__Host-strobe_session="));
    assert_eq!(attributes, "Max-Age=3600; Path=/; HttpOnly; SameSite=Lax; Secure");

    let fresh = broker.sign_in("reader");
    assert_eq!(broker.http(&fresh, READ).headers, []);
    let mut aged = claims(&broker, &fresh);
    (aged.iat, aged.exp) = (aged.iat - 1_000, aged.exp - 1_000);
    let renewed = with_cookies(&broker.http(&signed(&broker, &aged), READ));
    assert!(aged.exp + 1_000 <= claims(&broker, &renewed).exp);

    aged.session.ends_ms = aged.exp * 1000;
    let last = with_cookies(&broker.http(&signed(&broker, &aged), READ));
    assert_eq!(claims(&broker, &last).exp, aged.exp);

    assert_eq!(broker.status(&renewed, "POST sign-out"), 200);
    assert_eq!([fresh, renewed, last].map(|origin| broker.status(&origin, READ)), [401; 3]);
}

#[test]
fn a_change_of_a_user_ends_sessions_and_certificates_for_good() {
    let broker = start("stamps", &[]);
    let auth = &broker.0.services.access.auth;
    let from_company = with_certificate(None, wall_s() - 60);
    assert_eq!(broker.status(&from_company, READ), 200, "it may be older than the user");

    let add = format!("users/add?name=Reader&role=viewer&password={PASSWORD}");
    for changes in [
        &["users/remove?name=reader", &add][..],
        &[&format!("users/set?name=reader&password={PASSWORD}")],
        &["users/set?name=reader&role=operator"],
        &["users/set?name=reader&disabled=true", "users/set?name=reader&disabled=false"],
        &["sessions/end?user=reader"],
    ] {
        let stamp = auth.user("reader").unwrap().record.stamp_text();
        let origins = [broker.sign_in("reader"), with_certificate(Some(stamp), 0)];
        let statuses = || origins.each_ref().map(|origin| broker.status(origin, READ));
        assert_eq!(statuses(), [200; 2]);

        for change in changes {
            broker.change(change);
            assert_eq!(statuses(), [401; 2], "{change}");
            assert_eq!(broker.status(&from_company, READ), 401, "{change}");
        }
    }

    // Other labels keep the session, but not the answer to a request that is under way.
    let session = broker.sign_in("reader");
    let running = auth.authenticate(&session.clone().into());
    broker.change("users/add?name=another&role=viewer");
    assert!(auth.still_holds(&running));
    broker.change("users/set?name=reader&only=team=\"shop\"");
    assert!(!auth.still_holds(&running));
    assert_eq!(broker.get(&session, "live/grant")["only"], "team=\"shop\"");
}

#[test]
fn people_manage_only_their_own_sessions_and_password() {
    let broker = start("own", &[]);
    broker.add_user("admin", "administrator");
    let [first, second, admin] = ["reader", "reader", "admin"].map(|name| broker.sign_in(name));
    let count = |origin, url| broker.get(origin, url)["sessions"].as_array().unwrap().len();
    assert_eq!([count(&first, "sessions"), count(&admin, "sessions?all=1")], [2, 3]);

    let end = |of| format!("POST sessions/end?id={}", claims(&broker, of).session.id_text());
    assert_eq!(broker.status(&first, &end(&admin)), 404);
    let namesake = broker.create_key("name=admin&role=operator");
    for request in ["GET sessions?all=1", "GET sessions?user=x", "POST sessions/end?user=admin"] {
        assert_eq!([&first, &namesake].map(|origin| broker.status(origin, request)), [403; 2]);
    }

    let change = |current| format!("POST password?current={current}&password=a-new-password");
    assert_eq!(broker.status(&first, &change("wrong")), 403);
    assert_eq!(broker.status(&namesake, &change(PASSWORD)), 422);
    let new = with_cookies(&broker.http(&first, &change(PASSWORD)));
    assert_eq!([&first, &second, &new].map(|origin| broker.status(origin, READ)), [401, 401, 200]);

    assert_eq!(broker.status(&admin, &end(&new)), 200);
    assert_eq!(broker.status(&new, READ), 401);
}

#[test]
fn the_first_link_works_once_and_the_last_administrator_stays() {
    let broker = start("link", &[]);
    let token = broker.change("setup/link")["token"].as_str().unwrap().to_owned();
    let setup = |token: &str, name: &str| {
        let request = format!("POST setup?token={token}&name={name}&password={PASSWORD}");
        broker.status(&stranger(), &request)
    };
    assert_eq!([setup("wrong", "a"), setup(&token, "reader")], [403, 422]);

    let (setup, token) = (&setup, &token);
    let statuses = std::thread::scope(|scope| {
        ["a", "b"].map(|name| scope.spawn(move || setup(token, name))).map(|t| t.join().unwrap())
    });
    assert!(matches!(statuses, [200, 403] | [403, 200]), "{statuses:?}");
    assert_eq!(broker.0.services.access.auth.setup_token(), None);

    let name = if statuses[0] == 200 { "a" } else { "b" };
    let admin = broker.sign_in(name);
    for change in ["remove?", "set?role=viewer&", "set?disabled=true&"] {
        assert_eq!(broker.status(&admin, &format!("POST users/{change}name={name}")), 422);
    }

    broker.change(&format!("users/remove?name={name}"));
    assert_eq!(setup(token, "c"), 403, "the old link may still be in a log");
    assert_eq!(setup(broker.change("setup/link")["token"].as_str().unwrap(), "c"), 200);
}

#[test]
fn a_wrong_account_is_not_made_and_no_secret_is_kept() {
    let broker = start("forms", &[]);
    let key = broker.create_key("name=all&role=administrator");
    for (request, wanted) in [
        ("users/add?name=READER&role=viewer", "already exists"),
        ("users/add?name=a%0Ab&role=viewer", "control character"),
        ("users/add?name=a&role=admin", "is not a role"),
        ("users/add?name=a&role=viewer&password=short", "12 to 1024"),
        ("users/add?name=a&role=administrator&only=a=\"b\"", "cannot be limited"),
        ("keys/create?name=a&role=viewer&onyl=a=\"b\"", "only these parameters"),
        ("keys/create?name=a&role=viewer&only=a=\"b\"&only=c=\"d\"", "each once"),
        ("keys/create?name=a&role=viewer&for=90", "the lifetime"),
        ("keys/revoke?name=reader", "no key is named"),
    ] {
        let body = broker.http(&key, &format!("POST {request}")).response.body;
        assert!(String::from_utf8_lossy(&body).contains(wanted), "{request}");
    }

    let services = &broker.0.services;
    let lists = [broker.get(&key, "users"), broker.get(&key, "keys")];
    let shown =
        format!("{lists:?} {:?} {}", services.access.auth, services.access.audit.last(99).unwrap());
    let stored = broker.0.parts.plane.read(strobe_cluster::AgreedState::image).unwrap();
    let stored = String::from_utf8_lossy(&stored);
    assert!(stored.contains("$argon2id$") && !shown.contains("$argon2id$"));
    for secret in [PASSWORD, key.authorization.trim_start_matches("Bearer strobe_")] {
        assert!(!stored.contains(secret) && !shown.contains(secret));
    }
}

#[test]
fn passwords_tried_fast_are_refused_and_lock_nobody_out() {
    let broker = start("guesses", &[]);
    let browser = broker.sign_in("reader");
    broker.status(&browser, "POST sign-out");
    let guess = |name| broker.http(&stranger(), &format!("POST sign-in?name={name}&password=no"));
    assert_eq!(guess("reader"), guess("nobody"));

    let refused = (0..1_000)
        .map(|_| guess("reader"))
        .filter(|answer| answer.response.status == 429 && answer.headers[0].name == "Retry-After");
    let count = refused.count() as u64;
    assert!(950 < count, "{count}");
    assert_eq!(broker.0.services.access.auth.counts.total(AuthEvent::SignInLimited), count);

    let right = format!("POST sign-in?name=reader&password={PASSWORD}");
    let elsewhere = RequestOrigin { address: "127.0.0.2:1".into(), ..stranger() };
    assert_eq!([browser, elsewhere].map(|origin| broker.status(&origin, &right)), [200; 2]);
}

#[test]
fn each_key_person_and_address_has_a_rate_of_its_own() {
    let broker = start("rates", &["--key-rate=1", "--user-rate=1", "--address-rate=1"]);
    let passed = |origin: &RequestOrigin, request| {
        (0..500).take_while(|_| broker.status(origin, request) != 429).count()
    };

    for origin in [
        stranger(),
        RequestOrigin { address: "127.0.0.2:1".into(), ..stranger() },
        broker.sign_in("reader"),
        broker.create_key("name=reader&role=viewer"),
        broker.create_key("name=second&role=viewer"),
    ] {
        assert!((10..500).contains(&passed(&origin, READ)), "{origin:?}");
        assert_eq!(passed(&origin, "GET /-/healthy"), 500);
    }

    // An open listener has no limit, and ignores what is meant for a proxy.
    let open = RequestOrigin { authorization: "Basic YTpi".into(), ..RequestOrigin::default() };
    assert!((0..500).all(|_| broker.status(&open, READ) == 200));
}

#[test]
fn a_proxys_word_decides_alone() {
    let broker = start("proxy", &["--proxy-role=writer"]);
    broker.add_user("admin", "administrator");
    let left_behind = broker.sign_in("admin");
    let role = |name: &str| {
        let origin = RequestOrigin { proxy_user: name.into(), ..left_behind.clone() };
        broker.get(&origin, "whoami")["role"].clone()
    };
    assert_eq!(["Reader", "new", "key:a"].map(role), ["viewer", "writer", "anonymous"]);

    for change in ["users/set?name=reader&disabled=true", "users/remove?name=reader"] {
        broker.change(change);
        assert_eq!(role("reader"), "anonymous");
    }

    // Only the provider can say that its user still belongs.
    let (subject, name) = ("1".into(), "external".into());
    let identity = ExternalIdentity { subject, name, role: AccountRole::Viewer, only: None };
    broker.0.services.access.accounts.adopt(&identity).unwrap();
    assert_eq!(role("external"), "anonymous");
}

#[test]
fn a_local_link_makes_one_browser_on_loopback_an_administrator() {
    let broker = TestBroker::start_with("local-link", &["--alerts-http-changes=false"]);
    let role = |origin: &RequestOrigin| broker.get(origin, "whoami")["role"].clone();
    let elsewhere = |origin: RequestOrigin| {
        [
            RequestOrigin { address: "192.0.2.1:1".into(), ..origin.clone() },
            RequestOrigin { asks_sign_in: true, ..origin },
        ]
    };

    let link = broker.local_link();
    for origin in elsewhere(local_browser()) {
        assert_eq!(broker.status(&origin, &link), 403);
        assert_eq!(broker.get(&origin, "whoami")["command"], serde_json::Value::Null);
    }
    let browser = broker.redeem(&link);
    assert_eq!(broker.status(&local_browser(), &link), 403, "it is single-use");

    assert_eq!(role(&browser), "administrator");
    assert_eq!(role(&local_browser()), "anonymous");
    assert_eq!(broker.status(&local_browser(), READ), 200);
    assert!(elsewhere(browser.clone()).iter().all(|origin| role(origin) == "anonymous"));
    assert_eq!(broker.status(&browser, "POST local-sign-in/link"), 404);
    assert_eq!(broker.status(&browser, "POST channels/add"), 403, "changes over HTTP are off");

    assert_eq!(broker.status(&browser, "POST sign-out"), 200);
    assert_eq!(role(&browser), "anonymous");
    assert_eq!(broker.status(&browser, READ), 200);
}
