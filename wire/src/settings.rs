//! Merges settings from a file, the environment and the command line; later sources win.
//!
//! Each program has one table of [`SettingKey`]s, which gives a key's three names, its default and its
//! help. This module handles values as text: it records the source of each and refuses unknown keys. Each
//! program's `config.rs` then parses the texts into typed values, once.

pub(crate) mod file;
pub(crate) mod lists;
mod pasted;
mod units;
mod value;

pub use lists::list_items;
pub use pasted::as_typed;
pub use units::{duration_ms, duration_within, prometheus_duration_ms, size_bytes, size_within};
pub use value::SettingSource;

use crate::fleet_config::PIPELINES;
use crate::schema::{Labels, is_label_name};
use crate::secret_url::{HIDDEN, SecretUrl, without_password_options, without_secrets};
use std::collections::BTreeMap;
use std::fmt;
use value::{SettingPart, SettingValue};

/// One key of the configuration.
#[derive(Clone, Copy, Debug)]
pub struct SettingKey {
    /// The name in the file, with its table: `agent.interval`. A name like `agent.intervals.*` stands for a
    /// whole table, whose text is `name=value,…`.
    pub name: &'static str,
    /// The flag without its dashes: `interval`. It takes no value if the default is `false`. Nor does a
    /// flag like `collector.*` whose key has no star: the part that matches the star is added to the key's
    /// list.
    pub flag: &'static str,
    /// Environment variable: `STROBE_INTERVAL`.
    pub env: &'static str,
    /// Default, as it would be written.
    pub default: &'static str,
    /// A sentence: what it does, in which unit, within which bounds.
    pub help: &'static str,
}

/// Every key of a program, with its text and its source.
#[derive(Clone, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<&'static str, SettingValue>,
}

// Tokens and passwords stay out of logs.
impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = |name| (name, (self.shown(name), self.source(name)));
        f.debug_map().entries(self.names().map(entry)).finish()
    }
}

/// A configuration file that has been read.
#[derive(Clone, Copy, Debug)]
pub struct SettingsFile<'a> {
    /// Its path, for messages.
    pub path: &'a str,
    /// Its content, in TOML.
    pub text: &'a str,
}

/// The result of [`Settings::overlay_fleet`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FleetOverlay {
    /// The settings with the fleet's values applied.
    pub settings: Settings,
    /// The fleet's keys that were not applied, because they are locked or unknown.
    pub ignored: Vec<String>,
}

/// What is wrong with the configuration, where, and what to do.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum SettingsError {
    /// The file cannot be read.
    #[error("cannot read the configuration file {path}: {why}")]
    File {
        /// The file.
        path: String,
        /// The underlying error.
        why: String,
    },
    /// The file is not TOML.
    #[error("{path}: invalid TOML: {why}")]
    Toml {
        /// The file.
        path: String,
        /// The parser's message.
        why: String,
    },
    /// A key or flag that the program does not have.
    #[error("{place}: unknown setting `{key}`{}", hint(.nearest))]
    Unknown {
        /// File or command line.
        place: String,
        /// The key.
        key: String,
        /// The nearest known one.
        nearest: Option<String>,
    },
    /// A flag without its value.
    #[error("--{0} requires a value")]
    NoValue(String),
    /// A value of the wrong form.
    #[error("{place}: `{key}` is {value:?}: {why}")]
    Value {
        /// Where the value came from.
        place: String,
        /// The key.
        key: &'static str,
        /// What was set, without passwords.
        value: String,
        /// What was expected.
        why: String,
    },
}

