//! The machines and checks of the agreed state, and the names that have lately left it. Every broker follows them, since
//! it may take over.
//!
//! A broker ends only the series of names that it knows, because others may be forwarded by another Strobe. A removal
//! therefore leaves a placeholder with its time in the agreed state: whoever runs the checks next knows the name, whenever
//! the leader fails. This module does no I/O.

use super::check_labels::{CheckKey, checks_of};
use crate::settings::check_spec::AnyCheck;
use std::collections::{BTreeMap, BTreeSet};
use strobe_cluster::kinds::targets::TargetRecord;

#[derive(Debug, Default)]
pub(super) struct KnownChecks {
    /// An empty `check` stands for a machine's `strobe_target_info`.
    running: BTreeSet<CheckKey>,
    /// Each machine and site, with the time of its removal.
    names: BTreeMap<String, Option<i64>>,
    placeholders: Vec<TargetRecord>,
}

impl KnownChecks {
    /// Takes all records of the agreed state, with the placeholders.
    pub(super) fn set_records(
        &mut self,
        records: &[TargetRecord],
        for_all: &[AnyCheck],
        wall_ms: i64,
    ) {
        // During an upgrade, an older broker removes a name without leaving a placeholder.
        self.names.retain(|_, removed_ms| {
            removed_ms.get_or_insert(wall_ms).abs_diff(wall_ms) < NAME_KEPT_MS
        });
        self.names
            .extend(records.iter().map(|record| (record.name.clone(), record.placeholder_ms())));
        self.placeholders =
            records.iter().filter(|record| record.placeholder_ms().is_some()).cloned().collect();

        self.running.clear();
        for target in records.iter().filter(|target| target.retired_ms == 0) {
            let checks = checks_of(target, for_all).into_iter();
            let running = checks.filter(|(_, check)| !check.is_paused).map(|(label, _)| label);
            let machine = (!target.is_only_checks()).then(String::new);
            self.running.extend(running.chain(machine).map(|check| [target.name.clone(), check]));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub(super) fn is_running(&self, key: &CheckKey) -> bool {
        self.running.contains(key)
    }

    /// Returns whether a check of `name` can be this installation's, given the time of its newest result, if any.
    pub(super) fn may_be_own(&self, name: &str, newest_ms: Option<i64>) -> bool {
        match (self.names.get(name), newest_ms) {
            (None, _) => false,
            (Some(Some(removed_ms)), Some(newest_ms)) => {
                newest_ms <= removed_ms.saturating_add(LATE_RESULT_MS)
            }
            (Some(_), _) => true,
        }
    }

    /// Returns placeholders to drop now. Each is returned until it has left the agreed state.
    pub(super) fn expired_placeholders(&self, wall_ms: i64) -> impl Iterator<Item = &TargetRecord> {
        let is_expired = move |record: &&TargetRecord| {
            record.placeholder_ms().is_some_and(|at_ms| at_ms.abs_diff(wall_ms) >= PLACEHOLDER_MS)
        };
        self.placeholders.iter().filter(is_expired).take(DROPPED_AT_ONCE)
    }
}

/// Longer than a query looks back for the series of a removed name.
const NAME_KEPT_MS: u64 = 600_000;
/// How long a former leader can go on with a removed check. Later results are those of another Strobe.
const LATE_RESULT_MS: i64 = 15_000;
/// By then the ends of a removed name's series are on disk.
const PLACEHOLDER_MS: u64 = 60_000;
/// Leaves room for other commands in the control plane's queue.
const DROPPED_AT_ONCE: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    fn machine() -> TargetRecord {
        TargetRecord { name: "db".into(), ..TargetRecord::default() }
    }

    #[test]
    fn the_results_of_a_removed_name_are_own_until_shortly_after_its_removal() {
        let mut restarted = KnownChecks::default();
        restarted.set_records(&[TargetRecord::placeholder("db", 1000)], &[], 90_000);
        let mut beside_older_broker = KnownChecks::default();
        beside_older_broker.set_records(&[machine()], &[], 0);
        beside_older_broker.set_records(&[], &[], 1000);

        for mut known in [restarted, beside_older_broker] {
            for _ in 0..2 {
                assert!(known.may_be_own("db", None));
                assert!(known.may_be_own("db", Some(1000 + LATE_RESULT_MS)));
                assert!(!known.may_be_own("db", Some(1001 + LATE_RESULT_MS)));
                assert!(!known.may_be_own("other", Some(0)));
                known.set_records(&[], &[], 100_000);
            }

            known.set_records(&[machine()], &[], 110_000);
            assert!(known.may_be_own("db", Some(i64::MAX)));
        }
    }

    #[test]
    fn a_placeholder_expires_after_a_minute_and_its_name_after_its_series() {
        let mut known = KnownChecks::default();
        known.set_records(&[TargetRecord::placeholder("site", 0)], &[], 0);
        assert_eq!(known.expired_placeholders(59_999).count(), 0);
        assert_eq!(known.expired_placeholders(60_000).count(), 1);

        known.set_records(&[], &[], 599_999);
        assert_eq!(known.expired_placeholders(599_999).count(), 0);
        assert!(!known.is_empty());
        known.set_records(&[], &[], 600_000);
        assert!(known.is_empty());
    }
}
