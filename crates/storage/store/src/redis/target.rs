//! Where Redis is, as its URL says: one server, what Sentinels watch, or a Cluster.
//!
//! | URL | |
//! |---|---|
//! | `redis://[USER:PASSWORD@]HOST:PORT/DB`, `unix://PATH` | a server; a Cluster's node or a Sentinel is recognised |
//! | `redis+sentinel://[USER:PASSWORD@]HOST:PORT,…/NAME[/DB]` | the primary that these Sentinels call NAME |
//! | `redis+cluster://[USER:PASSWORD@]HOST:PORT,…` | a Cluster, found by any of these nodes |
//!
//! `rediss` instead of `redis` uses TLS, to the Sentinels too. User and password are for the servers; those
//! for the Sentinels go in `?sentinel_user=` and `?sentinel_password=`. With `?password_file=` and
//! `?sentinel_password_file=` the URL holds no secret: each is a [`SecretSource`], read for every connection.

use super::config::RedisConfig;
use super::error::RedisError;
use redis::{ClientTlsConfig, ErrorKind, IntoConnectionInfo, RedisResult, TlsCertificates};
use std::fmt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use strobe_wire::secret_source::SecretSource;
use strobe_wire::secret_url::SecretUrl;

/// A parsed Redis URL, which may stand for several servers.
pub(super) struct RedisTarget {
    pub(super) kind: TargetKind,
    /// For messages, and so without user and password.
    pub(super) address: String,
    /// The servers to try, in order. One that fails moves to the end, and a Cluster's nodes are added.
    seeds: Mutex<Vec<String>>,
    scheme: &'static str,
    /// The credentials followed by `@`, or empty.
    user: String,
    parameters: UrlParameters,
    db: String,
    tls: Option<TlsCertificates>,
}

/// What stands after the URL's `?`.
#[derive(Default)]
struct UrlParameters {
    password_file: Option<SecretSource>,
    /// The credentials followed by `@`, or empty.
    sentinel_user: String,
    sentinel_password_file: Option<SecretSource>,
}

/// What the URL says it is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum TargetKind {
    /// A plain URL: the server is asked what it is.
    Probe,
    /// The path of a socket.
    Unix(String),
    /// The name of the primary that the Sentinels watch.
    Sentinel(String),
    Cluster,
}

impl RedisTarget {
    /// Parses the URL and reads the certificates.
    ///
    /// # Errors
    /// The URL is invalid, or a certificate cannot be read.
    pub(super) fn of(config: &RedisConfig) -> Result<Self, RedisError> {
        let wrong = |why: &str| RedisError::Url(why.to_owned());

        // An unescaped `/` in a password would have part of that password taken for a host.
        let url = SecretUrl::new(&*config.url);
        if url.is_cut() {
            return Err(wrong(&url.check().err().unwrap_or_default()));
        }

        // The client's own parser knows neither these schemes nor lists of hosts. The URL is split here,
        // and a plain one is built for each server.
        let (scheme, rest) = config.url.split_once("://").ok_or_else(|| wrong("no scheme"))?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (scheme, mut kind) = match scheme {
            "unix" => ("unix", TargetKind::Unix(format!("unix://{rest}?{query}"))),
            "redis" => ("redis", TargetKind::Probe),
            "rediss" => ("rediss", TargetKind::Probe),
            "redis+sentinel" => ("redis", TargetKind::Sentinel(String::new())),
            "rediss+sentinel" => ("rediss", TargetKind::Sentinel(String::new())),
            "redis+cluster" => ("redis", TargetKind::Cluster),
            "rediss+cluster" => ("rediss", TargetKind::Cluster),
            _ => return Err(wrong("unknown scheme")),
        };

        // With Sentinels the path starts with the primary's name, and the database follows it.
        let mut db = path.trim_end_matches('/');
        if let TargetKind::Sentinel(name) = &mut kind {
            let (master, of) = db.split_once('/').unwrap_or((db, ""));
            if master.is_empty() {
                return Err(wrong("the Sentinel master name is missing"));
            }
            (*name, db) = (master.to_owned(), of);
        }
        if kind == TargetKind::Cluster && !matches!(db, "" | "0") {
            return Err(wrong("Redis Cluster supports only database 0"));
        }

        let port = if matches!(kind, TargetKind::Sentinel(_)) { 26379 } else { 6379 };
        let seeds: Vec<String> = hosts.split(',').map(|host| with_port(host, port)).collect();
        let at = |user: &str| if user.is_empty() { String::new() } else { format!("{user}@") };
        let address = match &kind {
            TargetKind::Unix(_) => rest.to_owned(),
            TargetKind::Sentinel(name) => format!("{} ({name})", seeds.join(",")),
            TargetKind::Probe | TargetKind::Cluster => seeds.join(","),
        };
        let target = Self {
            address,
            parameters: UrlParameters::parse(query, &kind, user)?,
            kind,
            scheme,
            user: at(user),
            db: db.to_owned(),
            tls: if scheme == "rediss" { Some(certificates(config)?) } else { None },
            seeds: Mutex::new(seeds),
        };

        // This connects to nothing. It has the client reject a bad address now instead of at the first
        // pass. A password's file is left for then: like a Redis that is away, it must not stop ingest.
        for seed in target.seeds() {
            let client = target.client(target.server_url(&seed), None);
            client.map_err(|why| RedisError::Url(why.to_string()))?;
        }
        Ok(target)
    }

