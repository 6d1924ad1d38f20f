//! The limit `agent.inputs.series`, which all inputs share, and the name of the host whose limit it is.
//!
//! Only active series reserve a place. One that has ended may keep its column for a while, in case it comes
//! back, and its table evicts it early when the budget [is crowded](SeriesBudget::is_crowded).

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// A handle to the shared counts. Only one thread uses them, so `Relaxed` is enough.
#[derive(Clone, Debug)]
pub(crate) struct SeriesBudget(Arc<BudgetCounts>);

#[derive(Debug)]
struct BudgetCounts {
    host: Option<String>,
    series_max: usize,
    reserved: AtomicUsize,
    /// The columns of all tables, including those of ended series.
    columns: AtomicUsize,
}

impl SeriesBudget {
    pub(crate) fn new(series_max: usize) -> Self {
        Self::of_host(None, series_max)
    }

    pub(crate) fn of_host(host: Option<String>, series_max: usize) -> Self {
        Self(Arc::new(BudgetCounts { host, series_max, reserved: 0.into(), columns: 0.into() }))
    }

    /// Returns the host's `instance`, if the series go to a broker.
    pub(super) fn host(&self) -> Option<&str> {
        self.0.host.as_deref()
    }

    /// Returns how many more series may be active.
    pub(crate) fn left(&self) -> usize {
        self.0.series_max - self.0.reserved.load(Relaxed)
    }

    /// Reserves places for all of `series`, or for none. Returns whether they fit.
    pub(crate) fn try_reserve(&self, series: usize) -> bool {
        let fits = series <= self.left();
        if fits {
            self.0.reserved.fetch_add(series, Relaxed);
        }
        fits
    }

    pub(crate) fn release(&self, series: usize) {
        let before = self.0.reserved.fetch_sub(series, Relaxed);
        assert!(before >= series, "only reserved places are released");
    }

    pub(super) fn add_column(&self) {
        self.0.columns.fetch_add(1, Relaxed);
    }

    pub(super) fn remove_columns(&self, columns: usize) {
        self.0.columns.fetch_sub(columns, Relaxed);
    }

    /// Returns whether there are more columns than series are allowed.
    pub(super) fn is_crowded(&self) -> bool {
        self.0.columns.load(Relaxed) > self.0.series_max
    }
}
