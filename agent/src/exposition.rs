//! Writes the rows of one tick as Prometheus text (format 0.0.4).

use crate::family_notes::{FamilyNotes, HAS_QUOTED_NAMES};
use crate::sampler::{Sampler, SectionRow, TickTime};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;
use strobe_wire::schema::{Column, ColumnKind, Labels, is_label_name, is_metric_name};

/// The `Content-Type` of [`ExpositionWriter::text`].
pub(crate) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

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

/// How a name is written that has other characters than letters, digits, `_` and `:`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NameEscaping {
    /// In quotes, which Prometheus reads since version 3.
    Quotes,
    /// With `_` for those characters, as Prometheus's own exporters do for older readers.
    Underscores,
}

/// Samples once, waiting up to `timeout` for file systems, and returns the text.
#[must_use]
pub fn sample(sampler: &mut Sampler, now: TickTime, timeout: Duration) -> String {
    gather(sampler, now, timeout).text()
}

/// Like [`sample`], but returns the writer, so that more series can be added.
pub(crate) fn gather(sampler: &mut Sampler, now: TickTime, timeout: Duration) -> ExpositionWriter {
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
    #[cfg(any(test, feature = "inputs"))]
    pub(crate) fn add_series(&mut self, name: &str, labels: &Labels, value: f64) {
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
        self.text_with(NameEscaping::Quotes)
    }

    pub(crate) fn text_with(&self, escaping: NameEscaping) -> String {
        let mut out = String::with_capacity(64 << 10);
        for (name, MetricFamily { kind, series }) in &self.families {
            // What a text file declares about its metric wins over the type of the column.
            let note = self.notes.note(name);
            let escaped = escaping.escape(name, is_metric_name);
            let name = escaped.as_ref().unwrap_or(name);
            if let Some(help) = note.help {
                let _ = writeln!(out, "# HELP {name} {help}");
            }
            let _ = writeln!(out, "# TYPE {name} {}", note.kind.unwrap_or(kind));

            for ExposedSeries { suffix, labels, value } in series {
                // A quoted name stands inside the braces.
                let unclosed = name.strip_suffix('"').filter(|_| HAS_QUOTED_NAMES);
                if let Some(unclosed) = unclosed {
                    out.extend(["{", unclosed, suffix, "\""]);
                } else {
                    out.push_str(name);
                    out.push_str(suffix);
                }
                write_labels(
                    &mut out,
                    labels,
                    if unclosed.is_some() { ',' } else { '{' },
                    escaping,
                );
                let _ = writeln!(out, " {}", ExposedValue(*value));
            }
        }
        out
    }
}

impl NameEscaping {
    /// Returns how `name` is written, or `None` if it `is_plain` and is written as it is.
    fn escape(self, name: &str, is_plain: fn(&str) -> bool) -> Option<String> {
        if !HAS_QUOTED_NAMES || is_plain(name) {
            return None;
        }

        let mut out = String::new();
        if self == Self::Quotes {
            write_quoted(&mut out, name);
            return Some(out);
        }
        for character in name.chars() {
            out.push(character);
            if !is_plain(&out) {
                out.pop();
                out.push('_');
            }
        }
        Some(out)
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

/// Writes the labels and the closing brace. `before` is what the first label follows.
fn write_labels(out: &mut String, labels: &Labels, mut before: char, escaping: NameEscaping) {
    for (name, value) in &labels.0 {
        out.push(before);
        before = ',';
        out.push_str(escaping.escape(name, is_label_name).as_ref().unwrap_or(name));
        out.push('=');
        write_quoted(out, value);
    }

    // Without labels no brace may have been opened.
    if before == ',' {
        out.push('}');
    }
}

fn write_quoted(out: &mut String, text: &str) {
    out.push('"');
    for c in text.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '"' => out.push_str("\\\""),
            '\n' => out.push_str("\\n"),
            other => out.push(other),
        }
    }
    out.push('"');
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

    /// A name with dots that is written bare makes the whole page unparsable.
    #[cfg(feature = "inputs")]
    #[test]
    fn names_that_are_not_plain_are_quoted_or_escaped() {
        let mut exposition = ExpositionWriter::default();
        exposition.add_series("1a.b", &Labels::default(), 1.0);
        exposition.add_series("c:\"", &Labels::of(&[("d:e", "f")]), 2.0);
        assert_eq!(
            exposition.text(),
            "# TYPE \"1a.b\" untyped\n{\"1a.b\"} 1\n\
             # TYPE \"c:\\\"\" untyped\n{\"c:\\\"\",\"d:e\"=\"f\"} 2\n"
        );
        assert_eq!(
            exposition.text_with(NameEscaping::Underscores),
            "# TYPE _a_b untyped\n_a_b 1\n# TYPE c:_ untyped\nc:_{d_e=\"f\"} 2\n"
        );
    }
}
