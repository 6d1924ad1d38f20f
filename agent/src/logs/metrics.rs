//! The log inputs' counters and the uplink's status as series of the host.

use super::counters::{LogCounter, LogCounters};
use super::uplink::LogUplinkStatus;
use crate::collectors::{COUNTER, GAUGE, column};
use crate::inputs::RowOutbox;
use crate::sampler::SectionRow;
use crate::schemas::SchemaTableState;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use strobe_wire::ids::SchemaId;
use strobe_wire::schema::{ColumnKind, Schema};

/// What the log threads report. Only the inputs that are configured have counters.
#[derive(Debug, Default)]
pub(crate) struct LogReport {
    inputs: [OnceLock<Arc<LogCounters>>; LogInputKind::ALL.len()],
    uplink: Mutex<LogUplinkStatus>,
}

/// The kinds of log input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LogInputKind {
    Files,
    Journal,
    Syslog,
    Socket,
    Kmsg,
}

/// Emits the `strobe_log_…` series.
#[derive(Debug)]
pub(crate) struct LogSection {
    report: Arc<LogReport>,
    schema: Arc<Schema>,
    id: SchemaId,
    values: Vec<u64>,
    valid: Vec<u8>,
    /// The rows of the series that pipelines derive.
    pub(crate) derived_rows: RowOutbox,
}

struct InputSeries {
    name: &'static str,
    kind: ColumnKind,
    counter: fn(&LogCounters) -> &LogCounter,
}

impl LogReport {
    pub(super) fn counters(&self, kind: LogInputKind) -> Arc<LogCounters> {
        Arc::clone(self.inputs[kind as usize].get_or_init(Arc::default))
    }

    pub(super) fn uplink(&self) -> MutexGuard<'_, LogUplinkStatus> {
        self.uplink.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn inputs(&self) -> impl Iterator<Item = &LogCounters> {
        self.inputs.iter().filter_map(OnceLock::get).map(Arc::as_ref)
    }
}

impl LogInputKind {
    pub(super) const ALL: [Self; 5] =
        [Self::Files, Self::Journal, Self::Syslog, Self::Socket, Self::Kmsg];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Files => "files",
            Self::Journal => "journal",
            Self::Syslog => "syslog",
            Self::Socket => "socket",
            Self::Kmsg => "kmsg",
        }
    }
}

impl LogSection {
    /// Returns the section for the inputs that have been started, if there are any.
    pub(crate) fn new(
        report: Arc<LogReport>,
        table: &SchemaTableState,
        derived_rows: RowOutbox,
    ) -> Option<Self> {
        report.inputs().next()?;
        let mut columns = Vec::new();
        for kind in LogInputKind::ALL {
            let labels = [("input", kind.name())];
            let series =
                INPUT_SERIES.iter().filter(|_| report.inputs[kind as usize].get().is_some());
            columns.extend(series.map(|series| column(series.name, &labels, series.kind)));
        }
        columns.extend(UPLINK_SERIES.map(|(name, kind)| column(name, &[], kind)));

        let values = vec![0; columns.len()];
        let valid = values.chunks(8).map(|byte| 0xff >> (8 - byte.len())).collect();
        let schema = Arc::new(Schema { section: "logs".to_owned(), columns });
        Some(Self { report, id: table.publish(&schema), schema, values, valid, derived_rows })
    }

    /// Returns the row for a tick.
    pub(crate) fn tick(&mut self) -> SectionRow<'_> {
        let of_inputs = self.report.inputs().flat_map(|counters| {
            INPUT_SERIES.iter().map(move |series| (series.counter)(counters).value())
        });

        // The sampler never waits. It repeats the last values instead.
        let of_uplink = self.report.uplink.try_lock().ok().map(|status| {
            let is_up = status.is_streaming && status.last_error.is_empty();
            [is_up.into(), status.unacknowledged_bytes, status.stored_batches, status.retries]
        });
        let values = of_inputs.chain(of_uplink.into_iter().flatten());
        self.values.iter_mut().zip(values).for_each(|(place, value)| *place = value);

        let Self { schema, id, values, valid, .. } = self;
        SectionRow { schema, id: *id, values, valid, scores: &[] }
    }
}

const fn series(
    name: &'static str,
    kind: ColumnKind,
    counter: fn(&LogCounters) -> &LogCounter,
) -> InputSeries {
    InputSeries { name, kind, counter }
}

const INPUT_SERIES: &[InputSeries] = &[
    series("strobe_log_input_entries_total", COUNTER, |c| &c.entries),
    series("strobe_log_input_bytes_total", COUNTER, |c| &c.bytes),
    series("strobe_log_input_truncated_total", COUNTER, |c| &c.truncated),
    series("strobe_log_input_gaps_total", COUNTER, |c| &c.gaps),
    series("strobe_log_input_refused_total", COUNTER, |c| &c.refused),
    series("strobe_log_input_lost_bytes_total", COUNTER, |c| &c.lost_bytes),
    series("strobe_log_input_lost_records_total", COUNTER, |c| &c.lost_records),
    series("strobe_log_input_skipped_bytes_total", COUNTER, |c| &c.skipped_bytes),
    series("strobe_log_input_implausible_times_total", COUNTER, |c| &c.implausible_times),
    series("strobe_log_input_errors_total", COUNTER, |c| &c.errors),
    series("strobe_log_input_sources", GAUGE, |c| &c.sources),
    series("strobe_log_input_skipped_sources", GAUGE, |c| &c.skipped_sources),
    series("strobe_log_input_unread_bytes", GAUGE, |c| &c.unread_bytes),
];
const UPLINK_SERIES: [(&str, ColumnKind); 4] = [
    ("strobe_log_uplink_up", GAUGE),
    ("strobe_log_uplink_unacknowledged_bytes", GAUGE),
    ("strobe_log_uplink_batches_total", COUNTER),
    ("strobe_log_uplink_retries_total", COUNTER),
];
