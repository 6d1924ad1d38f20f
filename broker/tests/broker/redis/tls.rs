//! TLS with certificates made here, a server that wants ours too, and a user of few rights.

use crate::redis::support::{
    Server, counts, dir, drive, fill, free_port, mirror_with, open, query, whole_hour_ms,
};
use rcgen::{CertificateParams, IsCa, Issuer, KeyPair};
use std::path::{Path, PathBuf};
use strobe_store::redis::RedisConfig;

/// An authority, and what it signed for this machine.
fn certificates(dir: &Path, name: &str) -> [PathBuf; 3] {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let ca = params.self_signed(&key).unwrap();
    let issuer = Issuer::new(params, key);
    let own = KeyPair::generate().unwrap();
    let names = vec!["127.0.0.1".to_owned(), "localhost".to_owned()];
    let mut params = CertificateParams::new(names).unwrap();
    // One that is called like its authority would be taken for its own.
    params.distinguished_name.push(rcgen::DnType::CommonName, "redis");
    let signed = params.signed_by(&own, &issuer).unwrap();
    let file = |what: &str, text: String| {
        let path = dir.join(format!("{name}-{what}.pem"));
        std::fs::write(&path, text).unwrap();
        path
    };
    [file("ca", ca.pem()), file("cert", signed.pem()), file("key", own.serialize_pem())]
}

#[test]
fn a_user_comes_in_by_tls_on_both_sides() {
    let (dir, base) = (dir("tls"), whole_hour_ms());
    std::fs::create_dir_all(&dir).unwrap();
    let [ca, certificate, key] = certificates(&dir, "ours");
    let [other_ca, ..] = certificates(&dir, "theirs");
    let text = |path: &PathBuf| path.to_str().unwrap().to_owned();
    let (port, files) = (free_port().to_string(), [&ca, &certificate, &key].map(text));
    let tls = ["--tls-port", &port, "--tls-ca-cert-file", &files[0], "--tls-cert-file", &files[1]];
    let more = ["--tls-key-file", &files[2], "--tls-auth-clients", "yes"];
    let user = ["--user", "strobe", "on", ">p@ss", "~monitor:*", "+@all", "-@dangerous"];
    let server = Server::start(free_port(), &[&tls[..], &more, &user].concat());
    let url = format!("rediss://strobe:p%40ss@127.0.0.1:{port}/2");
    let store_dir = dir.join("store");
    let (store, mut writer) = open(&store_dir, base);
    fill(&mut writer, base);

    let plain = || RedisConfig::at(url.clone());
    let identity = || Some((certificate.clone(), key.clone()));
    let wrong = [
        ("another authority", RedisConfig { ca: Some(other_ca), identity: identity(), ..plain() }),
        ("no certificate", RedisConfig { ca: Some(ca.clone()), ..plain() }),
        ("no TLS", RedisConfig::at(url.replace("rediss", "redis"))),
    ];
    for (what, config) in wrong {
        let mut mirror = mirror_with(&store, config, base);
        mirror.pass(base);
        assert!(!counts(&mirror).connected, "{what}");
    }
    let right = RedisConfig { ca: Some(ca), identity: identity(), ..plain() };
    drop((writer, store));
    // Nobody asked before: the first mirror of a store is the one that queries go by.
    let (store, _writer) = open(&store_dir, base);
    let mut mirror = mirror_with(&store, right.clone(), base);
    drive(&mut mirror, base);
    assert_eq!(counts(&mirror).blocks, 20);
    assert_eq!(counts(&mirror).failures, [0; 6]);
    assert_eq!(server.info("keyspace").lines().filter(|l| l.starts_with("db2:")).count(), 1);

    let found = dir.join("found");
    let (other, _writer) = open(&found, base + 1);
    mirror_with(&other, right, base + 1).pass(base + 1);
    assert_eq!(query(&other, "x[2h]", base), (20 * 60, vec![]));
}

/// A certificate from `openssl req -x509` is marked as an authority, and must still serve as its own `redis_ca`.
#[test]
fn a_self_signed_certificate_is_trusted_for_its_own_names() {
    let (dir, base) = (dir("tls-self-signed"), whole_hour_ms());
    std::fs::create_dir_all(&dir).unwrap();
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key_pair = KeyPair::generate().unwrap();
    let [certificate, key] = ["own.pem", "own.key"].map(|name| format!("{}/{name}", dir.display()));
    std::fs::write(&certificate, params.self_signed(&key_pair).unwrap().pem()).unwrap();
    std::fs::write(&key, key_pair.serialize_pem()).unwrap();

    let port = free_port().to_string();
    let tls = ["--tls-port", &port, "--tls-cert-file", &certificate, "--tls-key-file", &key];
    let more = ["--tls-auth-clients", "no", "--user", "strobe", "on", ">word", "~*", "+@all"];
    let _server = Server::start(free_port(), &[&tls[..], &more].concat());
    let (store, _writer) = open(&dir.join("store"), base);
    for (place, is_connected) in [
        ("strobe:word@localhost", true),
        ("strobe:wrong@localhost", false),
        ("strobe:word@127.0.0.1", false),
    ] {
        let url = format!("rediss://{place}:{port}");
        let config = RedisConfig { ca: Some(certificate.clone().into()), ..RedisConfig::at(url) };
        let mut mirror = mirror_with(&store, config, base);
        mirror.pass(base);
        assert_eq!(counts(&mirror).connected, is_connected, "{place}");
    }
}
