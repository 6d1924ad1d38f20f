//! The checked keys of a channel, for whoever sends through it.

use serde_json::Value;
use std::fmt;

/// The keys of a channel, or of one section in it. An absent key has its default, or is empty.
#[derive(Clone, Copy)]
pub struct ChannelSettings<'a> {
    values: &'a Value,
    defaults: &'static [(&'static str, &'static str)],
}

/// A key of a channel whose value is a template.
#[derive(Clone, Copy)]
pub struct TemplateField<'a> {
    pub key: &'a str,
    pub text: &'a str,
    /// What is rendered if `text` fails.
    pub default: &'a str,
}

impl<'a> ChannelSettings<'a> {
    /// Returns whether the file gives `key`, or `key_file` in its place.
    #[must_use]
    pub fn has(self, key: &str) -> bool {
        !self.json(key).is_null() || !self.json(&format!("{key}_file")).is_null()
    }

    /// Returns the value as the file gives it, or null. A duration is a number of milliseconds.
    #[must_use]
    pub fn json(self, key: &str) -> &'a Value {
        &self.values[key]
    }

    /// Returns a text as it is written.
    #[must_use]
    pub fn text(self, key: &str) -> &'a str {
        self.json(key).as_str().unwrap_or_else(|| self.default_of(key))
    }

    /// Returns a text for rendering.
    #[must_use]
    pub fn template(self, key: &'a str) -> TemplateField<'a> {
        TemplateField { key, text: self.text(key), default: self.default_of(key) }
    }

    /// Returns whether `key` is set to true.
    #[must_use]
    pub fn is_on(self, key: &str) -> bool {
        self.json(key) == true
    }

    /// Returns a list of texts.
    #[must_use]
    pub fn texts(self, key: &str) -> Vec<&'a str> {
        self.sections(key).iter().filter_map(|item| item.values.as_str()).collect()
    }

    /// Returns the keys under `key`.
    #[must_use]
    pub fn section(self, key: &str) -> Self {
        Self::of(self.json(key))
    }

    /// Returns a list of sections.
    #[must_use]
    pub fn sections(self, key: &str) -> Vec<Self> {
        self.json(key).as_array().into_iter().flatten().map(Self::of).collect()
    }

    /// Returns every key that the file gives here, each as a template.
    pub fn templates(self) -> impl Iterator<Item = TemplateField<'a>> {
        self.values.as_object().into_iter().flatten().map(move |(key, _)| self.template(key))
    }

    /// Returns the keys of a section that [`super::SettingsReader`] has read.
    #[must_use]
    pub fn of(values: &'a Value) -> Self {
        Self { values, defaults: &[] }
    }

    /// Gives the texts that absent keys have.
    #[must_use]
    pub fn with_defaults(self, defaults: &'static [(&'static str, &'static str)]) -> Self {
        Self { defaults, ..self }
    }

    fn default_of(self, key: &str) -> &'static str {
        self.defaults.iter().find(|(name, _)| *name == key).map_or("", |(_, text)| text)
    }
}

impl fmt::Debug for ChannelSettings<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Only the keys: the values may be secrets.
        out.debug_set().entries(self.templates().map(|field| field.key)).finish()
    }
}

impl fmt::Debug for TemplateField<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The text may be a secret.
        write!(out, "TemplateField({})", self.key)
    }
}
