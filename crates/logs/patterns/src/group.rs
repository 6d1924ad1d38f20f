//! Groups a batch of shapes into patterns.

use crate::id::PatternId;
use crate::shape::LineShape;
use crate::slots::{ROUNDS_MAX, SlotTable};
use crate::writer::{contract, expand};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A shape, and the number of lines that have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountedShape {
    pub shape: LineShape,
    pub count: u64,
}

/// A pattern, and the shapes that belong to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternGroup {
    pub id: PatternId,
    /// A LogQL pattern that matches all lines of the members.
    pub text: String,
    /// The sum of the members' counts.
    pub count: u64,
    /// Indexes into the shapes that were grouped, ascending.
    pub members: Vec<usize>,
}

/// Puts each shape into one pattern, and returns the patterns with the most lines first.
///
/// The patterns depend only on which shapes there are: not on their order, their counts or on repeats. Time and memory
/// are linear in the number of shapes, which the caller bounds.
pub fn group(shapes: &[CountedShape]) -> Vec<PatternGroup> {
    let mut members: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (index, counted) in shapes.iter().enumerate() {
        members.entry(contract(counted.shape.text())).or_default().push(index);
    }

    let mut table = SlotTable::default();
    for _ in 0..ROUNDS_MAX {
        members.keys().for_each(|text| table.add(text));
        let mut has_changed = false;
        for (text, mut indexes) in std::mem::take(&mut members) {
            let general = table.generalize(&text);
            has_changed |= general.is_some();
            members.entry(general.unwrap_or(text)).or_default().append(&mut indexes);
        }
        if !has_changed {
            break;
        }
    }

    let mut groups: Vec<_> =
        members.into_iter().map(|(text, members)| new_group(&text, members, shapes)).collect();
    groups.sort_by_key(|group| Reverse(group.count));
    groups
}

fn new_group(compact: &str, mut members: Vec<usize>, shapes: &[CountedShape]) -> PatternGroup {
    members.sort_unstable();
    let count = members.iter().map(|index| shapes[*index].count).fold(0, u64::saturating_add);
    let text = expand(compact);
    PatternGroup { id: PatternId::of(&text), text, count, members }
}
