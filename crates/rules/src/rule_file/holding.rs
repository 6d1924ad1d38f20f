//! The key `keep_unknown_for`: whether a rule holds its alerts when their data is missing.

use crate::yaml::{FileProblem, YamlNode};

/// How a rule treats lost hosts and vanished series.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum AlertHolding {
    /// As Prometheus does: its alerts follow the result.
    Off,
    /// Its alerts wait for lost hosts, and for a vanished series as long as suits the cause.
    Auto,
    /// Its alerts wait for lost hosts, and for a vanished series this many ms.
    Fixed(i64),
}

impl AlertHolding {
    /// Reads the key of a rule or a group, if it is there.
    pub(super) fn read(node: &YamlNode) -> Result<Option<Self>, FileProblem> {
        node.optional(HOLDING_KEY, |value| {
            if value.text()? == AUTO {
                return Ok(Self::Auto);
            }
            let explain = |problem: FileProblem| value.problem(problem.message + ", or `auto`");
            value.duration_ms().map(Self::Fixed).map_err(explain)
        })
    }

    /// Returns how long a vanished series is waited for, if `auto_ms` suits the cause.
    pub(crate) fn wait_ms(self, auto_ms: i64) -> i64 {
        match self {
            Self::Fixed(ms) => ms,
            Self::Off | Self::Auto => auto_ms,
        }
    }
}

pub(super) const HOLDING_KEY: &str = "keep_unknown_for";
pub(super) const AUTO: &str = "auto";
