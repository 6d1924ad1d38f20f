//! Counts the lines that local retention removes before they are archived.
//!
//! A snapshot keeps its entries readable. So what an earlier one has, and neither a later one nor the database, is lost.

use super::batch::is_routed_here;
use super::boundary::RetentionCutoffs;
use super::database::MysqlError;
use std::ops::{ControlFlow, Range};
use strobe_log_store::{
    EntryContent, LineFilter, LogSnapshot, ScanRequest, ScannedEntry, SourceCoverage,
};
use strobe_store::LabelMatcher;

/// Two snapshots of the store, and what the database has.
#[derive(Debug)]
pub(super) struct LossCheck<'a> {
    pub(super) before: &'a LogSnapshot,
    pub(super) after: &'a LogSnapshot,
    /// Whether the size limit has removed anything between them.
    pub(super) has_evicted: bool,
    pub(super) archived: Vec<SourceCoverage>,
    /// Older lines do not count.
    pub(super) since_ns: i64,
}

impl LossCheck<'_> {
    pub(super) fn lost_lines(mut self) -> Result<u64, MysqlError> {
        let cutoffs = RetentionCutoffs::of(self.after);
        let rule_of = |found: &ScannedEntry<'_>| cutoffs.rule_of(found.stream, &found.placed.entry);
        let mut lost = 0;
        for (index, rule) in cutoffs.rules.iter().enumerate() {
            let has_expired = |found: &ScannedEntry<'_>| rule_of(found) == index;
            lost += self.count(&rule.matchers, self.since_ns..rule.cutoff_ns, &has_expired)?;
        }

        if self.has_evicted {
            self.archived.extend(self.after.coverage(&[], i64::MIN..i64::MAX)?);
            let is_unexpired = |found: &ScannedEntry<'_>| {
                found.placed.entry.time_ns >= cutoffs.rules[rule_of(found)].cutoff_ns
            };
            lost += self.count(&[], self.since_ns..i64::MAX, &is_unexpired)?;
        }
        Ok(lost)
    }

    fn count(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
        is_lost: &dyn Fn(&ScannedEntry<'_>) -> bool,
    ) -> Result<u64, MysqlError> {
        let filter = LineFilter::default();
        let request = ScanRequest {
            matchers,
            time_ns: time_ns.start..time_ns.end.max(time_ns.start),
            content: EntryContent::NoText,
            excluded: &self.archived,
            ..ScanRequest::all(&filter)
        };
        let mut count = 0;
        self.before.scan(&request, &mut |found| {
            count += u64::from(is_routed_here(&found.placed.entry) && is_lost(found));
            ControlFlow::Continue(())
        })?;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::values::{DAY_NS, HOUR_NS};
    use strobe_log_store::{LogStoreConfig, OpenedLogStore};
    use strobe_wire::logs::{
        EntryBuffer, LogEntry, LogRun, LogSourceId, PositionSet, PositionUnit,
    };

    const NOW_NS: i64 = 20_000 * DAY_NS;

    /// Counts what a change of settings removes of ten lines, one of each of the last hours, of which two are archived.
    fn lost_lines(change: impl FnOnce(&mut LogStoreConfig)) -> u64 {
        let dir = tempfile::tempdir().unwrap();
        let mut config = LogStoreConfig {
            retention_ms: 86_400_000,
            bytes_max: 0,
            free_bytes_min: 0,
            retention_rules: Vec::new(),
            streams_max: 10,
        };
        let OpenedLogStore { store, mut writer, mut maintenance, .. } =
            strobe_log_store::open(&dir.path().join("logs"), config.clone(), NOW_NS).unwrap();
        let mut entries = EntryBuffer::default();
        (1..=10)
            .rev()
            .for_each(|hours| entries.push(&LogEntry::new(NOW_NS - hours * HOUR_NS, b"a")));
        let source = LogSourceId(1);
        let run =
            LogRun { labels: Vec::new(), source, unit: PositionUnit::Records, start: 0, entries };
        writer.append(&run).unwrap();
        writer.commit().unwrap();
        writer.seal_now().unwrap();
        maintenance.compact_all(NOW_NS).unwrap();

        let before = &store.snapshot();
        change(&mut config);
        store.set_config(config);
        while maintenance.work(NOW_NS).unwrap() {}

        let mut positions = PositionSet::default();
        positions.insert(0..2);
        let archived = vec![SourceCoverage { source, positions }];
        let has_evicted = store.stats().evicted > 0;
        let check =
            LossCheck { before, after: &store.snapshot(), has_evicted, archived, since_ns: 0 };
        check.lost_lines().unwrap()
    }

    #[test]
    fn lines_that_are_removed_before_they_are_archived_count_once() {
        assert_eq!(lost_lines(|_| {}), 0);
        assert_eq!(lost_lines(|config| config.retention_ms = 5 * 3_600_000), 3);
        assert_eq!(lost_lines(|config| config.bytes_max = 1), 8);
        assert_eq!(
            lost_lines(|config| (config.bytes_max, config.retention_ms) = (1, 5 * 3_600_000)),
            8
        );
    }
}
