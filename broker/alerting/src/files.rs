//! Reads rule files, and `alertmanager.yml` with its templates, from this machine's disk.

use super::loki_files;
use super::rules::heap_release::HeapRelease;
use super::settings::AlertSettings;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_broker_base::system::config_files::{matching_files, read_at_most};
use strobe_broker_scraping::files::read_config;
use strobe_cluster::kinds::documents::BYTES_MAX;
use strobe_rules::log_rules::mark_as_lokis;
use strobe_rules::routing::RoutingConfig;
use strobe_rules::rule_file::RuleFile;
use strobe_rules::yaml::FileProblem;
use strobe_scrape::config::PrometheusConfig;
use strobe_scrape::dialect::ScrapeDialect;
use strobe_wire::text_file;

/// The decoded text of a file, under its absolute path.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct NamedText {
    pub(crate) name: String,
    pub(crate) text: String,
}

/// An `alertmanager.yml` and its templates. It holds secrets, and so has no `Debug`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RoutingFiles {
    pub(crate) config: NamedText,
    pub(crate) templates: Vec<NamedText>,
}

/// The files that a broker's settings name.
pub(crate) struct LocalFiles {
    pub(crate) rules: Vec<NamedText>,
    pub(crate) routing: Option<RoutingFiles>,
    /// The sections of `prometheus.yml` that alerting needs.
    pub(crate) prometheus: Option<NamedText>,
}

/// Reads an `alertmanager.yml` and its templates, as the body for `POST /api/strobe/v1/alerts/apply`.
///
/// # Errors
/// A file cannot be read, or is not valid.
pub fn routing_request_body(path: &Path) -> Result<String, String> {
    serde_json::to_string(&RoutingFiles::read(path)?).map_err(|why| why.to_string())
}

/// Reads and parses an `alertmanager.yml` and its templates, as a broker does.
///
/// # Errors
/// A file cannot be read, or is not valid.
pub fn read_routing(path: &Path) -> Result<Arc<RoutingConfig>, String> {
    RoutingFiles::read(path)?.parse()
}

/// Checks a `prometheus.yml` with its rule files, as a broker does. Returns the warnings.
///
/// # Errors
/// A file cannot be read, or is not valid.
pub fn check_prometheus_config(path: &Path) -> Result<Vec<String>, String> {
    let path = std::path::absolute(path).map_err(|why| why.to_string())?;

    // No broker is at hand to say its version.
    let (config, dialect) = read_config(&path, ScrapeDialect::Second)
        .map(|config| (config, ScrapeDialect::Second))
        .or_else(|why| {
            read_config(&path, ScrapeDialect::Third)
                .map(|config| (config, ScrapeDialect::Third))
                .or(Err(why))
        })
        .map_err(|why| why.to_string())?;
    let mut own: Vec<String> = config.warnings.iter().map(ToString::to_string).collect();
    own.extend(
        dialect
            .is_third()
            .then(|| format!("{}: it is valid only with --prometheus-version 3", path.display())),
    );
    let settings =
        AlertSettings { prometheus_config: Some(path), dialect, ..AlertSettings::default() };
    Ok([own, unmatched_patterns(&settings), LocalFiles::read(&settings)?.check()?].concat())
}

/// The rule files that a broker's settings match.
pub(super) struct RulePaths {
    promql: BTreeSet<PathBuf>,
    loki: Vec<PathBuf>,
}

impl RulePaths {
    /// `more_patterns` are those of `prometheus.yml`.
    pub(super) fn find(settings: &AlertSettings, more_patterns: &[String]) -> Result<Self, String> {
        // A file that several patterns match must be loaded only once.
        let mut promql = BTreeSet::new();
        for pattern in &settings.rule_patterns {
            promql.extend(rule_paths(pattern)?);
        }
        for pattern in more_patterns {
            promql.extend(matching_files(pattern)?);
        }
        let loki = loki_files::select(settings, &mut promql)?.into_iter().collect();
        Ok(Self { promql, loki })
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &PathBuf> {
        self.promql.iter().chain(&self.loki)
    }
}

impl LocalFiles {
    pub(crate) fn read(settings: &AlertSettings) -> Result<Self, String> {
        let mut prometheus = None;
        let mut patterns = Vec::new();
        if let Some(path) = &settings.prometheus_config {
            let config = read_config(path, settings.dialect).map_err(|why| why.to_string())?;
            prometheus =
                Some(NamedText { name: path.display().to_string(), text: config.alerting_text() });
            patterns = config.rule_patterns;
        }

        let paths = RulePaths::find(settings, &patterns)?;
        let mut rules = read_all(paths.all().cloned())?;
        rules.iter_mut().skip(paths.promql.len()).for_each(|file| mark_as_lokis(&mut file.text));
        let routing =
            settings.alertmanager_config.as_deref().map(RoutingFiles::read).transpose()?;
        Ok(Self { rules, routing, prometheus })
    }

