//! What a broker keeps around the rules that it evaluates. Their threads are in `run/rules/`.

pub(crate) mod heap_release;
pub(crate) mod ledger;
pub mod outage_watch;
pub mod rule_set;
pub(crate) mod schedule;
pub(crate) mod trouble;
