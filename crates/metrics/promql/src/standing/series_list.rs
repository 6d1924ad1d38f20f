//! Vectors whose labels are shared: a list of series, and one number for each.
//!
//! The metric name is kept apart, so most metrics of a fleet have the same list. A list may have series that
//! have no value at present.

use super::cache::{KeptBytes, MemoryLease, WeakTable};
use crate::memory::HeldBytes;
use crate::series_labels::NAME;
use crate::step_values::is_absent;
use crate::value::{SeriesLabels, StepSeries, Vector};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::Arc;

/// Labels of series, without their metric name.
#[derive(Debug)]
pub(super) struct SeriesList {
    pub(super) id: ListId,
    pub(super) labels: Vec<SeriesLabels>,
    _lease: MemoryLease,
}

/// The hash of a list's labels, which is the same at every broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct ListId(pub(super) [u8; 32]);

/// All lists that are in use, and the count of all memory that is kept between rounds.
#[derive(Debug, Default)]
pub(super) struct ListPool {
    pub(super) lists: WeakTable<ListId, SeriesList>,
    pub(super) memory: KeptBytes,
}

/// An instant vector. No two series of its list have the same labels.
pub(super) struct ListedVector {
    /// The metric name of all series; empty if it was dropped.
    pub(super) name: String,
    pub(super) list: Arc<SeriesList>,
    pub(super) values: Vec<f64>,
}

/// Where an operator puts each of its input series. That depends on their labels alone.
#[derive(Debug)]
pub(super) struct SeriesMapping {
    /// The distinct results, sorted.
    pub(super) output: Arc<SeriesList>,
    /// For each input, an index into `output`.
    pub(super) targets: Vec<usize>,
    _lease: MemoryLease,
}

impl ListPool {
    /// Returns the one list with these labels, or `None` if there is no room for it.
    pub(super) fn list(
        &self,
        labels: Vec<SeriesLabels>,
        bytes_max: usize,
    ) -> Option<Arc<SeriesList>> {
        // Neither separator occurs in UTF-8.
        let mut hash = Sha256::new();
        let mut bytes = size_of_val(&labels[..]);
        for series in &labels {
            for text in series.iter().flat_map(<[&str; 2]>::from) {
                hash.update(text);
                hash.update([0xff]);
                bytes += text.len();
            }
            hash.update([0xfe]);
            bytes += series.bytes();
        }

        let id = ListId(hash.finalize().into());
        let make = || Some(SeriesList { id, labels, _lease: self.memory.lease(bytes, bytes_max)? });
        self.lists.find_or_make(id, make)
    }

    /// Makes a mapping from the labels that each input gets.
    pub(super) fn mapping(
        &self,
        results: &[SeriesLabels],
        bytes_max: usize,
    ) -> Option<SeriesMapping> {
        let _lease = self.memory.lease(results.len() * size_of::<usize>(), bytes_max)?;
        let mut distinct: Vec<&SeriesLabels> = results.iter().collect();
        distinct.sort_unstable();
        distinct.dedup();

        let indices: HashMap<&SeriesLabels, usize> = distinct.iter().copied().zip(0..).collect();
        let targets = results.iter().map(|labels| indices[labels]).collect();
        let output = self.list(distinct.into_iter().cloned().collect(), bytes_max)?;
        Some(SeriesMapping { output, targets, _lease })
    }
}

impl ListedVector {
    /// Gives each series that has a value its own labels.
    pub(super) fn into_vector(self) -> Vector {
        let all = self.list.labels.iter().zip(self.values);
        let present = all.filter(|(_, value)| !is_absent(*value)).map(|(labels, value)| {
            let mut labels = labels.clone();
            labels.set(NAME, self.name.clone());
            StepSeries { labels, values: vec![value].into() }
        });
        present.collect()
    }
}
