//! The labels of one series, in one allocation. A week of pods has so many series that copying, hashing and sorting
//! their labels would otherwise cost more than reading their samples.
//!
//! ```text
//! length │ name │ length │ value │ length │ name …
//! ```
//!
//! A length is written in ASCII, 6 bits at a time, so that the whole is a string and its parts need no validation.

use std::cmp::Ordering;
use std::fmt;

/// The labels of one series, sorted by name, no name twice, no value empty.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub struct SeriesLabels {
    packed: String,
    count: usize,
}

impl SeriesLabels {
    /// Builds labels from pairs in any order. Empty values are left out, and the last pair of a name wins.
    #[must_use]
    pub fn from_pairs(pairs: impl IntoIterator<Item = (String, String)>) -> Self {
        let pairs = Vec::from_iter(pairs);
        Self::from_borrowed(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())))
    }

    /// Like [`Self::from_pairs`].
    pub(crate) fn from_borrowed<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let mut pairs = Vec::from_iter(pairs);
        pairs.sort_by_key(|(name, _)| *name);

        let bytes = pairs.iter().map(|(name, value)| 2 + name.len() + value.len()).sum();
        let lasts = pairs.chunk_by(|a, b| a.0 == b.0).filter_map(|equal| equal.last().copied());
        Self::from_sorted(lasts, bytes)
    }

    /// Returns all pairs, sorted by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        let mut rest = self.packed.as_str();
        (0..self.count).map(move |_| (take_text(&mut rest), take_text(&mut rest)))
    }

    /// Returns the value of a label, or `""` if it is missing: PromQL does not tell the two apart.
    #[must_use]
    pub fn value(&self, name: &str) -> &str {
        self.iter().find(|(other, _)| *other == name).map_or("", |(_, value)| value)
    }

    /// Sets a label; an empty value removes it.
    #[expect(clippy::needless_pass_by_value, reason = "the signature is released")]
    pub fn set(&mut self, name: &str, value: String) {
        let mut rest = self.packed.as_str();
        let mut place = 0..0;
        while !rest.is_empty() {
            let order = take_text(&mut rest).cmp(name);
            take_text(&mut rest);
            let end = self.packed.len() - rest.len();
            match order {
                Ordering::Less => place = end..end,
                Ordering::Equal => place.end = end,
                Ordering::Greater => break,
            }
        }

        let new = Self::from_sorted([(name, value.as_str())].into_iter(), 0);
        self.count = self.count + new.count - usize::from(!place.is_empty());
        self.packed.replace_range(place, &new.packed);
    }

    /// Returns only the labels in `names`.
    #[must_use]
    pub fn only(&self, names: &[String]) -> Self {
        let kept = self.iter().filter(|(name, _)| names.iter().any(|other| other == name));
        Self::from_sorted(kept, self.packed.len().min(names.len() * USUAL_PAIR_BYTES))
    }

    /// Returns all labels except the metric name and those in `names`.
    #[must_use]
    pub fn without(&self, names: &[String]) -> Self {
        let is_kept = |name: &str| name != NAME && names.iter().all(|other| other != name);
        Self::from_sorted(self.iter().filter(|(name, _)| is_kept(name)), self.packed.len())
    }

    /// Returns all labels except the metric name.
    #[must_use]
    pub fn without_name(&self) -> Self {
        self.without(&[])
    }

    /// Returns the form in which brokers send labels to each other.
    pub(crate) fn packed(&self) -> &str {
        &self.packed
    }

    /// Returns `None` unless [`Self::packed`] could have given these bytes.
    pub(crate) fn from_packed(bytes: &[u8]) -> Option<Self> {
        let mut rest = str::from_utf8(bytes).ok()?;
        let pairs =
            std::iter::from_fn(|| Some((try_take_text(&mut rest)?, try_take_text(&mut rest)?)));
        Some(Self::from_borrowed(pairs)).filter(|labels| labels.packed.as_bytes() == bytes)
    }

    fn from_sorted<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>, capacity: usize) -> Self {
        let mut labels = Self { packed: String::with_capacity(capacity), count: 0 };
        for (name, value) in pairs.filter(|(_, value)| !value.is_empty()) {
            put_text(&mut labels.packed, name);
            put_text(&mut labels.packed, value);
            labels.count += 1;
        }
        labels
    }
}