impl Settings {
    /// Starts from the defaults and applies `file`, then the variables that `env` looks up, then `args`
    /// (without the program's name).
    ///
    /// # Errors
    /// The first key that is unknown or has no value.
    pub fn from_sources(
        keys: &[SettingKey],
        file: Option<SettingsFile<'_>>,
        env: &dyn Fn(&str) -> Option<String>,
        args: &[String],
    ) -> Result<Self, SettingsError> {
        // Every key gets an entry here, which is why later look-ups cannot miss.
        let mut settings = Self { values: BTreeMap::new() };
        for key in keys {
            settings.set(key, None, key.default.to_owned(), SettingSource::Default);
        }

        let with_pipelines = match file {
            Some(file) => settings.apply_file(keys, file)?.map(|source| (file.path, source)),
            None => None,
        };

        // A variable replaces a whole list, whereas file entries and flags with a star add to it.
        for key in keys {
            if let Some(value) = env(key.env) {
                settings.set(key, None, value, SettingSource::Env(key.env));
            }
        }

        let mut rest = args.iter();
        while let Some(arg) = rest.next() {
            let (name, inline) = match arg.strip_prefix("--").map(|a| a.split_once('=')) {
                Some(Some((name, value))) => (name, Some(value.to_owned())),
                Some(None) => (arg.trim_start_matches('-'), None),
                None => (arg.as_str(), None),
            };
            let mut key = find_key(keys, "command line", name, |k| k.flag)?;

            // In a flag like `--collector.xfs` the name carries the value, so the next argument is left
            // alone.
            let suffix = match_star(key.flag, name);
            let is_list_item = suffix.is_some() && !key.name.ends_with(".*");
            let value = match inline {
                // `--collector.xfs=false` is `--no-collector.xfs`, and the other way round.
                Some(value) if is_list_item && boolean(&value) == Ok(false) => {
                    let opposite = name
                        .strip_prefix("no-")
                        .map_or_else(|| format!("no-{name}"), str::to_owned);
                    key = find_key(keys, "command line", &opposite, |k| k.flag)?;
                    suffix.unwrap_or_default().to_owned()
                }
                Some(value) if is_list_item && boolean(&value).is_err() => {
                    return Err(SettingsError::Value {
                        place: "command line".to_owned(),
                        key: key.name,
                        value: without_secrets(&value),
                        why: format!("--{name} takes true or false"),
                    });
                }
                _ if is_list_item => suffix.unwrap_or_default().to_owned(),
                Some(value) => value,
                None if key.default == "false" => "true".to_owned(),
                None => {
                    rest.next().cloned().ok_or_else(|| SettingsError::NoValue(name.to_owned()))?
                }
            };

            settings.set(key, suffix, value, SettingSource::Flag(key.flag));
        }

        // This comes last, so that no flag or variable turns off a redaction that the file asks for.
        if let Some((path, source)) = with_pipelines {
            settings.add_pipeline_file(path, &source);
        }
        Ok(settings)
    }

    /// Returns the text of `name`. Panics if that is not in the table of keys.
    #[must_use]
    pub fn text(&self, name: &str) -> &str {
        &self.value(name).text
    }

    /// Returns the text of `name` for display, with tokens and the passwords of URLs hidden.
    #[must_use]
    pub fn shown(&self, name: &str) -> String {
        hide_secrets(name, self.text(name))
    }

    /// Changes the default of one key. A value that was set explicitly is kept.
    #[must_use]
    pub fn with_default(mut self, name: &str, text: &str) -> Self {
        if let Some(value) =
            self.values.get_mut(name).filter(|value| value.source == SettingSource::Default)
        {
            *value = SettingValue::new(text.to_owned(), SettingSource::Default);
        }
        self
    }

