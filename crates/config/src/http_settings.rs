//! The keys of `http_config`: authentication, TLS and proxies.

use crate::keys::KeyType::{Flag, Map, Secret, Section, Text, Texts, Unsupported, Url};
use crate::keys::{ChannelSettings, KeyGroup, KeyType, SettingsReader};
use crate::yaml::{FileProblem, YamlNode};
use serde_json::Value;
use std::fmt;
use std::path::{Path, PathBuf};

/// Those keys where they stand among others, as in `prometheus.yml`.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpSettings {
    values: Value,
    /// Where relative paths start.
    pub folder: PathBuf,
}

impl HttpSettings {
    /// Returns the names of all of them.
    #[must_use]
    pub fn keys() -> Vec<&'static str> {
        HTTP_KEYS.iter().flat_map(|group| group.1.split(' ')).chain(["bearer_token_file"]).collect()
    }

    /// Reads [`Self::keys`] of a map, and ignores its others.
    pub fn read(
        node: &YamlNode,
        folder: &Path,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        let mut reader = SettingsReader { warnings, templates: Vec::new() };
        let values =
            reader.read_section("http_config", &node.with_only(&Self::keys())?, HTTP_KEYS)?;
        check_http(ChannelSettings::of(&values)).map_err(|why| node.problem(why))?;
        Ok(Self { values, folder: folder.to_owned() })
    }

    /// Returns their checked values.
    #[must_use]
    pub fn settings(&self) -> ChannelSettings<'_> {
        ChannelSettings::of(&self.values)
    }
}

impl fmt::Debug for HttpSettings {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings().fmt(out)
    }
}

/// Checks the keys of `http_config` that depend on each other.
pub fn check_http(http: ChannelSettings<'_>) -> Result<(), String> {
    check_at_most_one(http, "basic_auth authorization bearer_token oauth2")?;

    let oauth2 = http.section("oauth2");
    if http.has("oauth2") && !(oauth2.has("client_id") && oauth2.has("token_url")) {
        return Err("`oauth2` needs `client_id` and `token_url`".to_owned());
    }
    if oauth2.text("grant_type") == "urn:ietf:params:oauth:grant-type:jwt-bearer"
        && !oauth2.has("client_certificate_key")
    {
        return Err("the JWT-bearer grant needs `client_certificate_key_file`".to_owned());
    }
    check_tls(http).and_then(|()| check_tls(oauth2))
}

/// Checks the `tls_config` in a section.
pub fn check_tls(section: ChannelSettings<'_>) -> Result<(), String> {
    let tls = section.section("tls_config");
    if tls.has("cert") != tls.has("key") {
        return Err("`tls_config` needs both `cert_file` and `key_file`, or neither".to_owned());
    }
    Ok(())
}

/// Checks that a section has at most one of the space-separated `keys`.
pub fn check_at_most_one(section: ChannelSettings<'_>, keys: &str) -> Result<(), String> {
    let mut given = keys.split(' ').filter(|key| section.has(key));
    match (given.next(), given.next()) {
        (Some(first), Some(second)) => Err(format!("set `{first}` or `{second}`, not both")),
        _ => Ok(()),
    }
}

/// The keys of `http_config`.
pub const HTTP_KEYS: &[KeyGroup] = &[
    KeyGroup(Section(&[KeyGroup(Secret, "username password")]), "basic_auth"),
    KeyGroup(Section(&[KeyGroup(Text, "type"), KeyGroup(Secret, "credentials")]), "authorization"),
    KeyGroup(Secret, "bearer_token"),
    KeyGroup(OAUTH2, "oauth2"),
    KeyGroup(Map(&Section(&[KeyGroup(Texts, "values secrets files")])), "http_headers"),
    KeyGroup(Flag, "follow_redirects enable_http2 proxy_from_environment"),
    KeyGroup(KeyType::ProxyUrl, "proxy_url"),
    KeyGroup(Text, "no_proxy"),
    PROXY_HEADERS,
    KeyGroup(TLS, "tls_config"),
];

/// The keys of `tls_config`.
pub const TLS: KeyType = Section(&[
    KeyGroup(Secret, "ca cert key"),
    KeyGroup(Flag, "insecure_skip_verify"),
    KeyGroup(Text, "server_name"),
    TLS_VERSIONS,
]);

const OAUTH2: KeyType = Section(&[
    KeyGroup(Text, "client_id no_proxy grant_type client_certificate_key_id iss audience"),
    KeyGroup(Secret, "client_secret client_certificate_key"),
    KeyGroup(KeyType::Choice(&["RS256", "RS384", "RS512", ""]), "signature_algorithm"),
    KeyGroup(Map(&KeyType::Tree), "claims"),
    KeyGroup(Url, "token_url"),
    KeyGroup(KeyType::ProxyUrl, "proxy_url"),
    KeyGroup(Texts, "scopes"),
    KeyGroup(Map(&Text), "endpoint_params"),
    KeyGroup(Flag, "proxy_from_environment"),
    PROXY_HEADERS,
    KeyGroup(TLS, "tls_config"),
]);

const TLS_VERSIONS: KeyGroup =
    KeyGroup(Unsupported("Strobe supports TLS 1.2 and 1.3"), "min_version max_version");
const PROXY_HEADERS: KeyGroup = KeyGroup(Map(&Texts), "proxy_connect_header");
