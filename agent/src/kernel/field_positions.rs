//! Where the wanted numbers stand in a file of pairs of lines (`Tcp: RtoAlgorithm …`, `Tcp: 1 …`).
//!
//! Some 30 of the 400 names in /proc/net/netstat and snmp are wanted, and the names do not change while
//! the kernel runs. So each line of names is compared as a whole, and only the wanted values are parsed.
//! That takes a fifteenth of the instructions of looking at each name (measured: 110,000 of a tick's
//! 270,000).
//!
//! Unless a file [matches](FieldPositions::matches), call `clear`, then `add_pair` for each pair of lines
//! followed by `add_wanted` for its fields. Then call `for_each_wanted`.

use super::text::fields;
use std::ops::Range;

/// The names that a file had, and the positions of the wanted ones.
#[derive(Debug, Default)]
pub(crate) struct FieldPositions {
    /// All lines of names, concatenated.
    names: Vec<u8>,
    pairs: Vec<LinePair>,
    wanted: Vec<FieldPosition>,
    keys: Vec<u8>,
    /// A line of values had another protocol than its names, so the next reading has to look again.
    is_inconsistent: bool,
}

#[derive(Debug)]
struct LinePair {
    /// The line of names, in `names`, with its newline.
    names: Range<usize>,
    /// The length of `Tcp:`, with which the line of values begins too.
    protocol: usize,
    wanted: Range<usize>,
}

#[derive(Debug)]
struct FieldPosition {
    /// The index among the words after `Tcp:`.
    index: usize,
    key: Range<usize>,
}

impl FieldPositions {
    /// Forgets all positions, but keeps the memory.
    pub(crate) fn clear(&mut self) {
        self.names.clear();
        self.pairs.clear();
        self.wanted.clear();
        self.keys.clear();
        self.is_inconsistent = false;
    }

    /// Adds a pair by its line of names, which begins with a protocol of this length. Without a protocol,
    /// nothing of the pair is wanted.
    pub(crate) fn add_pair(&mut self, names: &[u8], protocol: Option<usize>) {
        self.is_inconsistent |= protocol.is_none();
        let protocol = protocol.unwrap_or(0);
        let first = self.names.len();
        self.names.extend_from_slice(names);
        self.names.push(b'\n');
        let (names, wanted) = (first..self.names.len(), self.wanted.len()..self.wanted.len());
        self.pairs.push(LinePair { names, protocol, wanted });
    }

    /// Adds a wanted field to the last pair. Indexes must ascend.
    pub(crate) fn add_wanted(&mut self, index: usize, key: &[u8]) {
        let first = self.keys.len();
        self.keys.extend_from_slice(key);
        self.wanted.push(FieldPosition { index, key: first..self.keys.len() });
        if let Some(pair) = self.pairs.last_mut() {
            pair.wanted.end = self.wanted.len();
        }
    }

    /// Returns whether `bytes` has exactly the recorded lines of names.
    pub(crate) fn matches(&self, bytes: &[u8]) -> bool {
        let mut rest = bytes;
        for pair in &self.pairs {
            let names = self.names.get(pair.names.clone()).unwrap_or(&[]);
            let protocol = names.get(..pair.protocol).unwrap_or(&[]);
            let Some(values) = rest.strip_prefix(names) else { return false };

            // The line of values must begin with the same protocol, as a whole word.
            let behind = values.strip_prefix(protocol).map(<[u8]>::first);
            if !matches!(behind, Some(None | Some(b' ' | b'\n'))) && !protocol.is_empty() {
                return false;
            }
            rest = values;
            take_line(&mut rest);
        }

        rest.is_empty() && !self.pairs.is_empty() && !self.is_inconsistent
    }

    /// Hands the key and the word of each wanted field to `put`. `bytes` must [match](Self::matches).
    pub(crate) fn for_each_wanted(&self, bytes: &[u8], mut put: impl FnMut(&[u8], &[u8])) {
        let mut rest = bytes;
        for pair in &self.pairs {
            rest = rest.get(pair.names.len()..).unwrap_or(&[]);
            let values = take_line(&mut rest);

            let wanted = self.wanted.get(pair.wanted.clone()).unwrap_or(&[]);
            let mut words =
                WordCursor { line: values.get(pair.protocol..).unwrap_or(&[]), next: 0 };
            for field in wanted {
                let Some(word) = words.advance_to(field.index) else { break };
                put(self.keys.get(field.key.clone()).unwrap_or(&[]), word);
            }
        }
    }
}

/// Goes over a line's words, and looks only at those asked for.
struct WordCursor<'a> {
    line: &'a [u8],
    /// The number of the first word in `line`.
    next: usize,
}

impl<'a> WordCursor<'a> {
    fn advance_to(&mut self, index: usize) -> Option<&'a [u8]> {
        // A word begins where something else follows a space.
        let mut ahead = index.checked_sub(self.next)?;
        let mut blank = true;
        let begins = |byte: &u8| {
            let begins = blank && *byte != b' ';
            blank = *byte == b' ';
            if begins && ahead == 0 {
                return true;
            }
            ahead -= usize::from(begins);
            false
        };

        let first = self.line.iter().position(begins)?;
        let word = fields(self.line.get(first..)?).next()?;
        self.line = self.line.get(first + word.len()..)?;
        self.next = index + 1;
        Some(word)
    }
}

/// Splits the first line off `rest`.
fn take_line<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let end = memchr::memchr(b'\n', rest).unwrap_or(rest.len());
    let line = rest.get(..end).unwrap_or(&[]);
    *rest = rest.get(end + 1..).unwrap_or(&[]);
    line
}
