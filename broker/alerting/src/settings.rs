//! The keys under `broker.alerts`. The fleet's configuration may change all but `log_lines` and `loki_rules`
//! while the broker runs.

use std::path::PathBuf;
use strobe_broker_base::settings::config::split_list;
use strobe_rules::default_rules::default_rule_names;
use strobe_rules::labels::LabelSet;
use strobe_rules::log_rules::LOG_LINES_MAX;
use strobe_rules::rule_file::{RuleFile, RuleFileError};
use strobe_scrape::config::PrometheusConfig;
use strobe_wire::settings::SettingSource;
use strobe_wire::settings::{
    Settings, SettingsError, boolean, duration_within, labels, list_items, nearest,
};

/// The parsed and checked settings of alerting.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AlertSettings {
    /// Paths, folders or patterns of rule files.
    pub(crate) rule_patterns: Vec<String>,
    /// The same for Loki's.
    pub(crate) loki_rule_patterns: Vec<String>,
    /// The text of one more rule file, or empty.
    pub(crate) rules_text: String,
    pub(crate) alertmanager_config: Option<PathBuf>,
    pub(crate) prometheus_config: Option<PathBuf>,
    pub(crate) dialect: strobe_scrape::dialect::ScrapeDialect,
    /// Where people reach the dashboard, without a trailing slash.
    pub(crate) external_url: String,
    pub(crate) external_labels: LabelSet,
    pub(crate) default_rules: bool,
    /// The names of default rules that are off.
    pub(crate) disabled_rules: Vec<String>,
    pub(crate) heartbeat: bool,
    /// For groups that have no `interval`.
    pub(crate) evaluation_interval_ms: i64,
    pub(crate) is_interval_default: bool,
    pub(crate) log_lines: usize,
    pub http_changes: bool,
    pub send: bool,
}

impl AlertSettings {
    /// Parses and checks the settings.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        check_rules_text(settings, RuleFile::parse)?;
        Self::read(settings)
    }

    /// Reads a version of the fleet's configuration that may be in force already. An older broker may have
    /// accepted a rule that cannot be evaluated, which must not undo all other settings.
    pub fn of_stored(settings: &Settings) -> Result<Self, SettingsError> {
        check_rules_text(settings, RuleFile::parse_stored)?;
        Self::read(settings)
    }

    fn read(settings: &Settings) -> Result<Self, SettingsError> {
        let routing = settings.text("broker.alerts.alertmanager_config");
        Ok(Self {
            rule_patterns: list_items(settings.text("broker.alerts.rules")),
            loki_rule_patterns: list_items(settings.text("broker.alerts.loki_rules")),
            rules_text: settings.text(RULES_TEXT_KEY).to_owned(),
            alertmanager_config: (!routing.is_empty()).then(|| routing.into()),
            prometheus_config: strobe_broker_scraping::keys::config_path(settings),
            dialect: strobe_broker_scraping::keys::dialect(settings),
            is_interval_default: *settings.source("broker.alerts.evaluation_interval")
                == SettingSource::Default,
            external_url: settings.parse(EXTERNAL_URL_KEY, external_url)?,
            external_labels: settings.parse_list("broker.alerts.external_labels", |text| {
                Ok(labels(text)?.0.into_iter().collect())
            })?,
            default_rules: settings.parse("broker.alerts.default_rules", boolean)?,
            disabled_rules: settings.parse_list("broker.alerts.disabled_rules", disabled_rules)?,
            heartbeat: settings.parse("broker.alerts.heartbeat", boolean)?,
            evaluation_interval_ms: settings.parse(
                "broker.alerts.evaluation_interval",
                |text| {
                    i64::try_from(duration_within(text, 100, 3_600_000)?)
                        .map_err(|why| why.to_string())
                },
            )?,
            log_lines: settings.parse("broker.alerts.log_lines", |text| {
                let count = text.parse().ok().filter(|count| *count <= LOG_LINES_MAX);
                count.ok_or_else(|| format!("expected a number from 0 to {LOG_LINES_MAX}"))
            })?,
            http_changes: settings.parse("broker.alerts.http_changes", boolean)?,
            send: settings.parse("broker.alerts.send", boolean)?,
        })
    }

    /// Takes from `prometheus.yml` what is not set here.
    pub(crate) fn inherit(&mut self, config: &PrometheusConfig) {
        self.external_labels =
            config.external_labels.0.iter().chain(&self.external_labels.0).collect();
        if let Some(interval_ms) =
            config.evaluation_interval_ms.filter(|_| self.is_interval_default)
        {
            self.evaluation_interval_ms = interval_ms.max(100);
        }
    }

    /// Whether both name the same files.
    pub(crate) fn has_same_paths(&self, other: &Self) -> bool {
        self.rule_patterns == other.rule_patterns
            && self.loki_rule_patterns == other.loki_rule_patterns
            && self.alertmanager_config == other.alertmanager_config
    }
}

fn check_rules_text(
    settings: &Settings,
    parse: fn(&str, &[u8]) -> Result<RuleFile, RuleFileError>,
) -> Result<(), SettingsError> {
    let text = settings.text(RULES_TEXT_KEY);
    if !text.is_empty() {
        // The usual error would quote the whole text. The parser's names the line within it.
        parse("rules_text", text.as_bytes()).map_err(|why| SettingsError::Value {
            place: settings.origin(RULES_TEXT_KEY),
            key: RULES_TEXT_KEY,
            value: "…".to_owned(),
            why: why.to_string(),
        })?;
    }
    Ok(())
}

fn external_url(text: &str) -> Result<String, String> {
    // Paths are appended to it, and it is shown to everybody who gets a message.
    let is_plain = |letter: char| !letter.is_control() && !" ?#@\"<>".contains(letter);
    match text.split_once("://") {
        Some(("http" | "https", rest))
            if rest.starts_with(|first| first != '/') && rest.chars().all(is_plain) =>
        {
            Ok(text.trim_end_matches('/').to_owned())
        }
        _ => Err("expected a URL such as https://strobe.example.org, without a user, `?` or `#`"
            .to_owned()),
    }
}

fn disabled_rules(text: &str) -> Result<Vec<String>, String> {
    let (names, known) = (split_list(text), default_rule_names());
    let Some(unknown) = names.iter().find(|name| !known.contains(&name.as_str())) else {
        return Ok(names);
    };

    Err(match nearest(known.iter().copied(), unknown) {
        Some(near) => format!("{unknown:?} is not a default rule; did you mean `{near}`?"),
        None => format!("{unknown:?} is not one of the default rules: {}", known.join(", ")),
    })
}

/// Also the name under which its rules are listed.
pub(crate) const RULES_TEXT_KEY: &str = "broker.alerts.rules_text";
pub(crate) const EXTERNAL_URL_KEY: &str = "broker.alerts.external_url";