    /// Iterates over the names of all keys, in sorted order.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.values.keys().copied()
    }

    /// Describes where the value of `name` came from, for messages.
    #[must_use]
    pub fn origin(&self, name: &str) -> String {
        self.source(name).describe()
    }

    /// Returns where the value of `name` came from.
    #[must_use]
    pub fn source(&self, name: &str) -> &SettingSource {
        &self.value(name).source
    }

    /// Returns a copy with the `values` of a fleet configuration applied. Keys that this program lacks, and
    /// those in `locked` (`*` locks all), are left alone and reported.
    #[must_use]
    pub fn overlay_fleet(
        &self,
        version: u64,
        values: &[(String, String)],
        locked: &[String],
    ) -> FleetOverlay {
        let (mut settings, mut ignored) = (self.clone(), Vec::new());
        for (name, text) in values {
            // The version may come from a newer broker, with keys that this program does not have yet.
            let Some((key, value)) = settings.values.iter_mut().find(|(key, _)| *key == name)
            else {
                ignored.push(name.clone());
                continue;
            };

            // A table can be locked by its name, without the star.
            let is_locked = |lock: &String| {
                lock == "*" || lock == key || key.strip_suffix(".*") == Some(lock.as_str())
            };
            if locked.iter().any(is_locked) {
                ignored.push(name.clone());
            } else {
                *value = SettingValue::new(text.clone(), SettingSource::Fleet(version));
            }
        }
        FleetOverlay { settings, ignored }
    }

    /// Parses the text of `name`.
    ///
    /// # Errors
    /// [`SettingsError::Value`], with the value's source and the reason that `parse` gave.
    pub fn parse<T>(
        &self,
        name: &'static str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<T, SettingsError> {
        let text = self.text(name);
        parse(text).map_err(|why| SettingsError::Value {
            place: self.origin(name),
            key: name,
            value: self.shown(name),
            why,
        })
    }

    /// Like [`Self::parse`], for a list or table. An error names the line or flag of the first wrong item.
    ///
    /// # Errors
    /// [`SettingsError::Value`], with that item and its source.
    pub fn parse_list<T>(
        &self,
        name: &'static str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<T, SettingsError> {
        parse(self.text(name)).map_err(|_| self.locate_error(name, &|text| parse(text).err()))
    }

    /// Blames the part with which the text stops being valid. That also finds an item that repeats another.
    fn locate_error(
        &self,
        name: &'static str,
        check: &dyn Fn(&str) -> Option<String>,
    ) -> SettingsError {
        let SettingValue { text, parts, .. } = self.value(name);
        let mut start = 0;
        let error = parts.iter().find_map(|SettingPart { end, source }| {
            let part = text.get(std::mem::replace(&mut start, *end)..*end)?;
            let why = check(text.get(..*end)?)?;
            let value = hide_secrets(name, part.strip_prefix(',').unwrap_or(part));
            Some(SettingsError::Value { place: source.describe(), key: name, value, why })
        });
        error.expect("the last part ends the text, which is known to be wrong")
    }

    /// Returns where the file's `[[pipeline]]` tables begin, if it has any.
    fn apply_file(
        &mut self,
        keys: &[SettingKey],
        SettingsFile { path, text }: SettingsFile<'_>,
    ) -> Result<Option<SettingSource>, SettingsError> {
        let mut pipelines = None;
        let is_key = |name: &str| keys.iter().any(|key| key.name == name);
        for file::FileEntry { name, value, line, is_item } in
            file::read_entries(path, text, &is_key)?
        {
            // Agent, broker and viz may share one file, so the others' tables are not unknown keys.
            if is_of_another_program(keys, &name) {
                continue;
            }

            let place = file::location(path, line);
            if name == PIPELINES {
                pipelines = Some(SettingSource::File(place));
                continue;
            }

            let key = find_key(keys, &place, &name, |k| k.name)?;
            let source = SettingSource::File(place);
            match self.values.get_mut(key.name) {
                Some(list) if is_item => list.push(key.name, &value, source),
                _ => self.set(key, match_star(key.name, &name), value, source),
            }
        }
        Ok(pipelines)
    }

    /// Adds a file to the lists of files with log pipelines. A program that handles no logs has no such list.
    fn add_pipeline_file(&mut self, path: &str, source: &SettingSource) {
        let lists = self.values.iter_mut().filter(|(key, _)| key.ends_with(".logs.pipelines"));
        for (key, list) in lists {
            if list.source == SettingSource::Default {
                list.source = source.clone();
            }
            list.push(key, path, source.clone());
        }
    }

    /// Replaces the key's text by `text` or, if `rest` matched a star, extends the key's list by it.
    fn set(&mut self, key: &SettingKey, rest: Option<&str>, text: String, source: SettingSource) {
        let Some((rest, list)) = rest.zip(self.values.get_mut(key.name)) else {
            self.values.insert(key.name, SettingValue::new(text, source));
            return;
        };

        // Escape the separators, so that `pairs` gives the value back unchanged.
        let item = match key.name.ends_with(".*") {
            true => lists::pair(rest, &text).replace('\\', "\\\\").replace(',', "\\,"),
            false => text,
        };
        list.source = source.clone();
        list.push(key.name, &item, source);
    }

    fn value(&self, name: &str) -> &SettingValue {
        self.values.get(name).expect("config.rs asks only for keys of its table")
    }
}

