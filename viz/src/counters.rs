//! What viz counts about itself, shown at `/metrics`.
//!
//! All orderings are `Relaxed`: each number stands for itself and carries no other data.

use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::live::LiveCounts;

/// Viz's own metrics, shared between the event loop and the workers.
#[derive(Debug, Default)]
pub(crate) struct VizCounters {
    /// Connections accepted.
    pub accepted: AtomicU64,
    /// Connections open now.
    pub open: AtomicU64,
    /// WebSockets open now.
    pub web_sockets: AtomicU64,
    /// Connections refused because there were too many.
    pub over_limit: AtomicU64,
    /// Times that accepting failed for want of descriptors or memory.
    pub accept_failed: AtomicU64,
    /// Whole requests.
    pub requests: AtomicU64,
    /// Requests that the event loop refused.
    pub refused: AtomicU64,
    /// Connections given up because the client did not read.
    pub stalled: AtomicU64,
    /// Requests whose client hung up before the answer.
    pub abandoned: AtomicU64,
    /// Histories asked of the broker for browsers.
    pub snapshots: AtomicU64,
    /// Updates received from the backend.
    pub updates: AtomicU64,
    pub(crate) plain_http: AtomicU64,
    pub(crate) strangers_closed: AtomicU64,
    pub(crate) streams_ended: AtomicU64,
    rows: AtomicU64,
    rows_sent: AtomicU64,
    rows_skipped: AtomicU64,
    frames_refused: AtomicU64,
    lagged: AtomicU64,
}

impl VizCounters {
    /// Increments a counter.
    pub(crate) fn increment(counter: &AtomicU64) {
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Sets a gauge.
    pub(crate) fn set(counter: &AtomicU64, count: usize) {
        counter.store(u64::try_from(count).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Publishes the live view's counts.
    pub(crate) fn set_live(&self, counts: LiveCounts) {
        self.rows.store(counts.rows, Ordering::Relaxed);
        self.rows_sent.store(counts.sent, Ordering::Relaxed);
        self.rows_skipped.store(counts.skipped, Ordering::Relaxed);
        let refused = counts.malformed + counts.schema_unknown + counts.over_bound;
        self.frames_refused.store(refused, Ordering::Relaxed);
        self.lagged.store(counts.lagged, Ordering::Relaxed);
    }

    /// Renders all metrics in the Prometheus text format.
    pub(crate) fn exposition(&self) -> String {
        let mut text = String::new();
        for (name, counter, help) in [
            ("connections_accepted_total", &self.accepted, "Connections accepted."),
            ("connections", &self.open, "Open connections."),
            ("web_sockets", &self.web_sockets, "Open WebSockets."),
            (
                "connections_over_limit_total",
                &self.over_limit,
                "Connections rejected with 503 at the limit.",
            ),
            ("accept_failed_total", &self.accept_failed, "Failed attempts to accept a connection."),
            ("requests_total", &self.requests, "Complete requests received."),
            ("requests_refused_total", &self.refused, "Requests rejected by the event loop."),
            ("connections_stalled_total", &self.stalled, "Clients that stopped reading."),
            ("requests_abandoned_total", &self.abandoned, "Requests cancelled by the client."),
            ("requests_plain_total", &self.plain_http, "Plain HTTP requests to an HTTPS port."),
            (
                "strangers_closed_total",
                &self.strangers_closed,
                "Unauthenticated connections closed to make room.",
            ),
            ("streams_ended_total", &self.streams_ended, "Streams closed for lack of permission."),
            ("snapshots_total", &self.snapshots, "History requests made for browsers."),
            ("updates_total", &self.updates, "Updates received from the broker."),
            ("rows_total", &self.rows, "Rows received."),
            ("rows_sent_total", &self.rows_sent, "Rows sent to browsers."),
            ("rows_skipped_total", &self.rows_skipped, "Rows skipped for slow browsers."),
            ("frames_refused_total", &self.frames_refused, "Frames that could not be processed."),
            ("updates_lagged_total", &self.lagged, "Updates dropped because viz was too slow."),
        ] {
            let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
            let value = counter.load(Ordering::Relaxed);
            let _ = write!(
                text,
                "# HELP strobe_viz_{name} {help}\n# TYPE strobe_viz_{name} {kind}\n\
                 strobe_viz_{name} {value}\n"
            );
        }
        text
    }
}
