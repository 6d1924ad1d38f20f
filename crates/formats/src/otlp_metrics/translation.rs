//! The choices in the translation of OpenTelemetry's data: the section `otlp` of `prometheus.yml`.

use super::names::{escaped_label, metric_name, unescaped_name, unsuffixed_name};
use crate::log_push::PushError;
use std::collections::BTreeMap;

/// The default is that of Prometheus.
#[derive(Clone, PartialEq, Eq, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent settings")]
pub struct OtlpTranslation {
    /// The resource attributes that become labels of every series. With `promotes_all`, those that do not.
    pub listed_attributes: Vec<String>,
    pub promotes_all: bool,
    /// Whether `target_info` also has the attributes of which `job` and `instance` are made.
    pub keeps_identity: bool,
    /// Whether series get the labels `otel_scope_*`.
    pub promotes_scope: bool,
    pub escapes_names: bool,
    pub adds_suffixes: bool,
    /// Whether `_x` becomes `key_x`.
    pub prefixes_underscore: bool,
    /// Whether `a..b` becomes `a__b`, and not `a_b`.
    pub keeps_underscores: bool,
}

impl OtlpTranslation {
    pub(super) fn promotes(&self, attribute: &String) -> bool {
        self.promotes_all != self.listed_attributes.contains(attribute)
    }

    /// `suffix` is that of the metric's kind, or empty.
    pub(super) fn metric_name(&self, name: &str, unit: &str, suffix: &str) -> String {
        match (self.escapes_names, self.adds_suffixes) {
            (true, true) => metric_name(name, unit, suffix),
            (true, false) => unsuffixed_name(name),
            (false, true) if !name.is_empty() => unescaped_name(name, unit, suffix),
            (false, _) => name.to_owned(),
        }
    }

    /// Translates attributes. The values of those that get the same name are joined by semicolons.
    pub(super) fn labels_of(
        &self,
        attributes: BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, String>, PushError> {
        let mut labels: BTreeMap<String, String> = BTreeMap::new();
        for (key, value) in attributes {
            let name = if self.escapes_names {
                escaped_label(&key, self.prefixes_underscore, self.keeps_underscores)?
            } else {
                key
            };
            let joined = labels.entry(name).or_default();
            if !joined.is_empty() {
                joined.push(';');
            }
            *joined += &value;
        }
        labels.retain(|_, value| !value.is_empty());
        Ok(labels)
    }
}

impl Default for OtlpTranslation {
    fn default() -> Self {
        USUAL.clone()
    }
}

pub(super) static USUAL: OtlpTranslation = OtlpTranslation {
    listed_attributes: Vec::new(),
    promotes_all: false,
    keeps_identity: false,
    promotes_scope: false,
    escapes_names: true,
    adds_suffixes: true,
    prefixes_underscore: true,
    keeps_underscores: true,
};
