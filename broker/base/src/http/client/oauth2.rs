//! Fetches the access token for `http_config.oauth2`, with a client secret or a signed assertion.

use super::credentials::{SecretFiles, basic};
use super::{encode_component, without_empty};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use ring::rand::SystemRandom;
use ring::signature::{self, RsaKeyPair};
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject as _;
use serde_json::{Value, json};
use strobe_config::keys::ChannelSettings;
use ureq::http::StatusCode;

/// A response of `token_url`.
pub struct TokenAnswer {
    pub status: StatusCode,
    /// The body, or what to say about a status that is no success.
    pub json: Result<Value, String>,
}

/// A token from an OAuth 2.0 server.
pub struct AccessToken {
    pub value: String,
    pub life_s: Option<u64>,
}

/// `post` sends a form to `token_url`, with an `Authorization` header if it is given one.
pub fn fetch_token(
    files: &dyn SecretFiles,
    oauth2: ChannelSettings<'_>,
    now_ms: i64,
    post: &impl Fn(&Value, Option<String>) -> Result<TokenAnswer, String>,
) -> Result<AccessToken, String> {
    let json = match oauth2.text("grant_type") {
        JWT_BEARER => post(&assertion_form(files, oauth2, now_ms)?, None)?.json?,
        _ => present_secret(files, oauth2, post)?.json?,
    };
    let value =
        json["access_token"].as_str().ok_or("the response has no `access_token`")?.to_owned();

    // Some servers put the number in quotes.
    let life = &json["expires_in"];
    Ok(AccessToken { value, life_s: life.as_u64().or_else(|| life.as_str()?.parse().ok()) })
}

/// The client credentials grant (RFC 6749, section 4.4).
fn present_secret(
    files: &dyn SecretFiles,
    oauth2: ChannelSettings<'_>,
    post: &impl Fn(&Value, Option<String>) -> Result<TokenAnswer, String>,
) -> Result<TokenAnswer, String> {
    let id = oauth2.text("client_id");
    let secret = files.secret(oauth2, "client_secret")?;
    let mut form = token_form(oauth2, "client_credentials");

    // Both parts are form-encoded before they are joined (RFC 6749, section 2.3.1).
    let login = basic(&format!("{}:{}", encode_component(id), encode_component(&secret)));
    let answer = post(&form, Some(login))?;
    if !answer.status.is_client_error() {
        return Ok(answer);
    }

    // Some servers take the credentials only in the form.
    form["client_id"] = id.into();
    form["client_secret"] = secret.into();
    post(&form, None)
}

/// The JWT-bearer grant (RFC 7523, section 2.1).
fn assertion_form(
    files: &dyn SecretFiles,
    oauth2: ChannelSettings<'_>,
    now_ms: i64,
) -> Result<Value, String> {
    let pem = files.secret(oauth2, "client_certificate_key")?;
    let key = parse_rsa_key(&pem).ok_or_else(|| {
        "`client_certificate_key` contains no unencrypted RSA key of 2,048 to 4,096 bits".to_owned()
    })?;
    let (algorithm, padding) = match oauth2.text("signature_algorithm") {
        "RS384" => ("RS384", &signature::RSA_PKCS1_SHA384),
        "RS512" => ("RS512", &signature::RSA_PKCS1_SHA512),
        _ => ("RS256", &signature::RSA_PKCS1_SHA256),
    };

    let key_id = oauth2.text("client_certificate_key_id");
    let header = without_empty(json!({"alg": algorithm, "typ": "JWT", "kid": key_id}));
    let parts = [header, assertion_claims(oauth2, now_ms / 1000)?];
    let message = parts.map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let mut proof = vec![0; key.public().modulus_len()];
    key.sign(padding, &SystemRandom::new(), message.as_bytes(), &mut proof)
        .map_err(|_| "cannot sign with `client_certificate_key`".to_owned())?;

    // Until it expires, the assertion is as good as the key.
    let assertion = format!("{message}.{}", BASE64_URL_SAFE_NO_PAD.encode(proof));
    files.hide(&assertion);
    let mut form = token_form(oauth2, JWT_BEARER);
    form["assertion"] = assertion.into();
    Ok(form)
}

fn assertion_claims(oauth2: ChannelSettings<'_>, now_s: i64) -> Result<Value, String> {
    // A server may refuse an id that it has seen, so each attempt needs its own.
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|why| format!("cannot generate random bytes: {why}"))?;

    let text_or = |key, other| oauth2.json(key).as_str().unwrap_or_else(|| oauth2.text(other));
    let mut claims = without_empty(json!({
        "iss": text_or("iss", "client_id"),
        "sub": oauth2.text("client_id"),
        "aud": text_or("audience", "token_url"),
        "jti": format!("{:032x}", u128::from_be_bytes(id)),
        "iat": now_s,
        "exp": now_s + ASSERTION_LIFETIME_S,
        "scope": oauth2.texts("scopes").join(" "),
    }));
    overlay(&mut claims, oauth2.json("claims"));
    Ok(claims)
}

/// As in Alertmanager, `endpoint_params` may replace `grant_type`, for servers that do not follow the RFC.
fn token_form(oauth2: ChannelSettings<'_>, grant_type: &str) -> Value {
    let mut form = json!({"grant_type": grant_type, "scope": oauth2.texts("scopes").join(" ")});
    overlay(&mut form, oauth2.json("endpoint_params"));
    without_empty(form)
}

fn overlay(object: &mut Value, fields: &Value) {
    for (name, value) in fields.as_object().into_iter().flatten() {
        object[name] = value.clone();
    }
}

fn parse_rsa_key(pem: &str) -> Option<RsaKeyPair> {
    match PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok()? {
        PrivateKeyDer::Pkcs1(key) => RsaKeyPair::from_der(key.secret_pkcs1_der()).ok(),
        other => RsaKeyPair::from_pkcs8(other.secret_der()).ok(),
    }
}

const JWT_BEARER: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";
/// As in Alertmanager.
const ASSERTION_LIFETIME_S: i64 = 600;
