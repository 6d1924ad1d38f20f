//! The key `agent.scrape.*` and the options of a target.

use crate::inputs::options::{parse_named, parse_series_count, parse_size, split_words};
use strobe_wire::schema::{Labels, is_label_name};
use strobe_wire::secret_url::SecretUrl;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, boolean, duration_within};

/// A target that is scraped, and how.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScrapeConfig {
    /// The target's name, which is also its default `job`.
    pub name: String,
    /// The URL as it was written, kept for its user and password.
    pub url: SecretUrl,
    /// `host:port`.
    pub authority: String,
    /// The path of the request, including the query.
    pub path: String,
    /// The time between two scrapes.
    pub interval_ms: u64,
    /// The time limit of one scrape.
    pub timeout_ms: u64,
    /// The size limit of a response body.
    pub bytes_max: usize,
    /// A response with more samples than this is refused as a whole.
    pub samples_max: usize,
    /// The `job` of its series.
    pub job: String,
    /// The `instance` of its series.
    pub instance: String,
    /// Further labels for all of its series. As in Prometheus, those that begin with `__` are options of the
    /// target and are not stored.
    pub labels: Labels,
    /// Whether the target's labels win over the configured ones, instead of becoming `exported_…`.
    pub honor_labels: bool,
}

impl ScrapeConfig {
    pub(crate) fn honors_timestamps(&self) -> bool {
        self.labels.value("__honor_timestamps__").is_none()
    }

    pub(crate) fn normalizes_bounds(&self) -> bool {
        self.labels.value("__prometheus_3__").is_some()
    }

    pub(crate) fn follows_redirects(&self) -> bool {
        self.labels.value("__follow_redirects__").is_none()
    }
}

pub(crate) const KEY: SettingKey = SettingKey {
    name: "agent.scrape.*",
    flag: "scrape.*",
    env: "STROBE_SCRAPE",
    default: "",
    help: "Targets to scrape (docs/reference/collectors.md): --scrape.web \"http://HOST:PORT/PATH interval=15s\".",
};

pub(crate) const VERSION_KEY: SettingKey = SettingKey {
    name: "agent.inputs.prometheus_version",
    flag: "prometheus-version",
    env: "STROBE_PROMETHEUS_VERSION",
    default: "2",
    help: "With 3, scrapes store le=\"1\" as le=\"1.0\". Use the brokers' value.",
};

/// Returns the configured targets.
pub(crate) fn targets(settings: &Settings) -> Result<Vec<ScrapeConfig>, SettingsError> {
    let mut targets = settings.parse_list(KEY.name, |text| parse_named(text, parse_target))?;
    let is_third = settings.parse(VERSION_KEY.name, |text| match text {
        "2" | "3" => Ok(text == "3"),
        _ => Err("expected 2 or 3".to_owned()),
    })?;
    for Labels(labels) in targets.iter_mut().filter(|_| is_third).map(|target| &mut target.labels) {
        let name = "__prometheus_3__".to_owned();
        labels
            .insert(labels.partition_point(|(other, _)| *other < name), (name, "true".to_owned()));
    }
    Ok(targets)
}

/// Parses `http://host:port/path interval=15s timeout=10s bytes=8MiB samples=10000 job=… instance=…`.
pub(crate) fn parse_target(name: &str, text: &str) -> Result<ScrapeConfig, String> {
    let words = split_words(text)?;
    let mut words = words.iter().map(String::as_str);
    let url = words.next().unwrap_or_default();
    let rest = url.strip_prefix("http://").ok_or("expected http://HOST:PORT/PATH")?;
    let (authority, path) = rest.split_once('/').unwrap_or((rest, "metrics"));
    let url = SecretUrl::new(url);
    if authority.contains(['?', '#']) {
        url.check()?;
        return Err("expected a '/' after the host".to_owned());
    }

    // A bad port may be the start of a password with an unescaped `/`, which has a message of its own.
    let authority =
        parse_authority(authority).or_else(|why| url.check().and_then(|()| Err(why.to_owned())))?;
    let path = format!("/{path}");
    check_graphic(&path)?;

    let mut config = ScrapeConfig {
        name: name.to_owned(),
        url,
        instance: authority.clone(),
        authority,
        path,
        interval_ms: 15_000,
        timeout_ms: 10_000,
        bytes_max: 8 << 20,
        samples_max: 10_000,
        job: name.to_owned(),
        labels: Labels::default(),
        honor_labels: false,
    };

    let mut labels = Vec::new();
    for word in words {
        let (key, value) = word.split_once('=').ok_or_else(|| {
            // The word may be the rest of a password that contains a space, so it is masked.
            format!("{:?} is not a key=value pair", SecretUrl::new(word))
        })?;
        match key {
            "interval" => config.interval_ms = duration_within(value, 1000, 3_600_000)?,
            "timeout" => config.timeout_ms = duration_within(value, 100, 300_000)?,
            "bytes" => config.bytes_max = parse_size(value)?,
            "samples" => config.samples_max = parse_series_count(value)?,
            "job" => value.clone_into(&mut config.job),
            "instance" => value.clone_into(&mut config.instance),
            "honor_labels" => config.honor_labels = parse_switch(value)?,
            "honor_timestamps" | "follow_redirects" => {
                if !parse_switch(value)? {
                    labels.push((format!("__{key}__"), "false".to_owned()));
                }
            }
            label => match label.strip_prefix("label.") {
                Some(label) if is_label_name(label) && !label.starts_with("__") => {
                    labels.push((label.to_owned(), value.to_owned()));
                }
                _ => return Err(format!("unknown option {label:?}")),
            },
        }
    }

    // A scrape must be over before the next one is due.
    config.timeout_ms = config.timeout_ms.min(config.interval_ms);
    config.labels = Labels::new(labels);
    Ok(config)
}

/// Returns the `host:port` of a URL's `[user:password@]host[:port]`.
pub(super) fn parse_authority(text: &str) -> Result<String, &'static str> {
    // Credentials go to the target only, never to a name server or into a label.
    let authority = text.rsplit_once('@').map_or(text, |(_, host)| host);
    check_graphic(authority)?;

    // In a bare IPv6 address such as `[::1]`, the last colon does not introduce a port.
    match authority.rsplit_once(':').map(|(_, port)| port.parse::<u16>()) {
        Some(Ok(_)) => Ok(authority.to_owned()),
        _ if authority.is_empty() => Err("the URL has no host"),
        Some(Err(_)) if !authority.ends_with(']') => Err("the port is not a number"),
        _ => Ok(format!("{authority}:80")),
    }
}

/// Checks a text that goes into the HTTP request as it is.
fn check_graphic(text: &str) -> Result<(), &'static str> {
    let is_graphic = text.bytes().all(|byte| byte.is_ascii_graphic());
    is_graphic.then_some(()).ok_or("the URL contains a space or a non-ASCII character")
}

fn parse_switch(text: &str) -> Result<bool, String> {
    // People write these in Prometheus's YAML.
    if matches!(text, "yes" | "no") { Ok(text == "yes") } else { boolean(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Any other word is an error, and does not mean false.
    #[test]
    fn honor_labels_is_true_or_false() {
        assert!(parse_target("n", "http://h honor_labels=true").unwrap().honor_labels);
        assert!(!parse_target("n", "http://h honor_labels=false").unwrap().honor_labels);
        assert!(parse_target("n", "http://h honor_labels=yes").unwrap().honor_labels);
        let error = parse_target("n", "http://h honor_labels=ture").unwrap_err();
        assert_eq!(error, "expected true or false");
    }
}
