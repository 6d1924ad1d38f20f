//! Searches that skip blocks by their filters.

use super::support::*;
use crate::*;
use proptest::prelude::*;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};
use strobe_test_support::TestDir;
use strobe_wire::logs::{EntryBuffer, LogEntry};

fn store_of(dir: &TestDir, lines: &[String], has_gap: bool) -> TestStore {
    let mut test = TestStore::open(&dir.join("logs"));
    let mut lines_run = run("app", 0..lines.len() as u64);
    let mut entries = EntryBuffer::default();
    for (mut entry, text) in lines_run.entries.iter().zip(lines) {
        entry.marks.is_gap = has_gap && entries.is_empty();
        entries.push(&LogEntry { text: text.as_bytes(), ..entry });
    }
    lines_run.entries = entries;
    test.add(&lines_run);
    test.compact();
    test
}

fn search(test: &TestStore, filter: &LineFilter) -> FoundTexts {
    scan(
        &test.store.snapshot(),
        &ScanRequest { order: ScanOrder::Forward, ..ScanRequest::all(filter) },
        usize::MAX,
    )
}

fn ids() -> Vec<String> {
    (1..40_u128).map(|number| format!("id={:032x}", (2 * number + 1).wrapping_pow(201))).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: proptest::test_runner::RngSeed::Fixed(50), ..ProptestConfig::default() })]

    #[test]
    fn results_equal_those_of_a_plain_scan(
        lines in prop::collection::vec("([0-9a-zA-F_-]{12,45}[ =é\u{212a}]){1,2}[ -~]{0,40}", 40),
        picks in prop::collection::vec((0..40_usize, 0..12_usize, 14..70_usize, 0..5, any::<bool>()), 60),
        is_encrypted: bool,
    ) {
        let dir = TestDir::in_memory("log-needles");
        if is_encrypted {
            DirectoryKeys::unlock(&dir, MasterKeys::parse(&"1".repeat(64)).unwrap(), KeyAccess::Maintain).unwrap();
        }
        let test = store_of(&dir, &lines, false);

        for (line, start, length, kind, is_negated) in picks {
            let needle: String = lines[line].chars().skip(start).take(length).collect();
            let escaped = regex::escape(&needle);
            let wanted = match kind {
                0 => LineTest::Regex(format!("(?i){}", escaped.to_lowercase())),
                1 => LineTest::Regex(escaped.replace('7', "[0-9]")),
                2 => LineTest::Regex(format!("({escaped})?=|{escaped}")),
                _ => LineTest::Contains(needle.into()),
            };
            let any_of = vec![LineTest::Contains(vec![b'0'; 32]), wanted];
            let filter = LineFilter::new(&[LineCondition { any_of, is_negated }]).unwrap();
            let expected: Vec<_> = lines.iter().filter(|line| filter.matches(line.as_bytes())).cloned().collect();
            prop_assert_eq!(search(&test, &filter).texts, expected);
        }
    }
}

#[test]
fn a_block_without_the_id_is_not_read() {
    let dir = TestDir::in_memory("log-needles-skip");
    let ids = ids();
    let test = store_of(&dir, &ids, false);

    // Whoever reads the first block finds this damage.
    let path = &files_named(&dir, "seg")[0];
    let mut bytes = std::fs::read(path).unwrap();
    let end = block::needles::NeedleFilter::end(&bytes[4..]).unwrap();
    bytes[4 + end + 1] ^= 1;
    std::fs::write(path, bytes).unwrap();

    let warnings =
        |id: &str| search(&test, &LineFilter::new(&containing(id)).unwrap()).summary.warnings.len();
    assert_eq!(warnings("4bf92f3577b34da6a3ce929d0e0e4736"), 0);
    assert_eq!(warnings(&ids[0]), 1);
}

#[test]
fn a_gap_marker_is_found_by_any_search() {
    let dir = TestDir::in_memory("log-needles-gap");
    let filter = LineFilter::new(&containing("4bf92f3577b34da6a3ce929d0e0e4736")).unwrap();
    assert_eq!(search(&store_of(&dir, &ids(), true), &filter).texts, ids()[..1]);
}
