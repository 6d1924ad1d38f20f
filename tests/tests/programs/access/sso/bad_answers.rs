//! Tokens, callbacks and providers that must sign nobody in.

use super::mock_provider::{CODE, MockProvider, PendingSignOn, outcome, public_key, sign};
use crate::access::support::{StrobeSetup, TestStrobe, now_ms};
use rustls::ServerConfig;
use serde_json::json;
use std::sync::Arc;
use strobe_tests::{Folder, escape};

#[test]
fn only_a_token_of_this_provider_for_this_attempt_counts() {
    let provider = MockProvider::start(None);
    let strobe = start("sso-tokens", &provider.config());
    let now_s = now_ms() / 1000;
    provider.answer("/me", "200 OK", &json!({"sub": "2", "groups": ["admins"]}));
    for changes in [
        json!({"iss": format!("{}/other", provider.issuer)}),
        json!({"iss": null}),
        json!({"aud": "other"}),
        json!({"aud": null, "azp": "strobe"}),
        json!({"aud": ["strobe", "other"]}),
        json!({"azp": "other"}),
        json!({"nonce": "other"}),
        json!({"nonce": null}),
        json!({"exp": now_s - 3600}),
        json!({"exp": null}),
        json!({"nbf": now_s + 3600}),
        json!({"iat": null}),
        json!({"sub": ""}),
        // UserInfo is asked then, and is about somebody else.
        json!({"groups": null}),
    ] {
        assert_eq!(outcome(&provider.sign_on(&strobe.http, &changes)), "invalid", "{changes}");
    }

    let check = |key, header, wanted: &str| {
        let pending = PendingSignOn::start(&strobe.http);
        provider.hand_out(&sign(key, &header, &provider.claims(&pending, &json!({}))));
        assert_eq!(outcome(&pending.finish(&strobe.http)), wanted, "{header}");
    };
    provider.answer("/other-keys", "200 OK", &json!({"keys": [public_key(2)]}));
    check(1, json!({"alg": "none"}), "invalid");
    check(1, json!({"alg": "HS256"}), "invalid");
    check(2, json!({"alg": "EdDSA", "kid": "1"}), "invalid");
    check(2, json!({"alg": "EdDSA", "jwk": public_key(2)}), "invalid");
    check(2, json!({"alg": "EdDSA", "jku": format!("{}/other-keys", provider.issuer)}), "invalid");
    assert_eq!(strobe.owner("GET", "users", &[]).json()["users"], json!([]));

    // A change of keys holds from the next sign-on.
    check(1, json!({"alg": "EdDSA", "kid": "1"}), "signed in");
    provider.publish_key(2);
    check(1, json!({"alg": "EdDSA", "kid": "1"}), "invalid");
    check(2, json!({"alg": "EdDSA", "kid": "2"}), "signed in");
}

#[test]
fn a_callback_is_for_one_browser_and_leads_to_no_other_site() {
    let provider = MockProvider::start(None);
    let strobe = start("sso-callbacks", &provider.config());
    let [own, other] = [(); 2].map(|()| PendingSignOn::start(&strobe.http));
    let browser = strobe.http.with_cookies_of(&own.start);
    provider.vouch(&own, &json!({}));

    assert_eq!(outcome(&strobe.http.get(&own.callback())), "expired");
    assert_eq!(outcome(&browser.get(&other.callback())), "expired");
    assert_eq!(outcome(&browser.get("sso/callback?code=a")), "expired");
    assert_eq!(outcome(&browser.get(&(own.callback() + "&iss=other"))), "invalid");
    let as_session = own.start.cookies().replace("strobe_sso", "strobe_session");
    assert_eq!(strobe.http.with_header("Cookie", &as_session).get("hosts").status, 401);

    // A browser says that it comes from the provider's site.
    let browser = browser
        .with_header("Sec-Fetch-Site", "cross-site")
        .with_header("Sec-Fetch-Mode", "navigate")
        .with_header("Sec-Fetch-Dest", "document");
    assert_eq!(outcome(&browser.get(&own.callback())), "signed in");

    for next in ["//a.invalid", "/\\a.invalid", "https://a.invalid", "/\t/a.invalid", "/\r\nA: b"] {
        let pending =
            PendingSignOn { start: strobe.http.get(&format!("sso/start?next={}", escape(next))) };
        provider.vouch(&pending, &json!({}));
        assert_eq!(pending.finish(&strobe.http).header("Location"), Some("/"), "{next:?}");
    }
}

