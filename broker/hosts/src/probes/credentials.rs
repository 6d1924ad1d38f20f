//! The file `broker.check_credentials`: logins, certificates, CAs and proxies, each bound to hosts.
//!
//! A check names none of them. It gets those of its host, so whoever adds a check cannot send a secret or a file elsewhere.

use super::failure::ProbeError;
use super::trust::TrustedAuthorities;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use strobe_broker_base::http::client::credentials::proxy_for;
use strobe_broker_base::http::client::{ProxyServer, TlsSettings, tls_config};
use strobe_broker_base::settings::check_spec::bare_host;
use strobe_broker_scraping::client::ConfiguredClient;
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml::{self, FileProblem, YamlNode};
use ureq::http::Uri;
use url::Url;

/// The entries of the file. The first that matches a host applies.
#[derive(Debug)]
pub(crate) struct CheckCredentials {
    entries: Vec<BoundClient>,
    /// For all other hosts: the system's CAs, and nothing else.
    anonymous: ConfiguredClient,
}

/// What one request may use.
pub(super) struct HostAccess {
    pub(super) headers: BTreeMap<String, String>,
    pub(super) proxy: Option<ProxyServer>,
    pub(super) tls: TlsSettings,
    /// `None` accepts every server.
    pub(super) authorities: Option<Arc<TrustedAuthorities>>,
    pub(super) has_secrets: bool,
}

/// Where one request goes.
pub(super) struct Destination<'a> {
    pub(super) url: &'a Url,
    pub(super) uri: &'a Uri,
    /// Used in place of the addresses of the URL's host.
    pub(super) address: Option<IpAddr>,
    /// Whether a redirect from another host has led here, or a pin may let another server pass.
    pub(super) is_foreign: bool,
}

#[derive(Debug)]
struct BoundClient {
    hosts: Vec<HostPattern>,
    client: ConfiguredClient,
}

/// `[http://]HOST[:PORT]`, where `HOST` may begin with `*.`.
#[derive(Debug)]
struct HostPattern {
    /// For a wildcard, this begins with the dot.
    host: String,
    port: Option<u16>,
    /// Whether secrets may be sent without TLS.
    allows_plain: bool,
}

impl CheckCredentials {
    /// Parses the file's text, which is empty if there is no file.
    pub(crate) fn parse(path: &Path, text: &str) -> Result<Self, FileProblem> {
        let name = path.to_string_lossy();
        let folder = path.parent().unwrap_or(path);
        let client_of = |node: &YamlNode| {
            HttpSettings::read(node, folder, &mut Vec::new())
                .map(|http| ConfiguredClient::new(&http))
        };

        // Redirects are an option of each check.
        let mut keys = HttpSettings::keys();
        keys.retain(|key| *key != "follow_redirects");
        keys.push("hosts");

        let mut entries = Vec::new();
        for node in yaml::parse(&name, text.as_bytes())?.items()? {
            node.check_keys("an entry", &keys)?;
            let hosts = node.required("hosts")?.items()?.iter().map(HostPattern::read);
            let hosts = hosts.collect::<Result<_, _>>()?;
            entries.push(BoundClient { hosts, client: client_of(node)? });
        }
        Ok(Self { entries, anonymous: client_of(&yaml::parse(&name, b"{}")?)? })
    }

    pub(super) fn access_to(
        &self,
        to: &Destination<'_>,
        deadline: Instant,
    ) -> Result<HostAccess, ProbeError> {
        let port = to.url.port_or_known_default();
        let entry = self.entries.iter().find(|entry| entry.covers(bare_host(to.url), port));
        let client = entry.map_or(&self.anonymous, |entry| &entry.client);
        let may_send_secrets = entry.is_some_and(|entry| entry.may_send_secrets(to));

        let access = || {
            let headers = may_send_secrets.then(|| client.secret_headers("", deadline));
            let headers = headers.transpose()?.unwrap_or_default();
            let has_identity =
                may_send_secrets && client.settings().section("tls_config").has("cert");
            Ok(HostAccess {
                has_secrets: has_identity || !headers.is_empty(),
                headers,
                authorities: authorities_of(client)?,
                proxy: proxy_for(client, client.settings(), to.uri)?,
                tls: if may_send_secrets {
                    client.tls_settings()
                } else {
                    tls_without_identity(client)
                }?,
            })
        };
        access().map_err(ProbeError::Credentials)
    }
}

impl BoundClient {
    fn covers(&self, host: &str, port: Option<u16>) -> bool {
        self.hosts.iter().any(|pattern| pattern.matches(host, port))
    }