    /// Parses every file.
    pub(crate) fn check(&self) -> Result<Vec<String>, String> {
        let mut warnings = Vec::new();
        for NamedText { name, text } in &self.rules {
            let _release = HeapRelease::after_parsing(text);
            let file = RuleFile::parse(name, text.as_bytes()).map_err(|why| why.to_string())?;
            warnings.extend(file.warnings);
        }
        if let Some(routing) = &self.routing {
            warnings.extend(routing.check()?);
        }
        Ok(warnings)
    }
}

impl NamedText {
    pub(crate) fn parse_prometheus(&self) -> Result<PrometheusConfig, FileProblem> {
        PrometheusConfig::parse(&self.name, self.text.as_bytes())
    }
}

impl RoutingFiles {
    fn read(path: &Path) -> Result<Self, String> {
        let mut files = Self { config: read_text(path)?, templates: Vec::new() };

        // Patterns start at the file's folder, whose own name is no pattern.
        let folder = PathBuf::from(glob::Pattern::escape(&files.folder().to_string_lossy()));
        let mut paths = Vec::new();
        for pattern in &files.parse()?.channels.template_patterns {
            paths.extend(matching_files(&folder.join(pattern).to_string_lossy())?);
        }
        files.templates = read_all(paths)?;
        Ok(files)
    }

    pub(crate) fn parse(&self) -> Result<Arc<RoutingConfig>, String> {
        let NamedText { name, text } = &self.config;
        let text = self.with_form_interval().unwrap_or_else(|| text.clone());
        let mut config =
            RoutingConfig::parse(name, text.as_bytes()).map_err(|why| why.to_string())?;
        config.channels.set_directory(self.folder());
        for NamedText { name, text } in &self.templates {
            config
                .channels
                .add_template_file(name, text.as_bytes())
                .map_err(|why| why.to_string())?;
        }
        Ok(Arc::new(config))
    }

    /// Parses the files. Returns the warnings.
    pub(crate) fn check(&self) -> Result<Vec<String>, String> {
        let config = self.parse()?;
        let warnings = config.warnings.iter().map(ToString::to_string);
        Ok(warnings.chain(config.channels.template_warnings()).collect())
    }

    /// Returns the text of the dashboard's routing with its present interval, which earlier versions did not write.
    fn with_form_interval(&self) -> Option<String> {
        let text = Some(&self.config.text).filter(|_| self.config.name == ROUTING_NAME)?;
        let mut routing: serde_json::Value = serde_json::from_str(text).ok()?;
        let route = routing.get_mut("route")?.as_object_mut()?;
        route.insert("group_interval".to_owned(), FORM_GROUP_INTERVAL.into());
        Some(format!("{routing:#}"))
    }

