//! Remarks on a result that is complete but may surprise the user: Prometheus' "infos".

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The notes of one query; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryNotes {
    notes: Arc<Mutex<BTreeSet<&'static str>>>,
}

impl QueryNotes {
    pub(crate) fn add(&self, note: &'static str) {
        self.lock().insert(note);
    }

    pub(crate) fn all(&self) -> Vec<String> {
        self.lock().iter().map(|note| (*note).to_owned()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<&'static str>> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
