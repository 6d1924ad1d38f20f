//! From the results of queries to alerts: the state of a group of rules.
//!
//! ```text
//!            in the result          for `for`           not in the result: why?
//! inactive ───────────────► pending ─────────► firing ──┬─ its data is there ──► `keep_firing_for` ──► ended
//!     ▲───── not in it ────────┘                 ▲      └─ its data is not ────► unknown ── too long ──► ended
//!                                                └───────── in the result again ────┘
//! ```
//!
//! With `for_share`, a pending alert outlasts short breaks. With `ends_when`, a firing one that is not in the result
//! stays until that is seen.
//!
//! A rule in Prometheus' format follows its result, unless that is known to be incomplete. Only a rule that holds
//! its alerts also asks whether a host is lost or a series has vanished.
//!
//! The caller keeps the schedule and answers the queries, so a broker, a rehearsal and a unit test run the same
//! code. It calls `new`, perhaps `InheritedState::distribute`, and then `evaluate` once an interval.

mod absent_hosts;
mod active_alert;
mod admission;
mod data_gap;
mod data_outage;
mod end_evidence;
#[cfg(test)]
mod episode_tests;
mod evidence;
mod group;
#[cfg(test)]
mod hidden_series_tests;
#[cfg(test)]
mod late_sample_tests;
mod late_samples;
#[cfg(test)]
mod partial_data_tests;
mod partial_reason;
mod partial_recordings;
mod recording;
mod relabelled_hosts;
mod restore;
#[cfg(test)]
mod restore_tests;
mod round;
mod rule;
mod saved_timers;
#[cfg(test)]
mod saved_timers_tests;
mod source;
mod subset_index;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod unscraped_target_tests;

pub use active_alert::ActiveAlert;
pub use data_outage::OUTAGE_CONCERN_MS_MAX;
pub use group::RuleGroupState;
pub use partial_reason::PartialReason;
pub use partial_recordings::PartialRecordings;
pub use restore::InheritedState;
pub use rule::RuleState;
pub use source::{MissingDataPolicy, QueryAnswer, RecordedSample, RuleDataSource, RuleSettings};
