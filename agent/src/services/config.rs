//! The keys `agent.find_services` and `agent.service.*`.

use super::kind::DatabaseKind;
use super::naming::{NAME_BYTES_MAX, is_name_character};
use super::target::{DatabaseTarget, ServerAddress};
use crate::inputs::options::split_words;
use percent_encoding::percent_decode_str;
use strobe_wire::secret_source::SecretSource;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, boolean, pairs};

#[derive(Clone, Debug)]
pub(crate) struct ServicesConfig {
    /// Whether the host's processes are read at all.
    pub(super) finds: bool,
    pub(super) named: Vec<NamedService>,
}

/// It takes the place of a found service of the same name.
#[derive(Clone, Debug)]
pub(super) struct NamedService {
    pub(super) name: String,
    pub(super) source: ServiceSource,
}

#[derive(Clone, Debug)]
pub(super) enum ServiceSource {
    Off,
    Database(DatabaseTarget),
    /// A glob of absolute paths.
    AccessLogs(String),
}

#[derive(Debug, thiserror::Error)]
enum ServiceSettingError {
    #[error("a name has 1 to {NAME_BYTES_MAX} letters, digits and characters of \"_-.:@/\"")]
    Name,
    #[error(
        "expected off, the absolute path of an access log, or a URL with postgres://, mysql:// or redis://"
    )]
    Form,
    #[error("the URL must not have the password; add password_file=PATH")]
    PasswordInUrl,
    #[error("expected HOST or HOST:PORT in the URL, or socket=PATH after it")]
    Address,
    #[error(
        "the only options are password_file=PATH and socket=PATH, which follow the URL after a space"
    )]
    Option,
    #[error("at most {NAMED_MAX} services may be named")]
    TooMany,
}

impl ServicesConfig {
    pub(crate) fn new(settings: &Settings) -> Result<Self, SettingsError> {
        let named = settings.parse_list(NAMED_KEY.name, |text| {
            let all = pairs(text)?;
            if all.len() > NAMED_MAX {
                return Err(ServiceSettingError::TooMany.to_string());
            }
            all.into_iter()
                .map(|(name, text)| match parse_source(&name, &split_words(&text)?) {
                    Ok(source) => Ok(NamedService { name, source }),
                    Err(why) => Err(format!("{name}: {why}")),
                })
                .collect()
        })?;
        Ok(Self { finds: settings.parse(FIND_KEY.name, boolean)?, named })
    }

    /// Returns whether there is nothing to do.
    pub(super) fn is_empty(&self) -> bool {
        !self.finds && self.named.is_empty()
    }

    pub(super) fn is_off(&self, name: &str) -> bool {
        self.named
            .iter()
            .any(|service| service.name == name && matches!(service.source, ServiceSource::Off))
    }
}

fn parse_source(name: &str, words: &[String]) -> Result<ServiceSource, ServiceSettingError> {
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.chars().all(is_name_character) {
        return Err(ServiceSettingError::Name);
    }
    match words {
        [word] if word == "off" => Ok(ServiceSource::Off),
        [path] if path.starts_with('/') && glob::Pattern::new(path).is_ok() => {
            Ok(ServiceSource::AccessLogs(path.clone()))
        }
        [url, options @ ..] => parse_target(url, options).map(ServiceSource::Database),
        [] => Err(ServiceSettingError::Form),
    }
}

/// Parses `SCHEME://[USER@]HOST[:PORT][/DATABASE]` and its options.
fn parse_target(url: &str, options: &[String]) -> Result<DatabaseTarget, ServiceSettingError> {
    let (kind, rest) = match url.split_once("://") {
        Some(("postgres" | "postgresql", rest)) => (DatabaseKind::Postgres, rest),
        Some(("mysql" | "mariadb", rest)) => (DatabaseKind::Mysql, rest),
        Some(("redis" | "valkey", rest)) => (DatabaseKind::Redis, rest),
        _ => return Err(ServiceSettingError::Form),
    };
    let (user, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    if user.contains(':') {
        return Err(ServiceSettingError::PasswordInUrl);
    }
    if rest.contains('?') {
        return Err(ServiceSettingError::Option);
    }
    let (authority, database) = rest.split_once('/').unwrap_or((rest, ""));

    let mut password = None;
    let mut socket = None;
    for option in options {
        match option.split_once('=') {
            Some(("password_file", source)) => password = Some(SecretSource::parse(source)),
            Some(("socket", path)) => socket = Some(ServerAddress::Unix(path.into())),
            _ => return Err(ServiceSettingError::Option),
        }
    }

    let address = socket.or_else(|| parse_address(authority, kind));
    let decoded = |text: &str| {
        (!text.is_empty()).then(|| percent_decode_str(text).decode_utf8_lossy().into())
    };
    Ok(DatabaseTarget {
        kind,
        address: address.ok_or(ServiceSettingError::Address)?,
        user: decoded(user),
        database: decoded(database),
        password,
    })
}

fn parse_address(authority: &str, kind: DatabaseKind) -> Option<ServerAddress> {
    let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
        Some((host, port)) => (host, port.parse().ok()?),
        None => (authority, kind.default_port()),
    };
    let host = host.trim_matches(['[', ']']).to_owned();
    (!host.is_empty()).then_some(ServerAddress::Named { host, port })
}

pub(crate) const SERVICE_KEYS: &[SettingKey] = &[FIND_KEY, NAMED_KEY];

const FIND_KEY: SettingKey = SettingKey {
    name: "agent.find_services",
    flag: "find-services",
    env: "STROBE_FIND_SERVICES",
    default: "true",
    help: "Group processes into services, read the databases among them, and count the access logs of web servers.",
};

const NAMED_KEY: SettingKey = SettingKey {
    name: "agent.service.*",
    flag: "service.*",
    env: "STROBE_SERVICE",
    default: "",
    help: "A database, an access log, or off for a found service (docs/metrics/services.md): --service.db \"postgres://USER@HOST password_file=PATH\".",
};

const NAMED_MAX: usize = 24;

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<ServiceSource, ServiceSettingError> {
        parse_source("db", &split_words(text).unwrap())
    }

    #[test]
    fn a_url_names_the_user_the_address_and_the_database() {
        let Ok(ServiceSource::Database(target)) =
            parse("postgresql://a%40b@[::1]/shop password_file=/etc/pw")
        else {
            panic!("no database")
        };
        assert_eq!(target.address.to_string(), "[::1]:5432");
        assert_eq!(target.user.as_deref(), Some("a@b"));
        assert_eq!(target.database.as_deref(), Some("shop"));
        assert!(target.password.is_some());
    }

    #[test]
    fn a_mistake_is_named_without_the_password() {
        for (text, wanted) in [
            ("redis://:secret@cache", "password_file"),
            ("mysql://db?password=secret", "after a space"),
            ("mysql://db password=secret", "only options"),
            ("mysql://db:port", "HOST:PORT"),
            ("rediss://cache", "redis://"),
            ("access.log", "absolute path"),
        ] {
            let message = parse(text).unwrap_err().to_string();
            assert!(message.contains(wanted) && !message.contains("secret"), "{text}: {message}");
        }
    }
}
