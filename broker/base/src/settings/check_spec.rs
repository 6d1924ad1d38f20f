//! The text form of a check of any kind. Those of the first line are *probes*.
//!
//! ```text
//! https:443/health | https://shop.example.com/ | tls:993 | icmp
//!     followed by any of: status=200-299,401 text=Sign%20in redirects=0 timeout=10s interval=5m pin=SHA256
//! job:backup every=1d grace=1h
//! any check, followed by: labels=env=prod,team=shop paused=true
//! ```

use super::job_spec::{JOB_OPTIONS, JobSpec};
use percent_encoding::{
    AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode,
};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;
use strobe_config::duration::format_ms;
use strobe_discovery::check::{CheckSyntaxError, HealthCheck};
use strobe_wire::schema::is_label_name;
use strobe_wire::settings::duration_within;
use url::Url;

/// A check of any kind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AnyCheck {
    pub subject: CheckSubject,
    pub labels: BTreeMap<String, String>,
    pub is_paused: bool,
}

/// What a check looks at.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CheckSubject {
    Basic(HealthCheck),
    Probe(ProbeSpec),
    Job(JobSpec),
}

/// A probe as it was configured.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProbeSpec {
    pub kind: ProbeKind,
    /// The statuses that count as success. Empty means 2xx.
    statuses: Vec<RangeInclusive<u16>>,
    /// What the body must contain. Empty means anything.
    pub text: String,
    redirects_max: Option<u8>,
    pub timeout_ms: Option<u64>,
    pub interval_ms: Option<u64>,
    /// The SHA-256 of a trusted certificate, in lower case.
    pub pin: Option<String>,
}

/// The protocol and the target of a probe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProbeKind {
    Https { port: u16, path: String },
    Url(Url),
    Tls { port: u16 },
    Icmp,
}

/// Why a text is not a valid check.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    #[error("{0}, or else https:PORT/PATH, tls:PORT, icmp or a URL that begins with https://")]
    Basic(#[from] CheckSyntaxError),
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
        "invalid check: a space must be followed by NAME=VALUE for an option such as status, text or timeout; \
         in a URL, write it as %20"
    )]
    UnknownOption,
    #[error("invalid check: the name of a job has up to 100 letters, digits and -_.")]
    JobName,
    #[error("invalid check: the option {0} needs {1}")]
    Inapplicable(String, &'static str),
    #[error("invalid check: for the option {0}, {1}")]
    Value(String, String),
}

impl AnyCheck {
    /// Returns the value of the label `check`, which is the text without options.
    pub fn label(&self) -> String {
        match &self.subject {
            CheckSubject::Basic(check) => check.to_string(),
            CheckSubject::Probe(probe) => probe.kind.to_string(),
            CheckSubject::Job(job) => format!("job:{}", job.name),
        }
    }

    /// Returns the host of a URL or the name of a job. Such a check needs no machine.
    pub fn own_name(&self) -> Option<&str> {
        match &self.subject {
            CheckSubject::Probe(ProbeSpec { kind: ProbeKind::Url(url), .. }) => {
                Some(bare_host(url))
            }
            CheckSubject::Job(job) => Some(&job.name),
            _ => None,
        }
    }

    /// Returns whether the check is a probe.
    pub fn is_probe(&self) -> bool {
        matches!(self.subject, CheckSubject::Probe(_))
    }

    pub(crate) fn into_basic(self) -> Option<HealthCheck> {
        match self.subject {
            CheckSubject::Basic(check) => Some(check),
            _ => None,
        }
    }

    /// Returns the probe, if the check is one.
    pub fn into_probe(self) -> Option<ProbeSpec> {
        match self.subject {
            CheckSubject::Probe(probe) => Some(probe),
            _ => None,
        }
    }

    /// Returns the job, if the check watches one.
    pub fn job(&self) -> Option<&JobSpec> {
        match &self.subject {
            CheckSubject::Job(job) => Some(job),
            _ => None,
        }
    }

    /// Returns the options that are set, but for the pause, with values as [`Self::set_option`] takes them.
    pub fn options(&self) -> BTreeMap<&'static str, String> {
        let mut options = match &self.subject {
            CheckSubject::Basic(_) => BTreeMap::new(),
            CheckSubject::Probe(probe) => probe.options().collect(),
            CheckSubject::Job(job) => job.options(),
        };
        let labels =
            Vec::from_iter(self.labels.iter().map(|(name, value)| format!("{name}={value}")));
        options.extend((!labels.is_empty()).then(|| ("labels", labels.join(","))));
        options
    }

    /// Sets an option. `value` is not percent-encoded.
    pub fn set_option(&mut self, name: &str, value: &str) -> Result<(), SpecError> {
        let needs = |what| Err(SpecError::Inapplicable(name.to_owned(), what));
        let outcome = match (name, &mut self.subject) {
            ("labels", _) => parse_labels(value).map(|labels| self.labels = labels),
            ("paused", _) => value
                .parse()
                .map(|is_paused| self.is_paused = is_paused)
                .map_err(|_| "expected true or false".to_owned()),
            (_, CheckSubject::Job(job)) if JOB_OPTIONS.contains(&name) => {
                job.set_option(name, value)
            }
            _ if JOB_OPTIONS.contains(&name) => {
                return needs("the name of a job; a site has an interval instead");
            }
            _ if !OPTIONS.contains(&name) => return Err(SpecError::UnknownOption),
            ("status" | "text" | "redirects", CheckSubject::Probe(probe))
                if !probe.kind.is_http() =>
            {
                return needs("https: or a URL");
            }
            ("pin", CheckSubject::Probe(probe)) if probe.kind == ProbeKind::Icmp => {
                return needs("https:, tls: or a URL");
            }
            (_, CheckSubject::Probe(probe)) => probe.set_option(name, value),
            _ => return needs("https:, tls:, icmp or a URL"),
        };
        outcome.map_err(|why| SpecError::Value(name.to_owned(), why))
    }
}