/// Parses the `name=text,…` value of a key that ends in `.*`. A backslash escapes a comma within a text.
///
/// # Errors
/// A sentence that describes the expected form.
pub fn pairs(text: &str) -> Result<Vec<(String, String)>, String> {
    let (mut all, mut current, mut characters) = (Vec::new(), String::new(), text.chars());
    let mut finish_pair = |current: &mut String| {
        let pair = std::mem::take(current);
        if pair.trim().is_empty() {
            return Ok(());
        }
        let (name, text) = pair.split_once('=').ok_or("expected name=value")?;
        all.push((name.trim().to_owned(), text.trim().to_owned()));
        Ok::<(), String>(())
    };

    while let Some(character) = characters.next() {
        match character {
            ',' => finish_pair(&mut current)?,
            '\\' => current.extend(characters.next()),
            other => current.push(other),
        }
    }

    finish_pair(&mut current)?;
    Ok(all)
}

/// Parses `true` or `1`, and `false`, `0` or the empty text.
///
/// # Errors
/// A sentence that describes the expected form.
pub fn boolean(text: &str) -> Result<bool, String> {
    match text {
        "true" | "1" => Ok(true),
        "false" | "0" | "" => Ok(false),
        _ => Err("expected true or false".to_owned()),
    }
}

/// Parses labels for every series of a host, such as `site=berlin,rack=7`. A pair whose value has a comma is
/// quoted as a whole: `"dn=ou=ops,dc=example"`.
///
/// # Errors
/// The pair that is wrong, and what is wanted.
pub fn labels(text: &str) -> Result<Labels, String> {
    let mut pairs = Vec::new();
    for pair in list_items(text) {
        // A quote that opens a value and is not closed shows that the value was cut at a comma.
        let is_cut = |value: &str| value.strip_prefix('"').is_some_and(|rest| !rest.contains('"'));
        let pair = pair.trim();
        let Some((name, value)) = pair.split_once('=').filter(|(_, value)| !is_cut(value)) else {
            return Err(format!(
                "{pair:?} is not name=value; if a value contains a comma, quote the whole pair: \"name=a,b\""
            ));
        };

        // The broker adds `job` and `instance`, and Prometheus reserves names that begin with `__`.
        let reserved = matches!(name, "job" | "instance") || name.starts_with("__");
        if !is_label_name(name) || reserved || value.is_empty() || 1024 < value.len() {
            return Err(format!(
                "{pair:?}: expected a name of letters, digits and _ (not job, instance or __…) \
                 and a value of up to 1024 bytes"
            ));
        }

        if pairs.iter().any(|(known, _)| known == name) {
            return Err(format!("duplicate name {name:?}"));
        }
        pairs.push((name.to_owned(), value.to_owned()));
    }

    if 32 < pairs.len() {
        return Err(format!("{} labels; at most 32 are allowed", pairs.len()));
    }
    Ok(Labels::new(pairs))
}

/// Returns the entry of `known` that `name` was probably meant to be, if any is similar.
pub fn nearest<'k>(known: impl Iterator<Item = &'k str>, name: &str) -> Option<&'k str> {
    let known: Vec<&str> = known.collect();
    let (distance, nearest) =
        known.iter().map(|known| (strsim::levenshtein(known, name), *known)).min()?;

    // `--listen` of one program is `--broker-listen` of another.
    let longer = || known.iter().copied().find(|known| known.ends_with(&format!("-{name}")));

    // A longer name may have more typos. Beyond that, a suggestion would only mislead.
    (distance <= 1 + name.len() / 3).then_some(nearest).or_else(longer)
}

/// The top-level tables of the programs that may share one file.
const PROGRAMS: [&str; 3] = ["agent", "broker", "viz"];

/// Whether `name` is in the table of a program that shares the file with the one that has `keys`.
fn is_of_another_program(keys: &[SettingKey], name: &str) -> bool {
    let table = name.split('.').next().unwrap_or_default();
    let has_table = |key: &SettingKey| key.name.split('.').next() == Some(table);
    PROGRAMS.contains(&table) && !keys.iter().any(has_table)
}

/// Returns the part of `name` that matches the trailing star of `pattern`.
fn match_star<'n>(pattern: &str, name: &'n str) -> Option<&'n str> {
    let rest = name.strip_prefix(pattern.strip_suffix('*')?)?;
    (!rest.is_empty()).then_some(rest)
}

