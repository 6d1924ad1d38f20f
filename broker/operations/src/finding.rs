//! Something about the cluster that an operator should know.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use std::borrow::Cow;

/// A condition of the cluster that an operator should know about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterFinding {
    /// Whether somebody has to act.
    pub kind: FindingSeverity,
    /// Its heading in `docs/runbooks.md`: one of [`CODES`].
    pub code: &'static str,
    /// A sentence that explains it to the operator.
    pub why: String,
}

/// How bad a finding is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FindingSeverity {
    /// Somebody has to act.
    Bad,
    /// It is good to know.
    Note,
}

/// Something that an operator should look at.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct ListedFinding {
    #[schemars(extend("enum" = ["bad", "note"]))]
    pub kind: Cow<'static, str>,
    pub code: Cow<'static, str>,
    pub why: String,
    /// The section of the manual that says what to do.
    pub runbook: String,
}

impl ClusterFinding {
    /// The finding as JSON for programs.
    #[must_use]
    pub fn json(&self) -> Value {
        json!(self.describe())
    }

    pub(crate) fn describe(&self) -> ListedFinding {
        let kind = if self.kind == FindingSeverity::Bad { "bad" } else { "note" };
        let runbook = format!("docs/runbooks.md#{}", self.code);
        ListedFinding { kind: kind.into(), code: self.code.into(), why: self.why.clone(), runbook }
    }
}
