//! Tests of the crate through its public items.

mod groups;
mod miner;
mod properties;
mod shapes;

use crate::{CountedShape, LineShape, PatternGroup, group};

fn group_lines(lines: &[impl AsRef<[u8]>]) -> Vec<PatternGroup> {
    let counted = |line: &[u8]| CountedShape { shape: LineShape::of(line), count: 1 };
    group(&lines.iter().map(|line| counted(line.as_ref())).collect::<Vec<_>>())
}

/// Returns a different word without digits for each number.
fn made_up_word(number: usize) -> String {
    let digits = number.to_string().into_bytes();
    digits
        .iter()
        .map(|digit| char::from(b"qxzjkvwyhn"[usize::from(digit - b'0')]))
        .chain(['u'])
        .collect()
}
