//! The requests to the provider. All of one sign-on share a deadline, and none follows a redirect.

use super::attempt::SignOnAttempt;
use super::failure::SignOnFailure;
use super::failure::SignOnFailureKind::{Expired, Invalid, Unavailable};
use super::settings::{
    ClientAuthMethod, DISCOVERY_PATH, OidcSettings, is_loopback, is_web_address,
};
use crate::jwt::ProviderKeys;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use serde::Deserialize;
use serde_json::Value;
use std::time::{Duration, Instant};
use strobe_broker_base::http::client as http_client;
use strobe_broker_base::http::client::{
    BAD_URL, HttpRoute, ProxyRules, TlsSettings, certificate_advice, encode_component,
};
use strobe_broker_base::system::clock::monotonic;
use strobe_wire::secret_source::SecretSource;
use ureq::http::{Response, Uri};
use ureq::{Agent, Body};

/// The connection to the provider, for one request of a browser.
pub(super) struct ProviderClient<'a> {
    settings: &'a OidcSettings,
    tls: TlsSettings,
    deadline: Instant,
}

/// What a provider says about itself (OpenID Connect Discovery 1.0, section 3).
#[derive(Debug, Clone, Deserialize)]
pub(super) struct ProviderMetadata {
    pub(super) issuer: String,
    pub(super) authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    pub(super) userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    pub(super) authorization_response_iss_parameter_supported: Option<bool>,
}

/// What a code is traded for. These are secrets, so there is no `Debug`.
#[derive(Deserialize)]
pub(super) struct ProviderTokens {
    pub(super) id_token: String,
    pub(super) access_token: String,
}

impl<'a> ProviderClient<'a> {
    pub(super) fn new(settings: &'a OidcSettings) -> Result<Self, SignOnFailure> {
        let roots = match &settings.authority {
            Some(source) => read_authority(source)?,
            None => http_client::system_roots().to_vec(),
        };
        Ok(Self { settings, tls: TlsSettings::trusting(roots), deadline: monotonic() + TIME_MAX })
    }

    pub(super) fn discover(&self) -> Result<ProviderMetadata, SignOnFailure> {
        let url = format!("{}{DISCOVERY_PATH}", self.settings.issuer);
        let document = read_answer(&url, self.agent_for(&url)?.get(&url).call(), &[])?;
        ProviderMetadata::parse(&document, &self.settings.issuer)
            .map_err(|why| Unavailable.because(format!("{url}: {why}")))
    }

    pub(super) fn redeem(
        &self,
        provider: &ProviderMetadata,
        attempt: &SignOnAttempt,
        code: &str,
    ) -> Result<ProviderTokens, SignOnFailure> {
        let OidcSettings { client_id, client_secret, .. } = self.settings;
        let secret = client_secret.as_ref().map(SecretSource::read).transpose();
        let secret = secret
            .map_err(|why| Unavailable.because(format!("broker.oidc.client_secret_file: {why}")))?
            .unwrap_or_default();

        // Unlike elsewhere, both halves of this login are escaped first (RFC 6749, section 2.3.1).
        let escaped = encode_component(&secret);
        let login = BASE64_STANDARD.encode(format!("{}:{escaped}", encode_component(client_id)));
        let mut request = self.agent_for(&provider.token_endpoint)?.post(&provider.token_endpoint);
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &attempt.redirect_uri),
            ("code_verifier", &attempt.verifier),
        ];
        if client_secret.is_none() {
            form.push(("client_id", client_id));
        } else if provider.takes_basic_login(self.settings.client_auth) {
            request = request.header("Authorization", format!("Basic {login}"));
        } else {
            form.extend([("client_id", client_id.as_str()), ("client_secret", &secret)]);
        }

        let secrets = [&login, &escaped, &secret, code];
        let answer = read_answer(&provider.token_endpoint, request.send_form(form), &secrets)?;
        // The parser's own message could quote a token.
        ProviderTokens::deserialize(answer)
            .map_err(|_| Invalid.because("the provider sent no ID token or no access token"))
    }

    pub(super) fn keys(&self, provider: &ProviderMetadata) -> Result<ProviderKeys, SignOnFailure> {
        let url = &provider.jwks_uri;
        let set = read_answer(url, self.agent_for(url)?.get(url).call(), &[])?;
        ProviderKeys::parse(&set).map_err(|why| Unavailable.because(format!("{url}: {why}")))
    }

    pub(super) fn user_info(
        &self,
        url: &str,
        tokens: &ProviderTokens,
    ) -> Result<Value, SignOnFailure> {
        let bearer = format!("Bearer {}", tokens.access_token);
        let request = self.agent_for(url)?.get(url).header("Authorization", bearer);
        read_answer(url, request.call(), &[&tokens.access_token])
    }

    /// The endpoints may be on different hosts, so the proxy is chosen for each.
    fn agent_for(&self, url: &str) -> Result<Agent, SignOnFailure> {
        let uri =
            url.parse::<Uri>().map_err(|_| Unavailable.because(format!("{url}: {BAD_URL}")))?;
        let proxy = ProxyRules::from_environment().proxy_for(&uri);
        let proxy = proxy.map_err(|why| Unavailable.because(why))?;

        let left = self.deadline.saturating_duration_since(monotonic());
        let options = Agent::config_builder().accept("application/json").timeout_global(Some(left));
        Ok(HttpRoute::new(proxy, Some(self.tls.clone())).into_agent(options))
    }
}

