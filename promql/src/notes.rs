//! Remarks on a result that is complete but may surprise the user: Prometheus' "infos".

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The notes of one query, and how much it has read; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryNotes {
    notes: Arc<Mutex<BTreeSet<String>>>,
    /// Accessed with relaxed ordering, since no other data is published through it.
    samples_read: Arc<AtomicU64>,
    returns_histograms: Arc<AtomicBool>,
}

impl QueryNotes {
    pub(crate) fn add(&self, note: &str) {
        let mut notes = self.lock();
        if notes.len() < NOTES_MAX {
            notes.insert(note.to_owned());
        }
    }

    pub(crate) fn all(&self) -> Vec<String> {
        self.lock().iter().cloned().collect()
    }

    pub(crate) fn set_returns_histograms(&self) {
        self.returns_histograms.store(true, Ordering::Relaxed);
    }

    pub(crate) fn returns_histograms(&self) -> bool {
        self.returns_histograms.load(Ordering::Relaxed)
    }

    pub(crate) fn add_samples_read(&self, samples: u64) {
        self.samples_read.fetch_add(samples, Ordering::Relaxed);
    }

    pub(crate) fn samples_read(&self) -> u64 {
        self.samples_read.load(Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const NOTES_MAX: usize = 20;
