//! Instant queries that are asked again and again, as rules are.
//!
//! An ordinary query selects its series, reads every sample of its windows, and builds and hashes the labels
//! of every series at every operator. From one round to the next nearly all of that is the same, so here it
//! is kept, and shared by all queries that need it:
//!
//! ```text
//! new samples ─► panes ─► tracker ─► leaves ─► operators ─► labels, only of what is left
//!                  peers' trackers ──┘   └─ one number for each series of a list ─┘
//! ```
//!
//! This is only a shortcut. Wherever it does not apply, or the query would fail, it returns `None`, and the
//! ordinary evaluator computes that part of the expression. Results differ in nothing but the order of
//! unsorted series and the rounding of sums. Queries for one and the same time share what the first of them
//! has read of the agents' rows.

mod cache;
mod leaf_key;
mod leaves;
mod operators;
mod panes;
mod peer_leaves;
mod query;
mod round;
mod series_list;
mod shortcut;
mod tracked_part;
mod tracker;

pub(crate) use peer_leaves::answer_peer;
pub use query::StandingQuery;
pub(crate) use round::{SharedWork, StandingRound};
