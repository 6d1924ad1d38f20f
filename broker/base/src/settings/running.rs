//! Which version of the fleet's configuration a host or broker runs.

/// The configuration that a host reports to run.
#[derive(
    Clone, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema,
)]
pub struct RunningConfig {
    /// Always `true`.
    pub managed: bool,
    /// The version; 0 is its own configuration.
    pub version: u64,
    /// Whether the version has run well for long enough.
    pub proven: bool,
    /// The version that it refused or rolled back; 0 if none.
    pub refused: u64,
    /// The reason for that refusal.
    pub why: String,
    /// Keys that its own file has locked.
    pub locked: String,
}
