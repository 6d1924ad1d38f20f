//! Checks that the brokers together have each line of a host exactly once, and in order.

use super::host::SimLogFile;
use std::ops::ControlFlow;
use strobe_log_store::{EntryContent, LineFilter, LogStore, ScanOrder, ScanRequest};

/// Reads a host's lines as a query across the cluster does: each store leaves out what an earlier one has. Returns
/// how many entries more than one store has.
pub(crate) fn check_logs(stores: &[LogStore], instance: &str, file: &SimLogFile) -> u64 {
    let mut excluded = Vec::new();
    let mut entries = Vec::new();
    let mut held = 0;
    for snapshot in stores.iter().map(LogStore::snapshot) {
        let request = ScanRequest {
            matchers: &[],
            time_ns: 0..i64::MAX,
            filter: &LineFilter::default(),
            order: ScanOrder::Forward,
            after: None,
            content: EntryContent::Full,
            excluded: &excluded,
            is_cancelled: &|| false,
        };
        let scan = |request: &ScanRequest<'_>| {
            let mut found = Vec::new();
            let summary = snapshot.scan(request, &mut |scanned| {
                let mut labels = scanned.stream.labels.iter();
                if labels.any(|label| label.name == "instance" && label.value == instance) {
                    let text = String::from_utf8_lossy(scanned.placed.entry.text).into_owned();
                    found.push((scanned.placed.key(scanned.source), text));
                }
                ControlFlow::Continue(())
            });
            let warnings = summary.expect("a log store can be read").warnings;
            assert!(warnings.is_empty(), "a crash has damaged stored logs: {warnings:?}");
            assert!(found.is_sorted(), "a log store returns entries out of order");
            found
        };
        entries.extend(scan(&request));
        held += scan(&ScanRequest { excluded: &[], ..request }).len();

        for coverage in snapshot.coverage(&[], 0..i64::MAX).expect("a log store can be read") {
            match excluded.iter_mut().find(|known| known.source == coverage.source) {
                Some(known) => {
                    let ranges = coverage.positions.ranges().iter().cloned();
                    ranges.for_each(|range| known.positions.insert(range));
                }
                None => excluded.push(coverage),
            }
        }
    }

    entries.sort();
    let mut found = entries.iter().flat_map(|(_, text)| text.split('\n'));
    for (number, line) in file.lines.iter().enumerate() {
        let stored = found.next();
        assert!(
            stored == Some(&line.text),
            "log line {number} of {instance} was acknowledged as {:?}, but {stored:?} is stored there",
            line.text
        );
    }
    assert_eq!(found.next(), None, "more log lines of {instance} are stored than were written");
    held.saturating_sub(entries.len()) as u64
}
