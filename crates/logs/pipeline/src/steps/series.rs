//! Counters and histograms that are derived from lines.
//!
//! A series has its stream's labels, so that whoever may not read a stream cannot read what was derived from it. A
//! metric has a bounded number of label sets. At the bound, those that have been idle for an hour make room, and
//! otherwise the line is counted in one series with `strobe_overflow="true"`.

use super::condition::parse_number;
use super::hash::StableHash;
use super::limits::{
    ITEMS_MAX, LABEL_SETS_DEFAULT, SERIES_LABELS_MAX, SERIES_MAX, SERIES_VALUE_BYTES_MAX,
};
use super::line::{LineField, NewName, VisibleLabels, WorkingLine};
use super::table::{PipelineSetError, TomlTable, TomlValue};
use std::collections::BTreeMap;
use strobe_wire::logs::LogLabel;

#[derive(Debug)]
pub(super) struct DerivedMetric {
    pub(super) name: String,
    /// The fields that become labels.
    pub(super) labels: Vec<String>,
    /// The field to add or observe. Without one, a line counts 1.
    value: Option<String>,
    scale: f64,
    /// A histogram's upper bounds, without infinity. A counter has none.
    buckets: Vec<f64>,
    label_sets_max: usize,
}

/// What a line contributes to a metric.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum LineMeasure {
    Value(f64),
    Absent,
    Invalid,
}

/// One metric's series.
#[derive(Debug, Default)]
pub(super) struct SeriesTable {
    /// By the hash of their labels. Sorted, so that they are listed in the same order every time.
    series: BTreeMap<u64, DerivedSeries>,
    overflow: Option<DerivedSeries>,
    swept_ns: i64,
}

/// One line's contribution, with its labels.
#[derive(Clone, Copy, Debug)]
pub(super) struct SeriesUpdate<'a> {
    pub(super) labels: VisibleLabels<'a>,
    pub(super) stream_hash: StableHash,
    pub(super) fields: &'a [LineField],
    pub(super) value: f64,
    pub(super) now_ns: i64,
}

#[derive(Debug)]
struct DerivedSeries {
    labels: Vec<LogLabel>,
    sum: f64,
    /// For each bucket and for infinity, the values that were in no lower one.
    counts: Vec<u64>,
    used_ns: i64,
}

impl DerivedMetric {
    /// Reads a step whose kind is `counter` or `histogram`.
    pub(super) fn read(
        main: &TomlValue<'_>,
        step: &TomlTable<'_>,
    ) -> Result<Self, PipelineSetError> {
        let NewName(name) = NewName::new(main.field_name()?).map_err(|why| main.error(why))?;
        let mut buckets = Vec::new();
        if main.key == "histogram" {
            step.required("value")?;
            buckets = step.optional("buckets", read_buckets)?.unwrap_or_else(|| BUCKETS.to_vec());
        }

        let scale = step.optional("scale", |scale| match scale.number()? {
            factor if factor > 0.0 => Ok(factor),
            _ => Err(scale.error("expected a number above 0")),
        })?;
        let series_max = u32::try_from(SERIES_MAX).unwrap_or(u32::MAX);
        let label_sets_max = step.optional("series_max", |max| max.count(series_max))?;
        Ok(Self {
            name,
            labels: step.optional("labels", read_labels)?.unwrap_or_default(),
            value: step.optional("value", TomlValue::field_name)?,
            scale: scale.unwrap_or(1.0),
            buckets,
            label_sets_max: label_sets_max.map_or(LABEL_SETS_DEFAULT, |max| max as usize),
        })
    }

    /// Returns the names of its series.
    pub(super) fn series_names(&self) -> Vec<String> {
        let suffixes: &[&str] =
            if self.is_counter() { &[""] } else { &["_bucket", "_sum", "_count"] };
        suffixes.iter().map(|suffix| format!("{}{suffix}", self.name)).collect()
    }

    pub(super) fn series_max(&self) -> usize {
        self.label_sets_max * if self.is_counter() { 1 } else { self.buckets.len() + 3 }
    }

    pub(super) fn measure(&self, line: &WorkingLine, labels: VisibleLabels<'_>) -> LineMeasure {
        let Some(name) = &self.value else { return LineMeasure::Value(self.scale) };
        let text = line.value(name, labels);
        match parse_number(text).map(|number| number * self.scale) {
            _ if matches!(text, b"" | b"-") => LineMeasure::Absent,
            // HAProxy writes -1 for a phase that was not reached, and a sum must not decrease.
            Some(value) if value < 0.0 => LineMeasure::Absent,
            Some(value) if value <= VALUE_MAX => LineMeasure::Value(value),
            _ => LineMeasure::Invalid,
        }
    }

    fn is_counter(&self) -> bool {
        self.buckets.is_empty()
    }
}