/// The order of the lists of pairs.
impl Ord for SeriesLabels {
    fn cmp(&self, other: &Self) -> Ordering {
        // Neighbours share most of their labels. The texts that end within the equal bytes need no comparison.
        let [words, other_words] =
            [self, other].map(|labels| labels.packed.as_bytes().as_chunks::<8>().0);
        let equal_bytes = 8 * words.iter().zip(other_words).take_while(|(a, b)| a == b).count();
        let mut start = 0;
        while let Some(&length @ ..MORE_DIGITS) = self.packed.as_bytes().get(start)
            && start + usize::from(length) < equal_bytes
        {
            start += 1 + usize::from(length);
        }

        let [mut left, mut right] = [self, other].map(|labels| labels.packed.split_at(start).1);
        while !left.is_empty() && !right.is_empty() {
            let order = take_text(&mut left).cmp(take_text(&mut right));
            if order.is_ne() {
                return order;
            }
        }
        left.len().cmp(&right.len())
    }
}

impl PartialOrd for SeriesLabels {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for SeriesLabels {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("SeriesLabels").field("pairs", &Vec::from_iter(self.iter())).finish()
    }
}

/// As PromQL writes a series: `name{a="b"}`.
impl fmt::Display for SeriesLabels {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.value(NAME))?;
        out.write_str("{")?;
        let mut comma = "";
        for (name, value) in self.iter().filter(|(name, _)| *name != NAME) {
            write!(out, "{comma}{name}={value:?}")?;
            comma = ", ";
        }
        out.write_str("}")
    }
}

fn put_text(out: &mut String, text: &str) {
    let low_digit = |number: usize| number.to_le_bytes()[0] % MORE_DIGITS;
    let mut length = text.len();
    while length >= usize::from(MORE_DIGITS) {
        out.push(char::from(MORE_DIGITS | low_digit(length)));
        length >>= DIGIT_BITS;
    }
    out.push(char::from(low_digit(length)));
    out.push_str(text);
}

#[inline]
fn take_text<'a>(packed: &mut &'a str) -> &'a str {
    try_take_text(packed).expect("labels are packed by `put_text`")
}

#[inline]
fn try_take_text<'a>(packed: &mut &'a str) -> Option<&'a str> {
    let mut length = 0;
    for (index, digit) in packed.bytes().take(usize::BITS as usize / DIGIT_BITS).enumerate() {
        length |= usize::from(digit % MORE_DIGITS) << (DIGIT_BITS * index);
        if digit < MORE_DIGITS {
            let (text, rest) = packed.get(index + 1..)?.split_at_checked(length)?;
            *packed = rest;
            return Some(text);
        }
    }
    None
}

const DIGIT_BITS: usize = 6;
/// Set in every digit of a length but the last.
const MORE_DIGITS: u8 = 1 << DIGIT_BITS;
const USUAL_PAIR_BYTES: usize = 40;
/// The metric name's label.
pub const NAME: &str = "__name__";

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn labels_behave_as_a_sorted_map(
            changes in prop::collection::vec(("[aé]{0,2}", "|[a\\x00é]{1,9}|a{62,66}|a{4095,4097}"), 0..20),
        ) {
            let mut labels = SeriesLabels::default();
            let mut map = BTreeMap::new();
            for (name, value) in &changes {
                let before = (labels.clone(), map.clone());
                labels.set(name, value.clone());
                map.insert(name.as_str(), value.as_str());
                map.retain(|_, value| !value.is_empty());

                prop_assert!(labels.iter().eq(map.clone()));
                prop_assert_eq!(labels.cmp(&before.0), map.cmp(&before.1));
            }
            prop_assert_eq!(SeriesLabels::from_packed(labels.packed().as_bytes()), Some(labels.clone()));
            prop_assert_eq!(SeriesLabels::from_pairs(changes.clone()), labels);
        }

        #[test]
        fn any_bytes_give_valid_labels_or_none(text in "[\\x00-\\x02@aé]{0,14}") {
            let labels = SeriesLabels::from_packed(text.as_bytes()).unwrap_or_default();
            prop_assert!(labels.iter().is_sorted_by(|a, b| a.0 < b.0));
        }
    }
}
