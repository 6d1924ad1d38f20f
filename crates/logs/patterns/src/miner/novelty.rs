//! Tells a new statement from a known one with a new value.
//!
//! Grouping needs several values before it takes a word for a variable, but the second value must not raise an alert.
//! So patterns are compared by their words: one is a *variant* of another if they share most words, and what it adds
//! could be values. A known failure with another cause after its colon is a variant too.

use crate::id::stable_hash;
use crate::shape::{LineShape, words};
use crate::vocabulary::{WordKind, word_kind};

/// Follows a Python stack trace that is logged line by line, so that only its exception can be new.
#[derive(Debug, Default)]
pub(super) struct TraceTracker {
    /// How many more indented lines are taken for frames.
    lines_left: usize,
}

/// The distinct words of a pattern.
#[derive(Debug)]
pub(super) struct PatternWords {
    /// Ordered by hash.
    words: Box<[HashedWord]>,
    /// One bit for each word, to rule out most pairs at once.
    signature: u64,
    /// The hash of what failed, in a pattern such as `cannot stop the watcher: broken pipe`.
    failure: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct HashedWord {
    hash: u32,
    kind: WordKind,
}

impl TraceTracker {
    /// Takes the next line of the service, and returns whether it is only the frame or the caption of a trace.
    pub(super) fn is_inside(&mut self, shape: &LineShape) -> bool {
        if shape.text().ends_with(':')
            && TRACE_CAPTIONS.iter().any(|caption| shape.text().ends_with(caption))
        {
            self.lines_left = TRACE_LINES_MAX;
            return true;
        }
        let is_code = |first: &str| shape.is_indented() && word_kind(first) != WordKind::Trouble;
        let is_frame = self.lines_left > 0 && words(shape.text()).next().is_none_or(is_code);
        self.lines_left = if is_frame { self.lines_left - 1 } else { 0 };
        is_frame
    }
}

impl PatternWords {
    pub(super) fn of(pattern: &str) -> Self {
        let hashed = |word: &str| HashedWord {
            hash: (stable_hash(word.as_bytes()) >> 32) as u32,
            kind: word_kind(word),
        };
        // The key of a structured line's message is in all of a service's patterns, and a flag is only a value.
        let is_telling = |word: &&str| {
            !matches!(*word, "msg" | "message") && word_kind(word) != WordKind::Boolean
        };
        let mut words: Vec<_> =
            words(pattern).filter(is_telling).take(WORDS_MAX).map(hashed).collect();
        words.sort_unstable_by_key(|word| word.hash);
        words.dedup_by_key(|word| word.hash);
        let signature = words.iter().fold(0, |bits, word| bits | 1 << (word.hash % 64));
        Self { words: words.into(), signature, failure: failure_hash(pattern) }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    pub(super) fn is_variant_of(&self, known: &Self) -> bool {
        if self.failure.is_some() && self.failure == known.failure {
            return true;
        }
        // Each bit that only this pattern has is a word that it adds.
        if (self.signature & !known.signature).count_ones() as usize * 2 > self.words.len() {
            return false;
        }

        let mut shared_count = 0;
        let mut name_count = 0;
        let mut prose_count = 0;
        for word in &self.words {
            match word.kind {
                _ if known.contains(word.hash) => shared_count += 1,
                WordKind::Trouble => return false,
                WordKind::Unknown => name_count += 1,
                _ => prose_count += 1,
            }
        }
        // A name needs 1 shared word to pass as a value, and a word of prose needs 4.
        shared_count >= name_count + 4 * prose_count && shared_count * 2 >= known.words.len()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        size_of_val(&*self.words)
    }

    fn contains(&self, hash: u32) -> bool {
        self.words.binary_search_by_key(&hash, |word| word.hash).is_ok()
    }
}

fn failure_hash(pattern: &str) -> Option<u64> {
    let mut ends = pattern.match_indices(": ").map(|(index, _)| index);
    let lead =
        ends.find_map(|end| Some(pattern.split_at(end).0).filter(|lead| words(lead).count() >= 4))?;
    // A name before a colon is a tag or an exception, and what follows it is the statement.
    let is_sentence = words(lead.rsplit(": ").next()?).count() >= 4;
    let is_failure = is_sentence && words(lead).any(|word| word_kind(word) == WordKind::Trouble);
    is_failure.then(|| stable_hash(lead.as_bytes()))
}

const TRACE_CAPTIONS: [&str; 3] = [
    "Traceback (most recent call last):",
    "direct cause of the following exception:",
    "another exception occurred:",
];
const TRACE_LINES_MAX: usize = 200;
const WORDS_MAX: usize = 48;
