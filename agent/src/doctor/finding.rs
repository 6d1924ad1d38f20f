//! A finding, which is what every check of the doctor returns.

/// The result of one check.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DoctorFinding {
    /// How serious it is.
    pub state: FindingSeverity,
    /// Which part it is about: `files`, `sight`, `kernel`, `pressure`, `memory`, `clock`, `state`, `spool`,
    /// `logs`, `service`, `broker`, `config`.
    pub area: &'static str,
    /// What was looked at.
    pub name: String,
    /// What was found.
    pub found: String,
    /// How to improve it, if that is needed.
    pub advice: Option<String>,
}

/// How serious a finding is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FindingSeverity {
    /// As it should be.
    Good,
    /// Something is missing, but the agent works without it.
    Less,
    /// The agent cannot do its job.
    Bad,
}

impl DoctorFinding {
    pub(crate) fn new(
        area: &'static str,
        name: impl Into<String>,
        found: impl Into<String>,
    ) -> Self {
        let (name, found) = (name.into(), found.into());
        Self { state: FindingSeverity::Good, area, name, found, advice: None }
    }

    pub(crate) fn less(self, advice: impl Into<String>) -> Self {
        Self { state: FindingSeverity::Less, advice: Some(advice.into()), ..self }
    }

    pub(crate) fn bad(self, advice: impl Into<String>) -> Self {
        Self { state: FindingSeverity::Bad, advice: Some(advice.into()), ..self }
    }
}

impl FindingSeverity {
    /// `ok`, `less` or `BAD`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Good => "ok",
            Self::Less => "less",
            Self::Bad => "BAD",
        }
    }
}
