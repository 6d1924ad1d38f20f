//! Remarks on a result that is complete but may surprise the user: Prometheus' "infos".

use crate::tier::Tier;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The notes of one query, and how much it has read; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueryNotes {
    notes: Arc<Mutex<BTreeMap<String, RemarkKind>>>,
    /// Accessed with relaxed ordering, since no other data is published through it.
    samples_read: Arc<AtomicU64>,
    returns_histograms: Arc<AtomicBool>,
    is_uncacheable: Arc<AtomicBool>,
}

/// What one of an engine's notes is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RemarkKind {
    /// It belongs among a response's warnings.
    Warning,
    /// It belongs among its infos.
    Info,
    /// An info that says that rollups have answered in place of raw samples.
    Approximation,
}

impl QueryNotes {
    pub(crate) fn add(&self, kind: RemarkKind, note: &str) {
        let mut notes = self.lock();
        if notes.len() < NOTES_MAX {
            notes.insert(note.to_owned(), kind);
        }
    }

    /// Adds a warning, with Prometheus' prefix.
    pub(crate) fn warn(&self, text: &str) {
        self.add(RemarkKind::Warning, &format!("PromQL warning: {text}"));
    }

    /// Adds an info, with Prometheus' prefix.
    pub(crate) fn inform(&self, text: &str) {
        self.add(RemarkKind::Info, &format!("PromQL info: {text}"));
    }

    /// Says that a part of the result comes from rollups, and why.
    pub(crate) fn add_approximation(&self, tier: Tier, reason: &str) {
        let resolution = match tier {
            Tier::Raw => return,
            Tier::Minutes => "1-minute",
            Tier::Hours => "1-hour",
        };
        self.add(
            RemarkKind::Approximation,
            &format!("{APPROXIMATED} {resolution} rollups: {reason}"),
        );
    }

    /// Says that a part of the result comes from rollups, because raw samples begin only at `raw_from_ms`.
    pub(crate) fn add_expiry(&self, tier: Tier, raw_from_ms: i64) {
        let time = strobe_wire::utc::rfc3339(raw_from_ms);
        self.add_approximation(tier, &format!("raw samples before {time} have expired"));
    }

    /// Takes back what an attempt has said of its tiers, before the next one chooses others.
    pub(crate) fn forget_approximations(&self) {
        self.lock().retain(|_, kind| *kind != RemarkKind::Approximation);
    }

    pub(crate) fn forget_all(&self) {
        self.lock().clear();
    }

    pub(crate) fn all(&self) -> Vec<String> {
        self.lock().keys().cloned().collect()
    }

    pub(crate) fn of_kinds(&self, kinds: &[RemarkKind]) -> Vec<String> {
        let notes = self.lock();
        notes
            .iter()
            .filter(|(_, kind)| kinds.contains(kind))
            .map(|(text, _)| text.clone())
            .collect()
    }

    pub(crate) fn set_returns_histograms(&self) {
        self.returns_histograms.store(true, Ordering::Relaxed);
    }

    pub(crate) fn returns_histograms(&self) -> bool {
        self.returns_histograms.load(Ordering::Relaxed)
    }

    /// Says that a step's value depends on more than the stored samples of its windows.
    pub(crate) fn forbid_caching(&self) {
        self.is_uncacheable.store(true, Ordering::Relaxed);
    }

    pub(crate) fn allow_caching(&self) -> bool {
        !self.is_uncacheable.load(Ordering::Relaxed)
            && !self.lock().values().any(|kind| *kind == RemarkKind::Approximation)
    }

    pub(crate) fn add_samples_read(&self, samples: u64) {
        self.samples_read.fetch_add(samples, Ordering::Relaxed);
    }

    pub(crate) fn samples_read(&self) -> u64 {
        self.samples_read.load(Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, RemarkKind>> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The web app recognises such notes by how they begin, up to the word "rollups".
const APPROXIMATED: &str = "approximated from";
const NOTES_MAX: usize = 20;