    fn may_send_secrets(&self, to: &Destination<'_>) -> bool {
        let (host, port) = (bare_host(to.url), to.url.port_or_known_default());
        let is_tls = to.url.scheme() == "https";
        let allows_plain =
            self.hosts.iter().any(|pattern| pattern.allows_plain && pattern.matches(host, port));

        // Operators choose a machine's address. Only a verified certificate proves that the bound host is there.
        let is_verified =
            is_tls && !self.client.settings().section("tls_config").is_on("insecure_skip_verify");
        let is_bound_address = to.address.is_none_or(|ip| self.covers(&ip.to_string(), port));

        !to.is_foreign && (is_tls || allows_plain) && (is_verified || is_bound_address)
    }
}

impl HostPattern {
    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        let expected = "expected a host, such as shop.example.com, *.example.com:8443, [fd00::7] or http://10.0.0.7";
        Self::parse(node.text()?).ok_or_else(|| node.problem(expected))
    }

    fn parse(text: &str) -> Option<Self> {
        let plain = text.strip_prefix("http://");
        let place = plain.or_else(|| text.strip_prefix("https://")).unwrap_or(text);
        let place = place.strip_suffix('/').unwrap_or(place);
        let (host, port) = match place.rsplit_once(':').filter(|_| !place.ends_with(']')) {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (place, None),
        };

        // Hosts are compared as a URL spells them: in lower case, and in Punycode.
        let domain = host.strip_prefix("*.");
        let spelled = url::Host::parse(domain.unwrap_or(host)).ok()?.to_string();
        let spelled = spelled.trim_matches(['[', ']']);
        let host = if domain.is_some() { format!(".{spelled}") } else { spelled.to_owned() };
        (!host.contains('*')).then_some(Self { host, port, allows_plain: plain.is_some() })
    }

    fn matches(&self, host: &str, port: Option<u16>) -> bool {
        let is_below = self.host.starts_with('.') && host.ends_with(&self.host);
        (host == self.host || is_below) && (self.port.is_none() || self.port == port)
    }
}

/// Trusts whom `client` trusts, but presents no certificate.
fn tls_without_identity(client: &ConfiguredClient) -> Result<TlsSettings, String> {
    let config = client.settings().section("tls_config");
    if !config.has("cert") {
        return client.tls_settings();
    }
    let mut settings = TlsSettings::new(tls_config::verifier(client, config)?);
    settings.server_name = config.json("server_name").as_str().map(str::to_owned);
    Ok(settings)
}

fn authorities_of(client: &ConfiguredClient) -> Result<Option<Arc<TrustedAuthorities>>, String> {
    let config = client.settings().section("tls_config");
    Ok(match config.is_on("insecure_skip_verify") {
        true => None,
        false if config.has("ca") => {
            Some(TrustedAuthorities::new(tls_config::certificates(client, config, "ca")?))
        }
        false => Some(TrustedAuthorities::of_system()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker_base::system::clock::monotonic;

    const FILE: &str = "
- {hosts: [Shop.example, '*.db.example:8443', 'http://[::1]'], bearer_token: a}
- {hosts: [lax.example, 10.0.0.7], bearer_token: b, tls_config: {insecure_skip_verify: true}}
";

    fn gets_login(url: &str, address: &str, is_foreign: bool) -> bool {
        let credentials = CheckCredentials::parse(Path::new("checks.yml"), FILE).unwrap();
        let (uri, url) = (url.parse().unwrap(), url.parse().unwrap());
        let to = Destination { url: &url, uri: &uri, address: address.parse().ok(), is_foreign };
        !credentials.access_to(&to, monotonic()).unwrap().headers.is_empty()
    }

    #[test]
    fn a_secret_goes_only_to_its_hosts() {
        for (url, address, wanted) in [
            ("https://shop.example/", "", true),
            ("https://shop.example/", "10.9.9.9", true),
            ("http://shop.example/", "", false),
            ("https://myshop.example/", "", false),
            ("https://shop.example.org/", "", false),
            ("https://a.db.example:8443/", "", true),
            ("https://a.db.example/", "", false),
            ("https://adb.example:8443/", "", false),
            ("http://[::1]:81/", "", true),
            ("https://lax.example/", "10.0.0.7", true),
            ("https://lax.example/", "10.9.9.9", false),
        ] {
            assert_eq!(gets_login(url, address, false), wanted, "{url} at {address}");
            assert!(!gets_login(url, address, true), "{url} after another host's redirect");
        }
    }

    #[test]
    fn an_entry_must_name_its_hosts() {
        for text in ["- {bearer_token: a}", "- {hosts: ['*']}", "- {hosts: [a/b]}", "- {host: [a]}"]
        {
            assert!(CheckCredentials::parse(Path::new("checks.yml"), text).is_err(), "{text}");
        }
    }
}
