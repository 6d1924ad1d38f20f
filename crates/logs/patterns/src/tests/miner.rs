//! The online miner: what is new, what it keeps, and what survives a restart.

use super::{group_lines, made_up_word};
use crate::{LineShape, MinerConfig, MinerLoadError, PatternMiner};

const LEARNED_MS: u64 = MinerConfig::STANDARD.learning_ms;

fn trained(lines: &[&str]) -> PatternMiner {
    let mut miner = PatternMiner::new(MinerConfig::STANDARD);
    for line in lines {
        assert!(!miner.observe(line.as_bytes(), 0).is_new, "nothing is new while learning");
    }
    miner
}

/// Returns a line that shares no word with that of another number.
fn unrelated_line(number: usize) -> Vec<u8> {
    [0, 1, 2].map(|index| made_up_word(number * 3 + index)).join(" ").into_bytes()
}

#[test]
fn a_new_statement_is_reported_once() {
    let mut miner = trained(&["served /a in 5 ms"]);

    let first = miner.observe(b"10:00:01 ERROR pool of 5 is empty", LEARNED_MS);
    assert!(first.is_new);
    assert!(first.is_problem);
    assert_eq!(miner.pattern(first.id), Some("<_> pool of <_> is empty"));
    assert!(!miner.observe(b"10:00:02 ERROR pool of 6 is empty", LEARNED_MS).is_new);

    let harmless = miner.observe(b"10:00:03 INFO cache is warm", LEARNED_MS);
    assert!(harmless.is_new);
    assert!(!harmless.is_problem);
}

#[test]
fn a_new_value_is_not_new() {
    let mut miner =
        trained(&["login failed for anna", "ben left the building", "sync done, ok=true"]);
    for line in ["login failed for cem", "dana left the building", "sync done, ok=false"] {
        assert!(!miner.observe(line.as_bytes(), LEARNED_MS).is_new, "{line}");
    }
}

#[test]
fn the_failure_of_a_known_action_is_new() {
    let mut miner = trained(&["the nightly backup of the database to the archive succeeded"]);
    assert!(
        miner
            .observe(b"the nightly backup of the database to the archive failed", LEARNED_MS)
            .is_problem
    );
}

#[test]
fn a_known_failure_with_another_cause_is_not_new() {
    let mut miner = trained(&["cannot stop the watcher: broken pipe"]);
    assert!(
        !miner
            .observe(b"cannot stop the watcher: connection was refused by the peer", LEARNED_MS)
            .is_new
    );
}

#[test]
fn only_the_exception_of_a_stack_trace_is_new() {
    let mut miner = trained(&["ready"]);
    let trace = [
        "Traceback (most recent call last):",
        "  File \"a.py\", line 1, in pay",
        "    return cart.total(items)",
        "KeyError: 'id'",
    ];
    let news = trace.map(|line| {
        miner.observe(format!("10:00:01 ERROR shop.cart {line}").as_bytes(), LEARNED_MS).is_new
    });
    assert_eq!(news, [false, false, false, true]);
}

#[test]
fn a_shape_keeps_its_id_and_later_ones_get_that_of_the_batch() {
    let lines = ["Invalid user anna", "Invalid user ben", "Invalid user cem"];
    let mut miner = trained(&[]);
    let ids = lines.map(|line| miner.observe(line.as_bytes(), 0).id);

    assert_eq!(ids[1..], [group_lines(&lines)[0].id; 2]);
    assert_eq!(miner.observe(lines[0].as_bytes(), 0).id, ids[0]);
}

#[test]
fn what_a_peer_knows_is_not_new() {
    let peer = trained(&["Invalid user anna", "Invalid user ben"]);
    let mut miner = trained(&["ready"]);
    for text in peer.patterns() {
        assert!(!miner.learn_shape(&LineShape::from_text(text), LEARNED_MS).is_new);
    }

    let observation = miner.observe(b"Invalid user cem", LEARNED_MS);
    assert!(!observation.is_novel);
    assert_eq!(miner.pattern(observation.id), Some("Invalid user <_>"));
}

#[test]
fn a_flood_is_limited_and_neither_hides_a_problem_nor_evicts_what_was_learned() {
    let mut miner = trained(&["a rare but known line"]);
    let count = std::env::var("STROBE_FLOOD_PATTERNS").map_or(20_000, |text| text.parse().unwrap());
    let new_count =
        (0..count).filter(|n| miner.observe(&unrelated_line(*n), LEARNED_MS).is_new).count();

    let stats = miner.stats();
    assert_eq!(new_count, 60);
    assert_eq!(stats.suppressed_new, count as u64 - 60);
    assert_eq!(stats.evicted_shapes, (count + 1 - stats.shape_count) as u64);
    assert!(miner.memory_bytes() < 4 << 20, "{}", miner.memory_bytes());
    assert!(miner.observe(b"disk failed", LEARNED_MS).is_problem);
    assert!(!miner.observe(b"a rare but known line", 2 * LEARNED_MS).is_new);
}

#[test]
fn a_suppressed_pattern_is_reported_at_a_later_line() {
    let mut miner = trained(&["ready"]);
    for number in 0..60 {
        miner.observe(&unrelated_line(number), LEARNED_MS);
    }
    assert!(!miner.observe(b"cache is warm", LEARNED_MS).is_new);
    assert!(miner.observe(b"cache is warm", LEARNED_MS + 60_000).is_new);
}

#[test]
fn a_loaded_miner_continues_as_the_saved_one() {
    let mut saved = trained(&["Invalid user anna", "Invalid user ben", "", "ready"]);
    let mut loaded = PatternMiner::load(MinerConfig::STANDARD, &saved.save()).unwrap();
    assert_eq!(loaded.save(), saved.save());

    for line in ["Invalid user anna", "Invalid user cem", "", "disk failed"].map(str::as_bytes) {
        assert_eq!(loaded.observe(line, LEARNED_MS), saved.observe(line, LEARNED_MS));
    }
}

#[test]
fn damaged_and_newer_bytes_are_refused() {
    let bytes = trained(&["ready"]).save();
    let load = |bytes: &[u8]| PatternMiner::load(MinerConfig::STANDARD, bytes).err();
    for index in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[index] ^= 2;
        let wanted =
            if index == 3 { MinerLoadError::NewerFormat(3) } else { MinerLoadError::Damaged };
        assert_eq!(load(&changed), Some(wanted));
        assert_eq!(load(&bytes[..index]), Some(MinerLoadError::Damaged));
    }
}
