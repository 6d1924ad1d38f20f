//! Writes the rows of one tick as Prometheus text (format 0.0.4).

use crate::family_notes::FamilyNotes;
use crate::sampler::{Sampler, SectionRow, TickTime};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;
use strobe_wire::schema::{Column, ColumnKind, Labels};

#[doc(hidden)]
pub use crate::deprecated::names::in_exposition::*;

/// The `Content-Type` of [`ExpositionWriter::text`].
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Collects rows and prints them with the lines of each metric together.
#[derive(Debug, Default)]
pub struct ExpositionWriter {
    families: BTreeMap<String, MetricFamily>,
    notes: FamilyNotes,
}

#[derive(Debug)]
struct MetricFamily {
    kind: &'static str,
    series: Vec<ExposedSeries>,
}

#[derive(Debug)]
struct ExposedSeries {
    /// A suffix such as a histogram's `_bucket`. Empty for a plain metric.
    suffix: &'static str,
    labels: Labels,
    value: f64,
}

/// Samples once, waiting up to `timeout` for file systems, and returns the text.
#[must_use]
pub fn sample(sampler: &mut Sampler, now: TickTime, timeout: Duration) -> String {
    gather(sampler, now, timeout).text()
}

/// Like [`sample`], but returns the writer, so that more series can be added.
#[must_use]
pub fn gather(sampler: &mut Sampler, now: TickTime, timeout: Duration) -> ExpositionWriter {
    let notes = sampler.family_notes();
    notes.keep();
    let mut exposition = ExpositionWriter { notes, ..ExpositionWriter::default() };

    // Collectors that may hang answer on other threads. A single sample has to wait for them.
    sampler.settle(now, timeout);
    sampler.tick(now, |row| exposition.add(row));
    exposition
}

impl ExpositionWriter {
    /// Adds the columns of `row` that have a value.
    pub fn add(&mut self, row: SectionRow<'_>) {
        for (index, (column, raw)) in row.schema.columns.iter().zip(row.values).enumerate() {
            // `valid` has one bit per column, lowest first.
            let byte = row.valid.get(index / 8).copied().unwrap_or(0);
            if byte >> (index % 8) & 1 == 0 {
                continue;
            }
            let value = column.kind.value(*raw);
            self.put(&column.name, &column.labels, family_type(column), value);
        }
    }

    /// Adds a series of unknown type.
    pub fn add_series(&mut self, name: &str, labels: &Labels, value: f64) {
        self.put(name, labels, "untyped", value);
    }

    fn put(&mut self, name: &str, labels: &Labels, kind: &'static str, value: f64) {
        // The format requires the lines of a family to be adjacent, whichever rows they come from.
        let suffix = self.notes.family_suffix(name);
        let family = name.strip_suffix(suffix).unwrap_or(name);
        let series = ExposedSeries { suffix, labels: labels.clone(), value };
        match self.families.get_mut(family) {
            Some(family) => family.series.push(series),
            None => {
                let new = MetricFamily { kind, series: vec![series] };
                self.families.insert(family.to_owned(), new);
            }
        }
    }

    /// Returns the text of all families, sorted by name.
    #[must_use]
    pub fn text(&self) -> String {
        let mut out = String::with_capacity(64 << 10);
        for (name, MetricFamily { kind, series }) in &self.families {
            // What a text file declares about its metric wins over the type of the column.
            let note = self.notes.note(name);
            if let Some(help) = note.help {
                let _ = writeln!(out, "# HELP {name} {help}");
            }
            let _ = writeln!(out, "# TYPE {name} {}", note.kind.unwrap_or(kind));

            for ExposedSeries { suffix, labels, value } in series {
                out.push_str(name);
                out.push_str(suffix);
                write_labels(&mut out, labels);
                let _ = writeln!(out, " {}", ExposedValue(*value));
            }
        }
        out
    }
}

/// Returns a column's `# TYPE`. As in node_exporter, fields copied verbatim from the kernel are `untyped`.
fn family_type(column: &Column) -> &'static str {
    let copied = ["node_vmstat_", "node_netstat_"];
    match column.kind {
        _ if copied.iter().any(|prefix| column.name.starts_with(prefix)) => "untyped",
        ColumnKind::Counter { .. } => "counter",
        ColumnKind::Gauge { .. } | ColumnKind::Float => "gauge",
    }
}

fn write_labels(out: &mut String, labels: &Labels) {
    let mut before = '{';
    for (name, value) in &labels.0 {
        out.push(before);
        before = ',';
        out.push_str(name);
        out.push_str("=\"");
        for c in value.chars() {
            match c {
                '\\' => out.push_str("\\\\"),
                '"' => out.push_str("\\\""),
                '\n' => out.push_str("\\n"),
                other => out.push(other),
            }
        }
        out.push('"');
    }

    // Without labels no brace was opened.
    if before == ',' {
        out.push('}');
    }
}

struct ExposedValue(f64);

impl std::fmt::Display for ExposedValue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            infinite if infinite.is_infinite() => {
                f.write_str(if infinite < 0.0 { "-Inf" } else { "+Inf" })
            }
            // Rust prints the shortest text that reads back as the same f64, and `NaN`.
            other => write!(f, "{other}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use strobe_wire::ids::SchemaId;
    use strobe_wire::schema::Schema;

    #[test]
    fn families_stand_together_and_missing_values_do_not_stand_at_all() {
        let column = |name: &str, device: &str, kind| Column {
            name: name.to_owned(),
            labels: Labels::of(&[("device", device)]),
            kind,
        };
        let schema = Arc::new(Schema {
            section: "disk".to_owned(),
            columns: vec![
                column("b_total", "a\"\\\n", ColumnKind::Counter { scale: 3 }),
                column("a", "x", ColumnKind::Gauge { scale: 0 }),
                column("b_total", "y", ColumnKind::Counter { scale: 3 }),
                column("a", "gone", ColumnKind::Gauge { scale: 0 }),
                column("f", "", ColumnKind::Float),
            ],
        });
        let values = [1234, (-2_i64).cast_unsigned(), 5, 9, f64::INFINITY.to_bits()];
        let mut exposition = ExpositionWriter::default();
        exposition.add(SectionRow {
            schema: &schema,
            id: SchemaId(0),
            values: &values,
            valid: &[0b1_0111],
            scores: &[],
        });
        assert_eq!(
            exposition.text(),
            "# TYPE a gauge\na{device=\"x\"} -2\n# TYPE b_total counter\n\
             b_total{device=\"a\\\"\\\\\\n\"} 1.234\nb_total{device=\"y\"} 0.005\n\
             # TYPE f gauge\nf +Inf\n"
        );
    }
}
