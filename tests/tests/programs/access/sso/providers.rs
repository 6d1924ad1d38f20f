//! What particular providers need: unverified addresses, one way to send the secret, a proxy in between.

use super::mock_provider::{MockProvider, NAME, outcome};
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

fn start(name: &str, config: &str, env: &[(&str, &str)]) -> TestStrobe {
    TestStrobe::start_with(name, &StrobeSetup { config, env, ..StrobeSetup::default() })
}

/// Authentik sends `email_verified: false` for everyone. They must not be told that their name is taken.
#[test]
fn an_unverified_address_is_refused_with_the_settings_that_help() {
    let provider = MockProvider::start(None);
    let claims = json!({"email_verified": false, "preferred_username": "first"});
    let strobe = start("sso-unverified", &provider.config(), &[]);
    assert_eq!(outcome(&provider.sign_on(&strobe.http, &claims)), "unverified");
    let advice = strobe.wait_for_line("`email_verified: false`");
    assert!(advice.contains("trust_email") && advice.contains("name_claim"), "{advice}");

    // The address names a role here, which only `trust_email` may grant.
    let by_address = provider.config().replace("ops ->", &format!("{NAME} ->"));
    let by_address = by_address + "groups_claim = 'email'\n";
    let config = format!("{by_address}name_claim = 'preferred_username'");
    let strobe = start("sso-unverified-role", &config, &[]);
    assert_eq!(outcome(&provider.sign_on(&strobe.http, &claims)), "no_role");
    strobe.wait_for_line("`email` is ignored without `email_verified`");

    let strobe = start("sso-trusted", &format!("{by_address}trust_email = true"), &[]);
    let person = strobe.http.with_cookies_of(&provider.sign_on(&strobe.http, &claims));
    assert_eq!(person.json("whoami")["role"], "operator");
}

/// A provider lists every method that it knows, and then accepts only the one that the client is registered with.
#[test]
fn the_secret_is_sent_by_the_configured_method() {
    for (index, (listed, configured, is_basic)) in [
        ("client_secret_basic", "client_secret_post", false),
        ("client_secret_post", "client_secret_basic", true),
        ("client_secret_post", "auto", false),
    ]
    .into_iter()
    .enumerate()
    {
        let provider = MockProvider::start(None);
        provider.describe(&json!([listed]));
        let keys = format!("client_secret_file = 'env:SECRET'\nclient_auth = '{configured}'");
        let name = format!("sso-method-{index}");
        let strobe = start(&name, &(provider.config() + &keys), &[("SECRET", "word")]);
        assert_eq!(outcome(&provider.sign_on(&strobe.http, &json!({}))), "signed in");

        let request = provider.last_request("/token");
        assert_eq!(request.contains("authorization: Basic c3Ryb2JlOndvcmQ="), is_basic);
        assert_eq!(request.contains("client_id=strobe&client_secret=word"), !is_basic);
    }
}

/// `HTTP_PROXY` and `ALL_PROXY` do not apply to https://.
#[test]
fn the_provider_is_reached_through_https_proxy() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let config =
        "[broker.oidc]\nissuer = 'https://id.invalid'\nclient_id = 'a'\nroles = '* -> viewer'";
    let env = [
        ("HTTPS_PROXY", proxy.as_str()),
        ("NO_PROXY", "id.invalid:80,.id.invalid"),
        ("ALL_PROXY", "unused://"),
    ];
    let strobe = start("sso-proxy", config, &env);

    // The proxy's refusal quotes the request, which brings it into the log.
    std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let lines = BufReader::new(&stream).lines().map(Result::unwrap);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        write!(&stream, "HTTP/1.1 403 {}\r\n\r\n", head[0]).unwrap();
    });
    assert_eq!(outcome(&strobe.http.get("sso/start")), "unavailable");
    assert_eq!(strobe.wait_for_line("returned status 403 "), "CONNECT id.invalid:443 HTTP/1.1");
}