impl ProviderMetadata {
    fn parse(document: &Value, issuer: &str) -> Result<Self, String> {
        let found = Self::deserialize(document).map_err(|why| why.to_string())?;

        // With or without a last slash it is the same document. Tokens must then match it exactly.
        if found.issuer.trim_end_matches('/') != issuer {
            return Err(format!(
                "its issuer is {:?}, which does not match broker.oidc.issuer",
                found.issuer
            ));
        }

        // A provider elsewhere must not direct the broker to this machine's plain ports.
        let is_private =
            |url: &str| url.starts_with("https://") || is_loopback(issuer) && is_loopback(url);
        let endpoints = [&found.authorization_endpoint, &found.token_endpoint, &found.jwks_uri];
        for url in endpoints.into_iter().chain(&found.userinfo_endpoint) {
            if !is_web_address(url) || !is_private(url) {
                return Err(format!("its endpoint {url:?} is not an https:// URL"));
            }
        }
        Ok(found)
    }

    fn takes_basic_login(&self, configured: ClientAuthMethod) -> bool {
        if configured != ClientAuthMethod::Auto {
            return configured == ClientAuthMethod::Basic;
        }

        // That is the default for a provider that lists no methods.
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"))
    }
}

/// Reads the files that a sign-on will need. A variable or a credential exists only where the broker runs.
pub fn check_files(settings: &strobe_wire::settings::Settings) -> Result<(), String> {
    let Some(settings) = OidcSettings::of(settings).map_err(|why| why.to_string())? else {
        return Ok(());
    };
    let is_file = |source: &SecretSource| source.path().is_some();
    if let Some(source) = settings.authority.filter(is_file) {
        read_authority(&source).map_err(|failure| failure.reason)?;
    }
    let secret = settings.client_secret.filter(is_file).map(|source| source.read()).transpose();
    secret.map(drop).map_err(|why| format!("broker.oidc.client_secret_file: {why}"))
}

fn read_authority(source: &SecretSource) -> Result<Vec<CertificateDer<'static>>, SignOnFailure> {
    let wrong = |why: String| Unavailable.because(format!("broker.oidc.ca_file: {why}"));
    let pem = source.read().map_err(|why| wrong(why.to_string()))?;
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
    found
        .filter(|found| !found.is_empty())
        .ok_or_else(|| wrong(format!("{source} contains no PEM certificate")))
}

/// Returns the JSON of a successful answer. `secrets` are what the request held.
fn read_answer(
    url: &str,
    answer: Result<Response<Body>, ureq::Error>,
    secrets: &[&str],
) -> Result<Value, SignOnFailure> {
    let failed = |why: ureq::Error| {
        let advice = certificate_advice(&why, "broker.oidc.ca_file");
        Unavailable.because(format!("{url}: {why}{advice}"))
    };
    let mut answer = answer.map_err(failed)?;
    let body = answer.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec();
    let json = serde_json::from_slice::<Value>(&body.map_err(failed)?);
    if answer.status().is_success() {
        return json.map_err(|_| Unavailable.because(format!("{url}: the response is not JSON")));
    }

    // Servers quote requests in their errors.
    let json = json.unwrap_or_default();
    let text = |name| json.get(name).and_then(Value::as_str).unwrap_or_default();
    let said = format!("{} {}", text("error"), text("error_description"));
    let secrets = secrets.iter().filter(|secret| !secret.is_empty());
    let said = secrets.fold(said, |said, secret| said.replace(secret, "***"));

    // A code that is old or used is the one error that starting again mends.
    let kind = if text("error") == "invalid_grant" { Expired } else { Unavailable };
    let advice = if text("error") == "invalid_client" { CLIENT_ADVICE } else { "" };
    Err(kind.because(format!("{url} returned {}: {}{advice}", answer.status(), said.trim())))
}

const CLIENT_ADVICE: &str = "; check broker.oidc.client_id, client_secret_file and client_auth";
const TIME_MAX: Duration = Duration::from_secs(20);
const ANSWER_BYTES_MAX: u64 = 1 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_document_names_its_own_issuer_and_only_https() {
        let issuer = "https://id.invalid";
        let good = json!({
            "issuer": "https://id.invalid/", "authorization_endpoint": "https://id.invalid/a?b=c",
            "token_endpoint": issuer, "jwks_uri": "https://keys.invalid", "userinfo_endpoint": issuer,
        });
        assert!(
            ProviderMetadata::parse(&good, issuer)
                .unwrap()
                .takes_basic_login(ClientAuthMethod::Auto)
        );

        for field in good.as_object().unwrap().keys() {
            for url in ["http://id.invalid", "http://localhost", "javascript:a", "https://a/\r\nb"]
            {
                let mut document = good.clone();
                *document.get_mut(field).unwrap() = url.into();
                assert!(ProviderMetadata::parse(&document, issuer).is_err(), "{field} {url}");
            }
        }
    }
}
