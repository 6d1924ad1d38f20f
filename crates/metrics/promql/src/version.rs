//! The two dialects of PromQL. Both have all functions and syntax; they differ where Prometheus 3 changed a result.

use std::str::FromStr;

/// The major version of Prometheus whose results a query has.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum PromQlVersion {
    #[default]
    V2,
    V3,
}

impl PromQlVersion {
    /// Returns the first millisecond that counts of a range that starts at `start_ms`.
    pub(crate) fn first_ms(self, start_ms: i64) -> i64 {
        start_ms.saturating_add(i64::from(self == Self::V3))
    }

    pub(crate) fn is_label_name(self, name: &str) -> bool {
        match self {
            Self::V2 => crate::value::is_label_name(name),
            Self::V3 => !name.is_empty(),
        }
    }
}

impl FromStr for PromQlVersion {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "2" => Ok(Self::V2),
            "3" => Ok(Self::V3),
            _ => Err("expected 2 or 3".to_owned()),
        }
    }
}
