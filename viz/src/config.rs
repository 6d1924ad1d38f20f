//! Viz's settings: the table of keys, and the one place where their texts become typed values.

use std::net::SocketAddr;
use std::path::PathBuf;
use strobe_wire::settings::{SettingKey, Settings, SettingsError};

use crate::access::config::{AccessConfig, parse_listen};
use crate::http_connection::{FrontLimits, HEADERS_MAX};
use crate::live::LiveLimits;
use crate::tls::machine_name;

/// Everything viz needs to know.
#[derive(Clone, Debug)]
pub struct VizConfig {
    /// Where browsers connect.
    pub listen: SocketAddr,
    /// One's own certificate and key. Without them, [`AccessConfig`] decides whether HTTPS is spoken.
    pub tls: Option<TlsFiles>,
    /// Host names that requests may carry besides localhost and IP addresses, lower case.
    pub names: Vec<String>,
    /// State directory: the workers' socket lies in it.
    pub dir: PathBuf,
    /// Connections at once; more get 503.
    pub connections_max: usize,
    /// WebSockets at once; more get 503.
    pub web_sockets_max: usize,
    /// Requests answered at once; more wait.
    pub workers: usize,
    /// Bytes of unsent answers and of the bodies of unanswered requests, of all connections together.
    pub memory_bytes_max: usize,
    /// Bounds of one connection.
    pub front: FrontLimits,
    /// Bounds of the live view.
    pub live: LiveLimits,
}

/// PEM files of the certificate and its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TlsFiles {
    /// The certificate chain.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// Why viz cannot be run this way.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A setting's text is wrong.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// Plain HTTP was asked for on an address that other machines can reach.
    #[error(
        "{0} is reachable from other machines: set viz.https to always, set viz.tls_cert and viz.tls_key, \
         or listen on 127.0.0.1 behind a TLS proxy"
    )]
    PlainText(SocketAddr),
    /// A certificate without a key or a key without a certificate.
    #[error("viz.tls_cert and viz.tls_key must be set together")]
    HalfTls,
}

/// Every key of viz.
pub const KEYS: &[SettingKey] = &[
    SettingKey {
        name: "viz.listen",
        flag: "listen",
        env: "STROBE_VIZ_LISTEN",
        default: "127.0.0.1:7800",
        help: "Listen address for the dashboard and HTTP API.",
    },
    SettingKey {
        name: "viz.sign_in",
        flag: "sign-in",
        env: "STROBE_SIGN_IN",
        default: "auto",
        help: "Who has to sign in: always, never, or auto. With auto, only root and Strobe's own user need not, and only \
             on a loopback address without viz.trusted_proxies and viz.client_ca.",
    },
    SettingKey {
        name: "viz.https",
        flag: "https",
        env: "STROBE_VIZ_HTTPS",
        default: "auto",
        help: "When to serve HTTPS with a certificate from the fleet's CA, if viz.tls_cert is unset: \
             always, or auto (on non-loopback addresses with sign-in, and with viz.client_ca).",
    },
    SettingKey {
        name: "viz.client_ca",
        flag: "client-ca",
        env: "STROBE_VIZ_CLIENT_CA",
        default: "",
        help: "CA whose client certificates authenticate users: fleet, or a PEM file of CA certificates.",
    },
    SettingKey {
        name: "viz.trusted_proxies",
        flag: "trusted-proxies",
        env: "STROBE_VIZ_TRUSTED_PROXIES",
        default: "",
        help: "Comma-separated addresses or networks of proxies whose X-Forwarded-For, -Proto and -Host \
             headers are trusted.",
    },
    SettingKey {
        name: "viz.proxy_user_header",
        flag: "proxy-user-header",
        env: "STROBE_VIZ_PROXY_USER_HEADER",
        default: "",
        help: "Header in which a trusted proxy passes the authenticated user name.",
    },
    SettingKey {
        name: "viz.tls_cert",
        flag: "tls-cert",
        env: "STROBE_VIZ_TLS_CERT",
        default: "",
        help: "PEM file of the certificate chain to use instead of the fleet's; reloaded when it changes.",
    },
    SettingKey {
        name: "viz.tls_key",
        flag: "tls-key",
        env: "STROBE_VIZ_TLS_KEY",
        default: "",
        help: "PEM file of the certificate's private key.",
    },
    SettingKey {
        name: "viz.names",
        flag: "names",
        env: "STROBE_VIZ_NAMES",
        default: "",
        help: "Comma-separated host names that browsers may use; localhost and IP addresses are always allowed.",
    },
    SettingKey {
        name: "viz.broker",
        flag: "broker",
        env: "STROBE_VIZ_BROKER",
        default: "127.0.0.1:7801",
        help: "Broker address as host:port, or a comma-separated list of brokers in one cluster.",
    },
    SettingKey {
        name: "viz.token",
        flag: "token",
        env: "STROBE_VIZ_TOKEN",
        default: "",
        help: "Enrolment token (`strobe token create`), needed only on the first start.",
    },
    SettingKey {
        name: "viz.dir",
        flag: "dir",
        env: "STROBE_DIR",
        default: "auto",
        help: "State directory. auto: /var/lib/strobe/viz for root, else ~/.local/share/strobe/viz.",
    },
    SettingKey {
        name: "viz.connections_max",
        flag: "connections-max",
        env: "STROBE_VIZ_CONNECTIONS_MAX",
        default: "16384",
        help: "Maximum concurrent connections, 1 to 65536; further ones get status 503. Senders of logs and \
             samples leave a quarter of them, at most 512, to readers.",
    },
    SettingKey {
        name: "viz.web_sockets_max",
        flag: "web-sockets-max",
        env: "STROBE_VIZ_WEB_SOCKETS_MAX",
        default: "256",
        help: "Maximum concurrent live dashboards, 0 to 65536; further ones get status 503.",
    },
    SettingKey {
        name: "viz.workers",
        flag: "workers",
        env: "STROBE_VIZ_WORKERS",
        default: "8",
        help: "Maximum queries handled concurrently, 1 to 64; further ones are queued. Other requests have as many workers again.",
    },
    SettingKey {
        name: "viz.hosts_max",
        flag: "hosts-max",
        env: "STROBE_VIZ_HOSTS_MAX",
        default: "20000",
        help: "Maximum hosts in the fleet table, 1 to 1000000.",
    },
];

