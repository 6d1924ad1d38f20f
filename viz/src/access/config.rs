//! The settings of signing in, HTTPS and proxies, with each `auto` decided.

use std::net::SocketAddr;
use std::path::PathBuf;
use strobe_wire::networks::NetworkList;
use strobe_wire::pki::is_dashboard_name;
use strobe_wire::settings::{Settings, SettingsError};

/// How a listener is guarded. The default asks nobody to sign in, and trusts no proxy.
#[derive(Clone, Debug, Default)]
pub struct AccessConfig {
    pub(crate) asks_sign_in: bool,
    /// Whether those have to sign in who are neither root nor Strobe's own user, or come through a proxy.
    pub(crate) asks_other_users: bool,
    pub(crate) uses_fleet_certificate: bool,
    pub(crate) client_authority: Option<ClientAuthority>,
    pub(crate) trusted_proxies: NetworkList,
    /// Empty if no proxy signs people in.
    pub(crate) proxy_user_header: String,
}

/// Who signs the client certificates that are accepted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ClientAuthority {
    Fleet,
    File(PathBuf),
}

impl AccessConfig {
    /// Parses and checks the settings.
    ///
    /// # Errors
    /// The first value that is wrong, or that would be without effect.
    pub fn from_settings(settings: &Settings) -> Result<Self, SettingsError> {
        let is_exposed = !parse_listen(settings)?.ip().to_canonical().is_loopback();
        let trusted_proxies: NetworkList = settings.parse("viz.trusted_proxies", str::parse)?;
        let proxy_user_header =
            settings.parse("viz.proxy_user_header", |text| parse_header(text, &trusted_proxies))?;
        let client_authority = match settings.text("viz.client_ca") {
            "" => None,
            "fleet" => Some(ClientAuthority::Fleet),
            path => Some(ClientAuthority::File(path.into())),
        };

        // A proxy brings other machines to a loopback listener. And whoever sets up a way to sign in
        // does not expect those who skip it to be let in as well.
        let has_method = client_authority.is_some() || !proxy_user_header.is_empty();
        let asks_sign_in = settings.parse("viz.sign_in", |text| match text {
            "auto" => Ok(is_exposed || has_method || !trusted_proxies.is_empty()),
            "always" => Ok(true),
            "never" if has_method => {
                Err("viz.client_ca and viz.proxy_user_header require auto or always".to_owned())
            }
            "never" => Ok(false),
            _ => Err("expected auto, always or never".to_owned()),
        })?;

        // Without sign-in, `auto` makes no certificate: opening a fleet to the network takes two decisions.
        let wants_https = settings.parse("viz.https", |text| match text {
            "auto" => Ok((is_exposed && asks_sign_in) || client_authority.is_some()),
            "always" => Ok(true),
            _ => Err("expected auto or always; plain HTTP is for loopback only".to_owned()),
        })?;
        let uses_fleet_certificate = wants_https && settings.text("viz.tls_cert").is_empty();
        if uses_fleet_certificate {
            settings.parse("viz.names", check_names)?;
        }

        Ok(Self {
            asks_sign_in,
            asks_other_users: !asks_sign_in && settings.text("viz.sign_in") == "auto",
            uses_fleet_certificate,
            client_authority,
            trusted_proxies,
            proxy_user_header,
        })
    }

    /// Returns whether all people and programs have to sign in.
    #[must_use]
    pub fn asks_sign_in(&self) -> bool {
        self.asks_sign_in
    }
}

pub(crate) fn parse_listen(settings: &Settings) -> Result<SocketAddr, SettingsError> {
    settings.parse("viz.listen", |text| {
        text.parse()
            .map_err(|_| "expected an address and a port, such as 127.0.0.1:7800".to_owned())
    })
}

fn parse_header(text: &str, proxies: &NetworkList) -> Result<String, String> {
    if !text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
        return Err("expected a header name, such as X-Forwarded-User".to_owned());
    }
    if !text.is_empty() && proxies.is_empty() {
        return Err(
            "any client can forge this header: list the proxy in viz.trusted_proxies".to_owned()
        );
    }
    Ok(text.to_owned())
}

fn check_names(text: &str) -> Result<(), String> {
    let mut names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
    names.find(|name| !is_dashboard_name(name)).map_or(Ok(()), |name| {
        Err(format!(
            "invalid certificate name {name:?}: expected a host name or IP address, without scheme, port \
             or *, and not under .strobe"
        ))
    })
}