    /// Returns the servers to try, in order.
    pub(super) fn seeds(&self) -> Vec<String> {
        self.seeds.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Moves a seed that failed to the end.
    pub(super) fn demote_seed(&self, seed: &str) {
        let mut seeds = self.seeds.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = seeds.iter().position(|of| of == seed) {
            let seed = seeds.remove(at);
            seeds.push(seed);
        }
    }

    /// Adds a Cluster's nodes, so that it is still found when the configured ones are down.
    pub(super) fn add_seeds(&self, nodes: impl Iterator<Item = String>) {
        let mut seeds = self.seeds.lock().unwrap_or_else(PoisonError::into_inner);
        for node in nodes {
            if seeds.len() < SEEDS_MAX && !seeds.contains(&node) {
                seeds.push(node);
            }
        }
    }

    pub(super) fn server(&self, address: &str) -> RedisResult<::redis::Client> {
        self.client(self.server_url(address), self.parameters.password_file.as_ref())
    }

    pub(super) fn sentinel(&self, address: &str) -> RedisResult<::redis::Client> {
        let url = format!("{}://{}{address}", self.scheme, self.parameters.sentinel_user);
        self.client(url, self.parameters.sentinel_password_file.as_ref())
    }

    /// Returns the certificates, if they name whom to trust in place of the system's authorities.
    pub(super) fn private_tls(&self) -> Option<&TlsCertificates> {
        self.tls.as_ref().filter(|tls| tls.root_cert.is_some())
    }

    fn server_url(&self, address: &str) -> String {
        if let TargetKind::Unix(url) = &self.kind {
            return url.clone();
        }
        let db = if self.db.is_empty() { "0" } else { &self.db };
        format!("{}://{}{address}/{db}", self.scheme, self.user)
    }

    fn client(&self, url: String, password: Option<&SecretSource>) -> RedisResult<::redis::Client> {
        let mut info = url.into_connection_info()?;

        // Reading it each time lets the password change while the broker runs.
        if let Some(source) = password {
            let password = source
                .read()
                .map_err(|why| (ErrorKind::AuthenticationFailed, "no password", why.to_string()))?;
            let settings = info.redis_settings().clone().set_password(password);
            info = info.set_redis_settings(settings);
        }

        match &self.tls {
            Some(tls) => ::redis::Client::build_with_tls(info, tls.clone()),
            None => ::redis::Client::open(info),
        }
    }
}

impl fmt::Debug for RedisTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target").field("address", &self.address).finish_non_exhaustive()
    }
}

