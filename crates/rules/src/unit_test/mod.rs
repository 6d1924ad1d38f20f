//! Unit tests of rules, in the format of `promtool test rules`.
//!
//! ```text
//! RuleTestFile::parse ─► the caller reads its rule_files ─► RuleTestFile::run ─► failed checks
//! ```
//!
//! The input series are held in memory, input lines in a temporary store, and the rules run on a virtual clock.

mod file;
pub(crate) mod logs;
mod notation;
mod run;

pub use file::RuleTestFile;
pub use run::RuleTestOutcome;

#[cfg(test)]
mod differential_tests;
#[cfg(test)]
mod tests;
