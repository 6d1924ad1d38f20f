//! The keys of `http_config` where they stand among others, as in `prometheus.yml`.

use super::ChannelSettings;
use super::config::check_combinations;
use super::reader::SettingsReader;
use super::schema::HTTP_KEYS;
use crate::yaml::{FileProblem, YamlNode};
use serde_json::{Value, json};
use std::fmt;
use std::path::{Path, PathBuf};

/// Checked settings for authentication, TLS and proxies.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpSettings {
    values: Value,
    /// Where relative paths start.
    pub folder: PathBuf,
}

impl HttpSettings {
    #[must_use]
    pub fn keys() -> Vec<&'static str> {
        HTTP_KEYS.iter().flat_map(|group| group.1.split(' ')).chain(["bearer_token_file"]).collect()
    }

    /// Reads [`Self::keys`] of a map, and ignores its others.
    pub fn read(
        node: &YamlNode,
        folder: &Path,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        let mut reader = SettingsReader { warnings, templates: Vec::new() };
        let values =
            reader.read_section("http_config", &node.with_only(&Self::keys())?, HTTP_KEYS)?;
        check_combinations(ChannelSettings::of(&json!({ "http_config": values })))
            .map_err(|why| node.problem(why))?;
        Ok(Self { values, folder: folder.to_owned() })
    }

    #[must_use]
    pub fn settings(&self) -> ChannelSettings<'_> {
        ChannelSettings::of(&self.values)
    }
}

impl fmt::Debug for HttpSettings {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings().fmt(out)
    }
}
