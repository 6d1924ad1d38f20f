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
        lines in prop::collection::vec("(([0-9a-zA-F_-]{12,45}|[a-zA-Zа-я]{3,12}|(\\.[0-9]{1,3}){4}|(:[0-9a-f]{0,4}){5})[ =é\u{212a}]?){1,3}[ -~]{0,20}", 40),
        picks in prop::collection::vec((0..40_usize, 0..12_usize, 4..50_usize, 0..5, any::<bool>()), 60),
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

/// Many blocks, one of which has a line with all of [`RARE`].
fn haystack(dir: &TestDir) -> TestStore {
    let mut lines = texts("ordinary", 0..200);
    lines[100] = RARE.join(" ");
    store_of(dir, &lines, false)
}

fn blocks_read(test: &TestStore, needle: &str) -> u64 {
    search(test, &LineFilter::new(&containing(needle)).unwrap()).summary.blocks
}

const RARE: [&str; 6] = [
    "SegFault",
    "ошибка",
    "10.0.4.17",
    "2001:db8::f3",
    "00:11:22:33:44:55",
    "4bf92f3577b34da6a3ce929d0e0e4736",
];

#[test]
fn only_the_block_with_a_rare_text_is_read_and_none_after_its_deletion() {
    for is_encrypted in [false, true] {
        let dir = TestDir::in_memory("log-needles-skip");
        if is_encrypted {
            DirectoryKeys::unlock(
                &dir,
                MasterKeys::parse(&"1".repeat(64)).unwrap(),
                KeyAccess::Maintain,
            )
            .unwrap();
        }
        let mut test = haystack(&dir);
        assert!(blocks_read(&test, "ordinary") > 4);
        assert_eq!(RARE.map(|needle| blocks_read(&test, needle)), [1; 6]);

        let any_of = vec![LineTest::Regex("(?i)segfault.*(ошибка|error)".to_owned())];
        let found = search(
            &test,
            &LineFilter::new(&[LineCondition { any_of, is_negated: false }]).unwrap(),
        );
        assert_eq!(found.summary.blocks, 1);
        assert_eq!(found.texts.len(), 1);

        test.store.delete(deletion("1", "app", containing("SegFault"))).unwrap();
        test.seal();
        assert_eq!(RARE.map(|needle| blocks_read(&test, needle)), [0; 6]);
        assert_eq!(
            search(&test, &LineFilter::new(&containing("ordinary")).unwrap()).texts.len(),
            199
        );
    }
}

#[test]
fn case_folding_finds_letters_that_are_not_ascii() {
    for line in ["\u{17f}egfault in kernel", "segfault in \u{212a}ernel"] {
        let dir = TestDir::in_memory("log-needles-folded");
        let any_of = vec![LineTest::Regex("(?i)segfault in kernel".to_owned())];
        let filter = LineFilter::new(&[LineCondition { any_of, is_negated: false }]).unwrap();
        assert_eq!(search(&store_of(&dir, &[line.to_owned()], false), &filter).texts, [line]);
    }
}

#[test]
fn an_absent_word_needs_only_what_stays_of_an_evicted_segment() {
    let dir = TestDir::in_memory("log-needles-evicted");
    let test = haystack(&dir);
    let path = &files_named(&dir, "seg")[0];
    let resident = segment_outline(path).unwrap().resident;
    let bytes = (0..).zip(std::fs::read(path).unwrap());
    let kept = bytes
        .map(|(at, byte)| if resident.iter().any(|range| range.contains(&at)) { byte } else { 0 });
    std::fs::write(path, Vec::from_iter(kept)).unwrap();

    let warnings =
        |word| search(&test, &LineFilter::new(&containing(word)).unwrap()).summary.warnings.len();
    assert_eq!(warnings("quixotically"), 0);
    assert_eq!(warnings("SegFault"), 1);
}

#[test]
fn a_damaged_filter_hides_nothing_and_a_rewrite_replaces_it() {
    let dir = TestDir::in_memory("log-needles-damaged");
    let mut test = haystack(&dir);
    let path = &files_named(&dir, "seg")[0];
    let mut bytes = std::fs::read(path).unwrap();
    bytes[usize::try_from(segment_outline(path).unwrap().resident[0].end).unwrap() - 1] ^= 1;
    std::fs::write(path, bytes).unwrap();

    let found = search(&test, &LineFilter::new(&containing("SegFault")).unwrap());
    assert_eq!(found.texts.len(), 1);
    assert!(found.summary.blocks > 1);
    assert_eq!(check(&dir.join("logs")).unwrap().damage.len(), 1);

    test.store.delete(deletion("1", "app", containing("line 199"))).unwrap();
    test.seal();
    assert_eq!(RARE.map(|needle| blocks_read(&test, needle)), [1; 6]);
}

#[test]
fn a_gap_marker_is_found_by_any_search() {
    let dir = TestDir::in_memory("log-needles-gap");
    let filter = LineFilter::new(&containing("4bf92f3577b34da6a3ce929d0e0e4736")).unwrap();
    assert_eq!(search(&store_of(&dir, &ids(), true), &filter).texts, ids()[..1]);
}