impl ProbeSpec {
    /// Returns the options that are set, with values as [`AnyCheck::set_option`] takes them.
    fn options(&self) -> impl Iterator<Item = (&'static str, String)> {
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
            self.pin.clone().unwrap_or_default(),
        ];
        OPTIONS.into_iter().zip(values).filter(|(_, value)| !value.is_empty())
    }

    /// Returns whether an HTTP status counts as success.
    pub fn expects_status(&self, status: u16) -> bool {
        match self.statuses.as_slice() {
            [] => (200..300).contains(&status),
            ranges => ranges.iter().any(|range| range.contains(&status)),
        }
    }

    /// Returns how many redirects the probe follows.
    pub fn redirects_max(&self) -> u8 {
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
            "pin" => {
                // `openssl x509 -fingerprint` writes capitals and colons.
                let digits = Some(value.trim().replace(':', "").to_ascii_lowercase());
                let digits = digits.filter(|digits| {
                    digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
                });
                self.pin =
                    Some(digits.ok_or("expected the 64 hex digits of a certificate's SHA-256")?);
            }
            "timeout" => self.timeout_ms = Some(duration_within(value, 10, 60_000)?),
            _ => self.interval_ms = Some(duration_within(value, 1_000, 86_400_000)?),
        }
        Ok(())
    }
}

impl ProbeKind {
    /// Returns whether the probe makes an HTTP request.
    pub fn is_http(&self) -> bool {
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
        let subject = match ProbeKind::parse(first)? {
            None if let Some(name) = first.strip_prefix("job:") => {
                CheckSubject::Job(JobSpec::named(name).ok_or(SpecError::JobName)?)
            }
            None => CheckSubject::Basic(first.parse()?),
            Some(kind) => CheckSubject::Probe(ProbeSpec {
                kind,
                statuses: Vec::new(),
                text: String::new(),
                redirects_max: None,
                timeout_ms: None,
                interval_ms: None,
                pin: None,
            }),
        };
        let mut check = Self { subject, labels: BTreeMap::new(), is_paused: false };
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
        let options = self.options();
        for name in OPTIONS.into_iter().chain(JOB_OPTIONS).chain(["labels"]) {
            let escaped = if name == "text" { NON_ALPHANUMERIC } else { SEPARATORS };
            if let Some(value) = options.get(name) {
                write!(out, " {name}={}", utf8_percent_encode(value, escaped))?;
            }
        }
        out.write_str(if self.is_paused { " paused=true" } else { "" })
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
pub fn bare_host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

/// Returns whether a label is one of those that the series and alerts of checks have anyway.
pub fn is_reserved_label(name: &str) -> bool {
    name.starts_with("__")
        || ["alertname", "check", "endpoint", "instance", "job", "reason", "severity"]
            .contains(&name)
}

fn parse_labels(text: &str) -> Result<BTreeMap<String, String>, String> {
    let pairs = text.split(',').filter(|pair| !pair.trim().is_empty());
    let parse = |pair: &str| match pair
        .split_once('=')
        .map(|(name, value)| (name.trim(), without_quotes(value.trim())))
    {
        Some((name, _)) if is_reserved_label(name) => Err(format!("the label {name} is reserved")),
        Some((name, value)) if is_label_name(name) && !value.is_empty() && !value.contains('"') => {
            Ok((name.to_owned(), value.to_owned()))
        }
        _ => Err("expected pairs such as team=shop,env=prod".to_owned()),
    };
    let labels: BTreeMap<_, _> = pairs.map(parse).collect::<Result<_, _>>()?;
    (labels.len() <= LABELS_MAX)
        .then_some(labels)
        .ok_or_else(|| format!("expected at most {LABELS_MAX}"))
}

fn without_quotes(text: &str) -> &str {
    text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text)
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
const OPTIONS: [&str; 6] = ["status", "text", "redirects", "timeout", "interval", "pin"];
const SEPARATORS: &AsciiSet = &CONTROLS.add(b' ').add(b'%');
const LABELS_MAX: usize = 16;
/// As many as blackbox_exporter follows.
const REDIRECTS_MAX: u8 = 10;
const SPEC_BYTES_MAX: usize = 2048;
const TEXT_BYTES_MAX: usize = 256;
const STATUS_RANGES_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn labels_are_read_as_in_forms() {
        let text = include_str!("../../../../tests/fixtures/typed-values.json");
        let all: serde_json::Value = serde_json::from_str(text).unwrap();
        for case in all["labels"].as_array().unwrap() {
            let labels = parse_labels(case[0].as_str().unwrap()).ok();
            assert_eq!(serde_json::json!(labels), case[1], "{case}");
        }
    }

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
            text in "(https?:(//)?|tls:|tcp:|job:|icmp)[0-9a.]{0,4}(/.{0,8})?( ((text|cron|zone|labels=a)=.{0,8}|paused=true|every=[0-9]{1,3}d|timeout=[0-9]{1,5}ms|status=[0-9,-]{3,7})){0,2}"
        ) {
            if let Ok(check) = text.parse::<AnyCheck>() {
                prop_assert_eq!(check.to_string().parse::<AnyCheck>().unwrap(), check);
            }
        }
    }
}
