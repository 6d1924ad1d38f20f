//! The text form of a check of any kind. These kinds are *probes*, and have options:
//!
//! ```text
//! https:443/health | https://shop.example.com/ | tls:993 | icmp
//!     followed by any of: status=200-299,401 text=Sign%20in redirects=0 timeout=10s interval=5m
//! ```

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;
use strobe_discovery::check::{CheckError, HealthCheck};
use strobe_rules::duration::format_ms;
use strobe_wire::settings::duration_within;
use url::Url;

/// A check of any kind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum AnyCheck {
    Basic(HealthCheck),
    Probe(ProbeSpec),
}

/// A probe as it was configured.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ProbeSpec {
    pub(crate) kind: ProbeKind,
    /// The statuses that count as success. Empty means 2xx.
    statuses: Vec<RangeInclusive<u16>>,
    /// What the body must contain. Empty means anything.
    pub(crate) text: String,
    redirects_max: Option<u8>,
    pub(crate) timeout_ms: Option<u64>,
    pub(crate) interval_ms: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ProbeKind {
    Https { port: u16, path: String },
    Url(Url),
    Tls { port: u16 },
    Icmp,
}

/// Why a text is not a valid check.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SpecError {
    #[error("{0}, or else https:PORT/PATH, tls:PORT, icmp or a URL that begins with https://")]
    Basic(#[from] CheckError),
    #[error("invalid check: it has more than {SPEC_BYTES_MAX} characters")]
    TooLong,
    #[error("invalid check: the port must be 1 to 65535; a URL begins with https://")]
    Port,
    #[error("invalid check: the path must be printable ASCII; percent-encode other characters")]
    Path,
    #[error("invalid check: the URL is not valid: {0}")]
    Url(#[from] url::ParseError),
    #[error("invalid check: a URL must not contain a login; set it in broker.check_credentials")]
    Login,
    #[error(
        "invalid check: a space must be followed by NAME=VALUE for status, text, redirects, timeout or interval; \
         in a URL, write it as %20"
    )]
    UnknownOption,
    #[error("invalid check: the option {0} needs {1}")]
    Inapplicable(String, &'static str),
    #[error("invalid check: for the option {0}, {1}")]
    Value(String, String),
}

impl AnyCheck {
    /// Returns the value of the label `check`, which is the text without options.
    pub(crate) fn label(&self) -> String {
        match self {
            Self::Basic(check) => check.to_string(),
            Self::Probe(probe) => probe.kind.to_string(),
        }
    }

    /// Returns the host of a check that is given as a URL, and so needs no machine.
    pub(crate) fn url_host(&self) -> Option<&str> {
        match self {
            Self::Probe(ProbeSpec { kind: ProbeKind::Url(url), .. }) => Some(bare_host(url)),
            _ => None,
        }
    }

    pub(crate) fn is_probe(&self) -> bool {
        matches!(self, Self::Probe(_))
    }

    pub(crate) fn into_basic(self) -> Option<HealthCheck> {
        match self {
            Self::Basic(check) => Some(check),
            Self::Probe(_) => None,
        }
    }

    pub(crate) fn into_probe(self) -> Option<ProbeSpec> {
        match self {
            Self::Basic(_) => None,
            Self::Probe(probe) => Some(probe),
        }
    }

    /// Sets an option. `value` is not percent-encoded.
    pub(crate) fn set_option(&mut self, name: &str, value: &str) -> Result<(), SpecError> {
        if !OPTIONS.contains(&name) {
            return Err(SpecError::UnknownOption);
        }
        let Self::Probe(probe) = self else {
            return Err(SpecError::Inapplicable(name.to_owned(), "https:, tls:, icmp or a URL"));
        };
        if matches!(name, "status" | "text" | "redirects") && !probe.kind.is_http() {
            return Err(SpecError::Inapplicable(name.to_owned(), "https: or a URL"));
        }
        probe.set_option(name, value).map_err(|why| SpecError::Value(name.to_owned(), why))
    }
}

