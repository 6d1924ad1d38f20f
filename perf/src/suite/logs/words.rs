//! Picks search words from the logs, by how often they occur.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

#[derive(PartialEq, Eq, Debug)]
pub(super) struct SearchWord {
    /// Its name in the results.
    pub(super) kind: &'static str,
    /// ASCII letters, digits, underscores and dots.
    pub(super) text: String,
    pub(super) ignores_case: bool,
}

impl SearchWord {
    pub(super) fn is_in(&self, text: &str) -> bool {
        if self.ignores_case {
            return text.to_ascii_lowercase().contains(&self.text);
        }
        text.contains(&self.text)
    }

    /// Returns whether it is a whole word of the text, as VictoriaLogs defines words.
    pub(super) fn is_word_in(&self, text: &str) -> bool {
        let is_in_word = |c: char| c.is_alphanumeric() || c == '_';
        let text: Cow<'_, str> =
            if self.ignores_case { text.to_ascii_lowercase().into() } else { text.into() };
        text.contains(&self.text)
            && text.match_indices(&self.text).any(|(start, word)| {
                !text.split_at(start).0.ends_with(is_in_word)
                    && !text.split_at(start + word.len()).1.starts_with(is_in_word)
            })
    }

    pub(super) fn word_filter(&self) -> String {
        if self.ignores_case { format!("i({})", self.text) } else { format!("\"{}\"", self.text) }
    }

    /// Only for a word whose case matters.
    pub(super) fn regex_filter(&self) -> String {
        format!("~\"{}\"", self.text.replace('.', "[.]"))
    }
}

/// Leaves out a kind of which the lines have no word.
pub(super) fn pick(lines: &[&str]) -> Vec<SearchWord> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for line in lines {
        let words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        for word in words.filter(|word| (5..=64).contains(&word.len())).collect::<BTreeSet<_>>() {
            *counts.entry(word).or_default() += 1;
        }
    }

    // Of equally good words, the middle one is less peculiar than the first in the alphabet.
    let nearest = |wanted: usize, fits: fn(&str) -> bool| {
        let candidates = || counts.iter().filter(|(word, _)| fits(word));
        let distance = candidates().map(|(_, count)| count.abs_diff(wanted)).min()?;
        let best: Vec<_> = candidates().filter(|(_, n)| n.abs_diff(wanted) == distance).collect();
        Some((*best[best.len() / 2].0).to_owned())
    };
    let is_word = |word: &str| word.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_id = |word: &str| word.len() >= 8 && word.bytes().any(|byte| byte.is_ascii_digit());

    let picks = [
        ("common", nearest(lines.len() / 10, is_word)),
        ("frequent", nearest(lines.len() / 100, is_word)),
        ("rare_in_each_copy", nearest(1, is_word)),
        ("rare", Some(ONCE_WORD.to_owned())),
        ("address", Some(ONCE_ADDRESS.to_owned())),
        ("id", nearest(1, is_id)),
        (
            "long_id",
            nearest(1, |word| {
                word.len() == 32 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
            }),
        ),
        ("absent", Some("quixotically".to_owned())),
        ("any_case", nearest(lines.len() / 100, is_word).map(|word| word.to_ascii_lowercase())),
    ];
    let word = |(kind, text): (_, Option<_>)| {
        Some(SearchWord { kind, text: text?, ignores_case: kind == "any_case" })
    };
    picks.into_iter().filter_map(word).collect()
}

/// These two are added to a few files of the first copy.
pub(super) const ONCE_WORD: &str = "quarantined";
/// Its numbers are common, as in most private networks.
pub(super) const ONCE_ADDRESS: &str = "10.20.1.15";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_picked_by_their_share_of_the_lines() {
        let mut lines = vec!["always here"; 965];
        lines.extend(["Timeout, Timeout"; 10]);
        lines.extend(["refused"; 100]);
        lines.push("unique id=abc12345");

        let picked: Vec<_> = pick(&lines).into_iter().map(|word| word.text).collect();
        assert_eq!(
            picked,
            [
                "refused",
                "Timeout",
                "unique",
                ONCE_WORD,
                ONCE_ADDRESS,
                "abc12345",
                "quixotically",
                "timeout"
            ]
        );
    }

    #[test]
    fn lines_without_words_are_searched_for_the_fixed_ones() {
        assert_eq!(
            pick(&["1 2 3"]).iter().map(|word| word.kind).collect::<Vec<_>>(),
            ["rare", "address", "absent"]
        );
    }
}
