//! Reads `prometheus.yml`. What Prometheus refuses is an error; what only Strobe lacks is a warning.

mod discovery;
mod fields;
mod job;
mod keys;
mod otlp;
mod printer;
mod protocols;
mod receiver;
mod services;

pub use discovery::{DiscoveryConfig, DiscoveryKind};
pub use job::{AlertmanagerGroup, ScrapeJob, ScrapeLimits};
pub use receiver::{QueueConfig, ReceiverConfig};

use crate::dialect::ScrapeDialect;
use crate::groups::read_labels;
use crate::relabel::RelabelRule;
use fields::{duration_ms, patterns};
pub(crate) use job::is_loopback;
use printer::{Secrets, print};
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_config::labels::LabelSet;
use strobe_config::yaml::{self, FileProblem, YamlNode};
use strobe_formats::otlp_metrics::OtlpTranslation;

/// A checked file. The caller passes each match of `job_patterns` to [`Self::add_job_file`].
#[derive(Debug)]
pub struct PrometheusConfig {
    pub jobs: BTreeMap<String, Arc<ScrapeJob>>,
    pub job_patterns: Vec<String>,
    pub rule_patterns: Vec<String>,
    pub evaluation_interval_ms: Option<i64>,
    pub external_labels: LabelSet,
    pub alertmanagers: Vec<AlertmanagerGroup>,
    pub alert_relabeling: Vec<RelabelRule>,
    pub remote_write: Vec<Arc<ReceiverConfig>>,
    pub otlp: OtlpTranslation,
    pub warnings: Vec<FileProblem>,
    dialect: ScrapeDialect,
    root: YamlNode,
    global: YamlNode,
    job_nodes: Vec<YamlNode>,
}

impl PrometheusConfig {
    /// Reads a file of Prometheus 2, or what [`Self::alerting_text`] has returned.
    pub fn parse(file: &str, bytes: &[u8]) -> Result<Self, FileProblem> {
        let is_third = bytes.starts_with(THIRD_VERSION_MARK.as_bytes());
        Self::parse_as(
            file,
            bytes,
            if is_third { ScrapeDialect::Third } else { ScrapeDialect::Second },
        )
    }

    /// `file` is the path that relative paths start beside.
    pub fn parse_as(file: &str, bytes: &[u8], dialect: ScrapeDialect) -> Result<Self, FileProblem> {
        let root = yaml::parse(file, bytes)?;
        let section =
            |key: &str| root.field(key).cloned().map_or_else(|| yaml::parse(file, b""), Ok);
        let global = section("global")?;
        let alerting = section("alerting")?;

        let mut warnings = Vec::new();
        keys::ROOT.check(&root, &mut warnings)?;
        keys::GLOBAL.check(&global, &mut warnings)?;
        keys::ALERTING.check(&alerting, &mut warnings)?;
        keys::check_version(&global, dialect, &mut warnings);
        job::check_defaults(&global)?;
        let dialect = dialect.within(&global)?;
        let groups = alerting.list("alertmanagers")?.iter();
        let alertmanagers = groups
            .map(|node| AlertmanagerGroup::read(file, node, dialect, &mut warnings))
            .collect::<Result<_, _>>()?;

        let external_labels =
            global.optional("external_labels", |it| read_labels(it, dialect))?.unwrap_or_default();
        if external_labels.0.values().any(|value| value.contains('$')) {
            warnings.push(
                global
                    .required("external_labels")?
                    .problem("environment variables in `external_labels` are not expanded"),
            );
        }
        let mut config = Self {
            jobs: BTreeMap::new(),
            job_patterns: patterns(file, &root, "scrape_config_files")?,
            rule_patterns: patterns(file, &root, "rule_files")?,
            evaluation_interval_ms: duration_ms(&global, "evaluation_interval")?,
            external_labels,
            alertmanagers,
            alert_relabeling: RelabelRule::read_all(&alerting, "alert_relabel_configs", dialect)?,
            remote_write: ReceiverConfig::read_all(
                file,
                root.list("remote_write")?,
                dialect,
                &mut warnings,
            )?,
            otlp: otlp::read(&section("otlp")?, &mut warnings)?,
            warnings,
            dialect,
            root: root.clone(),
            global,
            job_nodes: Vec::new(),
        };
        config.add_jobs(file, &root)?;
        config.warnings.sort_by_key(|warning| warning.line);
        Ok(config)
    }

    pub fn add_job_file(&mut self, file: &str, bytes: &[u8]) -> Result<(), FileProblem> {
        let root = yaml::parse(file, bytes)?;
        root.check_keys("a file of `scrape_config_files`", &["scrape_configs"])?;
        self.add_jobs(file, &root)
    }

    /// Reads one job that is in no file, with the defaults of `global`.
    pub fn read_generated_job(
        &self,
        json: &[u8],
        warnings: &mut Vec<FileProblem>,
    ) -> Result<ScrapeJob, FileProblem> {
        // With one name for all, jobs that discover the same objects share their source.
        let name = "generated";
        let node = yaml::parse(name, json)?;
        if let Some(key) = node.entries()?.iter().find(|it| keys::is_service_discovery(it.name())) {
            return Err(key.key.problem("only prometheus.yml may use this kind of discovery"));
        }
        ScrapeJob::read(name, &node, &self.global, self.dialect, warnings)
    }

    /// The example file of Prometheus has the section, but no address in it.
    #[must_use]
    pub fn has_alertmanagers(&self) -> bool {
        self.alertmanagers.iter().flat_map(|group| &group.discovery).any(|source| {
            match &source.kind {
                DiscoveryKind::Static(groups) => {
                    groups.iter().any(|group| !group.addresses.is_empty())
                }
                _ => true,
            }
        })
    }

    /// Returns the configuration as YAML, without secrets and without what is not supported.
    #[must_use]
    pub fn shown_text(&self) -> String {
        let jobs: String =
            self.job_nodes.iter().map(|job| printer::print_item(job, Secrets::Hidden)).collect();
        print(&self.root, &["global", "alerting", "rule_files", "otlp"], Secrets::Hidden)
            + "scrape_configs:\n"
            + &jobs
    }

    /// Returns a file with only the sections that alerting needs, secrets included.
    #[must_use]
    pub fn alerting_text(&self) -> String {
        let mark = if self.dialect.is_third() { THIRD_VERSION_MARK } else { "" };
        mark.to_owned() + &print(&self.root, &["global", "alerting"], Secrets::Shown)
    }

    fn add_jobs(&mut self, file: &str, root: &YamlNode) -> Result<(), FileProblem> {
        for node in root.list("scrape_configs")? {
            if self.jobs.len() >= JOBS_MAX {
                return Err(node.problem(format!("more than {JOBS_MAX} jobs")));
            }
            let job = ScrapeJob::read(file, node, &self.global, self.dialect, &mut self.warnings)?;
            if let Some(other) = self.jobs.insert(job.name.clone(), Arc::new(job)) {
                return Err(node.problem(format!("another job is also named {:?}", other.name)));
            }
            self.job_nodes.push(node.clone());
        }
        Ok(())
    }
}

const JOBS_MAX: usize = 10_000;
/// A comment, so that brokers of earlier versions read the text too.
const THIRD_VERSION_MARK: &str = "# strobe: Prometheus 3\n";
