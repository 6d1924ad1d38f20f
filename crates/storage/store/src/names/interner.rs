//! Finds the one copy of a label or of a source's identity.
//!
//! Entries are found by a 64-bit hash and then compared. A collision only costs a second copy.

use super::{InternedLabel, NameRef, RemoteSource, SeriesKey, label_hash};
use crate::labels::remote_id;
use crate::labels::{INSTANCE, METRIC_NAME};
use foldhash::HashMap;
use std::sync::{Arc, Weak};
use strobe_wire::schema::Labels;

/// The labels in use. Unused ones go at [`Self::sweep`], and at the latest when the table has doubled.
#[derive(Debug, Default)]
pub(crate) struct NameInterner {
    labels: HashMap<u64, Arc<InternedLabel>>,
    sources: HashMap<u64, Arc<RemoteSource>>,
    /// Instances of one program often differ only in their source, and then share whole keys.
    recent_keys: HashMap<u64, Weak<[Arc<InternedLabel>]>>,
    /// The entries that the last sweep left.
    swept_count: usize,
}

impl NameInterner {
    pub(crate) fn key(&mut self, name: NameRef<'_>) -> SeriesKey {
        self.key_of(name.metric(), name.labels().map(|(name, value)| (&**name, &**value)))
    }

    /// `labels` must be sorted.
    pub(crate) fn key_of<'l>(
        &mut self,
        metric: &'l str,
        labels: impl Iterator<Item = (&'l str, &'l str)>,
    ) -> SeriesKey {
        let mut all = Vec::with_capacity(1 + labels.size_hint().1.unwrap_or(0));
        all.push(self.label(METRIC_NAME, metric));
        all.extend(labels.map(|(name, value)| self.label(name, value)));

        let hash = all.iter().map(|label| label.hash).fold(0, u64::wrapping_add);
        if let Some(known) =
            self.recent_keys.get(&hash).and_then(Weak::upgrade).filter(|it| **it == *all)
        {
            return SeriesKey(known);
        }
        if self.recent_keys.len() >= RECENT_KEYS_MAX {
            self.recent_keys.clear();
        }
        let new = all.into();
        self.recent_keys.insert(hash, Arc::downgrade(&new));
        SeriesKey(new)
    }

    pub(crate) fn label(&mut self, name: &str, value: &str) -> Arc<InternedLabel> {
        let hash = label_hash(name, value);
        if let Some(known) =
            self.labels.get(&hash).filter(|it| it.pair.0 == name && it.pair.1 == value)
        {
            return Arc::clone(known);
        }

        self.sweep_if_doubled();
        let new = Arc::new(InternedLabel { hash, pair: (name.to_owned(), value.to_owned()) });
        self.labels.insert(hash, Arc::clone(&new));
        new
    }

    /// Returns the source of a series whose labels `value_of` gives.
    pub(crate) fn source<'l>(
        &mut self,
        value_of: impl Fn(&str) -> Option<&'l str>,
    ) -> Arc<RemoteSource> {
        let pairs = [INSTANCE, "job"].map(|name| (name, value_of(name).unwrap_or_default()));
        let hash = label_hash(pairs[0].1, pairs[1].1);
        if let Some(known) = self.sources.get(&hash)
            && pairs
                .iter()
                .all(|(name, value)| known.labels.value(name).unwrap_or_default() == *value)
        {
            return Arc::clone(known);
        }

        self.sweep_if_doubled();
        let labels = Labels::of(&pairs);
        let new = Arc::new(RemoteSource { id: remote_id(&labels), labels });
        self.sources.insert(hash, Arc::clone(&new));
        new
    }

    pub(crate) fn sweep(&mut self) {
        self.labels.retain(|_, label| Arc::strong_count(label) > 1);
        self.labels.shrink_to(2 * self.labels.len());
        self.sources.retain(|_, source| Arc::strong_count(source) > 1);
        self.sources.shrink_to(2 * self.sources.len());
        self.swept_count = self.labels.len() + self.sources.len();
    }

    fn sweep_if_doubled(&mut self) {
        if self.labels.len() + self.sources.len() > SWEEP_COUNT_MIN.max(2 * self.swept_count) {
            self.sweep();
        }
    }
}

const SWEEP_COUNT_MIN: usize = 1024;
/// They fill a table of 800 KiB.
const RECENT_KEYS_MAX: usize = 28_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_that_nobody_holds_do_not_pile_up() {
        let mut interner = NameInterner::default();
        let held = interner.label("pod", "a");
        for id in 0..10 * SWEEP_COUNT_MIN {
            interner.label("id", &id.to_string());
        }
        assert!(interner.labels.len() <= SWEEP_COUNT_MIN + 1);
        assert!(Arc::ptr_eq(&held, &interner.label("pod", "a")));
    }

    #[test]
    fn equal_keys_are_shared_within_a_bound() {
        let mut interner = NameInterner::default();
        let mut key = |id: usize| interner.key_of("up", [("id", &*id.to_string())].into_iter());
        let held = key(0);
        assert!(Arc::ptr_eq(&held.0, &key(0).0));
        assert!((1..2 * RECENT_KEYS_MAX).all(|id| key(id) != held));
        assert!(interner.recent_keys.len() <= RECENT_KEYS_MAX);
    }
}
