//! The fleet's configuration: one TOML text, agreed among the brokers, with settings for hosts and brokers.
//!
//! ```text
//! [agent]                          every host
//! interval = "1s"
//! [label."site=berlin".agent]      hosts with this label, in the order of the labels' names
//! collectors.disable = ["xfs"]
//! [host."web-1".agent]             one host, by its instance or id
//! recorder.on = true
//! [label."class=billing".broker]   the durability of hosts with this label; [host."…".broker] too
//! durability = "wal+redis"
//! [broker]                         every broker
//! retention = "14d"
//! [[pipeline]]                     a log pipeline, for every host and broker
//! ```
//!
//! The more specific section wins: a host's over a label's over the general one.
//!
//! Only keys that can change at run time may be set here ([`AGENT`], [`BROKER`]): never a program's
//! identity, where it listens, or what it lets others ask. A text is accepted whole or not at all, and an
//! error names its line and key.

mod pipelines;

pub use pipelines::{DIGEST_WANTS_PIPELINES, PIPELINES};

use crate::ids::HostId;
use crate::message::Hello;
use crate::settings::lists::{append_item, pair};
use crate::settings::{
    as_typed, boolean, duration_ms, duration_within, file, labels, nearest, size_bytes, size_within,
};
use crate::shared_sort::SharedSort;
use std::collections::BTreeMap;
use std::fmt;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// One key that may be set for a fleet.
#[derive(Clone, Copy, Debug)]
pub struct FleetKey {
    /// The name, as in a program's own file. In `agent.intervals.*` the star stands for any name.
    pub name: &'static str,
    /// What values it may have.
    pub form: ValueForm,
}

/// The type and bounds of a key's value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueForm {
    /// A duration between a minimum and a maximum, in ms.
    Time(u64, u64),
    /// A size in bytes.
    Size {
        /// The minimum.
        min: u64,
        /// The maximum.
        max: u64,
        /// Whether 0 is allowed in spite of the minimum.
        zero: bool,
    },
    /// An integer between a minimum and a maximum.
    Count(u64, u64),
    /// True or false.
    Switch,
    /// Comma-separated names.
    Names,
    /// Comma-separated `name=value` pairs.
    Labels,
    /// One of these words. Without any, the value is free text that its program checks.
    Word(&'static [&'static str]),
}

/// A parsed and validated fleet configuration.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FleetConfig {
    /// Sorted by scope. A later section overrides an earlier one.
    pub sections: Vec<ConfigSection>,
}

/// What is set for some hosts, or for the brokers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigSection {
    /// Whom the section applies to.
    pub scope: SectionScope,
    /// The values by key. Each entry of `agent.intervals.*` has its own key, with its name for the star.
    pub values: BTreeMap<String, String>,
}

/// Whom a section applies to. The order of the variants is their order of precedence.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SectionScope {
    /// Every host.
    Hosts,
    /// Hosts with this label.
    Label(String, String),
    /// The host with this instance or id.
    Host(String),
    /// Every broker.
    Brokers,
}

/// The durability that brokers guarantee to some hosts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DurabilityRule {
    /// The hosts that the rule applies to.
    pub scope: SectionScope,
    /// The value of [`DURABILITY`] for them.
    pub durability: String,
}

/// What is wrong with a text, and where.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line}{}: {why}", key_suffix(.key))]
pub struct FleetError {
    /// Counted from 1.
    pub line: usize,
    /// The offending key, or empty if the error is not about one.
    pub key: String,
    /// Why, and what is wanted.
    pub why: String,
}

