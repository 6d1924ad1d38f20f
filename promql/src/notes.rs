//! Remarks on a result that is complete but may surprise the user: Prometheus' "infos".

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The notes of one query, and how much it has read; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryNotes {
    notes: Arc<Mutex<BTreeSet<&'static str>>>,
    /// Accessed with relaxed ordering, since no other data is published through it.
    samples_read: Arc<AtomicU64>,
}

impl QueryNotes {
    pub(crate) fn add(&self, note: &'static str) {
        self.lock().insert(note);
    }

    pub(crate) fn all(&self) -> Vec<String> {
        self.lock().iter().map(|note| (*note).to_owned()).collect()
    }

    pub(crate) fn add_samples_read(&self, samples: u64) {
        self.samples_read.fetch_add(samples, Ordering::Relaxed);
    }

    pub(crate) fn samples_read(&self) -> u64 {
        self.samples_read.load(Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<&'static str>> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
