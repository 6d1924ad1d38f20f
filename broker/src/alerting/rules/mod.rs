//! What a broker keeps around the rules that it evaluates. Their threads are in `alerting/run/rules/`.

pub(crate) mod heap_release;
pub(crate) mod ledger;
pub(crate) mod outage_watch;
pub(crate) mod rule_set;
pub(crate) mod schedule;
pub(crate) mod trouble;
