//! The last value of every input series, which an agent without a broker serves at `/metrics`.
//!
//! A series ends with its stale marker, or [`SILENCE_NS`] after its last value, which is Prometheus's
//! lookback.

use super::outbox::RowOutbox;
use super::series_table::{SILENCE_NS, STALE};
use crate::exposition::ExpositionWriter;
use std::collections::HashMap;
use strobe_wire::schema::Labels;
use strobe_wire::shared_sort::SharedSort;

/// The last values by series. Beyond [`SERIES_MAX`] the oldest are removed.
#[derive(Debug)]
pub(crate) struct LatestSeries {
    outbox: RowOutbox,
    series: HashMap<(String, Labels), LatestValue>,
}

#[derive(Clone, Copy, Debug)]
struct LatestValue {
    value: f64,
    boottime_ns: u64,
}

impl LatestSeries {
    pub(crate) fn new(outbox: RowOutbox) -> Self {
        Self { outbox, series: HashMap::new() }
    }

    /// Empties the outbox. Call it often enough that the outbox does not fill up.
    pub(crate) fn update(&mut self, now_ns: u64) {
        // One `drain` hands out a bounded number of rows, so repeat it until none come.
        loop {
            let mut rows = 0;
            let series = &mut self.series;
            self.outbox.drain(|at, row| {
                rows += 1;
                for (index, (column, raw)) in row.schema.columns.iter().zip(row.values).enumerate()
                {
                    let byte = row.valid.get(index / 8).copied().unwrap_or(0);
                    if byte >> (index % 8) & 1 == 0 {
                        continue;
                    }

                    let key = (column.name.clone(), column.labels.clone());
                    if *raw == STALE {
                        series.remove(&key);
                    } else {
                        let (value, boottime_ns) = (column.kind.value(*raw), at.boottime_ns);
                        series.insert(key, LatestValue { value, boottime_ns });
                    }
                }
            });
            if rows == 0 {
                break;
            }
        }

        // The socket and samples with timestamps get no stale markers, so some series end only by age. That
        // is negative for a sample from the future, and the boot time of an old one may have wrapped.
        let mut age_max_ns = SILENCE_NS.cast_signed();
        loop {
            self.series.retain(|_, latest| {
                now_ns.wrapping_sub(latest.boottime_ns).cast_signed() < age_max_ns
            });
            if self.series.len() <= SERIES_MAX {
                return;
            }
            age_max_ns -= AGE_STEP_NS;
        }
    }

    /// Adds all series to `exposition`, sorted by name and labels.
    pub(crate) fn expose(&self, exposition: &mut ExpositionWriter) {
        let mut series: Vec<_> = self.series.iter().collect();
        series.shared_sort_by_key(|(key, _)| *key);
        for ((name, labels), latest) in series {
            exposition.add_series(name, labels, latest.value);
        }
    }
}

/// Twice the most that `agent.inputs.series` allows to be active.
const SERIES_MAX: usize = 100_000;
const AGE_STEP_NS: i64 = 10_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::series_budget::SeriesBudget;
    use crate::inputs::series_table::{AbsentSeriesPolicy, SeriesTable};
    use crate::sampler::TickTime;
    use crate::schemas::SchemaTableState;
    use std::sync::Arc;
    use strobe_formats::prometheus_text::parse_series;

    #[test]
    fn the_last_values_are_served_until_their_series_end() {
        let outbox = RowOutbox::default();
        let mut series_table =
            SeriesTable::new("x".into(), SeriesBudget::new(10), Arc::new(SchemaTableState::new()));
        let mut latest = LatestSeries::new(outbox.clone());
        let mut read = |second: u64, texts: &[(&str, f64)], absent| {
            series_table.begin();
            for (text, value) in texts {
                series_table.put(text, *value, parse_series);
            }
            let at = TickTime { wall_ns: 1, boottime_ns: second * 1_000_000_000 };
            series_table.finish(at, absent, &outbox);
            latest.update(at.boottime_ns);
            let mut exposition = ExpositionWriter::default();
            latest.expose(&mut exposition);
            exposition.text()
        };
        let both = read(1, &[("a{job=\"x\"}", 1.0), ("b", 2.0)], AbsentSeriesPolicy::Stale);
        assert_eq!(both, "# TYPE a untyped\na{job=\"x\"} 1\n# TYPE b untyped\nb 2\n");
        assert_eq!(read(2, &[("b", 3.0)], AbsentSeriesPolicy::Stale), "# TYPE b untyped\nb 3\n");
        assert_eq!(
            read(3, &[], AbsentSeriesPolicy::Silent),
            "# TYPE b untyped\nb 3\n",
            "silence is no end"
        );
        assert_eq!(read(400, &[], AbsentSeriesPolicy::Silent), "");
    }
}
