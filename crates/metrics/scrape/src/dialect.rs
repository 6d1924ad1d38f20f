//! Which version of Prometheus a configuration is read as.

use strobe_config::yaml::{FileProblem, YamlNode};

/// Where Prometheus 2.42 and 3 differ.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ScrapeDialect {
    #[default]
    Second,
    /// With `metric_name_validation_scheme: legacy`.
    ThirdWithLegacyNames,
    Third,
}

impl ScrapeDialect {
    #[must_use]
    pub fn is_third(self) -> bool {
        self != Self::Second
    }

    pub(crate) fn is_label_name(self, name: &str) -> bool {
        let is_legacy = || {
            name.starts_with(|first: char| !first.is_ascii_digit())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        if self == Self::Third { !name.is_empty() } else { is_legacy() }
    }

    /// Returns the dialect within `global` or a job.
    pub(crate) fn within(self, section: &YamlNode) -> Result<Self, FileProblem> {
        let Some(node) = section.field("metric_name_validation_scheme").filter(|_| self.is_third())
        else {
            return Ok(self);
        };
        match node.text()? {
            "" => Ok(self),
            "utf8" => Ok(Self::Third),
            "legacy" => Ok(Self::ThirdWithLegacyNames),
            _ => Err(node.problem("expected utf8 or legacy")),
        }
    }
}