impl ProbeSpec {
    /// Returns the options that are set, with values as [`AnyCheck::set_option`] takes them.
    pub(crate) fn options(&self) -> impl Iterator<Item = (&'static str, String)> {
        let status_text = |range: &RangeInclusive<u16>| match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        };
        let duration_text = |ms: u64| format_ms(ms.cast_signed());
        let values = [
            self.statuses.iter().map(status_text).collect::<Vec<_>>().join(","),
            self.text.clone(),
            self.redirects_max.map(|count| count.to_string()).unwrap_or_default(),
            self.timeout_ms.map(duration_text).unwrap_or_default(),
            self.interval_ms.map(duration_text).unwrap_or_default(),
        ];
        OPTIONS.into_iter().zip(values).filter(|(_, value)| !value.is_empty())
    }

    pub(crate) fn expects_status(&self, status: u16) -> bool {
        match self.statuses.as_slice() {
            [] => (200..300).contains(&status),
            ranges => ranges.iter().any(|range| range.contains(&status)),
        }
    }

    pub(crate) fn redirects_max(&self) -> u8 {
        self.redirects_max.unwrap_or(REDIRECTS_MAX)
    }

    fn set_option(&mut self, name: &str, value: &str) -> Result<(), String> {
        match name {
            "status" => {
                let ranges = value.split(',').map(parse_statuses).collect::<Option<Vec<_>>>();
                self.statuses = ranges
                    .filter(|ranges| ranges.len() <= STATUS_RANGES_MAX)
                    .ok_or("expected up to 16 codes or ranges, such as 200-299,401")?;
            }
            "text" if value.len() > TEXT_BYTES_MAX => {
                return Err(format!("expected at most {TEXT_BYTES_MAX} bytes"));
            }
            "text" => value.clone_into(&mut self.text),
            "redirects" => {
                let count = value.parse().ok().filter(|count| *count <= REDIRECTS_MAX);
                self.redirects_max = Some(count.ok_or("expected 0 to 10")?);
            }
            "timeout" => self.timeout_ms = Some(duration_within(value, 10, 60_000)?),
            _ => self.interval_ms = Some(duration_within(value, 1_000, 86_400_000)?),
        }
        Ok(())
    }
}

impl ProbeKind {
    pub(crate) fn is_http(&self) -> bool {
        matches!(self, Self::Https { .. } | Self::Url(_))
    }

    /// Returns `None` if the word is not meant as a probe.
    fn parse(word: &str) -> Result<Option<Self>, SpecError> {
        let (scheme, rest) = word.split_once(':').unwrap_or((word, ""));
        Ok(Some(match scheme.to_ascii_lowercase().as_str() {
            "http" | "https" if rest.starts_with("//") => Self::Url(parse_url(word)?),
            "https" => {
                let (port, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
                    return Err(SpecError::Path);
                }
                let path = if path.is_empty() { "/" } else { path };
                Self::Https { port: parse_port(port)?, path: path.to_owned() }
            }
            "tls" => Self::Tls { port: parse_port(rest)? },
            "icmp" if word == scheme => Self::Icmp,
            _ => return Ok(None),
        }))
    }
}

impl FromStr for AnyCheck {
    type Err = SpecError;

    fn from_str(text: &str) -> Result<Self, SpecError> {
        if text.len() > SPEC_BYTES_MAX {
            return Err(SpecError::TooLong);
        }

        let mut words = text.split_ascii_whitespace();
        let first = words.next().unwrap_or_default();
        let mut check = match ProbeKind::parse(first)? {
            None => Self::Basic(first.parse()?),
            Some(kind) => Self::Probe(ProbeSpec {
                kind,
                statuses: Vec::new(),
                text: String::new(),
                redirects_max: None,
                timeout_ms: None,
                interval_ms: None,
            }),
        };
        for word in words {
            let (name, value) = word.split_once('=').ok_or(SpecError::UnknownOption)?;
            check.set_option(name, &percent_decode_str(value).decode_utf8_lossy())?;
        }

        // Escapes make a text longer, and what is stored has to parse again.
        if check.to_string().len() > SPEC_BYTES_MAX { Err(SpecError::TooLong) } else { Ok(check) }
    }
}

