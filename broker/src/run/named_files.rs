//! Loads every file that a broker's settings name, each with the code that a running broker uses for it.

use std::path::Path;
use strobe_broker_access::oidc;
use strobe_broker_alerting::run::watch;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::storage::bucket::keys::BucketSettings;
use strobe_broker_base::storage::encryption;
use strobe_broker_hosts::run::probes::check_probe_credentials;
use strobe_broker_logs::mysql::settings::MysqlSettings;
use strobe_broker_scraping::kubernetes::pod_labels;
use strobe_broker_scraping::kubernetes::settings::KubeSettings;

/// Returns warnings, also of the files without which a broker runs, but not as it is meant to.
///
/// # Errors
/// Why the broker would not start, or could never use a file.
pub fn check_named_files(config: &BrokerConfig) -> Result<Vec<String>, String> {
    let settings = &config.settings;
    let named = |key: &'static str| move |why: String| format!("{key}: {why}");
    let mut warnings = watch::check_files(config)?;
    warnings.extend(strobe_broker_dashboards::check_files(settings));

    super::seeded::SeededStart::of(config).map_err(|why| why.to_string())?;

    match settings.text("broker.check_credentials") {
        "" => {}
        path => check_probe_credentials(Path::new(path))?,
    }
    if !config.redis.url.is_empty() {
        strobe_store::redis::check_files(&config.redis).map_err(|why| why.to_string())?;
    }
    if let Some(archive) = BucketSettings::of(settings).map_err(|why| why.to_string())? {
        let keys = archive.options.credentials.read_file().transpose();
        keys.map_err(|why| why.to_string()).map_err(named("broker.archive_credentials_file"))?;
    }
    pod_labels::check_files(settings).map_err(named("broker.logs.kubeconfig"))?;
    let kubernetes = KubeSettings::of(settings).map_err(|why| why.to_string())?;
    kubernetes.check_files().map_err(named("broker.kubernetes.kubeconfig"))?;
    oidc::check_files(settings)?;

    if let Some(mysql) = MysqlSettings::of(settings).map_err(|why| why.to_string())? {
        mysql.check_files()?;
    }

    // A variable or a credential exists only where the broker runs.
    if let Some(source) = encryption::key_source(config).filter(|it| it.path().is_some()) {
        encryption::read_keys(&source, &config.dir)?;
    }
    Ok(warnings)
}
