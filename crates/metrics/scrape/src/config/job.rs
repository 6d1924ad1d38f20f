//! An item of `scrape_configs`, with the defaults from `global`, and an item of `alertmanagers`.

use super::fields::{duration_ms, folder_of};
use super::printer::{Secrets, print};
use super::protocols::{ProtocolWishes, media_type};
use super::{DiscoveryConfig, keys};
use crate::dialect::ScrapeDialect;
use crate::relabel::RelabelRule;
use std::collections::BTreeMap;
use std::net::IpAddr;
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml::{FileProblem, YamlNode};
use strobe_formats::prometheus_proto::HistogramForms;

#[derive(Debug)]
pub struct ScrapeJob {
    pub name: String,
    pub discovery: Vec<DiscoveryConfig>,
    pub relabeling: Vec<RelabelRule>,
    pub http: HttpSettings,
    /// The value of the `Accept` header.
    pub accept: String,
    pub accepts_gzip: bool,
    pub limits: ScrapeLimits,
    pub has_extra_metrics: bool,
    pub(crate) dialect: ScrapeDialect,
    pub(crate) histogram_forms: HistogramForms,
    pub(crate) timing: ScrapeTiming,
    pub(crate) scheme: String,
    pub(crate) path: String,
    pub(crate) params: BTreeMap<String, Vec<String>>,
    pub(crate) metric_relabeling: Vec<RelabelRule>,
    pub(crate) honors_labels: bool,
    pub(crate) honors_timestamps: bool,
    pub(crate) tracks_timestamps: bool,
    pub(crate) falls_back_to_open_metrics: bool,
    /// Of the settings that decide which series a line becomes.
    pub(crate) series_digest: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct ScrapeLimits {
    pub body_bytes: Option<usize>,
    pub samples: Option<usize>,
    pub targets: Option<usize>,
    pub dropped_targets: Option<usize>,
    pub(crate) labels: Option<usize>,
    pub(crate) name_bytes: Option<usize>,
    pub(crate) value_bytes: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ScrapeTiming {
    pub(crate) interval_ms: i64,
    pub(crate) timeout_ms: i64,
}

#[derive(Debug)]
pub struct AlertmanagerGroup {
    pub discovery: Vec<DiscoveryConfig>,
    pub alert_relabeling: Vec<RelabelRule>,
    pub http: HttpSettings,
    pub timeout_ms: i64,
    pub(crate) relabeling: Vec<RelabelRule>,
    pub(crate) scheme: String,
    pub(crate) path: String,
}

impl ScrapeJob {
    pub(super) fn read(
        file: &str,
        node: &YamlNode,
        global: &YamlNode,
        dialect: ScrapeDialect,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        keys::JOB.check(node, warnings)?;
        keys::check_version(node, dialect, warnings);
        keys::check_target_labels(node, warnings)?;
        let dialect = dialect.within(node)?;
        let name = node.required("job_name")?.string()?;
        if name.is_empty() {
            return Err(node.problem("`job_name` is empty"));
        }

        let inherited = |key: &str| node.field(key).or_else(|| global.field(key));
        let flag = |key: &str, default: bool| inherited(key).map_or(Ok(default), YamlNode::boolean);
        let params = node.optional("params", YamlNode::entries)?.into_iter().flatten();
        let limits = ScrapeLimits::read(node, global)?;
        let series_text = print(node, &["metric_relabel_configs", "honor_labels"], Secrets::Shown)
            + &format!("{limits:?}{dialect:?}");
        let has_native_histograms = dialect.is_third() && flag("scrape_native_histograms", false)?;
        let keeps_classic =
            flag("always_scrape_classic_histograms", flag("scrape_classic_histograms", false)?)?;
        let protocols = ProtocolWishes {
            listed: inherited("scrape_protocols"),
            escaping: inherited("metric_name_escaping_scheme"),
            has_native_histograms,
            dialect,
        };
        let job = Self {
            name,
            discovery: DiscoveryConfig::read_all(file, node, dialect, warnings)?,
            relabeling: RelabelRule::read_all(node, "relabel_configs", dialect)?,
            http: HttpSettings::read(node, folder_of(file), warnings)?,
            accept: protocols.accept_header(warnings)?,
            dialect,
            histogram_forms: match (has_native_histograms, keeps_classic) {
                (false, _) => HistogramForms::Classic,
                (true, false) => HistogramForms::Native,
                (true, true) => HistogramForms::Both,
            },
            accepts_gzip: flag("enable_compression", true)?,
            limits,
            has_extra_metrics: flag("extra_scrape_metrics", false)?,
            timing: DEFAULT_TIMING.overlay(global)?.overlay(node)?,
            scheme: scheme(node)?,
            path: node.optional("metrics_path", YamlNode::text)?.unwrap_or("/metrics").to_owned(),
            params: params
                .map(|it| Ok((it.name().to_owned(), it.value.texts()?)))
                .collect::<Result<_, _>>()?,
            metric_relabeling: RelabelRule::read_all(node, "metric_relabel_configs", dialect)?,
            honors_labels: flag("honor_labels", false)?,
            honors_timestamps: flag("honor_timestamps", true)?,
            tracks_timestamps: flag("track_timestamps_staleness", false)?,
            falls_back_to_open_metrics: node
                .optional("fallback_scrape_protocol", media_type)?
                .is_some_and(|it| it.contains("openmetrics")),
            series_digest: xxhash_rust::xxh3::xxh3_64(series_text.as_bytes()),
        };
        warnings.extend(
            job.advice(node).map(|text| node.problem(format!("job {:?} {text}", job.name))),
        );
        Ok(job)
    }

    /// Points out a job that made sense only beside Prometheus.
    fn advice(&self, node: &YamlNode) -> Option<&'static str> {
        let groups = node.list("static_configs").ok()?;
        let mut addresses = groups
            .iter()
            .flat_map(|group| group.list("targets"))
            .flatten()
            .flat_map(YamlNode::text);
        let is_prometheus = |address: &str| {
            address.ends_with(":9090")
                && (is_loopback(address)
                    || self.name == "prometheus"
                    || address.starts_with("prometheus:"))
        };
        let is_node = |group: &YamlNode| {
            group
                .field("labels")
                .and_then(|it| it.field("job"))
                .is_some_and(|it| it.text() == Ok("node"))
        };
        if self.path.ends_with("/metrics") && addresses.any(is_prometheus) {
            Some("appears to scrape Prometheus itself, and will be down once that is stopped")
        } else if self.name == "node" || groups.iter().any(is_node) {
            Some(
                "has the agents' label job=\"node\": a host with both an agent and node_exporter counts twice",
            )
        } else {
            None
        }
    }
}

impl AlertmanagerGroup {
    pub(super) fn read(
        file: &str,
        node: &YamlNode,
        dialect: ScrapeDialect,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        keys::ALERTMANAGER.check(node, warnings)?;
        if let Some(version) = node.field("api_version").filter(|it| it.text() != Ok("v2")) {
            warnings.push(version.problem("this `api_version` is not supported: v2 is used"));
        }
        let prefix = node.optional("path_prefix", YamlNode::text)?.unwrap_or_default();
        Ok(Self {
            discovery: DiscoveryConfig::read_all(file, node, dialect, warnings)?,
            alert_relabeling: RelabelRule::read_all(node, "alert_relabel_configs", dialect)?,
            http: HttpSettings::read(node, folder_of(file), warnings)?,
            timeout_ms: duration_ms(node, "timeout")?.unwrap_or(10_000),
            relabeling: RelabelRule::read_all(node, "relabel_configs", dialect)?,
            scheme: scheme(node)?,
            path: format!("/{}/api/v2/alerts", prefix.trim_matches('/')).replace("//", "/"),
        })
    }
}

impl ScrapeLimits {
    fn read(node: &YamlNode, global: &YamlNode) -> Result<Self, FileProblem> {
        let limit = |key: &str, read: fn(&YamlNode) -> Result<usize, FileProblem>| {
            Ok([node.optional(key, read)?, global.optional(key, read)?]
                .into_iter()
                .flatten()
                .find(|limit| *limit > 0))
        };
        let count = |node: &YamlNode| {
            usize::try_from(node.integer()?).map_err(|_| node.problem("expected 0 or more"))
        };
        Ok(Self {
            body_bytes: limit("body_size_limit", size)?,
            samples: limit("sample_limit", count)?,
            targets: limit("target_limit", count)?,
            dropped_targets: limit("keep_dropped_targets", count)?,
            labels: limit("label_limit", count)?,
            name_bytes: limit("label_name_length_limit", count)?,
            value_bytes: limit("label_value_length_limit", count)?,
        })
    }
}

impl ScrapeTiming {
    fn overlay(self, node: &YamlNode) -> Result<Self, FileProblem> {
        let interval_ms = duration_ms(node, "scrape_interval")?.unwrap_or(self.interval_ms);
        let timeout_ms = duration_ms(node, "scrape_timeout")?
            .unwrap_or_else(|| self.timeout_ms.min(interval_ms));
        if timeout_ms > interval_ms {
            return Err(node
                .required("scrape_timeout")?
                .problem("`scrape_timeout` is greater than `scrape_interval`"));
        }
        Ok(Self { interval_ms, timeout_ms })
    }
}

pub(super) fn check_defaults(global: &YamlNode) -> Result<(), FileProblem> {
    DEFAULT_TIMING.overlay(global)?;
    ScrapeLimits::read(global, global).map(drop)
}

fn scheme(node: &YamlNode) -> Result<String, FileProblem> {
    Ok(node.optional("scheme", YamlNode::text)?.unwrap_or("http").to_owned())
}

/// Reads `10MB`, `1.5GiB` or `1MiB512KiB`. All units are powers of 1,024.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn size(node: &YamlNode) -> Result<usize, FileProblem> {
    let part = |text: &str| {
        let (number, unit) =
            text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '.')?);
        let (power, _) = (0..)
            .zip(["B", "KB", "MB", "GB", "TB", "PB", "EB"])
            .find(|it| it.1 == unit.replace("iB", "B"))?;
        Some(number.parse::<f64>().ok()? * 1024_f64.powi(power))
    };
    let bytes: Option<f64> =
        node.text()?.split_inclusive('B').filter(|text| *text != "0").map(part).sum();
    bytes
        .map(|bytes| bytes as usize)
        .ok_or_else(|| node.problem("expected a size such as 512KB or 10MB"))
}

/// Takes `HOST:PORT`.
pub(crate) fn is_loopback(address: &str) -> bool {
    let host = address
        .rsplit_once(':')
        .map_or(address, |(host, _)| host)
        .trim_matches(['[', ']', '.'])
        .to_ascii_lowercase();
    host.is_empty()
        || host.split('.').any(|part| part == "localhost")
        || host
            .parse()
            .is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback() || ip.is_unspecified())
}

const DEFAULT_TIMING: ScrapeTiming = ScrapeTiming { interval_ms: 60_000, timeout_ms: 10_000 };
