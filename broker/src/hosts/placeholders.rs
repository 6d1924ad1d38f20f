//! Decides when the leader may drop the placeholder that a removed name has left in the agreed state.
//!
//! A broker ends only the series of names that it knows, since others may be forwarded by another Strobe. The placeholder
//! is written by the removal itself, so whoever runs the checks next knows the name, whenever this broker fails. This
//! module does no I/O.

use std::collections::BTreeMap;
use strobe_cluster::kinds::targets::TargetRecord;

#[derive(Debug, Default)]
pub(super) struct PlaceholderTimers {
    by_name: BTreeMap<String, PlaceholderTimer>,
}

#[derive(Debug)]
struct PlaceholderTimer {
    record: TargetRecord,
    expires_ms: u64,
}

impl PlaceholderTimers {
    /// Takes all records of the agreed state.
    pub(super) fn set_records(&mut self, records: &[TargetRecord], now_ms: u64) {
        let before = std::mem::take(&mut self.by_name);
        for record in records.iter().filter(|record| record.is_placeholder()) {
            let expires_ms =
                before.get(&record.name).map_or(now_ms + KEPT_MS, |timer| timer.expires_ms);
            let timer = PlaceholderTimer { record: record.clone(), expires_ms };
            self.by_name.insert(record.name.clone(), timer);
        }
    }

    /// Returns placeholders to drop now. Each is returned until it has left the agreed state.
    pub(super) fn expired(&self, now_ms: u64) -> impl Iterator<Item = &TargetRecord> {
        let expired = self.by_name.values().filter(move |timer| timer.expires_ms <= now_ms);
        expired.take(DROPPED_AT_ONCE).map(|timer| &timer.record)
    }
}

/// By then the ends of the name's series are on disk.
const KEPT_MS: u64 = 60_000;
/// Leaves room for other commands in the control plane's queue.
const DROPPED_AT_ONCE: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    fn expired(timers: &PlaceholderTimers, now_ms: u64) -> Vec<&str> {
        timers.expired(now_ms).map(|record| record.name.as_str()).collect()
    }

    #[test]
    fn a_placeholder_expires_a_minute_after_the_latest_removal_of_its_name() {
        let [first, second] = ["first", "second"].map(TargetRecord::placeholder);
        let in_use = TargetRecord { checks: vec!["icmp".into()], ..second.clone() };
        let mut timers = PlaceholderTimers::default();
        timers.set_records(&[first.clone(), second.clone()], 0);
        timers.set_records(&[first.clone(), in_use], 10);
        assert_eq!(expired(&timers, u64::MAX), ["first"]);

        timers.set_records(&[first, second], 20);
        assert!(expired(&timers, KEPT_MS - 1).is_empty());
        assert_eq!(expired(&timers, KEPT_MS + 19), ["first"]);
        assert_eq!(expired(&timers, KEPT_MS + 20), ["first", "second"]);
    }
}
