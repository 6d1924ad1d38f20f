//! The keys that select log files: `agent.logs.paths`, and a table `agent.logs.files.NAME` for each source with
//! options of its own.

use super::path_glob::PathGlob;
use std::path::PathBuf;
use strobe_log_pipeline::{PipelineConfig, PipelineOptions};
use strobe_wire::logs::LogLabel;
use strobe_wire::schema::is_label_name;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, nearest};
use strobe_wire::shared_sort::SharedSort;

/// The log files to collect.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct FilesConfig {
    /// A file belongs to the first source that selects it. That of `agent.logs.paths` is the last.
    pub(crate) sources: Vec<FileSourceConfig>,
    /// Nothing in this directory is collected.
    pub(crate) state_dir: PathBuf,
}

/// Files that share their options.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct FileSourceConfig {
    /// Empty for `agent.logs.paths`.
    pub(crate) name: String,
    pub(crate) paths: Vec<PathGlob>,
    pub(crate) exclude: Vec<PathGlob>,
    pub(crate) from: StartPosition,
    /// Where rotated files are moved, like logrotate's `olddir`: absolute, or relative to the file's directory.
    pub(crate) olddir: Option<PathBuf>,
    pub(crate) labels: Vec<LogLabel>,
    pub(crate) pipeline: PipelineOptions,
}

/// Where reading begins in the files that exist when a glob is first configured.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum StartPosition {
    #[default]
    Start,
    End,
}

impl FilesConfig {
    pub(super) fn new(settings: &Settings) -> Result<Self, SettingsError> {
        let mut defaults = FileSourceConfig::default();
        settings.parse(FROM_KEY.name, |text| defaults.set("from", text))?;
        settings.parse(ZONE_KEY.name, |text| defaults.set("timezone", text))?;
        defaults.exclude = settings.parse_list(EXCLUDE_KEY.name, PathGlob::parse_excludes)?;

        let mut sources =
            settings.parse_list(TABLE_KEY.name, |text| parse_tables(text, &defaults))?;
        if let Some(source) = sources.iter().find(|source| source.paths.is_empty()) {
            let why = format!("{}: `paths` is missing", source.name);
            return settings.parse(TABLE_KEY.name, |_| Err(why));
        }

        defaults.paths = settings.parse_list(PATHS_KEY.name, PathGlob::parse_list)?;
        sources.extend((!defaults.paths.is_empty()).then_some(defaults));
        Ok(Self { sources, state_dir: PathBuf::new() })
    }

    /// Returns whether no file is selected.
    pub(crate) fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }
}

impl FileSourceConfig {
    fn set(&mut self, option: &str, value: &str) -> Result<(), String> {
        let text = (!value.is_empty()).then(|| value.to_owned());
        match option {
            "paths" => self.paths.extend(parse_array(value, PathGlob::parse_list)?),
            "exclude" => self.exclude.extend(parse_array(value, PathGlob::parse_excludes)?),
            "from" if value == "start" => self.from = StartPosition::Start,
            "from" if value == "end" => self.from = StartPosition::End,
            "from" => return Err("expected start or end".to_owned()),
            "olddir" => self.olddir = text.map(PathBuf::from),
            "timezone" => self.pipeline.zone = text,
            "timestamp_pattern" => self.pipeline.timestamp_pattern = text,
            "timestamp_format" => self.pipeline.timestamp_format = text,
            "level_pattern" => self.pipeline.level_pattern = text,
            "multiline" => self.pipeline.multiline = text,
            "format" => self.pipeline.format = text,
            "labels" => {
                for pair in value.split(',').filter(|pair| !pair.trim().is_empty()) {
                    let (name, value) = pair.split_once('=').ok_or("expected name=value")?;
                    self.add_label(LogLabel::new(name.trim(), value.trim()))?;
                }
            }
            _ => match option.strip_prefix("labels.") {
                Some(name) => self.add_label(LogLabel::new(name, value))?,
                None => return Err(unknown_option(option)),
            },
        }

        // An agent without logs must not read the time zone database.
        if self.pipeline != PipelineOptions::default() {
            PipelineConfig::new(&self.pipeline).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    fn add_label(&mut self, label: LogLabel) -> Result<(), String> {
        let LogLabel { name, value } = &label;
        let is_reserved = matches!(name.as_str(), "instance" | "filename")
            || name.starts_with("__")
            || name.starts_with("strobe_");
        if !is_label_name(name) || is_reserved || name.len() > 128 {
            return Err(format!(
                "invalid label name {name:?}: expected letters, digits and _ (not instance, filename, strobe_… or __…)"
            ));
        }
        if value.is_empty() || value.len() > 1024 {
            return Err(format!("label {name}: expected a value of 1 to 1024 bytes"));
        }

        self.labels.retain(|known| known.name != *name);
        self.labels.push(label);
        if self.labels.len() > SOURCE_LABELS_MAX {
            return Err(format!("at most {SOURCE_LABELS_MAX} labels are allowed"));
        }
        Ok(())
    }
}

/// Parses `NAME.OPTION=VALUE,…`.
fn parse_tables(text: &str, defaults: &FileSourceConfig) -> Result<Vec<FileSourceConfig>, String> {
    let mut sources = Vec::<FileSourceConfig>::new();
    for entry in split_entries(text).iter().filter(|entry| !entry.trim().is_empty()) {
        let (key, value) = entry.split_once('=').ok_or("expected NAME.OPTION=VALUE")?;
        let (name, option) = key.trim().split_once('.').ok_or(
            "expected a table for each source, such as [agent.logs.files.nginx] with paths = [\"/var/log/nginx/*.log\"]",
        )?;

        let index = sources.iter().position(|source| source.name == name).unwrap_or(sources.len());
        if index == sources.len() {
            sources.push(FileSourceConfig { name: name.to_owned(), ..defaults.clone() });
        }
        sources[index].set(option, value).map_err(|why| format!("{name}.{option}: {why}"))?;
    }
    sources.shared_sort_by(|a, b| a.name.cmp(&b.name));
    Ok(sources)
}

/// Splits at commas that no backslash escapes. Unlike `settings::pairs` it keeps spaces, which matter in a pattern.
fn split_entries(text: &str) -> Vec<String> {
    let mut entries = Vec::new();
    let mut entry = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            ',' => entries.push(std::mem::take(&mut entry)),
            '\\' => entry.extend(characters.next()),
            other => entry.push(other),
        }
    }
    entries.push(entry);
    entries
}

