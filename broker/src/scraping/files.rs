//! Reads `prometheus.yml`, and the files that it names, from this machine's disk.

use crate::system::config_files::{matching_files, read_at_most};
use std::path::Path;
use strobe_rules::yaml::FileProblem;
use strobe_scrape::config::PrometheusConfig;

/// Takes an absolute path.
pub(crate) fn read_config(path: &Path) -> Result<PrometheusConfig, FileProblem> {
    let name = path.to_string_lossy();
    let mut config = PrometheusConfig::parse(&name, &read(path)?)?;
    for pattern in config.job_patterns.clone() {
        for path in matching_files(&pattern).map_err(|why| FileProblem::new(&name, why))? {
            config.add_job_file(&path.to_string_lossy(), &read(&path)?)?;
        }
    }
    Ok(config)
}

/// Reads one byte more than the YAML parser accepts.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, FileProblem> {
    read_at_most(path, DOCUMENT_BYTES_MAX + 1)
        .map_err(|why| FileProblem::new(&path.to_string_lossy(), why.to_string()))
}

pub(super) const DOCUMENT_BYTES_MAX: usize = 32 << 20;
