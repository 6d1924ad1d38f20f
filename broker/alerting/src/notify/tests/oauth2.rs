//! The JWT-bearer grant, with keys that OpenSSL makes and signatures that it checks.

use super::fixture::{NOW_MS, SendFixture, assert_has, assert_outcome};
use super::mock_service::{MockService, OK};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use serde_json::{Value, json};
use std::process::Command;
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered};

fn openssl(fixture: &SendFixture, line: &str) {
    let mut command = Command::new("openssl");
    let output = command.args(line.split(' ')).current_dir(&fixture.dir).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}

fn send(fixture: &mut SendFixture, service: &MockService, keys: &str) -> DeliveryOutcome {
    let url = &service.url;
    let oauth2 = format!("client_id: id, token_url: {url}/token, {keys}");
    fixture.send("webhook", &format!("url: {url}, http_config: {{oauth2: {{{oauth2}}}}}"))
}

/// Returns the header and the claims of the assertion that was sent with `keys`, once its signature holds.
fn assertion(fixture: &mut SendFixture, keys: &str, digest: &str) -> [Value; 2] {
    let service = MockService::start(&[TOKEN, OK]);
    assert_outcome(&send(fixture, &service, &format!("{GRANT}, {keys}")), Delivered, "200");
    let request = service.next();
    assert!(!request.head.contains("authorization"), "{}", request.head);
    assert_has(&request.body, "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer");
    assert_has(&service.next().head, "authorization: Bearer fresh");

    let token = request.body.split('&').find_map(|pair| pair.strip_prefix("assertion=")).unwrap();
    let (message, signature) = token.rsplit_once('.').unwrap();
    fixture.write("message", message);
    fixture.write("signature", BASE64.decode(signature).unwrap());
    openssl(fixture, &format!("dgst -{digest} -prverify pkcs8.key -signature signature message"));

    let text = |part| String::from_utf8(BASE64.decode(part).unwrap()).unwrap();
    <[&str; 2]>::from(message.split_once('.').unwrap())
        .map(|part| serde_json::from_str(&text(part).replace(&service.url, "URL")).unwrap())
}

#[test]
fn an_assertion_has_the_claims_that_alertmanager_sends() {
    let mut fixture = SendFixture::new();
    openssl(&fixture, "genpkey -algorithm RSA -out pkcs8.key");
    openssl(&fixture, "rsa -traditional -in pkcs8.key -out pkcs1.key");

    let keys = "client_certificate_key_file: pkcs8.key";
    let [header, first] = assertion(&mut fixture, keys, "sha256");
    assert_eq!(header, json!({"alg": "RS256", "typ": "JWT"}));
    let now_s = NOW_MS / 1000;
    let wanted = json!({
        "iss": "id", "sub": "id", "aud": "URL/token", "iat": now_s, "exp": now_s + 600,
        "jti": first["jti"].as_str().unwrap(),
    });
    assert_eq!(first, wanted);

    let keys = "client_certificate_key_file: pkcs1.key, client_certificate_key_id: k1, iss: i,
        signature_algorithm: RS512, audience: a, scopes: [b, c], claims: {sub: other, n: [1]}";
    let [header, second] = assertion(&mut fixture, keys, "sha512");
    assert_eq!(header, json!({"alg": "RS512", "typ": "JWT", "kid": "k1"}));
    let wanted = json!({
        "iss": "i", "sub": "other", "aud": "a", "iat": now_s, "exp": now_s + 600,
        "scope": "b c", "n": [1], "jti": second["jti"],
    });
    assert_eq!(second, wanted);
    assert_ne!(first["jti"], second["jti"]);

    let keys = format!("{GRANT}, client_certificate_key_file: message");
    let outcome = send(&mut fixture, &MockService::start(&[TOKEN]), &keys);
    assert_outcome(&outcome, Deferred, "no unencrypted RSA key");
}

/// Alertmanager lets `endpoint_params` give these two.
#[test]
fn endpoint_params_may_give_the_grant_type_and_the_scope() {
    let service = MockService::start(&[TOKEN, OK]);
    send(&mut SendFixture::new(), &service, "endpoint_params: {grant_type: own, scope: a}");
    assert_eq!(service.next().body, "grant_type=own&scope=a");
}

const GRANT: &str = "grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer'";
const TOKEN: &str = r#"200 OK|{"access_token":"fresh"}"#;
