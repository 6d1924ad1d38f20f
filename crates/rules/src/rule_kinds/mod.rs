//! The short forms of a rule's condition: those about metrics, and those about logs. Each becomes PromQL or LogQL.

mod anomaly;
mod combination;
mod condition;
mod log_lines;
mod log_patterns;
mod metric;
mod stopped;
mod threshold;
mod trend;

pub(crate) use combination::{CONDITION_KEYS, LOG_CONDITION_KEYS, read_condition};
pub(crate) use condition::{ThresholdHysteresis, parse_expression};
pub(crate) use metric::{add_matchers, alerts_named};