/// Appends the default port unless `host` has one. An IPv6 address must be in brackets.
pub(super) fn with_port(host: &str, port: u16) -> String {
    match host.rsplit_once(':') {
        Some((_, port)) if port.parse::<u16>().is_ok() && !host.ends_with(']') => host.to_owned(),
        _ => format!("{host}:{port}"),
    }
}

impl UrlParameters {
    /// `login` is what stands before the URL's `@`.
    fn parse(query: &str, kind: &TargetKind, login: &str) -> Result<Self, RedisError> {
        let has_sentinels = matches!(kind, TargetKind::Sentinel(_));
        let (mut found, mut user, mut password) = (Self::default(), "", None);
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            match pair.split_once('=') {
                Some(("password_file", value)) => {
                    found.password_file = Some(password_source(value)?);
                }
                Some(("sentinel_user", value)) if has_sentinels => user = value,
                Some(("sentinel_password", value)) if has_sentinels => password = Some(value),
                Some(("sentinel_password_file", value)) if has_sentinels => {
                    found.sentinel_password_file = Some(password_source(value)?);
                }
                // A socket's parameters are passed on to the client.
                _ if matches!(kind, TargetKind::Unix(_)) => {}
                _ => {
                    // Only the name is reported, as the value may be a secret.
                    let name = pair.split('=').next().unwrap_or_default();
                    return Err(RedisError::Url(format!("unknown parameter {name:?}")));
                }
            }
        }

        let has_password = login.split_once(':').is_some_and(|(_, text)| !text.is_empty());
        if has_password && found.password_file.is_some()
            || password.is_some() && found.sentinel_password_file.is_some()
        {
            return Err(RedisError::Url(
                "specify a password or a password file, not both".to_owned(),
            ));
        }

        if password.is_some() || found.sentinel_password_file.is_some() {
            found.sentinel_user = format!("{user}:{}@", password.unwrap_or_default());
        }
        Ok(found)
    }
}

/// Reads the certificates that a connection needs.
///
/// # Errors
/// The URL or a file cannot be used.
pub fn check_files(config: &RedisConfig) -> Result<(), RedisError> {
    RedisTarget::of(config).map(drop)
}

fn password_source(text: &str) -> Result<SecretSource, RedisError> {
    // The URL is stored and sent to other brokers, which have other working directories.
    let source = SecretSource::parse(text);
    if source.path().is_some_and(Path::is_relative) {
        let why = "the password file must be an absolute path, env:NAME or credential:NAME";
        return Err(RedisError::Url(why.to_owned()));
    }
    Ok(source)
}

fn certificates(config: &RedisConfig) -> Result<TlsCertificates, RedisError> {
    let read = |path: &Path| {
        std::fs::read(path)
            .map_err(|source| RedisError::Certificate { path: path.to_owned(), source })
    };
    let client_tls = match &config.identity {
        None => None,
        Some((certificate, key)) => {
            Some(ClientTlsConfig { client_cert: read(certificate)?, client_key: read(key)? })
        }
    };

    let root_cert = config.ca.as_deref().map(read).transpose()?;
    Ok(TlsCertificates { client_tls, root_cert })
}