#[test]
fn a_broken_provider_is_named_without_secrets_and_leaves_passwords_working() {
    let provider = MockProvider::start(None);
    let strobe = start("sso-broken", &(provider.config() + "client_secret_file = 'env:SECRET'"));
    let pending = PendingSignOn::start(&strobe.http);

    let quoting =
        json!({"error": "invalid_client", "error_description": format!("{SECRET}\n{CODE}")});
    provider.answer("/token", "401 Unauthorized", &quoting);
    assert_eq!(outcome(&pending.finish(&strobe.http)), "unavailable");
    let reason = strobe.wait_for_line("/token returned 401 Unauthorized: ");
    assert!(reason.starts_with("invalid_client *** ***; check broker.oidc.client_id"), "{reason}");

    provider.vouch(&pending, &json!({}));
    let keys = json!({"keys": [public_key(1)]}).to_string();
    provider.answer("/moved", "200 OK", &keys);
    for (status, body) in [
        ("307 Temporary Redirect\r\nLocation: /moved", keys.clone()),
        ("500 Internal Server Error", keys.clone()),
        ("200 OK", "<html>".to_owned()),
        ("200 OK", keys + &" ".repeat(2 << 20)),
    ] {
        provider.answer("/keys", status, &body);
        assert_eq!(outcome(&pending.finish(&strobe.http)), "unavailable", "{status}");
    }

    strobe.add_user("local", "viewer", "");
    assert_eq!(strobe.sign_in("local").json("whoami")["identity"], "local");
    let logs = format!("{} {:?}", strobe.output(), strobe.audit());
    assert!(!logs.contains(SECRET) && !logs.contains(CODE), "{logs}");
}

#[test]
#[expect(deprecated, reason = "ring is the only provider in this build")]
fn the_certificate_of_the_provider_is_checked() {
    // `openssl req -x509` marks a self-signed certificate as an authority.
    let [own, other] = [(); 2].map(|()| {
        let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let signing_key = rcgen::KeyPair::generate().unwrap();
        rcgen::CertifiedKey { cert: params.self_signed(&signing_key).unwrap(), signing_key }
    });
    let key = own.signing_key.serialize_der().try_into().unwrap();
    let tls = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(vec![own.cert.der().clone()], key);
    let provider = MockProvider::start(Some(Arc::new(tls.unwrap())));
    let folder = Folder::new("access-sso-authority");
    let file = folder.path().join("ca.pem");
    let config = format!("{}ca_file = {file:?}\n[viz]\nhttps = 'always'", provider.config());
    let strobe = start("sso-tls", &config);

    std::fs::write(&file, other.cert.pem()).unwrap();
    assert_eq!(outcome(&strobe.http.get("sso/start")), "unavailable");
    strobe.wait_for_line("invalid peer certificate");

    std::fs::write(&file, own.cert.pem()).unwrap();
    let pending = PendingSignOn::start(&strobe.http);
    let cookie = pending.start.header("Set-Cookie").unwrap();
    assert!(
        ["__Host-", "; Secure", "; HttpOnly"].iter().all(|part| cookie.contains(part)),
        "{cookie}"
    );
    assert!(pending.parameter("redirect_uri").starts_with("https%3A%2F%2F127.0.0.1"));
    provider.vouch(&pending, &json!({}));
    assert_eq!(outcome(&pending.finish(&strobe.http)), "signed in");
}

fn start(name: &str, config: &str) -> TestStrobe {
    TestStrobe::start_with(
        name,
        &StrobeSetup { config, env: &[("SECRET", SECRET)], ..StrobeSetup::default() },
    )
}

const SECRET: &str = "the-secret-of-the-client";
