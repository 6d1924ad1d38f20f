//! The keys under `broker.oidc`. They are read at the start; the files that they name, at each sign-on.

use super::role_map::RoleMap;
use std::net::IpAddr;
use strobe_wire::secret_source::SecretSource;
use strobe_wire::settings::{Settings, SettingsError, boolean};
use ureq::http::Uri;

/// The parsed and checked settings of single sign-on.
#[derive(Debug)]
pub struct OidcSettings {
    pub(super) issuer: String,
    pub(super) client_id: String,
    /// A public client has none, and relies on PKCE alone.
    pub(super) client_secret: Option<SecretSource>,
    pub(super) client_auth: ClientAuthMethod,
    pub(super) authority: Option<SecretSource>,
    /// Separated by spaces, with `openid` first.
    pub(super) scopes: String,
    pub(super) name_claim: String,
    pub(super) groups_claims: Vec<String>,
    /// Every mail address counts as verified, whatever the provider says.
    pub(super) trusts_email: bool,
    pub(super) roles: RoleMap,
    /// The provider's name on the sign-in page.
    pub(crate) label: String,
    /// Without a trailing slash. Empty means the address that the browser has used.
    pub(crate) dashboard_url: String,
}

/// How the client's secret is sent to the token endpoint (OpenID Connect Core 1.0, section 9).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientAuthMethod {
    /// By what the provider lists. It may still have registered this client for another method.
    Auto,
    Basic,
    Post,
}

impl OidcSettings {
    /// Returns `None` if single sign-on is off.
    pub fn of(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        if settings.text("broker.oidc.issuer").is_empty() {
            return Ok(None);
        }
        let issuer = settings.parse("broker.oidc.issuer", issuer)?;
        let optional = |name| Some(settings.text(name)).filter(|text| !text.is_empty());
        let words = |name| settings.text(name).split([',', ' ']).filter(|word| !word.is_empty());

        // Without `openid` a provider would send no ID token.
        let scopes = words("broker.oidc.scopes").filter(|scope| *scope != "openid");
        let scopes: Vec<&str> = ["openid"].into_iter().chain(scopes).collect();

        let client_secret = optional("broker.oidc.client_secret_file").map(SecretSource::parse);
        let client_auth = settings.parse("broker.oidc.client_auth", |text| match text {
            "auto" => Ok(ClientAuthMethod::Auto),
            "client_secret_basic" | "client_secret_post" if client_secret.is_none() => {
                Err("this method requires broker.oidc.client_secret_file".to_owned())
            }
            "client_secret_basic" => Ok(ClientAuthMethod::Basic),
            "client_secret_post" => Ok(ClientAuthMethod::Post),
            _ => Err("expected auto, client_secret_basic or client_secret_post".to_owned()),
        })?;

        Ok(Some(Self {
            client_id: settings.parse("broker.oidc.client_id", required)?,
            client_secret,
            client_auth,
            authority: optional("broker.oidc.ca_file").map(SecretSource::parse),
            scopes: scopes.join(" "),
            name_claim: settings.parse("broker.oidc.name_claim", required)?,
            groups_claims: words("broker.oidc.groups_claim").map(str::to_owned).collect(),
            trusts_email: settings.parse("broker.oidc.trust_email", boolean)?,
            roles: settings.parse("broker.oidc.roles", RoleMap::parse)?,
            label: optional("broker.oidc.label").map_or_else(|| host_of(&issuer), str::to_owned),
            dashboard_url: settings.parse("broker.oidc.dashboard_url", dashboard_url)?,
            issuer,
        }))
    }
}

/// Whether `url` is a web address with a host, and without a login or a fragment.
pub(super) fn is_web_address(url: &str) -> bool {
    let Ok(uri) = url.parse::<Uri>() else { return false };

    // It may end up in a `Location` header.
    url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#')
        && matches!(uri.scheme_str(), Some("http" | "https"))
        && uri.authority().is_some_and(|host| !host.as_str().contains('@'))
}

/// Whether `url` names this machine, so that nobody can listen in on plain HTTP.
pub(super) fn is_loopback(url: &str) -> bool {
    let host = host_of(url);
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|address| address.is_loopback())
}

/// Whether `named` stands for `issuer`. Only Google has two names, as its documentation says.
pub(super) fn is_same_issuer(named: &str, issuer: &str) -> bool {
    named == issuer || issuer == GOOGLE_ISSUER && named == GOOGLE_HOST
}

fn host_of(url: &str) -> String {
    url.parse::<Uri>().ok().and_then(|uri| uri.host().map(str::to_owned)).unwrap_or_default()
}

fn issuer(text: &str) -> Result<String, String> {
    // Providers often show the address of the document rather than the issuer.
    let url = text.strip_suffix(DISCOVERY_PATH).unwrap_or(text);
    let url = if url.trim_end_matches('/') == GOOGLE_HOST { GOOGLE_ISSUER } else { url };
    let is_private = url.starts_with("https://") || is_loopback(url);
    if !is_web_address(url) || url.contains('?') || !is_private {
        return Err(
            "expected a URL such as https://id.example.org; http:// is for loopback only".into()
        );
    }
    Ok(url.trim_end_matches('/').to_owned())
}

fn dashboard_url(text: &str) -> Result<String, String> {
    if text.is_empty() || is_web_address(text) && !text.contains('?') {
        return Ok(text.trim_end_matches('/').to_owned());
    }
    Err("expected a URL such as https://strobe.example.org, without a user, `?` or `#`".to_owned())
}

fn required(text: &str) -> Result<String, String> {
    match text.trim() {
        "" => Err("required because broker.oidc.issuer is set".to_owned()),
        text => Ok(text.to_owned()),
    }
}

/// Where a provider describes itself, below its issuer.
pub(super) const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";
const GOOGLE_ISSUER: &str = "https://accounts.google.com";
const GOOGLE_HOST: &str = "accounts.google.com";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_issuer_has_https_or_is_on_this_machine() {
        for url in ["https://a.invalid/realm", "http://localhost:1", "http://[::1]:1"] {
            for ending in ["", "/", DISCOVERY_PATH] {
                assert_eq!(issuer(&format!("{url}{ending}")).as_deref(), Ok(url));
            }
        }
        assert_eq!(issuer("accounts.google.com").as_deref(), Ok("https://accounts.google.com"));
        for url in [
            "localhost",
            "http://a.invalid",
            "http://127.0.0.1.a.invalid",
            "http://localhost@a.invalid",
            "https://u:p@a.invalid",
            "https://a.invalid?b",
            "https://a.invalid#b",
            "ftp://localhost",
        ] {
            assert!(issuer(url).is_err(), "{url}");
        }
    }
}