impl fmt::Display for AnyCheck {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.label())?;
        let Self::Probe(probe) = self else { return Ok(()) };
        probe.options().try_for_each(|(name, value)| match name {
            "text" => write!(out, " text={}", utf8_percent_encode(&value, NON_ALPHANUMERIC)),
            _ => write!(out, " {name}={value}"),
        })
    }
}

impl fmt::Display for ProbeKind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Https { port, path } => write!(out, "https:{port}{path}"),
            Self::Url(url) => url.fmt(out),
            Self::Tls { port } => write!(out, "tls:{port}"),
            Self::Icmp => out.write_str("icmp"),
        }
    }
}

/// Returns the host without the brackets of an IPv6 address.
pub(crate) fn bare_host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

fn parse_url(text: &str) -> Result<Url, SpecError> {
    let mut url = Url::parse(text)?;
    // The URL becomes a label, which every viewer can read.
    if !url.username().is_empty() || url.password().is_some() {
        return Err(SpecError::Login);
    }
    if url.port() == Some(0) {
        return Err(SpecError::Port);
    }
    url.set_fragment(None);
    Ok(url)
}

fn parse_port(text: &str) -> Result<u16, SpecError> {
    text.parse().ok().filter(|port| *port > 0).ok_or(SpecError::Port)
}

fn parse_statuses(text: &str) -> Option<RangeInclusive<u16>> {
    // `2xx` is 200 to 299.
    if let Some(class) = text.trim().strip_suffix("xx").filter(|class| class.len() == 1) {
        return parse_statuses(&format!("{class}00-{class}99"));
    }

    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let code = |text: &str| text.trim().parse().ok().filter(|code| (100..1000).contains(code));
    Some(code(first)?..=code(last)?).filter(|range| !range.is_empty())
}

/// In the order in which they are written.
const OPTIONS: [&str; 5] = ["status", "text", "redirects", "timeout", "interval"];
/// As many as blackbox_exporter follows.
const REDIRECTS_MAX: u8 = 10;
const SPEC_BYTES_MAX: usize = 2048;
const TEXT_BYTES_MAX: usize = 256;
const STATUS_RANGES_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn stored(text: &str) -> String {
        text.parse::<AnyCheck>().map_or_else(|why| why.to_string(), |check| check.to_string())
    }

    #[test]
    fn a_check_is_stored_in_one_form() {
        for (text, wanted) in [
            ("https:443", "https:443/"),
            ("http:80", "http:80/"),
            ("https:1/ status=2xx,404", "https:1/ status=200-299,404"),
            (" HTTPS://Shop.Example.com:443#top\r\n", "https://shop.example.com/"),
            ("https://b\u{fc}cher.example/\u{e4}", "https://xn--bcher-kva.example/%C3%A4"),
            ("icmp interval=90s timeout=1500ms", "icmp timeout=1s500ms interval=1m30s"),
            (
                "http://[::1]:8/ text=a%20b status=200-299,401",
                "http://[::1]:8/ status=200-299,401 text=a%20b",
            ),
        ] {
            assert_eq!(stored(text), wanted);
            assert_eq!(stored(wanted), wanted);
        }
    }

    #[test]
    fn a_mistake_is_named() {
        for (text, wanted) in [
            ("ping", "icmp or a URL"),
            ("tls:0", "1 to 65535"),
            ("https://", "not valid"),
            ("https://me:secret@a/", "broker.check_credentials"),
            ("https://a/ b", "NAME=VALUE"),
            ("https:1/ status=300-200", "such as 200-299"),
            ("https:1/ redirects=11", "0 to 10"),
            ("tls:1 text=a", "needs https: or a URL"),
            ("tcp:1 interval=1m", "needs https:, tls:"),
        ] {
            assert!(stored(text).contains(wanted), "{text}: {}", stored(text));
        }
    }

    proptest! {
        #[test]
        fn what_is_accepted_is_read_back_the_same(
            text in "(https?:(//)?|tls:|icmp)[0-9a.]{0,4}(/.{0,8})?( (text=.{0,8}|timeout=[0-9]{1,5}ms|status=[0-9,-]{3,7})){0,2}"
        ) {
            if let Ok(check) = text.parse::<AnyCheck>() {
                prop_assert_eq!(check.to_string().parse::<AnyCheck>().unwrap(), check);
            }
        }
    }
}
