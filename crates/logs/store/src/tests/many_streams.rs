//! Segments whose indexes are in pages.

use super::support::*;
use crate::chunk::ALL_TIME;
use crate::config::StoreSizes;
use crate::*;
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp};
use strobe_test_support::TestDir;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel};

const STREAMS: usize = 3000;

fn stream(number: usize) -> LogStream {
    let mut labels = labels(&format!("s{}", number % 7));
    labels.push(LogLabel::new("pod", format!("p{number}")));
    labels.extend(number.is_multiple_of(900).then(|| LogLabel::new("rare", "é")));
    LogStream::new(labels)
}

#[test]
fn every_kind_of_matcher_selects_the_same_before_and_after_compaction() {
    let dir = TestDir::in_memory("log-streams");
    let config = LogStoreConfig { streams_max: STREAMS, ..unlimited() };
    let mut test = TestStore::try_open(&dir, config, START_NS, StoreSizes::DEFAULT).unwrap();
    for round in 0..2 {
        for (number, time_ns) in (0..STREAMS).zip(START_NS + round * 10_000..) {
            let mut entries = EntryBuffer::default();
            entries.push(&LogEntry::new(time_ns, number.to_string().as_bytes()));
            test.writer.append_pushed(&stream(number).labels, &entries, &[]).unwrap();
        }
        test.writer.commit().unwrap();
        test.seal();
    }

    for _ in 0..2 {
        for (name, op, value) in [
            ("pod", MatchOp::Equal, "p1234"),
            ("pod", MatchOp::Equal, "none"),
            ("pod", MatchOp::Regex, "p1|p2999|p3000"),
            ("pod", MatchOp::Regex, "p2.7"),
            ("pod", MatchOp::NotRegex, "p1|p2"),
            ("rare", MatchOp::NotEqual, ""),
            ("rare", MatchOp::Equal, ""),
            ("rare", MatchOp::Regex, "|x"),
            ("rare", MatchOp::Regex, "(?i)É"),
            ("service_name", MatchOp::Equal, "s3"),
        ] {
            let matchers = &[LabelMatcher { name: name.into(), op, value: value.into() }];
            let compiled = CompiledMatcher::new(&matchers[0]).unwrap();
            let selected =
                (0..STREAMS).filter(|number| compiled.matches(stream(*number).label(name)));
            let expected: Vec<_> = selected.map(|number| number.to_string()).collect();

            let filter = LineFilter::default();
            let request =
                ScanRequest { matchers, order: ScanOrder::Forward, ..ScanRequest::all(&filter) };
            let snapshot = test.store.snapshot();
            assert_eq!(
                scan(&snapshot, &request, usize::MAX).texts,
                [expected.clone(), expected.clone()].concat()
            );
            assert_eq!(snapshot.streams(matchers, ALL_TIME).unwrap().len(), expected.len());
        }
        test.compact();
    }

    // Decoded, a stream and its chunk take over 300 bytes.
    let [segment] = &test.store.snapshot().view.segments.to_vec()[..] else {
        panic!("one segment")
    };
    assert!(segment.summary.index_bytes < 40 * STREAMS as u64, "{:?}", segment.summary);
}
