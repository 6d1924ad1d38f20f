//! Which interfaces and disks are reported, by node_exporter's flags, and which come first if not all have room.

use regex_lite::Regex;
use std::collections::HashMap;
use std::path::PathBuf;
use strobe_wire::settings::{Settings, SettingsError};

/// One collector's setting.
#[derive(Clone, Debug, Default)]
pub(crate) enum DevicePattern {
    #[default]
    Unset,
    Include(Regex),
    Exclude(Regex),
    /// An empty expression has replaced a default that excludes something.
    All,
}

/// Decides on the devices of a file at every reading.
#[derive(Debug)]
pub(crate) struct DeviceFilter {
    pattern: DevicePattern,
    /// Matching allocates, and takes longer than parsing a line.
    decisions: HashMap<Box<[u8]>, bool>,
    /// The devices' directory in sysfs.
    class: PathBuf,
    /// Set while a file that has too many devices is parsed for the physical ones.
    pub(super) wants_physical_only: bool,
}

impl DevicePattern {
    /// Returns `None` if the collector's default decides.
    pub(crate) fn admits(&self, name: &str) -> Option<bool> {
        match self {
            Self::Unset => None,
            Self::Include(regex) => Some(regex.is_match(name)),
            Self::Exclude(regex) => Some(!regex.is_match(name)),
            Self::All => Some(true),
        }
    }

    pub(super) fn excluding(settings: &Settings, key: &'static str) -> Result<Self, SettingsError> {
        Ok(settings.parse_list(key, parse_regex)?.map_or(Self::Unset, Self::Exclude))
    }

    pub(super) fn of(
        settings: &Settings,
        include_key: &'static str,
        exclude_key: &'static str,
    ) -> Result<Self, SettingsError> {
        let include = settings.parse_list(include_key, parse_regex)?;
        settings.parse_list(exclude_key, |text| {
            let exclude = (text != "default").then(|| parse_regex(text)).transpose()?;
            match (include.clone(), exclude) {
                (Some(_), Some(Some(_))) => Err(format!("{include_key} is set too; set only one")),
                (Some(include), _) => Ok(Self::Include(include)),
                (None, Some(exclude)) => Ok(exclude.map_or(Self::All, Self::Exclude)),
                (None, None) => Ok(Self::Unset),
            }
        })
    }
}

impl DeviceFilter {
    pub(crate) fn new(pattern: &DevicePattern, class: PathBuf) -> Self {
        let decisions = HashMap::new();
        Self { pattern: pattern.clone(), decisions, class, wants_physical_only: false }
    }

    pub(super) fn admits(&mut self, name: &[u8], by_default: bool) -> bool {
        let text = || String::from_utf8_lossy(name);
        if self.wants_physical_only && !self.class.join(&*text()).join("device").exists() {
            return false;
        }
        if matches!(self.pattern, DevicePattern::Unset) {
            return by_default;
        }
        if let Some(is_admitted) = self.decisions.get(name) {
            return *is_admitted;
        }

        // The interfaces of containers come and go under ever new names.
        if DECISIONS_MAX <= self.decisions.len() {
            self.decisions.clear();
        }
        let is_admitted = self.pattern.admits(&text()).unwrap_or(by_default);
        self.decisions.insert(name.into(), is_admitted);
        is_admitted
    }
}

/// An empty expression is none, as in node_exporter.
fn parse_regex(text: &str) -> Result<Option<Regex>, String> {
    let regex = (!text.is_empty()).then(|| Regex::new(text)).transpose();
    regex.map_err(|why| format!("invalid regular expression: {why}"))
}

const DECISIONS_MAX: usize = 16_384;