/// Parses a list of globs. A TOML array of several arrives as words in single quotes.
fn parse_array(
    text: &str,
    parse: fn(&str) -> Result<Vec<PathGlob>, String>,
) -> Result<Vec<PathGlob>, String> {
    let Some(words) = text.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) else {
        return parse(text);
    };
    let mut globs = Vec::new();
    for word in words.split("' '") {
        globs.extend(parse(&word.replace("'\"'\"'", "'"))?);
    }
    Ok(globs)
}

fn unknown_option(option: &str) -> String {
    match nearest(OPTIONS.into_iter(), option) {
        Some(known) => format!("unknown option; did you mean `{known}`?"),
        None => format!("unknown option; expected one of {}", OPTIONS.join(", ")),
    }
}

pub(super) const PATHS_KEY: SettingKey = SettingKey {
    name: "agent.logs.paths",
    flag: "logs",
    env: "STROBE_LOGS",
    default: "",
    help: "Log files to collect, as quoted globs such as '/var/log/**/*.log'; the flag can be repeated (docs/logs/collecting.md).",
};

pub(super) const EXCLUDE_KEY: SettingKey = SettingKey {
    name: "agent.logs.exclude",
    flag: "logs-exclude",
    env: "STROBE_LOGS_EXCLUDE",
    default: "",
    help: "Comma-separated globs of log files to skip; a relative glob matches in any directory.",
};

pub(super) const FROM_KEY: SettingKey = SettingKey {
    name: "agent.logs.from",
    flag: "logs-from",
    env: "STROBE_LOGS_FROM",
    default: "start",
    help: "Where to begin in the log files that exist when a glob is first configured: start or end.",
};

pub(super) const ZONE_KEY: SettingKey = SettingKey {
    name: "agent.logs.timezone",
    flag: "logs-timezone",
    env: "STROBE_LOGS_TIMEZONE",
    default: "",
    help: "Time zone of timestamps in log files that name none, such as UTC or Europe/Berlin; by default the host's.",
};

pub(super) const TABLE_KEY: SettingKey = SettingKey {
    name: "agent.logs.files.*",
    flag: "logs.*",
    env: "STROBE_LOGS_FILES",
    default: "",
    help: "Log files with their own labels and options: --logs.web.paths GLOB --logs.web.labels.team shop.",
};

const OPTIONS: [&str; 11] = [
    "paths",
    "exclude",
    "from",
    "olddir",
    "labels",
    "timezone",
    "timestamp_pattern",
    "timestamp_format",
    "level_pattern",
    "multiline",
    "format",
];
/// Leaves room for the host's 32 labels and those from the path within `LABELS_MAX`.
const SOURCE_LABELS_MAX: usize = 16;
