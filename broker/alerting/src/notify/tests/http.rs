//! What all HTTP channels share: outcomes, time limits, authentication, TLS and secrets.

use super::fixture::{SendFixture, alert, assert_has, assert_outcome};
use super::mock_service::{LoopbackServer, MockService, OK, serve_http};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::net::TcpListener;
use std::sync::Arc;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Rejected, Unanswered};

#[test]
fn the_answer_decides_whether_to_try_again() {
    for (answer, status, retry_after_ms) in [
        ("204 No Content|", Delivered, None),
        ("400 Bad|", Rejected, None),
        ("503 Busy|", Deferred, None),
        ("429 Slow\r\nRetry-After: 7|", Deferred, Some(7000)),
        ("429 Slow\r\nRetry-After: Tue, 14 Nov 2023 22:14:20 GMT|", Deferred, Some(60_000)),
        ("429 Slow\r\nRetry-After: 999999999|", Deferred, Some(300_000)),
        ("302 Found\r\nLocation: /login|", Rejected, None),
        ("307 Moved\r\nLocation: /new|", Delivered, None),
        ("hangs up", Unanswered, None),
    ] {
        let service = MockService::start(&[answer, OK]);
        let outcome = SendFixture::new().send("webhook", &format!("url: {}", service.url));
        assert_eq!(
            (outcome.status, outcome.retry_after_ms),
            (status, retry_after_ms),
            "{answer}: {outcome:?}"
        );
    }
}

#[test]
fn a_webhook_that_never_answers_is_given_up() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let keys = format!("url: http://{}, timeout: 300ms", silent.local_addr().unwrap());
    assert_has(&SendFixture::new().send("webhook", &keys).answer, "no response within 300ms");
}

#[test]
fn a_redirect_takes_no_secret_to_another_host() {
    let other = MockService::start(&[OK]);
    let redirect =
        format!("307 Moved\r\nLocation: {}|", other.url.replace("127.0.0.1", "localhost"));
    let service = MockService::start(&[&redirect]);
    assert_outcome(
        &SendFixture::new().send("webhook", &format!("url: {}", service.url)),
        Rejected,
        "307",
    );
}

#[test]
fn a_repeat_of_ten_thousand_alerts_is_whole_and_marked() {
    let (service, mut fixture) = (MockService::start(&[OK]), SendFixture::new());
    fixture.notification.alerts = (0..10_000).map(|index| alert(&format!("db-{index}"))).collect();
    fixture.notification.may_be_repeat = true;
    assert_outcome(&fixture.send("webhook", &format!("url: {}", service.url)), Delivered, "200");

    let request = service.next();
    let message = request.json();
    assert_has(&request.head, "idempotency-key: 5f0c\r\n");
    assert_eq!(message["strobe"]["mayBeRepeat"], true);
    assert_eq!(message["alerts"].as_array().unwrap().len(), 10_000);
}

#[test]
fn credentials_reach_the_service_and_not_the_log() {
    let service =
        MockService::start(&["401 No|no \x1b[2J s3cret at /hooks/T0PSECRET for token=acktoken"]);
    let mut fixture = SendFixture::new();
    fixture.write("secret", "\u{feff}s3cret\r\n");
    fixture.write("url", format!("{}/hooks/T0PSECRET\n", service.url));
    for (config, header) in [
        (
            "basic_auth: {username: ops, password_file: secret}",
            "authorization: Basic b3BzOnMzY3JldA==",
        ),
        ("authorization: {type: Token, credentials: s3cret}", "authorization: Token s3cret"),
        ("bearer_token_file: secret", "authorization: Bearer s3cret"),
        ("http_headers: {X-Key: {values: [a], files: [secret]}}", "x-key: a, s3cret"),
    ] {
        let outcome = fixture.send("webhook", &format!("url_file: url, http_config: {{{config}}}"));
        assert_eq!(outcome.answer, "HTTP 401 Unauthorized no [2J *** at /hooks/*** for token=***");
        assert_has(&service.next().head, header);
    }

    fixture.send("webhook", &format!("url: {}", service.url.replace("//", "//ops:s3%63ret@")));
    assert_has(&service.next().head, "authorization: Basic b3BzOnMzY3JldA==");
    assert_outcome(&fixture.send("webhook", "url_file: absent"), Deferred, "absent: No such file");
}

#[test]
fn an_oauth2_token_is_fetched_in_either_style() {
    let service = MockService::start(&["401 No|", r#"200 OK|{"access_token":"fresh"}"#, OK]);
    let url = &service.url;
    let oauth2 =
        format!("client_id: id, client_secret: word, scopes: [a, b], token_url: {url}/token");
    SendFixture::new()
        .send("webhook", &format!("url: {url}, http_config: {{oauth2: {{{oauth2}}}}}"));

    assert_eq!(service.next().body, "grant_type=client_credentials&scope=a%20b");
    assert_has(&service.next().body, "client_id=id&client_secret=word");
    assert_has(&service.next().head, "authorization: Bearer fresh");
}

#[test]
#[expect(deprecated, reason = "only one provider is built, so there is none to choose")]
fn both_sides_of_tls_show_their_certificates() {
    let mut fixture = SendFixture::new();
    fixture.write_certificates();
    let certificate = |name| CertificateDer::from_pem_file(fixture.dir.join(name)).unwrap();
    let key = PrivateKeyDer::from_pem_file(fixture.dir.join("server.key")).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(certificate("ca.pem")).unwrap();
    let verifier = WebPkiClientVerifier::builder(roots.into()).build().unwrap();
    let config = ServerConfig::builder().with_client_cert_verifier(verifier);
    let config = Arc::new(config.with_single_cert(vec![certificate("server.pem")], key).unwrap());
    let server = LoopbackServer::start(move |stream| {
        let _ = serve_http(
            StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), stream),
            OK,
        );
    });

    for (tls, status, words) in [
        ("key_file: client.key, ca_file: ca.pem", Delivered, "200"),
        ("key_file: client.key, insecure_skip_verify: true", Delivered, "200"),
        ("key_file: client.key", Deferred, "set the CA"),
        ("key_file: server.key, ca_file: ca.pem", Deferred, "KeyMismatch"),
        ("key_file: client.key, ca_file: client.key", Deferred, "`ca` contains no PEM certificate"),
    ] {
        let keys = format!(
            "url: https://{}, http_config: {{tls_config: {{cert_file: client.pem, {tls}}}}}",
            server.address
        );
        assert_outcome(&fixture.send("webhook", &keys), status, words);
    }
}

#[test]
fn the_scaling_webhook_gets_json_and_the_login_of_its_url() {
    let service = MockService::start(&[OK, "302 Found\r\nLocation: /other|"]);
    let url = service.url.replace("//", "//ops:s3%63ret@") + "/scale";
    let post = || {
        strobe_broker_base::http::client::post_json(&url, "{}", std::time::Duration::from_mins(2))
    };
    assert_eq!(post(), Ok(()));
    assert_eq!(post().unwrap_err(), "the server returned status 302");

    let request = service.next();
    assert_eq!([request.target(), request.body.as_str()], ["POST /scale", "{}"]);
    assert_has(&request.head, "content-type: application/json\r\n");
    assert_has(&request.head, "authorization: Basic b3BzOnMzY3JldA==\r\n");
}
