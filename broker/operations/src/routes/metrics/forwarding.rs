//! The metrics of the line protocols, outputs and aggregation.

use super::MetricsText;
use std::sync::atomic::Ordering;
use strobe_broker_base::system::threads::lock;
use strobe_broker_forwarding::quoted_label;
use strobe_broker_forwarding::status::{AggregatorStatus, DropReason, OutputStatus};
use strobe_broker_metrics::line_counts::LineCounts;

impl MetricsText {
    pub(super) fn line_inputs(&mut self, counts: &LineCounts) {
        for (name, help, count) in [
            (
                "metric_lines_malformed_total",
                "Influx and Graphite lines that could not be parsed.",
                &counts.malformed,
            ),
            (
                "influx_strings_skipped_total",
                "Points of plug-ins whose strings were skipped.",
                &counts.strings,
            ),
            (
                "graphite_datagrams_dropped_total",
                "Graphite datagrams that the kernel had no room for.",
                &counts.dropped_datagrams,
            ),
        ] {
            self.counter(name, help, count.load(Ordering::Relaxed));
        }
    }

    pub(super) fn forwarding(&mut self, status: &AggregatorStatus) {
        let aggregation = lock(&status.aggregation).clone();
        self.counter(
            "aggregation_samples_skipped_total",
            "Samples that came too late for their window, or found it full.",
            aggregation.skipped_samples,
        );
        self.counter(
            "aggregation_windows_incomplete_total",
            "Windows of which only the totals were stored.",
            aggregation.incomplete_windows,
        );
        self.gauge(
            "output_backlog_bytes",
            "WAL files that are kept only for outputs.",
            status.backlog_bytes.load(Ordering::Relaxed),
        );

        let outputs = status.outputs();
        let mut each = |name: &str, help: &str, value: fn(&OutputStatus) -> u64| {
            self.head(name, if name.ends_with("_total") { "counter" } else { "gauge" }, help);
            for it in &outputs {
                self.line(name, &format!("{{output={}}}", quoted_label(&it.name)), value(it));
            }
        };
        each(
            "output_lag_seconds",
            "How long an output's oldest unsent sample has waited.",
            OutputStatus::lag_s,
        );
        each("output_samples_sent_total", "Samples that an output has delivered.", |it| {
            it.sent_samples
        });
        each(
            "output_failures_total",
            "An output's failed requests, or the exits of its program.",
            |it| it.failures,
        );
        each("output_gaps_total", "WAL files or records that an output has missed.", |it| it.gaps);

        self.head(
            "output_samples_dropped_total",
            "counter",
            "Samples that an output has given up, by reason.",
        );
        for it in &outputs {
            for (reason, count) in DropReason::NAMES.iter().zip(it.dropped_samples) {
                self.line(
                    "output_samples_dropped_total",
                    &format!("{{output={},reason=\"{reason}\"}}", quoted_label(&it.name)),
                    count,
                );
            }
        }
    }
}