/// Returns the text of the key `name` with tokens and the passwords of URLs hidden.
fn hide_secrets(name: &str, text: &str) -> String {
    if name.ends_with(".token") && !text.is_empty() {
        return HIDDEN.to_owned();
    }

    match text.split_once("://") {
        // An '=' before the scheme marks a list of `name=URL`. A single URL is hidden as a whole, since
        // its password may contain spaces.
        Some((scheme, _)) if !scheme.contains('=') => match name.ends_with("_webhook") {
            true => SecretUrl::new(text).place(),
            false => SecretUrl::new(text).to_string(),
        },
        _ => without_password_options(&without_secrets(text)),
    }
}

/// Finds the key whose `field` matches `name`, or fails with a suggestion.
fn find_key<'a>(
    keys: &'a [SettingKey],
    place: &str,
    name: &str,
    field: impl Fn(&SettingKey) -> &'static str,
) -> Result<&'a SettingKey, SettingsError> {
    let matches = |key: &&SettingKey| field(key) == name || match_star(field(key), name).is_some();
    keys.iter().find(matches).ok_or_else(|| SettingsError::Unknown {
        place: place.to_owned(),
        key: name.to_owned(),
        nearest: nearest(keys.iter().map(&field), name).map(str::to_owned),
    })
}

fn hint(nearest: &Option<String>) -> String {
    nearest.as_ref().map_or_else(String::new, |n| format!("; did you mean `{n}`?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: &[SettingKey] = &[
        SettingKey {
            name: "agent.interval",
            flag: "interval",
            env: "S_I",
            default: "1s",
            help: "",
        },
        SettingKey { name: "agent.quiet", flag: "quiet", env: "S_Q", default: "false", help: "" },
    ];

    #[test]
    fn a_star_stands_for_names_that_gather() {
        let keys = [
            SettingKey { name: "a.on", flag: "with.*", env: "S_ON", default: "", help: "" },
            SettingKey {
                name: "a.every.*",
                flag: "every.*",
                env: "S_EVERY",
                default: "",
                help: "",
            },
        ];
        let file = Some(SettingsFile {
            path: "f.toml",
            text: "[a]\non = [\"x\"]\n[a.every]\nx = \"1s\"\ny = \"2s\"",
        });
        let args = ["--with.z", "--every.x", "3s", "--every.z=4s"].map(str::to_owned);
        let all = Settings::from_sources(&keys, file, &|_| None, &args).unwrap();
        assert_eq!(all.text("a.on"), "x,z");
        assert_eq!(all.text("a.every.*"), "x=1s,y=2s,x=3s,z=4s");
        assert!(Settings::from_sources(&keys, None, &|_| None, &["--with.".to_owned()]).is_err());
    }

    fn load(file: &str, env: Option<&str>, args: &[&str]) -> Result<Settings, SettingsError> {
        let args: Vec<String> = args.iter().map(|a| (*a).to_owned()).collect();
        let env = |name: &str| env.filter(|_| name == "S_I").map(str::to_owned);
        Settings::from_sources(KEYS, Some(SettingsFile { path: "f.toml", text: file }), &env, &args)
    }

    #[test]
    fn later_sources_win() {
        let file = "[agent]\ninterval = \"2s\"";
        assert_eq!(load("", None, &[]).unwrap().text("agent.interval"), "1s");
        assert_eq!(load(file, None, &[]).unwrap().text("agent.interval"), "2s");
        assert_eq!(load(file, Some("3s"), &[]).unwrap().text("agent.interval"), "3s");
        let all = load(file, Some("3s"), &["--interval", "4s", "--quiet"]).unwrap();
        assert_eq!((all.text("agent.interval"), all.text("agent.quiet")), ("4s", "true"));
        assert_eq!(*all.source("agent.interval"), SettingSource::Flag("interval"));
    }

    #[test]
    fn wrong_keys_get_the_nearest_right_one() {
        let error = load("[agent]\nintervall = 1", None, &[]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "f.toml, line 2: unknown setting `agent.intervall`; did you mean `agent.interval`?"
        );
        assert_eq!(nearest(["dir", "broker-listen"].into_iter(), "listen"), Some("broker-listen"));
        let error = load("", None, &["--quite"]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "command line: unknown setting `quite`; did you mean `quiet`?"
        );
    }

    #[test]
    fn texts_of_a_table_keep_their_commas() {
        let keys =
            [SettingKey { name: "a.run.*", flag: "run.*", env: "S_RUN", default: "", help: "" }];
        let args = ["--run.x", "ls -w a,b\\", "--run.y=c=d"].map(str::to_owned);
        let settings = Settings::from_sources(&keys, None, &|_| None, &args).unwrap();
        let found = settings.parse("a.run.*", pairs).unwrap();
        let wanted = [("x", "ls -w a,b\\"), ("y", "c=d")];
        assert_eq!(found, wanted.map(|(name, text)| (name.to_owned(), text.to_owned())));
        assert_eq!(
            pairs("a = 1 ,, b=2"),
            Ok(vec![("a".into(), "1".into()), ("b".into(), "2".into())])
        );
        assert!(pairs("a").is_err());
    }

    #[test]
    fn a_file_may_have_the_tables_of_other_programs() {
        let settings = load("[agent]\ninterval = '5s'\n[viz]\nwhatever = 1", None, &[]).unwrap();
        assert_eq!(settings.text("agent.interval"), "5s");
        let why = load("[agent]\nwhatever = 1\n[viz]\nx = 1", None, &[]).unwrap_err().to_string();
        assert!(why.contains("agent.whatever"), "{why}");
        let why = load("[vis]\nx = 1", None, &[]).unwrap_err().to_string();
        assert!(why.contains("vis.x"), "{why}");
    }

    #[test]
    fn passwords_are_not_shown() {
        let keys = [
            SettingKey { name: "a.store", flag: "store", env: "S_S", default: "", help: "" },
            SettingKey { name: "a.token", flag: "token", env: "S_T", default: "", help: "" },
            SettingKey { name: "a.some_webhook", flag: "hook", env: "S_W", default: "", help: "" },
            SettingKey { name: "a.scrape.*", flag: "scrape.*", env: "S_G", default: "", help: "" },
        ];
        let args = [
            "--store=redis://u:hunter 2@h/0",
            "--hook=https://h/hunter2",
            "--token=hunter2",
            "--scrape.x=http://u:hunter2@h/",
        ];
        let settings =
            Settings::from_sources(&keys, None, &|_| None, &args.map(str::to_owned)).unwrap();
        assert_eq!(settings.shown("a.store"), "redis://***@h/0");
        assert_eq!(settings.shown("a.token"), "***");
        assert_eq!(settings.shown("a.some_webhook"), "https://h/…");
        assert_eq!(settings.shown("a.scrape.*"), "x=http://***@h/");
        let why = settings.parse("a.store", |_| Err::<(), _>("no".to_owned())).unwrap_err();
        assert!(!why.to_string().contains("hunter"), "{why}");
    }

    #[test]
    fn a_table_may_stand_where_a_text_does() {
        let keys =
            [SettingKey { name: "a.labels", flag: "labels", env: "S_L", default: "", help: "" }];
        for file in [
            "[a]\nlabels = 'rack=7,site=berlin'",
            "[a.labels]\nsite = 'berlin'\nrack = 7",
            "a.labels = { site = 'berlin', rack = 0x7 }\r\n",
        ] {
            let settings = Settings::from_sources(
                &keys,
                Some(SettingsFile { path: "f", text: file }),
                &|_| None,
                &[],
            )
            .unwrap();
            assert_eq!(settings.text("a.labels"), "rack=7,site=berlin", "{file}");
        }
    }

    #[test]
    fn what_is_wrong_in_a_file_is_told_with_its_line() {
        let settings = load("# x\n[agent]\n\ninterval = 'often'", None, &[]).unwrap();
        let why = settings.parse("agent.interval", duration_ms).unwrap_err().to_string();
        assert!(why.starts_with("f.toml, line 4: `agent.interval` is \"often\": "), "{why}");
        let why = load("[agent]\ninterval = \"1s", None, &[]).unwrap_err().to_string();
        assert!(why.starts_with("f.toml, line 2: invalid TOML: "), "{why}");
    }

    fn table_settings(text: &str, args: &[&str]) -> Settings {
        let key = |name| SettingKey { name, flag: name, env: "", default: "", help: "" };
        let keys = ["a.labels", "a.rules", "a.names", "a.roles", "a.x_exclude", "a.run.*"].map(key);
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        Settings::from_sources(&keys, Some(SettingsFile { path: "f", text }), &|_| None, &args)
            .unwrap()
    }

    /// `dn = "ou=ops,dc=example"` is one label, not `dn` and `dc`.
    #[test]
    fn a_label_keeps_its_commas_and_equals_signs() {
        let wanted = Labels::of(&[("dn", "ou=ops,dc=example"), ("path", "C:\\"), ("q", "\"a\",b")]);
        for file in [
            "[a.labels]\ndn = 'ou=ops,dc=example'\npath = 'C:\\'\nq = '\"a\",b'",
            "[a.labels]\rdn = 'ou=ops,dc=example'\rpath = 'C:\\'\rq = '\"a\",b'\r",
            "a.labels = ['dn=ou=ops,dc=example', 'path=C:\\', 'q=\"a\",b']",
            r#"a.labels = '"dn=ou=ops,dc=example",path=C:\,"q=""a"",b"'"#,
        ] {
            let found = table_settings(file, &[]).parse_list("a.labels", labels);
            assert_eq!(found.as_ref(), Ok(&wanted), "{file}");
        }
    }

    #[test]
    fn labels_that_would_be_misread_are_refused() {
        for file in [
            "a.labels = { 'a=b' = 'c' }",
            "a.labels = { 'a=1,b' = '2' }",
            "a.labels = 'dn=\"ou=ops,dc=example\"'",
        ] {
            assert!(table_settings(file, &[]).parse_list("a.labels", labels).is_err(), "{file}");
        }
    }

    /// Items may hold commas, and not every setting is comma-separated.
    #[test]
    fn a_list_is_joined_in_the_syntax_of_its_setting() {
        let settings = table_settings(
            "[a]\nrules = ['/a,b.yml', '/c']\nnames = ['x,y', 'z']\nx_exclude = ['^/a{1,2}', 'b']\n\
             roles = ['cn=a,dc=b -> viewer', 'c -> operator']\nrun.x = ['/bin/sh', '-c', \"a 'b'\"]",
            &[],
        );
        assert_eq!(list_items(settings.text("a.rules")), ["/a,b.yml", "/c"]);
        assert_eq!(settings.text("a.names"), "x,y,z");
        assert_eq!(settings.text("a.x_exclude"), "^/a{1,2}|b");
        assert_eq!(settings.text("a.roles"), "cn=a,dc=b -> viewer\nc -> operator");
        assert_eq!(settings.text("a.run.*"), r#"x='/bin/sh' '-c' 'a '"'"'b'"'"''"#);
    }

    /// The error has that item's line, not that of the table's last key, and quotes no other entry.
    #[test]
    fn an_error_names_the_item_that_is_wrong() {
        let refuse_bad =
            |text: &str| if text.contains("bad") { Err("no".to_owned()) } else { Ok(()) };
        for (file, args, key, wanted) in [
            (
                "[a.run]\na = '1'\nbad = '2'\nc = '3'",
                &[][..],
                "a.run.*",
                "f, line 3: `a.run.*` is \"bad=2\"",
            ),
            (
                "[a.run]\nbad = 'http://u:p@h'",
                &["--a.run.c=3"],
                "a.run.*",
                "f, line 2: `a.run.*` is \"bad=http://***@h\"",
            ),
            (
                "[a.run]\na = '1'",
                &["--a.run.bad=3"],
                "a.run.*",
                "command line: `a.run.*` is \"bad=3\"",
            ),
            (
                "[a.labels]\nz = '1'\nbad = '2'\na = '3'",
                &[],
                "a.labels",
                "f, line 3: `a.labels` is \"bad=2\"",
            ),
            ("a.names = [\n'x',\n'bad',\n'y']", &[], "a.names", "f, line 3: `a.names` is \"bad\""),
        ] {
            let error = table_settings(file, args).parse_list(key, refuse_bad).unwrap_err();
            assert_eq!(error.to_string(), format!("{wanted}: no"));
        }
    }
}
