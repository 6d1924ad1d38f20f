//! Tests of the log on a real disk.

use super::file::FILE;
use super::record::AuditRecord;
use super::search::{AuditSearch, MergedAuditPage};
use super::tally::RepeatTally;
use super::*;
use serde_json::json;
use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use strobe_broker_base::http::audit_event::keep_differences;
use strobe_test_support::TestDir;

fn entry(what: &str) -> AuditRecord {
    let (who, what) = ("ann".to_owned(), what.to_owned());
    let (on, outcome) = ("web-1".to_owned(), "answered".to_owned());
    AuditRecord { at_ms: 5, who, what, on, outcome, ..AuditRecord::default() }
}

fn log(name: &str, entries: usize) -> (TestDir, AuditLog) {
    let dir = TestDir::new(name);
    let audit = AuditLog::open(&dir).unwrap();
    for number in 0..entries {
        audit.append(entry(&format!("top {number}"))).unwrap();
    }
    (dir, audit)
}

#[test]
fn a_log_goes_on_after_a_restart_and_a_torn_line() {
    let (dir, audit) = log("on", 3);
    let end = audit.end();
    drop(audit);
    let mut file = OpenOptions::new().append(true).open(dir.join(FILE)).unwrap();
    file.write_all(b"{\"n\":4,\"at_ms\":").unwrap();
    let audit = AuditLog::open(&dir).unwrap();
    assert_eq!(audit.end(), end);
    let end = audit.append(entry("doctor")).unwrap();
    assert_eq!(end.entries, 4);
    let anchor = AuditAnchor { entries: 4, hash: &end.hash };
    assert_eq!(audit.check(Some(anchor)).unwrap(), Vec::<String>::new());
    assert_eq!(audit.check(None).unwrap(), Vec::<String>::new());
    let last = audit.last(2).unwrap();
    assert!(last.lines().count() == 2 && last.contains("doctor"), "{last}");
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn whatever_is_changed_is_found() {
    let (dir, audit) = log("changed", 5);
    let (end, path) = (audit.end(), dir.join(FILE));
    let whole = std::fs::read_to_string(&path).unwrap();
    let agreed = Some(AuditAnchor { entries: end.entries, hash: &end.hash });
    let check = |text: &str, wanted: &str| {
        std::fs::write(&path, text).unwrap();
        let found = audit.check(agreed).unwrap();
        assert!(found.iter().any(|why| why.contains(wanted)), "{wanted}: {found:?}");
    };
    let lines: Vec<&str> = whole.lines().collect();
    let without = |at: usize| {
        let kept = lines.iter().enumerate().filter(|(index, _)| *index != at);
        kept.map(|(_, line)| format!("{line}\n")).collect::<String>()
    };
    check(&whole.replacen("top 2", "top 9", 1), "entry 3 or an earlier one was changed");
    check(&without(2), "entry 2 or an earlier one was changed");
    check(&without(5), "the log was truncated");
    check(&whole.replacen("web-1", "web-2", 1), "entry 1 or an earlier one was changed");
    let (other, again) = log("anew", 5);
    let anew = std::fs::read_to_string(other.join(FILE)).unwrap();
    check(&anew, "the log was replaced");
    drop(again);
    std::fs::write(&path, &whole).unwrap();
    assert_eq!(audit.check(agreed).unwrap(), Vec::<String>::new());
    std::fs::remove_dir_all(dir).unwrap();
    std::fs::remove_dir_all(other).unwrap();
}

/// About 4 kB, so that a few of them make several chunks.
fn large_record(at_ms: i64) -> AuditRecord {
    let after = Some(json!({ "text": "x".repeat(4000), "share": 0.1 + 0.2 }));
    AuditRecord { at_ms, after, ..entry("rules/save") }
}

#[test]
fn a_full_log_loses_its_oldest_entries_and_says_so() {
    let (dir, audit) = log("full", 0);
    for at_ms in 0..100 {
        audit.append(large_record(at_ms)).unwrap();
        audit.trim(200_000, at_ms).unwrap();
        assert!(std::fs::metadata(dir.join(FILE)).unwrap().len() < 200_000);
    }

    let (end, audit) = (audit.end(), AuditLog::open(&dir).unwrap());
    let agreed = Some(AuditAnchor { entries: end.entries, hash: &end.hash });
    assert_eq!((audit.end(), audit.check(agreed).unwrap()), (end, vec![]));
    let page = audit.search(&AuditSearch { limit: 1000, ..AuditSearch::default() }).unwrap();
    assert!(25 < page.records.len() && page.damaged == 0);
    assert_eq!(page.removed + page.records.len() as u64, end.entries);

    // Somebody cuts one more entry off, and writes a first line that fits.
    let (text, oldest) =
        (std::fs::read_to_string(dir.join(FILE)).unwrap(), page.records.last().unwrap());
    let header =
        json!({ "log": format!("{:016x}", end.log), "removed": oldest.n, "hash": oldest.hash });
    std::fs::write(dir.join(FILE), format!("{header}\n{}", text.splitn(3, '\n').last().unwrap()))
        .unwrap();
    assert_eq!(
        audit.check(agreed).unwrap(),
        [format!("its first {} entries were removed", oldest.n)]
    );
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn pages_hold_every_entry_once_whatever_the_clocks_did() {
    let logs = [log("pages-0", 0), log("pages-1", 0)];
    for step in 0..30 {
        logs[0].1.append(large_record(step / 3)).unwrap();
        logs[1].1.append(large_record(step * 7 % 11)).unwrap();
    }

    for limit in [1, 7, 30, 60, 61] {
        let (mut next, mut seen) = (BTreeMap::from([(0, u64::MAX), (1, u64::MAX)]), Vec::new());
        while !next.is_empty() {
            let pages = next.iter().map(|(&broker, &number)| {
                let search =
                    AuditSearch { limit, number_max: Some(number), ..AuditSearch::default() };
                (broker, logs[usize::from(broker == 1)].1.search(&search).unwrap())
            });
            let page = MergedAuditPage::of(pages.collect(), limit);
            assert!((1..=limit).contains(&page.entries.len()) && page.warnings.is_empty());
            seen.extend(page.entries);
            next = page.next;
        }
        for broker in [0, 1] {
            let numbers = seen.iter().filter(|it| it.broker == broker).map(|it| it.record.n);
            assert!(numbers.eq((1..=30).rev()), "pages of {limit}");
        }
    }
    logs.iter().for_each(|(dir, _)| std::fs::remove_dir_all(dir).unwrap());
}

#[test]
fn the_longest_entry_can_be_read_back() {
    let (dir, audit) = log("long", 0);
    for letter in ["\u{1}", "\"", "𝄞"] {
        let text = letter.repeat(300_000);
        let (before, after) = (Some(json!([text])), Some(json!(text)));
        audit.append(AuditRecord { before, after, ..entry(&text) }).unwrap();
    }
    assert_eq!(audit.check(None).unwrap(), Vec::<String>::new());
    assert_eq!(audit.last(3).unwrap().matches('…').count(), 9);
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
fn a_day_of_flooding_is_counted_whole_in_few_entries() {
    for addresses in [1, 20, u32::MAX] {
        let (mut tally, mut written) = (RepeatTally::default(), Vec::new());
        for call in 0..1440 * 50 {
            let from = Some((call % addresses).to_string());
            written.extend(tally.admit("", AuditRecord { from, ..entry("sign-in") }));
            if call % 50 == 49 {
                written.extend(tally.end_minute());
            }
        }
        assert_eq!(written.iter().map(|it| it.count.unwrap_or(1)).sum::<u64>(), 1440 * 50);
        assert!(written.len() <= 600 + 1440 * 5, "{}", written.len());

        // Strangers have not used up anybody else's allowance.
        assert!((0..10).all(|_| tally.admit("viewer", entry("sign-in")).is_some()));
    }
}

#[test]
fn only_differences_are_kept() {
    let mut before =
        json!({ "same": "a", "gone": "b", "edited": "1\n2\n3\n4\n5\n6", "longer": "a\na" });
    let mut after =
        json!({ "same": "a", "new": "c", "edited": "1\n2\n3\n4\nV\n6", "longer": "a\na\na" });
    keep_differences(&mut before, &mut after);
    assert_eq!(before, json!({ "gone": "b", "edited": "2\n3\n4\n5", "longer": "a\na" }));
    assert_eq!(after, json!({ "new": "c", "edited": "2\n3\n4\nV", "longer": "a\na\na" }));
}

#[test]
fn a_log_in_the_released_form_goes_on() {
    let (dir, _) = log("released", 0);
    let header = r#"{"log":"abae456c5e1fad55"}"#;
    let fields = r#"{"n":1,"at_ms":5,"who":"root","what":"tokens","on":"redis://u:planted@h","outcome":"done""#;
    let hash = "657e947c60a23520deb3fed6d091bc7d42acd8cafc53d819554efd16137ad95f";
    std::fs::write(dir.join(FILE), format!("{header}\n{fields},\"hash\":\"{hash}\"}}\n")).unwrap();

    let audit = AuditLog::open(&dir).unwrap();
    assert_eq!(audit.append(large_record(6)).unwrap().entries, 2);
    assert_eq!(audit.check(None).unwrap(), Vec::<String>::new());
    assert!(audit.last(2).unwrap().contains("redis://***@h"));
    std::fs::remove_dir_all(dir).unwrap();
}