    fn folder(&self) -> &Path {
        Path::new(&self.config.name).parent().unwrap_or_else(|| Path::new("/"))
    }
}

/// Returns a warning for each pattern of rule files that matches nothing, and for each folder that is passed over.
pub(crate) fn unmatched_patterns(settings: &AlertSettings) -> Vec<String> {
    let unmatched = |pattern: &String| format!("no rule file matches {pattern:?}");
    let mut warnings = Vec::new();
    for pattern in &settings.rule_patterns {
        if rule_paths(pattern).is_ok_and(|paths| paths.is_empty()) {
            let tenants = loki_files::TenantFolders::of(Path::new(pattern));
            warnings.extend(tenants.files.is_empty().then(|| unmatched(pattern)));
            warnings.extend(tenants.warnings);
        }
    }

    for config in
        settings.prometheus_config.iter().flat_map(|path| read_config(path, settings.dialect))
    {
        let is_empty = |it: &&String| matching_files(it).is_ok_and(|all| all.is_empty());
        warnings.extend(config.rule_patterns.iter().filter(is_empty).map(unmatched));
        if settings.alertmanager_config.is_some() && config.has_alertmanagers() {
            warnings.push("the Alertmanagers in prometheus.yml get no alerts, because --alertmanager-config is set".to_owned());
        }
    }
    let is_unmatched =
        |it: &&String| loki_files::loki_rule_paths(it).is_ok_and(|all| all.is_empty());
    warnings.extend(settings.loki_rule_patterns.iter().filter(is_unmatched).map(unmatched));
    warnings
}

/// Returns the files that a path, a folder or a pattern stands for.
fn rule_paths(pattern: &str) -> Result<Vec<PathBuf>, String> {
    let path = std::path::absolute(pattern).map_err(|why| format!("{pattern}: {why}"))?;
    if path.is_dir() {
        let mut paths = matching_files(&format!("{}/*", glob::Pattern::escape(pattern)))?;
        paths.retain(|path| path.extension().is_some_and(|end| end == "yml" || end == "yaml"));
        return Ok(paths);
    }

    // A pattern may match nothing yet, but a plain name that is missing has to be an error.
    if path.exists() || !pattern.contains(['*', '?', '[']) {
        return Ok(vec![path]);
    }
    matching_files(pattern)
}

fn read_all(paths: impl IntoIterator<Item = PathBuf>) -> Result<Vec<NamedText>, String> {
    let (mut files, mut bytes) = (Vec::new(), 0);
    for path in paths {
        let file = read_text(&path)?;
        bytes += file.name.len() + file.text.len();
        if BYTES_MAX < bytes {
            return Err(format!("{}: {}", file.name, too_large()));
        }
        files.push(file);
    }
    Ok(files)
}

fn read_text(path: &Path) -> Result<NamedText, String> {
    let name = std::path::absolute(path).as_deref().unwrap_or(path).display().to_string();
    let fail = |why: &dyn std::fmt::Display| format!("cannot read {name}: {why}");

    // The extra byte tells a file that is too large from one that just fits.
    let bytes = read_at_most(path, BYTES_MAX + 1).map_err(|why| fail(&why))?;
    if BYTES_MAX < bytes.len() {
        return Err(fail(&too_large()));
    }

    let text = text_file::decode(&bytes).map_err(|why| fail(&why))?;
    Ok(NamedText { name, text })
}

pub(crate) fn too_large() -> String {
    format!("rule files, routing and templates must not exceed {} MiB in total", BYTES_MAX >> 20)
}

/// The name of a file is always an absolute path, so none is mistaken for this.
pub(crate) const ROUTING_NAME: &str = "channels added in the dashboard";
/// With Alertmanager's 5 minutes, a second failure would be reported that much later than the first.
pub(crate) const FORM_GROUP_INTERVAL: &str = "30s";

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    const EITHER: &str = r#"absent_over_time({job="api"}[5m])"#;
    const LOGQL: &str = r#"rate({job="api"} |= "x" [5m])"#;

    fn write(root: &Path, name: &str, expr: &str) {
        let path = root.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        let text = format!("groups: [{{name: g, rules: [{{alert: A, expr: '{expr}'}}]}}]");
        std::fs::write(path, text).unwrap();
    }

    /// Returns each file that `--rules` and `--loki-rules` load, with its language.
    fn loaded(root: &Path, rules: &[&str], loki_rules: &[&str]) -> String {
        let root = format!("{}/", root.display());
        let within = |names: &[&str]| names.iter().map(|name| format!("{root}{name}")).collect();
        let settings = AlertSettings {
            rule_patterns: within(rules),
            loki_rule_patterns: within(loki_rules),
            ..AlertSettings::default()
        };
        let describe = |file: &NamedText| {
            let parsed = RuleFile::parse(&file.name, file.text.as_bytes()).unwrap();
            let language = if parsed.groups[0].fits_ruler() { "logql" } else { "promql" };
            format!("{}:{language}", file.name.replace(&root, ""))
        };
        Vec::from_iter(LocalFiles::read(&settings).unwrap().rules.iter().map(describe)).join(" ")
    }

    #[test]
    fn only_folders_that_are_lokis_are_loaded_unasked() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        write(root, "r/disabled/a.yml", EITHER);
        write(root, "r/old/a.yml", "up");
        assert_eq!(loaded(root, &["r"], &[]), "");

        write(root, "r/fake/a.yml", EITHER);
        write(root, "r/shop/a.yml", EITHER);
        write(root, "r/shop/b.yml", LOGQL);
        symlink("shop", root.join("r/store")).unwrap();
        assert_eq!(
            loaded(root, &["r"], &[]),
            "r/fake/a.yml:logql r/shop/a.yml:logql r/shop/b.yml:logql"
        );
        assert_eq!(loaded(root, &["r", "r/*/a.yml"], &[]).matches("logql").count(), 1);

        write(root, "r/own.yml", EITHER);
        assert_eq!(loaded(root, &["r"], &[]), "r/own.yml:promql");
    }

    #[test]
    fn the_files_of_a_config_map_are_loaded_once() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        write(root, "m/..2026_01_01/a.yml", EITHER);
        write(root, "m/..2026_01_01/fake/b.txt", EITHER);
        symlink("..2026_01_01", root.join("m/..data")).unwrap();
        assert_eq!(loaded(root, &["m"], &[]), "");

        symlink("..data/a.yml", root.join("m/a.yml")).unwrap();
        symlink("..data/fake", root.join("m/fake")).unwrap();
        assert_eq!(loaded(root, &["m"], &[]), "m/a.yml:promql");
        assert_eq!(loaded(root, &["m"], &["m", "m/*/*"]), "m/a.yml:logql m/fake/b.txt:logql");
    }
}