impl FleetConfig {
    /// Parses and validates the TOML text of a configuration.
    ///
    /// # Errors
    /// The first thing that is wrong with it.
    pub fn read(text: &str) -> Result<Self, FleetError> {
        let text = &*as_typed(text);
        let parser = FleetConfigParser { text };
        if TEXT_BYTES_MAX < text.len() {
            return Err(parser.error_at(0, "", &format!("more than {TEXT_BYTES_MAX} bytes")));
        }

        // This parser keeps the position of every key, from which errors get their line.
        let table = DeTable::parse(text).map_err(|why| {
            let at = why.span().map_or(0, |span| span.start);
            parser.error_at(at, "", &format!("invalid TOML: {}", why.message()))
        })?;

        let mut sections = Vec::new();
        for (name, value) in table.get_ref() {
            let (at, name) = (name.span().start, name.get_ref().as_ref());
            match name {
                "agent" => {
                    sections.push(parser.section(SectionScope::Hosts, "agent", at, value)?);
                }
                "broker" => {
                    sections.push(parser.section(SectionScope::Brokers, "broker", at, value)?);
                }
                "host" | "label" => {
                    for (selector, inner) in parser.table(name, at, value)? {
                        sections.push(parser.scoped_section(name, selector, inner)?);
                    }
                }
                PIPELINES => sections.push(parser.pipeline_section(at, value)?),
                _ => {
                    let known = ["agent", "broker", "host", "label", PIPELINES];
                    return Err(parser.unknown_key(at, name, known.into_iter()));
                }
            }
        }

        // Precedence follows from the scope, not from the order in the text.
        sections.shared_sort_by(|a: &ConfigSection, b: &ConfigSection| a.scope.cmp(&b.scope));
        if SECTIONS_MAX < sections.len() {
            return Err(parser.error_at(0, "", &format!("more than {SECTIONS_MAX} sections")));
        }
        Ok(Self { sections })
    }

    /// Returns the keys and values that apply to this host.
    #[must_use]
    pub fn of_host(&self, hello: &Hello) -> Vec<(String, String)> {
        let applicable = self.sections.iter().filter(|section| section.scope.is_of(hello));
        let mut all = merge_sections(&applicable.collect::<Vec<_>>());
        // Durability is the brokers' concern. An agent that does not know a key would refuse the version.
        all.retain(|(key, _)| key.starts_with("agent."));
        all
    }

    /// Returns the durabilities set for particular hosts. The last rule that matches a host applies.
    #[must_use]
    pub fn durability_rules(&self) -> Vec<DurabilityRule> {
        self.sections
            .iter()
            .filter(|section| section.scope != SectionScope::Brokers)
            .filter_map(|section| {
                let durability = section.values.get(DURABILITY)?.clone();
                Some(DurabilityRule { scope: section.scope.clone(), durability })
            })
            .collect()
    }

    /// Returns the keys and values that apply to every broker.
    #[must_use]
    pub fn of_brokers(&self) -> Vec<(String, String)> {
        let applicable =
            self.sections.iter().filter(|section| section.scope == SectionScope::Brokers);
        let mut all = merge_sections(&applicable.collect::<Vec<_>>());
        all.retain(|(key, _)| key != PIPELINES);
        all
    }

    /// Returns the log pipelines as TOML. The text is empty if there are none.
    #[must_use]
    pub fn pipelines(&self) -> &str {
        let found = self.sections.iter().find_map(|section| section.values.get(PIPELINES));
        found.map_or("", String::as_str)
    }
}

impl SectionScope {
    /// Returns whether the scope includes this host.
    #[must_use]
    pub fn is_of(&self, hello: &Hello) -> bool {
        match self {
            Self::Hosts => true,
            Self::Label(name, value) => hello.labels.iter().any(|(n, v)| n == name && v == value),
            Self::Host(selector) => {
                hello.instance == *selector || selector.parse().ok() == Some(HostId(hello.host))
            }
            Self::Brokers => false,
        }
    }
}

impl fmt::Display for SectionScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hosts => write!(f, "every host"),
            Self::Label(name, value) => write!(f, "hosts with {name}={value}"),
            Self::Host(selector) => write!(f, "host {selector}"),
            Self::Brokers => write!(f, "every broker"),
        }
    }
}

