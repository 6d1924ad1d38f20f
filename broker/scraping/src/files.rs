//! Reads `prometheus.yml`, and the files that it names, from this machine's disk.

use super::client::ConfiguredClient;
use std::path::Path;
use strobe_broker_base::system::config_files::{matching_files, read_at_most};
use strobe_config::yaml::FileProblem;
use strobe_scrape::config::{DiscoveryKind, PrometheusConfig};
use strobe_scrape::dialect::ScrapeDialect;

/// Takes an absolute path.
pub fn read_config(path: &Path, dialect: ScrapeDialect) -> Result<PrometheusConfig, FileProblem> {
    let name = path.to_string_lossy();
    let mut config = PrometheusConfig::parse_as(&name, &read(path)?, dialect)?;
    for pattern in config.job_patterns.clone() {
        for path in matching_files(&pattern).map_err(|why| FileProblem::new(&name, why))? {
            config.add_job_file(&path.to_string_lossy(), &read(&path)?)?;
        }
    }
    let warnings = file_warnings(&config);
    config.warnings.extend(warnings.into_iter().map(|why| FileProblem::new(&name, why)));
    Ok(config)
}

/// These are no errors: as in Prometheus, the files may appear later.
fn file_warnings(config: &PrometheusConfig) -> Vec<String> {
    let jobs =
        config.jobs.values().map(|job| (format!("job {:?}", job.name), &job.http, &job.discovery));
    let alertmanagers = config
        .alertmanagers
        .iter()
        .map(|group| ("`alertmanagers`".to_owned(), &group.http, &group.discovery));
    let mut warnings = Vec::from_iter(
        (config.jobs.is_empty() && config.remote_write.is_empty())
            .then(|| "there are no `scrape_configs`".to_owned()),
    );
    for (owner, http, sources) in jobs.chain(alertmanagers) {
        let mut found = ConfiguredClient::new(http).unreadable_files();
        for source in sources {
            match &source.kind {
                DiscoveryKind::Http { http, .. } | DiscoveryKind::Service { http, .. } => {
                    found.extend(ConfiguredClient::new(http).unreadable_files());
                }
                DiscoveryKind::Files(patterns) => {
                    let unmatched = patterns
                        .iter()
                        .filter(|it| matching_files(it).is_ok_and(|all| all.is_empty()));
                    found.extend(unmatched.map(|pattern| format!("no file matches {pattern:?}")));
                }
                DiscoveryKind::Static(_)
                | DiscoveryKind::Dns { .. }
                | DiscoveryKind::Kubernetes(_) => {}
            }
        }
        warnings.extend(found.iter().map(|why| format!("{owner}: {why}")));
    }
    warnings
}

/// Reads one byte more than the YAML parser accepts.
pub fn read(path: &Path) -> Result<Vec<u8>, FileProblem> {
    read_at_most(path, DOCUMENT_BYTES_MAX + 1)
        .map_err(|why| FileProblem::new(&path.to_string_lossy(), why.to_string()))
}

pub(super) const DOCUMENT_BYTES_MAX: usize = 32 << 20;
