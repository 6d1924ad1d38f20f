//! The short forms of a rule's condition: threshold, trend, anomaly and combination. Each becomes PromQL.

mod anomaly;
mod combination;
mod condition;
mod metric;
mod threshold;
mod trend;

pub(crate) use combination::{CONDITION_KEYS, read_condition};
pub(crate) use condition::{ThresholdHysteresis, parse_expression};
