//! Prometheus' and Loki's rule files, with Strobe's short forms of conditions. A file is taken whole or not at all.

mod analysis;
mod definition;
mod dependencies;
mod end_labels;
mod episode;
mod expected_absence;
mod file;
mod form;
mod holding;
mod recording_rules;
mod resource;
mod ruler;
mod shared_definitions;
#[cfg(test)]
mod tests;

pub(crate) use analysis::{ALERTS, ChartSubject, ExpressionFacts, MissingSeriesEffects};
pub use definition::{RuleDataQueries, RuleDefinition, RuleKind};
pub use dependencies::{check_together, recording_cycles};
pub(crate) use episode::{AlertDeferral, END_REASON_LABEL};
pub(crate) use expected_absence::{NOT_ALWAYS_ON_KEY, host_names};
pub use file::{DEFAULT_INTERVAL_MS, FILE_BYTES_MAX, RuleFile, RuleFileError, RuleGroup};
pub use form::form_to_yaml;
pub(crate) use holding::AlertHolding;
pub use recording_rules::RecordingRules;
pub use resource::{ResourceError, RuleConfinement, resource_pattern_costs, rule_file_of_resource};
pub use ruler::{RulerGroup, to_yaml};