const SEEDS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    fn of(url: &str) -> Result<RedisTarget, RedisError> {
        RedisTarget::of(&RedisConfig::at(url.to_owned()))
    }

    fn strings(of: &[&str]) -> Vec<String> {
        of.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn urls_are_told_apart() {
        let check = |url: &str, kind: TargetKind, seeds: &[&str], server: &str| {
            let target = of(url).unwrap();
            assert_eq!((&target.kind, target.seeds()), (&kind, strings(seeds)), "{url}");
            let info = target.server("h:9").unwrap();
            let info = info.get_connection_info();
            let redis = info.redis_settings();
            let user = redis.username().unwrap_or("-");
            let found = format!("{} {user} {}", info.addr(), redis.db());
            assert_eq!(found, server, "{url}");
        };
        check("redis://a", TargetKind::Probe, &["a:6379"], "h:9 - 0");
        check("rediss://u:p%40@a:1/3", TargetKind::Probe, &["a:1"], "h:9 u 3");
        let name = || TargetKind::Sentinel("main".into());
        check("redis+sentinel://u:p@a,b:2/main/4", name(), &["a:26379", "b:2"], "h:9 u 4");
        check("redis+sentinel://a/main?sentinel_password=x", name(), &["a:26379"], "h:9 - 0");
        check("redis+cluster://a:1,[::1]:2", TargetKind::Cluster, &["a:1", "[::1]:2"], "h:9 - 0");
        assert_eq!(of("redis+sentinel://u:p@a/main").unwrap().address, "a:26379 (main)");
    }

    #[test]
    fn wrong_urls_say_why_and_no_secret() {
        let check = |url: &str, wanted: &str| {
            let said = of(url).unwrap_err().to_string();
            assert!(said.contains(wanted) && !said.contains("secret"), "{said}");
        };
        check("a:1", "no scheme");
        check("http://u:secret@a", "unknown scheme");
        check("redis+sentinel://u:secret@a", "the Sentinel master name");
        check("redis+cluster://a/3", "only database 0");
        check("redis://u:secret@a?x=secret", "unknown parameter \"x\"");
        check("redis://u:secret@a:1/secret", "invalid Redis URL");
        check("redis://u:secret@a?password_file=/a", "not both");
        check(
            "redis+sentinel://a/m?sentinel_password=secret&sentinel_password_file=/a",
            "not both",
        );
        check("redis://a?password_file=secret", "an absolute path");
        // What stands before the '/' would be asked for as a host.
        check("redis://u:12/secret@a:1/0", "'@' as %40");
        let ca = Some("/nowhere/ca.pem".into());
        let config = RedisConfig { ca, ..RedisConfig::at("rediss://a".to_owned()) };
        let said = RedisTarget::of(&config).unwrap_err().to_string();
        assert!(said.contains("/nowhere/ca.pem"), "{said}");
    }

    #[test]
    fn a_password_file_is_read_for_each_connection() {
        let file =
            std::env::temp_dir().join(format!("strobe-redis-password-{}", std::process::id()));
        let login = |client: RedisResult<::redis::Client>| {
            let redis = client.unwrap().get_connection_info().redis_settings().clone();
            format!("{} {}", redis.username().unwrap_or("-"), redis.password().unwrap_or("-"))
        };
        let [servers, sentinels, socket] = [
            "redis+sentinel://u@a/m?password_file",
            "redis+sentinel://a/m?sentinel_user=s&sentinel_password_file",
            "unix:///a?user=u&password_file",
        ]
        .map(|url| of(&format!("{url}={}", file.display())).unwrap());

        for password in ["first", "@:/?#% ü"] {
            std::fs::write(&file, format!("{password}\r\n")).unwrap();
            assert_eq!(login(servers.server("h:9")), format!("u {password}"));
            assert_eq!(login(socket.server("")), format!("u {password}"));
            assert_eq!(login(sentinels.sentinel("h:9")), format!("s {password}"));
        }
        assert_eq!(login(servers.sentinel("h:9")), "- -");
        assert_eq!(login(sentinels.server("h:9")), "- -");

        std::fs::remove_file(&file).unwrap();
        assert!(servers.server("h:9").unwrap_err().to_string().contains("No such file"));
    }

    #[test]
    fn one_that_does_not_answer_is_asked_last() {
        let target = of("redis+cluster://a:1,b:2").unwrap();
        target.add_seeds(["b:2".to_owned(), "c:3".to_owned()].into_iter());
        target.demote_seed("a:1");
        assert_eq!(target.seeds(), ["b:2", "c:3", "a:1"]);
    }
}