impl ValueForm {
    /// Checks that `text` is a value of this form.
    ///
    /// # Errors
    /// A sentence that says what is expected.
    pub fn check(self, text: &str) -> Result<(), String> {
        match self {
            Self::Time(min, max) => duration_within(text, min, max).map(drop),
            Self::Size { min, max, zero } => match size_within(text, min, max) {
                Err(_) if zero && size_bytes(text) == Ok(0) => Ok(()),
                Err(why) if zero => Err(format!("0, or {why}")),
                other => other.map(drop),
            },
            Self::Count(min, max) => {
                let fits = text.parse().is_ok_and(|found| (min..=max).contains(&found));
                fits.then_some(()).ok_or_else(|| format!("expected a number from {min} to {max}"))
            }
            Self::Switch => boolean(text).map(drop),
            Self::Names => {
                let is_name = |name: &str| {
                    !name.is_empty()
                        && name.len() <= 64
                        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
                };

                // An empty text is an empty list, though splitting it yields one empty name.
                match text.split(',').map(str::trim).find(|name| !is_name(name)) {
                    Some(name) if !text.is_empty() => Err(format!("{name:?} is not a valid name")),
                    _ => Ok(()),
                }
            }
            Self::Labels => labels(text).map(drop),
            Self::Word(words) => {
                let fits = words.is_empty() || words.contains(&text);
                fits.then_some(()).ok_or_else(|| format!("expected {}", words.join(" or ")))
            }
        }
    }

    /// Rewrites a value so that agents and brokers of every version can read it. The first versions know no
    /// weeks, no `1h30m`, and no size units but KiB, MiB and GiB.
    fn to_compatible(self, text: String) -> String {
        let unit = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
        match self {
            Self::Time(..) if !["ms", "s", "m", "h", "d"].contains(&unit) => {
                duration_ms(&text).map_or(text, |ms| format!("{ms}ms"))
            }
            Self::Size { .. } if !["", "KiB", "MiB", "GiB"].contains(&unit) => {
                size_bytes(&text).map_or(text, |bytes| bytes.to_string())
            }
            _ => text,
        }
    }
}

/// Turns TOML tables into sections. Throughout, `at` is the byte offset in `text` that an error points to.
struct FleetConfigParser<'a> {
    text: &'a str,
}