impl SeriesTable {
    /// Counts a line. Returns false if it went to the overflow series.
    pub(super) fn add(&mut self, metric: &DerivedMetric, update: SeriesUpdate<'_>) -> bool {
        // A field never replaces a label: a line's content must not choose who may read the series.
        let fields = update.fields.iter().filter(|it| update.labels.value(&it.name).is_empty());
        let hash = fields
            .clone()
            .fold(update.stream_hash, |hash, field| hash.with_bytes(label_value(field).as_bytes()));
        let key = hash.finish();

        let has_room = self.series.contains_key(&key) || self.make_room(metric, update.now_ns);
        let series = match has_room {
            true => self.series.entry(key).or_insert_with(|| {
                let own = fields.map(|field| LogLabel::new(&field.name, label_value(field)));
                DerivedSeries::new(metric, update.labels.stream.iter().cloned().chain(own))
            }),
            false => self.overflow.get_or_insert_with(|| {
                DerivedSeries::new(metric, [LogLabel::new("strobe_overflow", "true")])
            }),
        };

        series.used_ns = update.now_ns;
        series.sum += update.value;
        let bucket = metric.buckets.partition_point(|&bound| bound < update.value);
        series.counts.iter_mut().skip(bucket).take(1).for_each(|count| *count += 1);
        has_room
    }

    pub(super) fn for_each(
        &self,
        metric: &DerivedMetric,
        pipeline: &str,
        visit: &mut dyn FnMut(&str, &[LogLabel], f64),
    ) {
        let names = metric.series_names();
        for series in self.series.values().chain(&self.overflow) {
            let mut labels = series.labels.clone();
            insert_label(&mut labels, LogLabel::new(PIPELINE, pipeline));
            let [bucket_name, sum_name, count_name] = names.as_slice() else {
                visit(&metric.name, &labels, series.sum);
                continue;
            };

            visit(sum_name, &labels, series.sum);
            visit(count_name, &labels, series.counts.iter().sum::<u64>() as f64);
            let bounds = metric.buckets.iter().map(f64::to_string).chain(["+Inf".to_owned()]);
            let mut total = 0;
            for (bound, count) in bounds.zip(&series.counts) {
                total += count;
                let index = insert_label(&mut labels, LogLabel::new(BOUND, bound));
                visit(bucket_name, &labels, total as f64);
                labels.remove(index);
            }
        }
    }

    fn make_room(&mut self, metric: &DerivedMetric, now_ns: i64) -> bool {
        if self.series.len() >= metric.label_sets_max
            && now_ns.abs_diff(self.swept_ns) >= SWEEP_INTERVAL_NS
        {
            self.series.retain(|_, series| now_ns.saturating_sub(series.used_ns) < IDLE_NS);
            self.swept_ns = now_ns;
        }
        self.series.len() < metric.label_sets_max
    }
}

impl DerivedSeries {
    fn new(metric: &DerivedMetric, labels: impl IntoIterator<Item = LogLabel>) -> Self {
        let mut labels: Vec<_> = labels.into_iter().filter(|it| !it.value.is_empty()).collect();
        for label in &mut labels {
            if [PIPELINE, BOUND, "__name__"].contains(&label.name.as_str()) {
                label.name.insert_str(0, "exported_");
            }
        }
        labels.sort();
        labels.dedup_by(|next, last| next.name == last.name);
        Self { labels, sum: 0.0, counts: vec![0; metric.buckets.len() + 1], used_ns: 0 }
    }
}

fn label_value(field: &LineField) -> &str {
    field.value.get(..field.value.floor_char_boundary(SERIES_VALUE_BYTES_MAX)).unwrap_or_default()
}

/// Inserts a label into sorted ones, and returns its index.
fn insert_label(labels: &mut Vec<LogLabel>, label: LogLabel) -> usize {
    let index = labels.partition_point(|other| other.name < label.name);
    labels.insert(index, label);
    index
}

fn read_labels(value: &TomlValue<'_>) -> Result<Vec<String>, PipelineSetError> {
    let mut names = Vec::new();
    for item in value.list(SERIES_LABELS_MAX)? {
        let name = item.field_name()?;
        if name.starts_with("__") || [PIPELINE, BOUND, "strobe_overflow"].contains(&name.as_str()) {
            return Err(item.error(format!("the label {name} is reserved; rename the field first")));
        }
        names.push(name);
    }
    Ok(names)
}

fn read_buckets(value: &TomlValue<'_>) -> Result<Vec<f64>, PipelineSetError> {
    let bounds =
        value.list(ITEMS_MAX)?.iter().map(TomlValue::number).collect::<Result<Vec<_>, _>>()?;
    if bounds.is_empty() || !bounds.is_sorted_by(|low, high| low < high) {
        return Err(value.error("expected increasing numbers, such as [0.1, 1, 10]"));
    }
    Ok(bounds)
}

pub(super) const PIPELINE: &str = "pipeline";
const BOUND: &str = "le";
/// Those of Prometheus's client libraries, for seconds.
const BUCKETS: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// After one larger value, a sum would no longer change by adding 1.
const VALUE_MAX: f64 = 1e15;
const IDLE_NS: i64 = 3_600_000_000_000;
const SWEEP_INTERVAL_NS: u64 = 60_000_000_000;
