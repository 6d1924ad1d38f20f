//! Remembers the shapes of recent lines. Most lines differ from an earlier one only in numbers and hex ids.

use super::LineShape;
use foldhash::quality::RandomState;
use std::hash::BuildHasher;

/// A table of fixed size, in which a shape replaces the one before it.
#[derive(Debug, Default)]
pub struct ShapeCache {
    slots: Vec<Option<CachedShape>>,
    hasher: RandomState,
    skeleton: Vec<u8>,
}

#[derive(Debug)]
struct CachedShape {
    key: u64,
    shape: LineShape,
}

impl ShapeCache {
    /// Returns the shape of the line, or of one with other numbers. `is_problem` is for a level outside its text.
    pub fn shape(&mut self, line: &[u8], is_problem: bool) -> &LineShape {
        self.slots.resize_with(SLOTS, || None);
        // Where a long line is cut depends on the lengths of its numbers.
        let skeleton = if line.len() > LINE_BYTES_MAX {
            line
        } else {
            mask_numbers(line, &mut self.skeleton);
            &self.skeleton
        };
        let key = self.hasher.hash_one((skeleton, is_problem));

        let slot = &mut self.slots[(key >> 32) as usize % SLOTS];
        slot.take_if(|cached| cached.key != key);
        let cached = slot.get_or_insert_with(|| {
            let mut shape = LineShape::of(line);
            if is_problem {
                shape.mark_problem();
            }
            CachedShape { key, shape }
        });
        &cached.shape
    }
}

/// Replaces each run of hex digits that has a decimal digit by one byte.
fn mask_numbers(mut rest: &[u8], out: &mut Vec<u8>) {
    let is_other = |byte: &u8| !IS_HEX[usize::from(*byte)];
    out.clear();
    while let Some(digit) = strobe_log_syntax::find_digit(rest, 0) {
        let start = rest[..digit].iter().rposition(is_other).map_or(0, |before| before + 1);
        let end =
            rest[digit..].iter().position(is_other).map_or(rest.len(), |length| digit + length);
        out.extend_from_slice(&rest[..start]);
        // A Unix time begins a header.
        out.push(if matches!(end - start, 10 | 13) { b'1' } else { b'0' });
        rest = &rest[end..];
    }
    out.extend_from_slice(rest);
}

const SLOTS: usize = 8192;
const LINE_BYTES_MAX: usize = 4096;
const IS_HEX: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0_u8;
    while byte.is_ascii() {
        table[byte as usize] = matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        byte += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_in_words_keep_their_own_shapes() {
        let mut cache = ShapeCache::default();
        for line in [
            "12:00:01 INFO request 3fa85f64 took 7 ms",
            "12:00:02 INFO request ab12cd00 took 1250 ms",
            "12:00:02 WARN request ab12cd00 took 1250 ms",
            "disk 1 dead",
            "disk 1 added",
            "\x1b[31mfaded\x1b[0m",
            "\x1b[32madded\x1b[0m",
            "1700000000 sshd[1]: accepted",
            "17 sshd[1]: accepted",
        ] {
            let expected = LineShape::of(line.as_bytes());
            assert_eq!(cache.shape(line.as_bytes(), false), &expected);
            assert_eq!(cache.shape(line.as_bytes(), false).is_problem(), expected.is_problem());
            assert!(cache.shape(line.as_bytes(), true).is_problem());
        }
    }
}
