//! What holds for any lines. `PROPTEST_CASES` sets how many are tried.

use super::group_lines;
use crate::writer::SHAPE_BYTES_MAX;
use crate::{LineShape, MinerConfig, PatternMiner};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(32), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_pattern_matches_its_lines(lines in similar_lines()) {
        for group in group_lines(&lines) {
            prop_assert!(group.text.len() <= SHAPE_BYTES_MAX);
            for line in group.members.iter().map(|index| &lines[*index]) {
                prop_assert!(matches(&group.text, line), "{:?}: {:?}", group.text, String::from_utf8_lossy(line));
            }
        }

        let mut miner = PatternMiner::new(MinerConfig { shapes_max: 8, learning_ms: 0 });
        for line in &lines {
            let id = miner.observe(line, 0).id;
            prop_assert!(matches(miner.pattern(id).unwrap(), line));
        }
    }

    #[test]
    fn patterns_do_not_depend_on_the_order_of_lines(lines in similar_lines()) {
        let summary = |lines: &[Vec<u8>]| Vec::from_iter(group_lines(lines).into_iter().map(|it| (it.text, it.count)));
        let reversed: Vec<_> = lines.iter().rev().cloned().collect();
        prop_assert_eq!(summary(&lines), summary(&reversed));
    }

    #[test]
    fn a_shape_has_no_digit_and_is_restored_from_its_text(lines in similar_lines()) {
        for shape in lines.iter().map(|line| LineShape::of(line)) {
            prop_assert!(!shape.text().contains(|it: char| it.is_ascii_digit()), "{shape:?}");
            prop_assert_eq!(LineShape::from_text(shape.text()).hash64(), shape.hash64());
        }
    }
}

/// Lines that are made of the pieces which the rules look for, and differ from each other in one or two of them.
fn similar_lines() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let piece = || {
        let pieces: Vec<_> = PIECES.split('¦').map(|piece| piece.as_bytes().to_vec()).collect();
        prop_oneof![8 => select(pieces), 3 => Just(vec![b' ']), 1 => any::<u8>().prop_map(|byte| vec![byte])]
    };
    let base = prop_oneof![9 => prop::collection::vec(piece(), 1..16), 1 => prop::collection::vec(piece(), 400..900)];
    let edits = prop::collection::vec(prop::collection::vec((0..3_usize, piece()), 1..3), 1..24);
    (base, edits).prop_map(|(base, edits)| {
        let edit = |changes: Vec<(usize, Vec<u8>)>| {
            let mut line = base.clone();
            for (place, piece) in changes {
                line[place * base.len() / 3] = piece;
            }
            line.concat()
        };
        edits.into_iter().map(edit).collect()
    })
}

/// Matches as LogQL's `|>` does, and refuses what it refuses.
fn matches(pattern: &str, line: &[u8]) -> bool {
    let is_capture = |rest: &str| {
        let after = rest.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '_');
        after.len() < rest.len() && after.starts_with('>')
    };
    let literals: Vec<_> = pattern.split("<_>").collect();
    if pattern.contains("<_><_>") || literals.iter().any(|it| it.split('<').skip(1).any(is_capture))
    {
        return false;
    }

    let [first, middle @ .., last] = &literals[..] else { return pattern.as_bytes() == line };
    let inner =
        line.strip_prefix(first.as_bytes()).and_then(|rest| rest.strip_suffix(last.as_bytes()));
    let skip = |rest: &'_ [u8], literal: &str| {
        Some(memchr::memmem::find(rest, literal.as_bytes())? + literal.len())
    };
    inner
        .and_then(|inner| middle.iter().try_fold(inner, |rest, it| Some(&rest[skip(rest, it)?..])))
        .is_some()
}

const PIECES: &str = "anna¦ben¦cem¦kube-dns¦ user ¦ for ¦started¦failed¦true¦false¦5¦1.5¦ ms¦ff¦10:00:01 ¦Jan ¦INFO ¦\
    sshd[8]: ¦a.b¦/¦/a¦://¦\\¦\\n¦\\\"¦\"¦'¦`¦“¦”¦(¦)¦[¦]¦{¦}¦<¦>¦<_>¦_¦=¦:¦: ¦,¦.¦-¦-----¦|¦\t¦\n¦\r¦  ¦\u{1b}[0m¦\u{1}¦é¦语¦\
    \u{a0}¦\u{feff}¦{\"msg\":\"¦{\"a\":¦\"}¦\",\"b\":\"¦msg=¦msg=\"¦KeyError¦Seat(a=¦Traceback (most recent call last):\n¦stdout F ";
