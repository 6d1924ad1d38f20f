//! The thread that stores the series that are derived from logs.

use crate::series::writer::LogSeriesSource;
use crate::series::{LogSeriesWriter, SeriesHistory};
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_metrics::write_service::WriteService;
use strobe_store::RemoteSeries;

struct SeriesLoop {
    writer: LogSeriesWriter,
    writes: Arc<WriteService>,
    peers: PeerClient,
}

/// Starts the thread, which stores the series once more when the broker stops.
pub fn start(
    parts: &BrokerParts,
    writer: LogSeriesWriter,
    writes: Arc<WriteService>,
) -> Result<(), BrokerError> {
    let series = SeriesLoop { writer, writes, peers: parts.peers.clone() };
    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-log-series", move || {
        let started_ms = wall_ms();
        let mut histories = Vec::new();
        let mut due_at = monotonic() + WRITE_INTERVAL;
        let mut is_last = false;
        while !is_last {
            series.writer.work().wait(due_at.saturating_duration_since(monotonic()));
            is_last = stopping.is_set();
            let is_due = is_last || due_at <= monotonic();
            if is_due {
                due_at = monotonic() + WRITE_INTERVAL;
            }

            let sources = series.writer.sources();
            histories.resize_with(sources.len(), || SeriesHistory::new(started_ms));
            for (source, history) in sources.iter().zip(&mut histories) {
                if source.take_request() || is_due {
                    series.store(source, history);
                }
            }
        }
    })
}

/// Only the first series of a batch were stored.
struct PartlyStored {
    series_count: usize,
}

impl SeriesLoop {
    /// A failure leaves a gap but loses no count, because the next batch has the totals again.
    fn store(&self, source: &LogSeriesSource, history: &mut SeriesHistory) {
        let batch = source.collect();
        let now_ms = wall_ms();
        let broker = self.peers.own_id();
        match self.submit(history.samples(&batch, broker, now_ms)) {
            Ok(()) => history.advance(batch, broker, now_ms),
            Err(PartlyStored { series_count }) => {
                history.note_first(batch, series_count);
                self.writer.count_failure();
            }
        }
    }

    /// Stores them in pieces. At once, the series of many patterns would take 50 MB here and in the writer.
    fn submit(&self, mut series: impl Iterator<Item = RemoteSeries>) -> Result<(), PartlyStored> {
        let pieces = std::iter::repeat_with(|| Vec::from_iter(series.by_ref().take(PIECE_SERIES)));
        for (stored, piece) in pieces.take_while(|piece| !piece.is_empty()).enumerate() {
            let Ok(Ok(())) = self.writes.submit_findings(piece).recv_timeout(REPLY_TIMEOUT) else {
                return Err(PartlyStored { series_count: stored * PIECE_SERIES });
            };
        }
        Ok(())
    }
}

const PIECE_SERIES: usize = 2048;
const WRITE_INTERVAL: Duration = Duration::from_secs(10);
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