impl VizConfig {
    /// Parses and checks the settings. `dir` is the state directory that the caller has chosen.
    ///
    /// # Errors
    /// The first value that is wrong, or a combination that is not safe.
    pub fn from_settings(settings: &Settings, dir: PathBuf) -> Result<Self, ConfigError> {
        let listen = parse_listen(settings)?;
        let tls = match (settings.text("viz.tls_cert"), settings.text("viz.tls_key")) {
            ("", "") => None,
            ("", _) | (_, "") => return Err(ConfigError::HalfTls),
            (certificate, key) => {
                Some(TlsFiles { certificate: certificate.into(), key: key.into() })
            }
        };
        let names = settings.text("viz.names").split(',').map(str::trim);
        let names = names.filter(|name| !name.is_empty()).map(str::to_ascii_lowercase).collect();

        let config = Self {
            tls,
            names,
            connections_max: settings
                .parse("viz.connections_max", |t| parse_count(t, 1, 65_536))?,
            web_sockets_max: settings
                .parse("viz.web_sockets_max", |t| parse_count(t, 0, 65_536))?,
            workers: settings.parse("viz.workers", |t| parse_count(t, 1, 64))?,
            live: LiveLimits {
                hosts_max: settings.parse("viz.hosts_max", |t| parse_count(t, 1, 1_000_000))?,
                ..LIVE
            },
            ..Self::plain(listen, dir)
        };
        if !AccessConfig::from_settings(settings)?.uses_fleet_certificate {
            config.check()?;
        }
        Ok(config)
    }

    /// Returns the URL by which people most likely reach this dashboard once it is bound to `bound`.
    #[must_use]
    pub fn url(&self, access: &AccessConfig, bound: SocketAddr) -> String {
        let is_https = self.tls.is_some() || access.uses_fleet_certificate;
        let scheme = if is_https { "https" } else { "http" };

        // The names of a loopback listener are those of a proxy, which has another port.
        let is_exposed = !bound.ip().to_canonical().is_loopback();
        let name = match self.names.first() {
            Some(address) if is_exposed && address.contains(':') => format!("[{address}]"),
            Some(name) if is_exposed => name.clone(),
            _ if bound.ip().is_unspecified() => {
                machine_name().unwrap_or_else(|| "localhost".to_owned())
            }
            _ => return format!("{scheme}://{bound}"),
        };
        format!("{scheme}://{name}:{}", bound.port())
    }

    /// The default configuration: plain HTTP on `listen`, with the state in `dir`.
    #[must_use]
    pub fn plain(listen: SocketAddr, dir: PathBuf) -> Self {
        Self {
            listen,
            tls: None,
            names: Vec::new(),
            dir,
            connections_max: 16_384,
            web_sockets_max: 256,
            workers: 8,
            memory_bytes_max: 128 << 20,
            front: FRONT,
            live: LIVE,
        }
    }

