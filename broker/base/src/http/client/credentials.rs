//! The logins, headers and proxy of an `http_config`, which channels and scrape jobs both have.

use super::{ProxyRules, ProxyServer};
use crate::http::form::percent_decode;
use base64::prelude::{BASE64_STANDARD, Engine};
use std::collections::BTreeMap;
use strobe_config::keys::ChannelSettings;
use ureq::http::Uri;

/// Reads the secrets that a configuration names.
pub trait SecretFiles {
    fn read_file(&self, file: &str) -> Result<String, String>;

    /// Notes a secret, for a caller whose errors quote responses.
    fn hide(&self, _secret: &str) {}

    /// Returns `key`, or the content of `key_file`. A file is read each time, so it can be replaced.
    fn secret(&self, section: ChannelSettings<'_>, key: &str) -> Result<String, String> {
        let secret = match section.text(&format!("{key}_file")) {
            "" => section.text(key).to_owned(),
            file => self.read_file(file)?,
        };
        self.hide(&secret);
        Ok(secret)
    }
}

/// Returns `http_headers`, with names in lower case.
pub fn custom_headers(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
) -> Result<BTreeMap<String, String>, String> {
    let mut all = BTreeMap::new();
    let headers = config.section("http_headers");
    for name in headers.templates().map(|field| field.key) {
        let header = headers.section(name);
        let inline = [header.texts("values"), header.texts("secrets")].concat();
        let inline = inline.into_iter().map(|value| Ok(value.to_owned()));
        let from_files = header.texts("files").into_iter().map(|file| files.read_file(file));
        let values: Vec<_> = inline.chain(from_files).collect::<Result<_, _>>()?;
        values.iter().for_each(|value| files.hide(value));
        all.insert(name.to_ascii_lowercase(), values.join(", "));
    }

    Ok(all)
}

/// Returns the `Authorization` header that an `http_config` asks for. `token` gets one by OAuth 2.0.
pub fn authorization(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
    token: impl FnOnce() -> Result<String, String>,
) -> Result<Option<String>, String> {
    let secret = |section, key| files.secret(config.section(section), key);
    Ok(Some(if config.has("basic_auth") {
        basic(&format!(
            "{}:{}",
            secret("basic_auth", "username")?,
            secret("basic_auth", "password")?
        ))
    } else if config.has("authorization") {
        let scheme = config.section("authorization").json("type").as_str().unwrap_or("Bearer");
        format!("{scheme} {}", secret("authorization", "credentials")?)
    } else if config.has("bearer_token") {
        format!("Bearer {}", files.secret(config, "bearer_token")?)
    } else if config.has("oauth2") {
        format!("Bearer {}", token().map_err(|why| format!("cannot get an OAuth2 token: {why}"))?)
    } else {
        return Ok(None);
    }))
}

/// Returns the `Authorization` header for `user:password`.
pub fn basic(login: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(login))
}

/// Returns the `Authorization` header for the user and password in a URL. ureq would not undo their escapes.
pub fn login_in(url: &str) -> Option<String> {
    let (login, _) = url.split_once("://")?.1.split(['/', '?', '#']).next()?.rsplit_once('@')?;
    let colon = if login.contains(':') { "" } else { ":" };
    // A plus sign stands for a space only in a form, and has to survive in a password.
    Some(basic(&(percent_decode(login).ok()? + colon)))
}

/// Returns the proxy that an `http_config` chooses for `uri`, if any.
pub fn proxy_for(
    files: &dyn SecretFiles,
    config: ChannelSettings<'_>,
    uri: &Uri,
) -> Result<Option<ProxyServer>, String> {
    let rules = match config.text("proxy_url") {
        "" if config.is_on("proxy_from_environment") => ProxyRules::from_environment(),
        url => ProxyRules::from_keys(url, config.json("no_proxy").as_str()),
    };
    let Some(mut proxy) = rules.proxy_for(uri).map_err(|why| why.to_string())? else {
        return Ok(None);
    };

    // A proxy's error page may quote the headers that it got.
    files.hide(&proxy.authorization().unwrap_or_default());
    let headers = config.section("proxy_connect_header");
    for name in headers.templates().map(|field| field.key) {
        for value in headers.texts(name) {
            files.hide(value);
            proxy.connect_headers.push(format!("{name}: {value}"));
        }
    }
    Ok(Some(proxy))
}
