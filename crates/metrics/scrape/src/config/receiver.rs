//! An item of `remote_write`.

use super::fields::{duration_ms, folder_of};
use super::keys;
use super::printer::{Secrets, print_item};
use crate::dialect::ScrapeDialect;
use crate::relabel::RelabelRule;
use std::sync::Arc;
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml::{FileProblem, YamlNode};
use xxhash_rust::xxh3::xxh3_64;

/// A server to which samples are posted.
pub struct ReceiverConfig {
    /// Unique in its list, and without secrets. The output's position is saved under it.
    pub name: String,
    pub url: String,
    /// With names in lower case.
    pub headers: Vec<[String; 2]>,
    pub http: HttpSettings,
    pub timeout_ms: i64,
    pub relabeling: Vec<RelabelRule>,
    pub sends_histograms: bool,
    pub queue: QueueConfig,
    /// Of all its settings.
    pub digest: u64,
}

/// How samples are batched and retried.
#[derive(Clone, Copy, Debug)]
pub struct QueueConfig {
    pub shards_max: usize,
    pub batch_samples_max: usize,
    pub deadline_ms: i64,
    pub backoff_ms_min: i64,
    pub backoff_ms_max: i64,
    pub age_ms_max: Option<i64>,
}

impl ReceiverConfig {
    /// Reads a list. `file` is the path that relative paths start beside.
    pub fn read_all(
        file: &str,
        nodes: &[YamlNode],
        dialect: ScrapeDialect,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Vec<Arc<Self>>, FileProblem> {
        let mut all: Vec<Arc<Self>> = Vec::new();
        for node in nodes {
            if all.len() >= RECEIVERS_MAX {
                return Err(node.problem(format!("more than {RECEIVERS_MAX} outputs")));
            }
            let mut new = Self::read(file, node, dialect, warnings)?;
            if new.name.is_empty() {
                let name = default_name(&new.url);
                let count = all.iter().filter(|it| it.name.starts_with(&name)).count();
                new.name = if count == 0 { name } else { format!("{name}-{}", count + 1) };
            }
            if all.iter().any(|it| it.name == new.name || it.digest == new.digest) {
                return Err(node.problem("another output has the same name or the same settings"));
            }
            all.push(Arc::new(new));
        }
        Ok(all)
    }

    fn read(
        file: &str,
        node: &YamlNode,
        dialect: ScrapeDialect,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        keys::RECEIVER.check(node, warnings)?;
        let url = node.required("url")?;
        if !matches!(
            url.text()?.to_ascii_lowercase().split_once("://"),
            Some(("http" | "https", _))
        ) {
            warnings.push(url.problem("`url` must begin with http:// or https://"));
        }
        if let Some(other) =
            node.field("protobuf_message").filter(|it| it.text() != Ok("prometheus.WriteRequest"))
        {
            warnings.push(
                other.problem("this `protobuf_message` is not supported: remote-write 1.0 is sent"),
            );
        }
        let sends_histograms =
            node.optional("send_native_histograms", YamlNode::boolean)? == Some(true);
        if sends_histograms {
            warnings.push(node.problem("native histograms are sent as bucket series, which only Strobe reads as histograms"));
        }

        let mut headers = Vec::new();
        for entry in node.optional("headers", YamlNode::entries)?.into_iter().flatten() {
            let name = entry.name().to_ascii_lowercase();
            if RESERVED_HEADERS.split_whitespace().any(|it| it == name) {
                return Err(entry.key.problem(format!("`{name}` is a reserved header")));
            }
            headers.push([name, entry.value.string()?]);
        }
        node.optional("queue_config", |queue| keys::QUEUE.check(queue, warnings))?;
        Ok(Self {
            name: node.optional("name", YamlNode::string)?.unwrap_or_default(),
            url: url.string()?,
            headers,
            http: HttpSettings::read(node, folder_of(file), warnings)?,
            timeout_ms: duration_ms(node, "remote_timeout")?.unwrap_or(30_000),
            relabeling: RelabelRule::read_all(node, "write_relabel_configs", dialect)?,
            sends_histograms,
            queue: node
                .optional("queue_config", QueueConfig::read)?
                .unwrap_or(QueueConfig::DEFAULT),
            digest: xxh3_64(print_item(node, Secrets::Shown).as_bytes()),
        })
    }
}

impl std::fmt::Debug for ReceiverConfig {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The URL and the headers may have secrets.
        self.name.fmt(out)
    }
}

impl QueueConfig {
    /// The defaults of Prometheus 3.
    pub const DEFAULT: Self = Self {
        shards_max: 50,
        batch_samples_max: 2000,
        deadline_ms: 5000,
        backoff_ms_min: 30,
        backoff_ms_max: 5000,
        age_ms_max: None,
    };

    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        let count = |node: &YamlNode| {
            usize::try_from(node.integer()?)
                .ok()
                .filter(|it| *it > 0)
                .ok_or_else(|| node.problem("expected 1 or more"))
        };
        Ok(Self {
            shards_max: node.optional("max_shards", count)?.unwrap_or(Self::DEFAULT.shards_max),
            batch_samples_max: node
                .optional("max_samples_per_send", count)?
                .unwrap_or(Self::DEFAULT.batch_samples_max),
            deadline_ms: duration_ms(node, "batch_send_deadline")?
                .unwrap_or(Self::DEFAULT.deadline_ms),
            backoff_ms_min: duration_ms(node, "min_backoff")?
                .unwrap_or(Self::DEFAULT.backoff_ms_min),
            backoff_ms_max: duration_ms(node, "max_backoff")?
                .unwrap_or(Self::DEFAULT.backoff_ms_max),
            age_ms_max: duration_ms(node, "sample_age_limit")?,
        })
    }
}

/// A login may change, so it is left out. A path or a query may be secret, so those are hashed.
fn default_name(url: &str) -> String {
    let mut parts = url.split_once("://").map_or(url, |it| it.1).split(['/', '?', '&']);
    let host = parts.next().and_then(|it| it.rsplit('@').next()).unwrap_or_default();
    let rest = Vec::from_iter(parts.filter(|it| !it.starts_with("u=") && !it.starts_with("p=")));
    format!("{host}-{:04x}", xxh3_64(rest.join("/").as_bytes()) >> 48)
}

const RECEIVERS_MAX: usize = 64;
const RESERVED_HEADERS: &str =
    "authorization host connection content-encoding content-length content-type user-agent
    x-prometheus-remote-write-version";
