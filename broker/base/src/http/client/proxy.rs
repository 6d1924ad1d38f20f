//! Chooses the proxy for a URL, from a channel's keys or from the environment.

use super::no_proxy::is_exempt;
use crate::http::form::percent_decode;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::fmt;
use ureq::http::Uri;

/// The proxy for each scheme, and the servers that are reached without it.
pub struct ProxyRules {
    http: ProxySetting,
    https: ProxySetting,
    /// Without a list, even loopback goes through the proxy.
    no_proxy: Option<String>,
}

struct ProxySetting {
    /// The key or variable, for errors.
    name: &'static str,
    url: String,
}

/// A parsed proxy URL.
pub struct ProxyServer {
    pub(super) protocol: ProxyProtocol,
    /// `http://HOST:PORT` whatever the protocol is, which is the form that ureq resolves.
    pub(super) address: Uri,
    pub(super) login: Option<ProxyLogin>,
    /// Further headers for CONNECT, as `Name: value`.
    pub(crate) connect_headers: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ProxyProtocol {
    Http,
    Https,
    Socks5,
}

pub(super) struct ProxyLogin {
    pub(super) user: String,
    pub(super) password: String,
}

/// A setting holds no usable proxy. The value is left out, as it may have a password.
#[derive(Debug, thiserror::Error)]
#[error("{0} is not the URL of an http://, https:// or socks5:// proxy")]
pub struct ProxySettingError(&'static str);

impl ProxyRules {
    /// Reads `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`.
    pub fn from_environment() -> Self {
        Self::from_variables(|name| std::env::var(name).ok())
    }

    /// Takes a channel's `proxy_url` and `no_proxy`. As in Alertmanager, only the latter exempts loopback.
    pub(crate) fn from_keys(proxy_url: &str, no_proxy: Option<&str>) -> Self {
        let setting = || ProxySetting { name: "`proxy_url`", url: proxy_url.to_owned() };
        Self { http: setting(), https: setting(), no_proxy: no_proxy.map(str::to_owned) }
    }

    /// Returns the proxy for `target`, if it has one.
    pub fn proxy_for(&self, target: &Uri) -> Result<Option<ProxyServer>, ProxySettingError> {
        let setting = if is_https(target) { &self.https } else { &self.http };
        let is_listed = |list: &str| is_exempt(list, bare_host(target), port_of(target));
        if setting.url.is_empty() || self.no_proxy.as_deref().is_some_and(is_listed) {
            return Ok(None);
        }

        // Going around a proxy that is misspelt would hide the mistake.
        ProxyServer::parse(&setting.url).map(Some).ok_or(ProxySettingError(setting.name))
    }

    fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        // The name in upper case counts, unless it is empty.
        let read = |name: &str| {
            let upper = variable(name).filter(|value| !value.is_empty());
            upper.or_else(|| variable(&name.to_ascii_lowercase())).unwrap_or_default()
        };
        let setting = |name: &'static str| ProxySetting { name, url: read(name) };
        Self {
            http: setting("HTTP_PROXY"),
            https: setting("HTTPS_PROXY"),
            no_proxy: Some(read("NO_PROXY")),
        }
    }
}

impl ProxyServer {
    /// Returns the value of `Proxy-Authorization`.
    pub(crate) fn authorization(&self) -> Option<String> {
        let ProxyLogin { user, password } = self.login.as_ref()?;
        Some(format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))))
    }

    fn parse(url: &str) -> Option<Self> {
        let (scheme, rest) = url.trim().split_once("://").unwrap_or_else(|| ("http", url.trim()));
        let (protocol, default_port) = match scheme.to_ascii_lowercase().as_str() {
            "http" => (ProxyProtocol::Http, 80),
            "https" => (ProxyProtocol::Https, 443),
            // In Go the proxy resolves names under both schemes.
            "socks5" | "socks5h" => (ProxyProtocol::Socks5, 1080),
            _ => return None,
        };

        let authority = rest.split(['/', '?', '#']).next()?;
        let (login, place) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (host, port) = match place.rsplit_once(':').filter(|_| !place.ends_with(']')) {
            Some((host, port)) => (host, port.parse::<u16>().ok()?),
            None => (place, default_port),
        };
        let address: Uri = format!("http://{host}:{port}").parse().ok()?;

        let login = if login.is_empty() { None } else { Some(ProxyLogin::parse(login)?) };
        (!host.is_empty()).then(|| Self { protocol, address, login, connect_headers: Vec::new() })
    }
}

impl fmt::Debug for ProxyServer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The login and the headers are secrets.
        write!(out, "{:?} {}:{}", self.protocol, bare_host(&self.address), port_of(&self.address))
    }
}

impl ProxyLogin {
    fn parse(login: &str) -> Option<Self> {
        // A plus sign stands for a space only in a form.
        let decode = |part: &str| percent_decode(part).ok();
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        Some(Self { user: decode(user)?, password: decode(password)? })
    }
}

pub(super) fn is_https(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

/// Returns the host without the brackets of an IPv6 address.
pub(super) fn bare_host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

pub(super) fn port_of(uri: &Uri) -> u16 {
    uri.port_u16().unwrap_or_else(|| if is_https(uri) { 443 } else { 80 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_scheme_has_its_own_variable() {
        for (variables, target, wanted) in [
            ("HTTP_PROXY=p.example:3128", "http://a.example", "Http p.example:3128"),
            ("HTTP_PROXY=p.example:3128", "https://a.example", "direct"),
            ("HTTPS_PROXY=p.example:3128", "http://a.example", "direct"),
            ("ALL_PROXY=p.example:3128", "https://a.example", "direct"),
            ("HTTPS_PROXY=https://p.example/", "https://a.example", "Https p.example:443"),
            ("HTTPS_PROXY=socks5h://[::1]", "https://a.example", "Socks5 ::1:1080"),
            ("HTTPS_PROXY=upper https_proxy=lower", "https://a.example", "Http upper:80"),
            ("HTTPS_PROXY= https_proxy=lower", "https://a.example", "Http lower:80"),
            ("HTTPS_PROXY=p", "https://[::1]:8443", "direct"),
            ("HTTPS_PROXY=p no_proxy=a.example:443", "https://a.example", "direct"),
            ("HTTPS_PROXY=p no_proxy=a.example:443", "https://a.example:8443", "Http p:80"),
            ("HTTP_PROXY=ftp://u:s3cret@p", "http://a.example", "HTTP_PROXY is not the URL"),
            ("HTTP_PROXY=http://u:s3/cret@p", "http://a.example", "HTTP_PROXY is not the URL"),
        ] {
            let rules = ProxyRules::from_variables(|name| {
                let mut all = variables.split(' ');
                all.find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            });
            let found = match rules.proxy_for(&target.parse().unwrap()) {
                Ok(Some(proxy)) => format!("{proxy:?}"),
                Ok(None) => "direct".to_owned(),
                Err(why) => why.to_string(),
            };
            assert!(found.starts_with(wanted), "{variables} {target}: {found}");
        }
    }
}
