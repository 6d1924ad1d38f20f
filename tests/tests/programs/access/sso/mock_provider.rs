//! A provider on loopback that answers what a test has told it to, and a browser's way through it.

use crate::access::client::{HttpAnswer, HttpClient, now_ms};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

pub(super) struct MockProvider {
    pub(super) issuer: String,
    /// Whole HTTP answers, by path.
    answers: Arc<Mutex<BTreeMap<String, String>>>,
    /// The last whole request, by path.
    requests: Arc<Mutex<BTreeMap<String, String>>>,
}

/// A browser that has been sent to the provider.
pub(super) struct PendingSignOn {
    pub(super) start: HttpAnswer,
}

impl MockProvider {
    /// Starts one that publishes key 1. Its thread ends with the test program.
    pub(super) fn start(tls: Option<Arc<ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let scheme = if tls.is_some() { "https" } else { "http" };
        let issuer = format!("{scheme}://{}", listener.local_addr().expect("it is bound"));
        let provider = Self { issuer, answers: Arc::default(), requests: Arc::default() };
        provider.describe(&Value::Null);
        provider.publish_key(1);

        let answers = provider.answers.clone();
        let requests = provider.requests.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // The broker hangs up on a wrong certificate, and on an answer that is too long.
                let _ = match tls.clone().map(ServerConnection::new) {
                    Some(tls) => {
                        serve(StreamOwned::new(tls.expect("TLS"), stream), &answers, &requests)
                    }
                    None => serve(stream, &answers, &requests),
                };
            }
        });
        provider
    }

    /// Publishes the provider's metadata, with these methods of client authentication.
    pub(super) fn describe(&self, methods: &Value) {
        let at = |path| format!("{}/{path}", self.issuer);
        let metadata = json!({
            "issuer": self.issuer, "authorization_endpoint": at("auth?tenant=1"),
            "jwks_uri": at("keys"), "token_endpoint": at("token"), "userinfo_endpoint": at("me"),
            "token_endpoint_auth_methods_supported": methods,
        });
        self.answer("/.well-known/openid-configuration", "200 OK", &metadata);
    }

    pub(super) fn last_request(&self, path: &str) -> String {
        self.requests.lock().expect("no panic")[path].clone()
    }

    /// Returns Strobe's configuration, to which more keys may be appended.
    pub(super) fn config(&self) -> String {
        format!(
            "[broker.oidc]\nissuer = '{}'\nclient_id = 'strobe'\n\
             roles = '''\nadmins -> administrator\nops -> operator\nstaff -> viewer\n'''\n",
            self.issuer
        )
    }

    /// `status` may go on with headers.
    pub(super) fn answer(&self, path: &str, status: &str, body: &impl ToString) {
        let body = body.to_string();
        let head =
            format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}", body.len());
        self.answers.lock().expect("no panic").insert(path.to_owned(), head + "\r\n\r\n" + &body);
    }

    pub(super) fn publish_key(&self, key: u8) {
        self.answer("/keys", "200 OK", &json!({"keys": [public_key(key)]}));
    }

    /// Returns the right claims for `pending`, but for `changes`. A null removes a claim.
    pub(super) fn claims(&self, pending: &PendingSignOn, changes: &Value) -> Value {
        let now_s = now_ms() / 1000;
        let mut claims = json!({
            "iss": self.issuer, "aud": "strobe", "iat": now_s, "exp": now_s + 3600,
            "nonce": pending.parameter("nonce"), "sub": "1", "email": NAME, "groups": ["ops"],
        });
        let fields = claims.as_object_mut().expect("an object");
        fields.extend(changes.as_object().expect("an object").clone());
        fields.retain(|_, value| !value.is_null());
        claims
    }

    pub(super) fn hand_out(&self, id_token: &str) {
        self.answer("/token", "200 OK", &json!({"id_token": id_token, "access_token": "access"}));
    }

    /// Prepares a properly signed token for `pending`.
    pub(super) fn vouch(&self, pending: &PendingSignOn, changes: &Value) {
        self.hand_out(&sign(1, &json!({"alg": "EdDSA"}), &self.claims(pending, changes)));
    }

    /// Goes through a whole sign-on, and returns the answer of the callback.
    pub(super) fn sign_on(&self, strobe: &HttpClient, changes: &Value) -> HttpAnswer {
        let pending = PendingSignOn::start(strobe);
        self.vouch(&pending, changes);
        pending.finish(strobe)
    }
}

impl PendingSignOn {
    pub(super) fn start(strobe: &HttpClient) -> Self {
        Self { start: strobe.get("sso/start") }
    }

    pub(super) fn parameter(&self, name: &str) -> &str {
        let mut pairs = self.start.header("Location").unwrap_or_default().split('&');
        let value = pairs.find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        value.unwrap_or_else(|| panic!("no {name} in {:?}", self.start))
    }

    pub(super) fn callback(&self) -> String {
        format!("sso/callback?code={CODE}&state={}", self.parameter("state"))
    }

    pub(super) fn finish(&self, strobe: &HttpClient) -> HttpAnswer {
        strobe.with_cookies_of(&self.start).get(&self.callback())
    }
}

/// Returns the error's code, or "signed in". There must be a session exactly if there is no error.
#[track_caller]
pub(super) fn outcome(answer: &HttpAnswer) -> &str {
    assert_eq!(answer.status, 303, "{answer:?}");
    let error = answer.header("Location").and_then(|url| url.strip_prefix("/?sso_error="));
    assert_eq!(answer.cookies().contains("strobe_session="), error.is_none(), "{answer:?}");
    error.unwrap_or("signed in")
}

pub(super) fn sign(key: u8, header: &Value, claims: &Value) -> String {
    let message = [header, claims].map(|part| BASE64.encode(part.to_string())).join(".");
    format!("{message}.{}", BASE64.encode(key_pair(key).sign(message.as_bytes())))
}

pub(super) fn public_key(key: u8) -> Value {
    let x = BASE64.encode(key_pair(key).public_key());
    json!({"kty": "OKP", "crv": "Ed25519", "kid": key.to_string(), "x": x})
}

fn key_pair(key: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[key; 32]).expect("any 32 bytes are a key")
}

fn serve(
    stream: impl Read + Write,
    answers: &Mutex<BTreeMap<String, String>>,
    requests: &Mutex<BTreeMap<String, String>>,
) -> io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while 2 < stream.read_line(&mut head)? {}

    // Closing with an unread body would reset the connection.
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = String::new();
    stream.by_ref().take(length.unwrap_or(0)).read_to_string(&mut body)?;

    let path = head.split(' ').nth(1).unwrap_or_default();
    requests.lock().expect("no panic").insert(path.to_owned(), format!("{head}{body}"));
    let answer = answers.lock().expect("no panic").get(path).cloned().unwrap_or_default();
    stream.get_mut().write_all(answer.as_bytes())?;
    stream.get_mut().flush()
}

pub(super) const NAME: &str = "first@example.org";
pub(super) const CODE: &str = "the-code-of-the-mock";
