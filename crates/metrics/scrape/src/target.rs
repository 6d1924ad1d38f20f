//! From a discovered address to the URL and labels of a target.

use crate::config::is_loopback;
use crate::config::{AlertmanagerGroup, ScrapeJob};
use crate::relabel::relabel;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use strobe_config::duration::{format_ms, parse_ms};
use strobe_config::labels::LabelSet;
use strobe_wire::schema::Labels;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScrapeTarget {
    /// What its series get.
    pub labels: Labels,
    pub url: String,
    pub interval_ms: i64,
    pub timeout_ms: i64,
    /// Whether the address means another machine at each broker.
    pub is_local: bool,
}

/// Why an address is not scraped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TargetError {
    #[error("dropped by relabeling")]
    Dropped,
    #[error("`__address__` is not HOST:PORT")]
    Address,
    #[error("`__scheme__` is neither http nor https")]
    Scheme,
    #[error(
        "`__scrape_interval__` and `__scrape_timeout__` must be durations above 0, and the timeout not the greater"
    )]
    Timing,
}

impl ScrapeJob {
    /// Returns the labels that relabeling starts with.
    #[must_use]
    pub fn discovered_labels(&self, address: &str, of_group: &LabelSet) -> LabelSet {
        let mut labels = LabelSet::default();
        labels.set("job", &self.name);
        labels.set(SCHEME, &self.scheme);
        labels.set(PATH, &self.path);
        labels.set(INTERVAL, &format_ms(self.timing.interval_ms));
        labels.set(TIMEOUT, &format_ms(self.timing.timeout_ms));
        labels.0.extend(of_group.0.clone());
        labels.set(ADDRESS, address);
        for (name, first) in
            self.params.iter().filter_map(|(name, values)| Some((name, values.first()?)))
        {
            let name = format!("{PARAM}{name}");
            if !self.dialect.is_third() || labels.value(&name).is_empty() {
                labels.set(&name, first);
            }
        }
        labels
    }

    pub fn target(&self, discovered: LabelSet) -> Result<ScrapeTarget, TargetError> {
        let mut labels = relabel(&self.relabeling, discovered).ok_or(TargetError::Dropped)?;
        let address = address_with_port(&labels)?;
        let [interval_ms, timeout_ms] =
            [INTERVAL, TIMEOUT].map(|name| parse_ms(labels.value(name)).unwrap_or(0));
        if !(1..=interval_ms).contains(&timeout_ms) {
            return Err(TargetError::Timing);
        }

        let is_local = is_loopback(&address);
        let address =
            if self.dialect.is_third() { labels.value(ADDRESS).to_owned() } else { address };
        let url = url_of(&labels, &address, PATH) + &self.query(&labels);
        labels.0.entry("instance".to_owned()).or_insert(address);
        labels.0.retain(|name, _| !name.starts_with("__"));
        Ok(ScrapeTarget { labels: labels.into(), url, interval_ms, timeout_ms, is_local })
    }

    fn query(&self, labels: &LabelSet) -> String {
        // A label stands for the first value of its parameter.
        let mut params = self.params.clone();
        for (name, value) in
            labels.0.iter().filter_map(|(name, value)| Some((name.strip_prefix(PARAM)?, value)))
        {
            let values = params.entry(name.to_owned()).or_default();
            values.splice(..values.len().min(1), [value.clone()]);
        }
        let escape =
            |text: &str| utf8_percent_encode(text, IN_QUERY).to_string().replace("%20", "+");
        let pairs = params.iter().flat_map(|(name, values)| {
            values.iter().map(move |value| format!("&{}={}", escape(name), escape(value)))
        });
        pairs.collect::<String>().replacen('&', "?", 1)
    }
}

impl ScrapeTarget {
    /// Returns the labels of `up` or of a `scrape_*` series.
    #[must_use]
    pub fn report_labels(&self, metric: &str) -> Labels {
        Labels::new(
            self.labels
                .0
                .iter()
                .cloned()
                .chain([("__name__".to_owned(), metric.to_owned())])
                .collect(),
        )
    }
}

impl AlertmanagerGroup {
    /// Returns where alerts for a discovered Alertmanager go.
    pub fn url(&self, address: &str, of_group: &LabelSet) -> Result<String, TargetError> {
        let mut labels = of_group.clone();
        labels.set(ADDRESS, address);
        labels.set(SCHEME, &self.scheme);
        labels.set(ALERTS_PATH, &self.path);
        let labels = relabel(&self.relabeling, labels).ok_or(TargetError::Dropped)?;
        Ok(url_of(&labels, &address_with_port(&labels)?, ALERTS_PATH))
    }

    #[must_use]
    pub fn url_before_relabeling(&self, address: &str) -> String {
        format!("{}://{address}{}", self.scheme, self.path)
    }
}

fn address_with_port(labels: &LabelSet) -> Result<String, TargetError> {
    match (labels.value(ADDRESS), labels.value(SCHEME)) {
        (address, _) if address.is_empty() || address.contains(['/', '@', '?', '#']) => {
            Err(TargetError::Address)
        }
        (address, _) if address.contains(':') && !address.ends_with(']') => Ok(address.to_owned()),
        (address, "http" | "") => Ok(format!("{address}:80")),
        (address, "https") => Ok(format!("{address}:443")),
        _ => Err(TargetError::Scheme),
    }
}

fn url_of(labels: &LabelSet, address: &str, path_label: &str) -> String {
    let path = labels.value(path_label);
    let host = if address.starts_with(':') { "localhost" } else { "" };
    format!(
        "{}://{host}{address}/{}",
        labels.value(SCHEME),
        utf8_percent_encode(path.strip_prefix('/').unwrap_or(path), IN_PATH)
    )
}

const ADDRESS: &str = "__address__";
const SCHEME: &str = "__scheme__";
const PATH: &str = "__metrics_path__";
const ALERTS_PATH: &str = "__alerts_path__";
const INTERVAL: &str = "__scrape_interval__";
const TIMEOUT: &str = "__scrape_timeout__";
const PARAM: &str = "__param_";
const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY
    .remove(b'/')
    .remove(b':')
    .remove(b'@')
    .remove(b'&')
    .remove(b'=')
    .remove(b'+')
    .remove(b'$')
    .remove(b',')
    .remove(b';');