    /// Refuses what would send data in the clear to other machines.
    ///
    /// # Errors
    /// [`ConfigError::PlainText`].
    pub fn check(&self) -> Result<(), ConfigError> {
        // `to_canonical` lets the IPv4-mapped `::ffff:127.0.0.1` count as loopback.
        if self.tls.is_none() && !self.listen.ip().to_canonical().is_loopback() {
            return Err(ConfigError::PlainText(self.listen));
        }
        Ok(())
    }
}

fn parse_count(text: &str, least: usize, most: usize) -> Result<usize, String> {
    match text.parse::<usize>() {
        Ok(number) if least <= number && number <= most => Ok(number),
        _ => Err(format!("expected a number from {least} to {most}")),
    }
}

const FRONT: FrontLimits = FrontLimits {
    head_bytes_max: 136 << 10,
    headers_max: HEADERS_MAX,
    // Grafana sends log queries by GET, with every value of a variable.
    target_bytes_max: 128 << 10,
    body_bytes_max: 16 << 20,
    head_timeout_ms: 10_000,
    body_timeout_ms: 30_000,
    idle_timeout_ms: 60_000,
    requests_max: 10_000,
};

const LIVE: LiveLimits = LiveLimits { hosts_max: 20_000, schemas_max: 200_000, sections_max: 64 };

#[cfg(test)]
mod tests {
    use super::*;

    fn load(args: &[&str]) -> Result<VizConfig, ConfigError> {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let settings = Settings::from_sources(KEYS, None, &|_| None, &args)?;
        VizConfig::from_settings(&settings, PathBuf::from("/nowhere"))
    }

    #[test]
    fn the_defaults_listen_on_loopback_only() {
        let config = load(&[]).unwrap();
        assert_eq!(config.listen.to_string(), "127.0.0.1:7800");
        assert!(config.tls.is_none());
        assert_eq!(load(&["--names", "A.b, c"]).unwrap().names, ["a.b", "c"]);
    }

    #[test]
    fn auto_guards_whatever_other_machines_can_reach() {
        for (args, asks_sign_in, url) in [
            ("--names a.example", false, "http://127.0.0.1:7800"),
            ("--sign-in always", true, "http://127.0.0.1:7800"),
            ("--trusted-proxies ::1", true, "http://127.0.0.1:7800"),
            ("--client-ca fleet", true, "https://127.0.0.1:7800"),
            ("--listen 192.0.2.1:1", true, "https://192.0.2.1:1"),
            (
                "--listen [::]:1 --names a.example --tls-cert a --tls-key b",
                true,
                "https://a.example:1",
            ),
            ("--listen 192.0.2.1:1 --sign-in never --https always", false, "https://192.0.2.1:1"),
        ] {
            let args: Vec<String> = args.split(' ').map(str::to_owned).collect();
            let settings = Settings::from_sources(KEYS, None, &|_| None, &args).unwrap();
            let config = VizConfig::from_settings(&settings, PathBuf::new()).unwrap();
            let access = AccessConfig::from_settings(&settings).unwrap();
            assert_eq!(
                (access.asks_sign_in, &*config.url(&access, config.listen)),
                (asks_sign_in, url)
            );
        }
    }

    #[test]
    fn what_is_not_safe_or_wrong_is_refused_with_the_reason() {
        let table = [
            (
                &["--listen", "0.0.0.0:7800", "--sign-in", "never"][..],
                "is reachable from other machines",
            ),
            (
                &["--listen", "[::ffff:10.0.0.1]:1", "--sign-in", "never"],
                "is reachable from other machines",
            ),
            (&["--listen", "7800"], "expected an address and a port"),
            (&["--tls-cert", "x"], "must be set together"),
            (&["--sign-in", "yes"], "expected auto, always or never"),
            (&["--sign-in", "never", "--client-ca", "fleet"], "require auto or always"),
            (&["--proxy-user-header", "X-User"], "list the proxy in viz.trusted_proxies"),
            (&["--trusted-proxies", "nginx"], "is not an IP address or network"),
            (&["--https", "always", "--names", "a.example:443"], "without scheme, port"),
            (&["--workers", "0"], "a number from 1 to 64"),
            (&["--lisen", "x"], "did you mean `listen`"),
        ];
        for (args, wanted) in table {
            let error = load(args).unwrap_err().to_string();
            assert!(error.contains(wanted), "{args:?}: {error}");
        }
        assert!(load(&["--listen", "[::ffff:127.0.0.1]:1"]).is_ok());
        assert!(load(&["--listen", "0.0.0.0:1", "--tls-cert", "a", "--tls-key", "b"]).is_ok());
    }
}
