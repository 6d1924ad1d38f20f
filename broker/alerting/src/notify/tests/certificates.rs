//! Self-signed certificates of servers, as `openssl req -x509` makes them.

use super::fixture::{SendFixture, assert_outcome};
use super::mail::{mail_fixture, send_to_exim};
use super::mock_service::{LoopbackServer, OK, serve_http};
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, KeyPair, date_time_ymd,
};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::io::{Read, Write};
use std::sync::Arc;
use strobe_broker_base::http::client::crypto_provider;
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered};

/// Writes `server.key`, and its certificate as both `server.pem` and `ca.pem`.
pub(super) fn write_self_signed(fixture: &SendFixture, change: fn(&mut CertificateParams)) {
    let names = ["127.0.0.1", "hooks.invalid"].map(str::to_owned);
    let mut params = CertificateParams::new(names).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    change(&mut params);

    let key = KeyPair::generate().unwrap();
    let pem = params.self_signed(&key).unwrap().pem();
    fixture.write("ca.pem", &pem);
    fixture.write("server.pem", &pem);
    fixture.write("server.key", key.serialize_pem());
}

/// Serves `server.pem` with `server.key`, even if they do not belong together.
pub(super) fn tls_server(fixture: &SendFixture) -> Arc<ServerConfig> {
    let certificate = CertificateDer::from_pem_file(fixture.dir.join("server.pem")).unwrap();
    let key = PrivateKeyDer::from_pem_file(fixture.dir.join("server.key")).unwrap();
    let provider = Arc::new(crypto_provider());
    let key = provider.key_provider.load_private_key(key).unwrap();
    let identity = SingleCertAndKey::from(CertifiedKey::new(vec![certificate], key));
    let builder = ServerConfig::builder_with_provider(provider);
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    Arc::new(builder.with_cert_resolver(Arc::new(identity)))
}

fn send_by_https(fixture: &mut SendFixture, tls: &str) -> DeliveryOutcome {
    let config = tls_server(fixture);
    let server = LoopbackServer::start(move |stream| {
        let session = ServerConnection::new(Arc::clone(&config)).unwrap();
        let _ = serve_http(StreamOwned::new(session, stream), OK);
    });
    let keys = format!("url: https://{}, http_config: {{tls_config: {{{tls}}}}}", server.address);
    fixture.send("webhook", &keys)
}

/// Sends by HTTPS, by STARTTLS and by implicit TLS. Without `refusal`, all must arrive.
#[track_caller]
fn check(fixture: &mut SendFixture, tls: &str, refusal: &str) {
    for outcome in [
        send_by_https(fixture, tls),
        send_to_exim(fixture, &format!("tls_config: {{{tls}}}")),
        send_to_exim(fixture, &format!("tls_config: {{{tls}}}, force_implicit_tls: true")),
    ] {
        assert_outcome(&outcome, if refusal.is_empty() { Delivered } else { Deferred }, refusal);
    }
}

/// Such a certificate is marked as an authority, which must be no reason to refuse it.
#[test]
fn a_self_signed_certificate_is_trusted_as_its_own_ca_file() {
    let mut fixture = mail_fixture();
    write_self_signed(&fixture, |_| ());
    check(&mut fixture, "ca_file: ca.pem", "");
    check(&mut fixture, "ca_file: ca.pem, server_name: hooks.invalid", "");
    check(&mut fixture, "ca_file: ca.pem, server_name: other.invalid", "not valid for name");
    check(&mut fixture, "", "add it to `tls_config.ca_file`");

    // The new certificate has the same names, and another key.
    std::fs::rename(fixture.dir.join("ca.pem"), fixture.dir.join("old.pem")).unwrap();
    write_self_signed(&fixture, |_| ());
    check(&mut fixture, "ca_file: old.pem", "invalid peer certificate");
}

#[test]
fn a_trusted_certificate_must_still_be_valid_for_the_server() {
    let mut fixture = mail_fixture();
    let mut check_with = |change: fn(&mut CertificateParams), refusal: &str| {
        write_self_signed(&fixture, change);
        check(&mut fixture, "ca_file: ca.pem", refusal);
    };
    check_with(|params| params.not_after = date_time_ymd(2001, 1, 1), "certificate expired");
    check_with(|params| params.not_before = date_time_ymd(3001, 1, 1), "NotValidYet");
    check_with(|params| params.subject_alt_names.clear(), "list the host in its subjectAltName");
    check_with(
        |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth],
        "InvalidPurpose",
    );
}

/// For mail, this part of the check is lettre's, with all its other checks turned off.
#[test]
fn a_server_must_have_the_key_of_the_trusted_certificate() {
    let mut fixture = SendFixture::new();
    write_self_signed(&fixture, |_| ());
    fixture.write("server.key", KeyPair::generate().unwrap().serialize_pem());
    assert_outcome(&send_by_https(&mut fixture, "ca_file: ca.pem"), Deferred, "BadSignature");

    let config = tls_server(&fixture);
    let server = LoopbackServer::start(move |stream| {
        let session = ServerConnection::new(Arc::clone(&config)).unwrap();
        let mut stream = StreamOwned::new(session, stream);
        let _ = stream.write_all(b"554 no service\r\n").and_then(|()| stream.read(&mut [0]));
    });
    let keys = format!(
        "smarthost: {}, from: a@example.org, to: b@example.org, force_implicit_tls: true,
         tls_config: {{ca_file: ca.pem}}",
        server.address
    );
    assert_outcome(&fixture.send("email", &keys), Deferred, "BadSignature");
}
