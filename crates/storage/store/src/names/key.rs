//! A series' name within its source, as shared labels or as a view of either form.

use crate::labels::{METRIC_NAME, SeriesName};
use foldhash::quality::RandomState;
use indexmap::Equivalent;
use std::cmp::Ordering;
use std::hash::{BuildHasher, Hash, Hasher};
use std::sync::{Arc, LazyLock};
use strobe_wire::schema::{Column, ColumnKind, Labels};

/// A name and a value that any number of series share.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct InternedLabel {
    /// See [`label_hash`].
    pub(crate) hash: u64,
    pub(crate) pair: (String, String),
}

/// `__name__`, and then the series' own labels in order.
#[derive(Clone, Eq, Debug)]
pub(crate) struct SeriesKey(pub(crate) Arc<[Arc<InternedLabel>]>);

/// A metric and a series' own labels. Both forms compare and hash alike.
#[derive(Clone, Copy, Eq, Debug)]
pub(crate) enum NameRef<'a> {
    Plain(&'a str, &'a Labels),
    Interned(&'a SeriesKey),
}

/// Hashes a label, with a seed that is random for each process.
pub(crate) fn label_hash(name: &str, value: &str) -> u64 {
    static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::default);
    HASHER.hash_one((name, value))
}

impl SeriesKey {
    pub(crate) fn view(&self) -> NameRef<'_> {
        NameRef::Interned(self)
    }
}

impl<'a> NameRef<'a> {
    pub(crate) fn metric(self) -> &'a str {
        match self {
            Self::Plain(metric, _) => metric,
            Self::Interned(key) => &key.0[0].pair.1,
        }
    }

    pub(crate) fn labels(self) -> impl Iterator<Item = &'a (String, String)> + Clone {
        let (plain, interned) = match self {
            Self::Plain(_, labels) => (&labels.0[..], &[][..]),
            Self::Interned(key) => (&[][..], &key.0[1..]),
        };
        plain.iter().chain(interned.iter().map(|label| &label.pair))
    }

    /// Returns the value of one of its own labels.
    pub(crate) fn value(self, name: &str) -> Option<&'a str> {
        self.labels().find(|label| label.0 == name).map(|label| label.1.as_str())
    }

    /// Returns the value of any label that the series has in this source.
    pub(crate) fn value_in(self, source: &'a Labels, name: &str) -> Option<&'a str> {
        if name == METRIC_NAME {
            return Some(self.metric());
        }
        self.value(name).or_else(|| source.value(name))
    }

    pub(crate) fn metric_hash(self) -> u64 {
        match self {
            Self::Plain(metric, _) => label_hash(METRIC_NAME, metric),
            Self::Interned(key) => key.0[0].hash,
        }
    }

    /// Visits the [`label_hash`] of the metric and of each label.
    pub(crate) fn each_hash(self, mut visit: impl FnMut(u64)) {
        match self {
            Self::Plain(_, labels) => {
                visit(self.metric_hash());
                labels.0.iter().for_each(|(name, value)| visit(label_hash(name, value)));
            }
            Self::Interned(key) => key.0.iter().for_each(|label| visit(label.hash)),
        }
    }

    pub(crate) fn to_name(self) -> SeriesName {
        SeriesName {
            name: self.metric().to_owned(),
            labels: Labels(self.labels().cloned().collect()),
        }
    }

    pub(crate) fn to_float_column(self) -> Column {
        let SeriesName { name, labels } = self.to_name();
        Column { name, labels, kind: ColumnKind::Float }
    }
}

impl PartialEq for SeriesKey {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
    }
}

impl Hash for SeriesKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.view().hash(state);
    }
}

impl Hash for NameRef<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.each_hash(|hash| state.write_u64(hash));
    }
}

impl PartialEq for NameRef<'_> {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Interned(a), Self::Interned(b)) => a == b,
            _ => self.metric() == other.metric() && self.labels().eq(other.labels()),
        }
    }
}

/// By metric and then by labels. Stored schemas of remote-write are in this order.
impl Ord for NameRef<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        if let (Self::Interned(SeriesKey(a)), Self::Interned(SeriesKey(b))) = (self, other) {
            let differing = a.iter().zip(b.iter()).find(|(a, b)| a != b);
            return differing.map_or_else(|| a.len().cmp(&b.len()), |(a, b)| a.pair.cmp(&b.pair));
        }
        self.metric().cmp(other.metric()).then_with(|| self.labels().cmp(other.labels()))
    }
}

impl PartialOrd for NameRef<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Equivalent<SeriesKey> for NameRef<'_> {
    fn equivalent(&self, key: &SeriesKey) -> bool {
        *self == key.view()
    }
}

#[cfg(test)]
mod tests {
    use super::super::NameInterner;
    use super::*;
    use proptest::prelude::*;

    fn names() -> impl Strategy<Value = SeriesName> {
        let pairs = prop::collection::vec(("[Aab]", "[xy]{1,2}"), 0..3);
        ("m{1,2}", pairs).prop_map(|(name, pairs)| SeriesName { name, labels: Labels::new(pairs) })
    }

    proptest! {
        #[test]
        fn both_forms_compare_and_hash_as_stored_names_do(a in names(), b in names()) {
            let mut interner = NameInterner::default();
            let keys = [&a, &b].map(|name| interner.key(name.view()));
            let hasher = RandomState::default();
            for left in [a.view(), keys[0].view()] {
                prop_assert_eq!(&left.to_name(), &a);
                for right in [b.view(), keys[1].view()] {
                    prop_assert_eq!(left.cmp(&right), a.cmp(&b));
                    prop_assert_eq!(left == right, a == b);
                    prop_assert_eq!(hasher.hash_one(left) == hasher.hash_one(right), a == b);
                }
            }
        }
    }
}