impl FleetConfigParser<'_> {
    /// Parses `[label."site=berlin"]` or `[host."web-1"]`, with its `agent` and `broker` tables.
    fn scoped_section(
        &self,
        kind: &str,
        selector: &Spanned<std::borrow::Cow<'_, str>>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<ConfigSection, FleetError> {
        let (at, name) = (selector.span().start, selector.get_ref().as_ref());
        let scope = match (kind, name.split_once('=')) {
            ("label", Some((name, value))) if !name.is_empty() && !value.is_empty() => {
                SectionScope::Label(name.to_owned(), value.to_owned())
            }
            ("label", _) => return Err(self.error_at(at, name, "expected a label as NAME=VALUE")),
            _ => SectionScope::Host(name.to_owned()),
        };

        let key = format!("{kind}.{name:?}");
        let mut section = ConfigSection { scope, values: BTreeMap::new() };
        for (inner, value) in self.table(&key, at, value)? {
            let (at, prefix) = (inner.span().start, inner.get_ref().as_ref());
            if !["agent", "broker"].contains(&prefix) {
                let key = format!("{key}.{prefix}");
                return Err(self.error_at(at, &key, "only `agent` or `broker` is allowed here"));
            }

            // Both tables go into one section: the prefixes of their keys keep them apart.
            let values = self.section(section.scope.clone(), prefix, at, value)?.values;
            if let Some(wrong) = values.keys().find(|k| prefix == "broker" && *k != DURABILITY) {
                let why =
                    "`durability` is the only broker setting that can be set for a subset of hosts";
                return Err(self.error_at(at, wrong, why));
            }
            section.values.extend(values);
        }

        // Such a section could remove the very label that selects it.
        if kind == "label" && section.values.contains_key("agent.labels") {
            let why = "a section selected by a label cannot set labels";
            return Err(self.error_at(at, "agent.labels", why));
        }
        Ok(section)
    }

    /// Returns a section whose only value is the text of the pipelines.
    fn pipeline_section(
        &self,
        at: usize,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<ConfigSection, FleetError> {
        let DeValue::Array(tables) = value.get_ref() else {
            let why = "expected a list of tables; begin each pipeline with [[pipeline]]";
            return Err(self.error_at(at, PIPELINES, why));
        };

        let mut text = String::new();
        for table in tables.iter() {
            text +=
                &pipelines::format_pipeline(self.table(PIPELINES, table.span().start, table)?);
        }

        let values = (!text.is_empty()).then(|| (PIPELINES.to_owned(), text));
        Ok(ConfigSection { scope: SectionScope::Brokers, values: values.into_iter().collect() })
    }

    fn section(
        &self,
        scope: SectionScope,
        prefix: &str,
        at: usize,
        table: &Spanned<DeValue<'_>>,
    ) -> Result<ConfigSection, FleetError> {
        let mut values = BTreeMap::new();
        self.flatten(prefix, at, table, &mut values, 0)?;
        Ok(ConfigSection { scope, values })
    }

    /// Validates the values of nested tables and adds them to `values` under dotted keys.
    fn flatten(
        &self,
        prefix: &str,
        at: usize,
        table: &Spanned<DeValue<'_>>,
        values: &mut BTreeMap<String, String>,
        depth: usize,
    ) -> Result<(), FleetError> {
        for (key, value) in self.table(prefix, at, table)? {
            let (at, name) = (key.span().start, format!("{prefix}.{}", key.get_ref()));
            let known = AGENT.iter().chain(BROKER);

            // A table of labels is a single value. Any other table holds more keys.
            let is_labels = known.clone().any(|s| s.name == name && s.form == ValueForm::Labels);
            if matches!(value.get_ref(), DeValue::Table(_)) && !is_labels && depth < DEPTH_MAX {
                self.flatten(&name, at, value, values, depth + 1)?;
                continue;
            }

            let setting =
                known.clone().find(|setting| setting.matches(&name)).ok_or_else(|| {
                    // Suggest only keys of the same program.
                    let root = name.split('.').next().unwrap_or_default();
                    let near = known.clone().map(|s| s.name).filter(|key| key.starts_with(root));
                    self.unknown_key(at, &name, near)
                })?;

            // Validate before rewriting, so that an error quotes the value as the operator wrote it.
            let text = self.checked_text(at, &name, setting.form, value)?;
            values.insert(name, setting.form.to_compatible(text));
        }
        Ok(())
    }

    /// Converts a value to the text that it would have on a command line, and validates it.
    fn checked_text(
        &self,
        at: usize,
        key: &str,
        form: ValueForm,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<String, FleetError> {
        let check = |text: &str, part: &str, at: usize| {
            form.check(text)
                .map_err(|why| self.error_at(at, key, &format!("invalid value {part:?}: {why}")))
        };

        // The text is checked after each item, so that an error names the line of the wrong one.
        let mut text = String::new();
        let mut append = |item: &str, at: usize| {
            append_item(key, &mut text, item);
            check(&text, item, at)
        };
        match value.get_ref() {
            DeValue::String(whole) => text = whole.to_string(),
            DeValue::Integer(number) => text = number.to_string(),
            DeValue::Boolean(truth) => text = truth.to_string(),
            DeValue::Array(items) => {
                for item in items.iter() {
                    let at = item.span().start;
                    let DeValue::String(item) = item.get_ref() else {
                        return Err(self.error_at(at, key, "expected a list of strings"));
                    };
                    append(item, at)?;
                }
            }
            DeValue::Table(pairs) if form == ValueForm::Labels => {
                for (name, value) in pairs {
                    let item = pair(name.get_ref(), &file::value_text(value.get_ref()));
                    append(&item, name.span().start)?;
                }
            }
            DeValue::Float(_) | DeValue::Datetime(_) | DeValue::Table(_) => {
                let why = "expected a string, number, boolean or list";
                return Err(self.error_at(at, key, why));
            }
        }

        check(&text, &text, value.span().start)?;
        Ok(text)
    }

    fn table<'t, 'i>(
        &self,
        key: &str,
        at: usize,
        value: &'t Spanned<DeValue<'i>>,
    ) -> Result<&'t DeTable<'i>, FleetError> {
        match value.get_ref() {
            DeValue::Table(table) => Ok(table),
            _ => Err(self.error_at(at, key, "expected a table")),
        }
    }

    fn unknown_key(
        &self,
        at: usize,
        key: &str,
        known: impl Iterator<Item = &'static str>,
    ) -> FleetError {
        let hint = nearest(known, key).map(|near| format!("; did you mean `{near}`?"));
        let why = "unknown setting, or one that cannot be set in the fleet configuration";
        self.error_at(at, key, &format!("{why}{}", hint.unwrap_or_default()))
    }

    fn error_at(&self, at: usize, key: &str, why: &str) -> FleetError {
        let before = self.text.as_bytes().get(..at).unwrap_or_default();
        let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
        FleetError { line, key: key.to_owned(), why: why.to_owned() }
    }
}

impl FleetKey {
    fn matches(&self, key: &str) -> bool {
        match self.name.strip_suffix('*') {
            // The star matches a single name, not a nested table.
            Some(prefix) => key.strip_prefix(prefix).is_some_and(|rest| !rest.contains('.')),
            None => self.name == key,
        }
    }
}

/// Merges sections, of which later ones win. The entries of `agent.intervals` are joined into one
/// `name=value,…` text, as a program's own settings have them.
fn merge_sections(sections: &[&ConfigSection]) -> Vec<(String, String)> {
    let mut all: BTreeMap<&str, &str> = BTreeMap::new();
    for section in sections {
        all.extend(section.values.iter().map(|(key, text)| (key.as_str(), text.as_str())));
    }

    // The keys are sorted, so the intervals are adjacent and each can extend the last entry.
    let mut out: Vec<(String, String)> = Vec::with_capacity(all.len());
    for (key, text) in all {
        match (key.strip_prefix(INTERVALS), out.last_mut()) {
            (Some(name), Some((last, list))) if last.ends_with('*') => {
                *list = format!("{list},{name}={text}");
            }
            (Some(name), _) => out.push((format!("{INTERVALS}*"), format!("{name}={text}"))),
            (None, _) => out.push((key.to_owned(), text.to_owned())),
        }
    }
    out
}

fn key_suffix(key: &str) -> String {
    if key.is_empty() { String::new() } else { format!(", `{key}`") }
}

/// The agent's keys that a fleet may set. The agent's own file may lock any of them (`agent.locked`).
pub const AGENT: &[FleetKey] = &[
    FleetKey { name: "agent.interval", form: ValueForm::Time(100, 300_000) },
    FleetKey { name: "agent.filesystem_interval", form: ValueForm::Time(100, 3_600_000) },
    FleetKey { name: "agent.filesystem.mount_points_exclude", form: FREE_TEXT },
    FleetKey { name: "agent.filesystem.fs_types_exclude", form: FREE_TEXT },
    FleetKey { name: "agent.netdev.device_include", form: FREE_TEXT },
    FleetKey { name: "agent.netdev.device_exclude", form: FREE_TEXT },
    FleetKey { name: "agent.netclass.ignored_devices", form: FREE_TEXT },
    FleetKey { name: "agent.diskstats.device_include", form: FREE_TEXT },
    FleetKey { name: "agent.diskstats.device_exclude", form: FREE_TEXT },
    FleetKey { name: "agent.collectors.enable", form: ValueForm::Names },
    FleetKey { name: "agent.collectors.disable", form: ValueForm::Names },
    FleetKey { name: "agent.intervals.*", form: ValueForm::Time(100, 86_400_000) },
    FleetKey { name: "agent.scores", form: ValueForm::Switch },
    FleetKey { name: "agent.recorder.on", form: ValueForm::Switch },
    FleetKey { name: "agent.recorder.interval", form: ValueForm::Time(10, 1_000) },
    FleetKey { name: "agent.recorder.window", form: ValueForm::Time(1_000, 60_000) },
    FleetKey { name: "agent.labels", form: ValueForm::Labels },
    FleetKey {
        name: "agent.spool.size",
        form: ValueForm::Size { min: 1 << 20, max: 64 << 30, zero: false },
    },
];

/// The broker's keys that a fleet may set.
pub const BROKER: &[FleetKey] = &[
    FleetKey { name: "broker.retention", form: ValueForm::Time(HOUR_MS, CENTURY_MS) },
    FleetKey { name: "broker.minute_retention", form: ValueForm::Time(HOUR_MS, CENTURY_MS) },
    FleetKey { name: "broker.hour_retention", form: ValueForm::Time(HOUR_MS, CENTURY_MS) },
    FleetKey { name: "broker.size_max", form: SIZE },
    FleetKey {
        name: "broker.free_min",
        form: ValueForm::Size { min: 0, max: u64::MAX, zero: true },
    },
    FleetKey {
        name: "broker.head_max",
        form: ValueForm::Size { min: 1 << 20, max: 64 << 30, zero: false },
    },
    FleetKey { name: "broker.query_time", form: ValueForm::Time(100, 600_000) },
    FleetKey { name: "broker.query_samples", form: ValueForm::Count(1_000, 1_000_000_000_000) },
    FleetKey {
        name: "broker.query_memory",
        form: ValueForm::Size { min: 16 << 20, max: 1 << 40, zero: false },
    },
    FleetKey { name: "broker.query_series", form: ValueForm::Count(1_000, 100_000_000) },
    FleetKey {
        name: "broker.query_answer",
        form: ValueForm::Size { min: 64 << 10, max: 256 << 20, zero: false },
    },
    FleetKey { name: DURABILITY, form: ValueForm::Word(&["wal", "wal+redis", "wal+peer", "auto"]) },
    FleetKey { name: "broker.logs.retention", form: ValueForm::Time(HOUR_MS, CENTURY_MS) },
    FleetKey { name: "broker.logs.retention_rules", form: FREE_TEXT },
    FleetKey { name: "broker.logs.size_max", form: SIZE },
    FleetKey { name: "broker.logs.label_values_max", form: LOG_COUNT },
    FleetKey { name: "broker.logs.streams_max", form: LOG_COUNT },
    FleetKey { name: "broker.logs.query_time", form: ValueForm::Time(100, 600_000) },
    FleetKey { name: "broker.logs.query_lines_max", form: LOG_COUNT },
    FleetKey { name: "broker.logs.query_series_max", form: LOG_COUNT },
    FleetKey { name: "broker.logs.query_memory_max", form: SIZE },
    FleetKey { name: "broker.alerts.rules", form: FREE_TEXT },
    FleetKey { name: "broker.alerts.rules_text", form: FREE_TEXT },
    FleetKey { name: "broker.alerts.alertmanager_config", form: FREE_TEXT },
    FleetKey { name: "broker.alerts.external_url", form: FREE_TEXT },
    FleetKey { name: "broker.alerts.external_labels", form: ValueForm::Labels },
    FleetKey { name: "broker.alerts.default_rules", form: ValueForm::Switch },
    FleetKey { name: "broker.alerts.disabled_rules", form: ValueForm::Names },
    FleetKey { name: "broker.alerts.heartbeat", form: ValueForm::Switch },
    FleetKey { name: "broker.alerts.evaluation_interval", form: ValueForm::Time(100, HOUR_MS) },
    FleetKey { name: "broker.alerts.http_changes", form: ValueForm::Switch },
    FleetKey { name: "broker.alerts.send", form: ValueForm::Switch },
];

/// The key for what an acknowledgement guarantees. It is the only broker key that can be set per host.
pub const DURABILITY: &str = "broker.durability";
const SIZE: ValueForm = ValueForm::Size { min: 16 << 20, max: u64::MAX, zero: false };
const LOG_COUNT: ValueForm = ValueForm::Count(1, 100_000_000);
const FREE_TEXT: ValueForm = ValueForm::Word(&[]);
const INTERVALS: &str = "agent.intervals.";
const HOUR_MS: u64 = 3_600_000;
/// A hundred years.
const CENTURY_MS: u64 = 36_500 * 86_400_000;
/// The maximum size of a configuration's text.
pub(crate) const TEXT_BYTES_MAX: usize = 64 << 10;
const SECTIONS_MAX: usize = 1_000;
/// The deepest nesting of tables that any key has.
const DEPTH_MAX: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = r#"
[broker]
retention = "14d"
[host.web-1.agent]
interval = "500ms"
intervals.os = "2h"
[agent]
interval = "2s"
collectors.disable = ["xfs", "nfs"]
[agent.intervals]
netclass = "1m"
os = "1h"
[label."site=berlin".agent]
interval = "5s"
scores = false
"#;

    fn host(instance: &str, labels: &[(&str, &str)]) -> Hello {
        let labels = labels.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        Hello { host: 7, instance: instance.to_owned(), labels, ..Hello::default() }
    }

    #[test]
    fn what_stands_further_down_wins() {
        let document = FleetConfig::read(TEXT).unwrap();
        let of = |hello: &Hello| {
            let of = document.of_host(hello);
            of.iter().map(|(k, v)| format!("{k}={v}")).collect::<Vec<_>>().join(" ")
        };
        let all = "agent.collectors.disable=xfs,nfs agent.interval=2s \
                   agent.intervals.*=netclass=1m,os=1h";
        assert_eq!(of(&host("a", &[])), all);
        let berlin = host("a", &[("site", "berlin")]);
        assert!(of(&berlin).contains("interval=5s") && of(&berlin).contains("scores=false"));
        let web = of(&host("web-1", &[("site", "berlin")]));
        assert!(web.contains("interval=500ms") && web.contains("netclass=1m,os=2h"), "{web}");
        assert_eq!(document.of_brokers(), [("broker.retention".to_owned(), "14d".to_owned())]);
    }

    /// The first versions read neither weeks nor decimal sizes, and would refuse all that comes with them.
    #[test]
    fn values_are_told_as_every_version_reads_them() {
        let text =
            "[broker]\nretention = \"2w\"\nsize_max = \"10GB\"\n[agent.labels]\nsite = \"a\"\n";
        let document = FleetConfig::read(text).unwrap();
        let brokers = document.of_brokers();
        let wanted = [("broker.retention", "1209600000ms"), ("broker.size_max", "10000000000")];
        assert_eq!(brokers, wanted.map(|(key, text)| (key.to_owned(), text.to_owned())));
        assert_eq!(
            document.of_host(&host("a", &[])),
            [("agent.labels".to_owned(), "site=a".to_owned())]
        );
    }

    /// Agents of before know no such key, and would refuse all of a version that told them.
    #[test]
    fn promises_are_the_brokers_business() {
        let text = "[broker]\ndurability = \"wal\"\n[host.b.broker]\ndurability = \"wal\"\n\
                    [label.\"class=gold\".broker]\ndurability = \"wal+redis\"\n\
                    [label.\"class=gold\".agent]\nscores = false\n";
        let document = FleetConfig::read(text).unwrap();
        let gold = host("a", &[("class", "gold")]);
        assert_eq!(document.of_host(&gold), [("agent.scores".to_owned(), "false".to_owned())]);
        let wanted = [
            (SectionScope::Label("class".into(), "gold".into()), "wal+redis".to_owned()),
            (SectionScope::Host("b".into()), "wal".to_owned()),
        ];
        assert_eq!(
            document.durability_rules(),
            wanted.map(|(scope, durability)| DurabilityRule { scope, durability })
        );
        assert_eq!(document.of_brokers(), [(DURABILITY.to_owned(), "wal".to_owned())]);
    }

    #[test]
    fn what_is_wrong_is_told_with_its_line() {
        for (text, wanted) in [
            ("[agent]\n\nintervall = \"1s\"", "line 3, `agent.intervall`: unknown setting"),
            ("[agent]\nintervall = \"1s\"", "did you mean `agent.interval`?"),
            (
                "[agent]\ninterval = \"1ms\"",
                "line 2, `agent.interval`: invalid value \"1ms\": expected 100ms to",
            ),
            (
                "[broker]\nsize_max = \"1KiB\"",
                "line 2, `broker.size_max`: invalid value \"1KiB\": expected at least 16MiB",
            ),
            ("[agent]\nlisten = \"x:1\"", "cannot be set in the fleet configuration"),
            ("[agent]\ncommands = [\"top\"]", "cannot be set in the fleet configuration"),
            ("[agent]\n[agent]\n", "line 2: invalid TOML"),
            ("[agents]\n", "did you mean `agent`?"),
            ("[label.berlin.agent]\n", "NAME=VALUE"),
            ("[label.\"a=b\".agent]\nlabels = \"a=c\"", "cannot set labels"),
            ("[host.x.broker]\nretention = \"2d\"", "`durability` is the only broker setting"),
            ("[host.x.agents]\nscores = true", "only `agent` or `broker` is allowed here"),
            ("[broker]\nretention = \"1m\"", "line 2, `broker.retention`"),
            ("[broker]\nlisten = \"x:1\"", "cannot be set in the fleet configuration"),
            ("[broker]\ndurability = \"redis\"", "\"redis\": expected wal or wal+redis"),
            ("agent = 1", "expected a table"),
            (
                "[agent.labels]\na = 1\njob = 2\nz = 3",
                "line 3, `agent.labels`: invalid value \"job=2\"",
            ),
            (
                "[agent]\rcollectors.enable = [\r'a',\r'b c',\r]",
                "line 4, `agent.collectors.enable`",
            ),
            ("[agent]\nscores = 1.5", "boolean or list"),
            ("[agent]\ncollectors.enable = [\"a b\"]", "\"a b\" is not a valid name"),
        ] {
            let said = FleetConfig::read(text).unwrap_err().to_string();
            assert!(said.contains(wanted), "{said}");
        }
    }

    /// `dn = "ou=ops,dc=example"` must reach the hosts as one label.
    #[test]
    fn items_keep_their_commas() {
        let text = "[agent.labels]\ndn = 'ou=ops,dc=example'\nsite = 'a'\n\
                    [broker.alerts]\nexternal_labels.team = 'x, y=z'\nrules = ['/a,b', '/c']";
        let document = FleetConfig::read(text).unwrap();
        let of_host = labels(&document.of_host(&host("a", &[]))[0].1).unwrap();
        assert_eq!(of_host.value("dn"), Some("ou=ops,dc=example"));
        assert_eq!(of_host.0.len(), 2);

        let of_brokers = document.of_brokers();
        assert_eq!(labels(&of_brokers[0].1).unwrap().value("team"), Some("x, y=z"));
        assert_eq!(crate::settings::list_items(&of_brokers[1].1), ["/a,b", "/c"]);
    }
}
