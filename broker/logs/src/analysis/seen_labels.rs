//! The labels of the streams that a miner has learned from, which tell whether a deletion concerns it.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use strobe_log_store::LogStream;
use strobe_store::CompiledMatcher;

/// A summary of bounded size. It may claim a stream that it has not seen, but never denies one that it has.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub(super) struct SeenLabels {
    /// Each label's values, with an empty one if a stream lacked it. `None` stands for any value.
    values: BTreeMap<String, Option<BTreeSet<String>>>,
    /// Whether it stands for all streams.
    is_unknown: bool,
    /// The stream that was added last. Lines come in runs of one stream.
    #[serde(skip)]
    last_id: Option<u64>,
}

impl SeenLabels {
    pub(super) const UNKNOWN: Self =
        Self { values: BTreeMap::new(), is_unknown: true, last_id: None };

    pub(super) fn add(&mut self, stream: &LogStream) {
        if self.last_id.replace(stream.id) == Some(stream.id) {
            return;
        }
        let is_covered = stream.labels.iter().all(|it| self.values.contains_key(&it.name))
            && self.values.iter().all(|(name, values)| {
                values.as_ref().is_none_or(|values| values.contains(stream.label(name)))
            });
        if !is_covered && !self.is_unknown {
            let values = stream
                .labels
                .iter()
                .map(|it| (it.name.clone(), Some(BTreeSet::from([it.value.clone()]))));
            self.merge(&Self { values: values.collect(), ..Self::default() });
        }
    }

    pub(super) fn merge(&mut self, other: &Self) {
        let absent = Some(BTreeSet::from([String::new()]));
        let initial = if self.values.is_empty() { Some(BTreeSet::new()) } else { absent.clone() };
        for name in other.values.keys() {
            self.values.entry(name.clone()).or_insert_with(|| initial.clone());
        }
        for (name, values) in &mut self.values {
            match (values, other.values.get(name).unwrap_or(&absent)) {
                (Some(own), Some(more)) => own.extend(more.iter().cloned()),
                (values, _) => *values = None,
            }
        }

        // The labels of hosts and files go first, so that those of teams still tell services apart.
        self.is_unknown |= other.is_unknown;
        while !self.is_unknown && self.bytes() > BYTES_MAX {
            let listed = self.values.values_mut().filter(|values| values.is_some());
            match listed.max_by_key(|values| text_bytes(values.iter().flatten())) {
                Some(largest) => *largest = None,
                None => self.is_unknown = true,
            }
        }
        if self.is_unknown {
            self.values.clear();
        }
    }

    /// Whether the matchers may select one of the streams.
    pub(super) fn may_match(&self, matchers: &[CompiledMatcher]) -> bool {
        self.is_unknown
            || matchers.iter().all(|matcher| match self.values.get(matcher.name.as_str()) {
                Some(Some(values)) => values.iter().any(|value| matcher.matches(value)),
                Some(None) => true,
                None => matcher.matches(""),
            })
    }

    fn bytes(&self) -> usize {
        text_bytes(self.values.keys().chain(self.values.values().flatten().flatten()))
    }
}

fn text_bytes(texts: impl Iterator<Item = impl AsRef<str>>) -> usize {
    texts.map(|text| text.as_ref().len() + size_of::<String>()).sum()
}

const BYTES_MAX: usize = 4096;
