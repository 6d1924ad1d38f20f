//! OpenTelemetry's metrics (OTLP/HTTP), translated into remote-write as Prometheus 3 translates them by default.
//!
//! A request that cannot be parsed fails whole. A point that is not acceptable is rejected alone, and counted.

mod names;
mod points;

use crate::log_push::PushError;
use crate::log_push::otlp::message::OtlpMessage;
use crate::log_push::otlp::parse_tree;
use crate::native_histogram::{NativeHistogram, PART_LABEL, TimedHistogram};
use crate::protobuf::MessageFields;
use crate::remote_write::builder::{ExpansionError, MessageBuilder};
use crate::remote_write::{METRIC_NAME, RefusalReason, TimeBounds, WrittenLabel, WrittenSample};
use names::{labels_of, metric_name};
use points::{KINDS, PointKind, PointSample, PointValues};
use std::collections::{BTreeMap, BTreeSet};
use strobe_wire::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, LABELS_MAX};

/// What a receiver accepts.
#[derive(Clone, Copy, Debug)]
pub struct OtlpPolicy<'a> {
    pub times: TimeBounds,
    /// The resource attributes that become labels of every series.
    pub promoted: &'a [String],
    pub expanded_bytes_max: usize,
}

/// What has become of a request.
#[derive(Debug)]
pub struct OtlpMetrics {
    pub cumulative: MessageBuilder,
    /// Each point is a series of its own, with a zero at its start and its value at its end.
    pub deltas: MessageBuilder,
    pub accepted: u64,
    pub rejected: u64,
    pub first_rejection: Option<String>,
}

/// One resource while its points are read.
struct ResourceReader<'a> {
    times: TimeBounds,
    out: &'a mut OtlpMetrics,
    /// `job` and `instance`, which replace a point's own.
    identity: BTreeMap<String, String>,
    promoted: BTreeMap<String, String>,
    point_times: BTreeSet<i64>,
}

struct MetricHead<'a> {
    name: String,
    kind: &'a PointKind,
    temporality: u64,
}

/// Decodes an `ExportMetricsServiceRequest`.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_protobuf(body: &[u8], policy: OtlpPolicy<'_>) -> Result<OtlpMetrics, PushError> {
    decode(&OtlpMessage::Protobuf(MessageFields::new(body)), policy)
}

/// Like [`decode_protobuf`], for JSON.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_json(body: &[u8], policy: OtlpPolicy<'_>) -> Result<OtlpMetrics, PushError> {
    let tree = parse_tree(body)?;
    let request = OtlpMessage::Json(&tree);
    if !request.has(1, "resourceMetrics")? && tree.as_object().is_none_or(|it| !it.is_empty()) {
        return Err(PushError::Malformed("expected an object with resourceMetrics".to_owned()));
    }
    decode(&request, policy)
}

fn decode(request: &OtlpMessage<'_>, policy: OtlpPolicy<'_>) -> Result<OtlpMetrics, PushError> {
    let builder = || MessageBuilder::new(policy.expanded_bytes_max);
    let mut out = OtlpMetrics {
        cumulative: builder(),
        deltas: builder(),
        accepted: 0,
        rejected: 0,
        first_rejection: None,
    };
    request.each(1, "resourceMetrics", |resource| {
        let mut attributes = resource.message(1, "resource")?.attributes(1)?;
        let promoted = policy
            .promoted
            .iter()
            .filter_map(|key| Some((key.clone(), attributes.get(key)?.clone())));
        let promoted = labels_of(promoted.collect())?;
        let identity = take_identity(&mut attributes);
        let mut reader = ResourceReader {
            times: policy.times,
            out: &mut out,
            identity,
            promoted,
            point_times: BTreeSet::new(),
        };
        resource.each(2, "scopeMetrics", |scope| {
            scope.each(2, "metrics", |metric| reader.metric(metric))
        })?;
        let added = reader.target_info(attributes);
        out.note(added, "target_info").map(drop)
    })?;
    Ok(out)
}

fn take_identity(attributes: &mut BTreeMap<String, String>) -> BTreeMap<String, String> {
    let namespace = attributes.remove("service.namespace").map(|it| it + "/").unwrap_or_default();
    let job = attributes.remove("service.name").map(|name| ("job".to_owned(), namespace + &name));
    let instance = attributes.remove("service.instance.id").map(|id| ("instance".to_owned(), id));
    job.into_iter().chain(instance).collect()
}

impl OtlpMetrics {
    /// Keeps the first rejection. Returns whether this is none.
    fn note(&mut self, outcome: Result<(), PushError>, metric: &str) -> Result<bool, PushError> {
        let Err(PushError::Malformed(why)) = outcome else { return outcome.map(|()| true) };
        self.first_rejection
            .get_or_insert_with(|| format!("a point of \"{metric:.200}\" was rejected: {why}"));
        Ok(false)
    }
}

impl ResourceReader<'_> {
    fn metric(&mut self, metric: &OtlpMessage<'_>) -> Result<(), PushError> {
        let name = metric.text(1, "name")?;
        let unit = metric.text(3, "unit")?;
        for kind in &KINDS {
            if !metric.has(kind.number, kind.name)? {
                continue;
            }
            let data = metric.message(kind.number, kind.name)?;
            let suffix = match kind.name {
                "gauge" if unit == "1" => "ratio",
                "sum" if data.integer(3, "isMonotonic")? != 0 => "total",
                _ => "",
            };
            let has_temporality = !matches!(kind.name, "gauge" | "summary");
            let temporality = if has_temporality {
                data.integer(2, "aggregationTemporality").unwrap_or(0)
            } else {
                CUMULATIVE
            };

            let head = MetricHead { name: metric_name(&name, &unit, suffix), kind, temporality };
            data.each(1, "dataPoints", |point| {
                let added = self.point(&head, point);
                let count = if self.out.note(added, &name)? {
                    &mut self.out.accepted
                } else {
                    &mut self.out.rejected
                };
                *count += 1;
                Ok(())
            })?;
        }
        Ok(())
    }

    fn point(&mut self, head: &MetricHead<'_>, point: &OtlpMessage<'_>) -> Result<(), PushError> {
        let time_ms =
            |number, name| point.integer(number, name).map(|ns| (ns / 1_000_000).cast_signed());
        let at_ms = time_ms(3, "timeUnixNano")?;
        let mut labels = labels_of(point.attributes(head.kind.attributes_number)?)?;
        let fault = match self.times.fault(at_ms) {
            Some(reason) => Some(format!("its time is {}", reason.explain(self.times))),
            None if head.name.is_empty() => {
                Some("its name has no ASCII letter or digit".to_owned())
            }
            None if !matches!(head.temporality, DELTA | CUMULATIVE) => {
                Some("its aggregationTemporality is neither delta nor cumulative".to_owned())
            }
            None => labels
                .contains_key(PART_LABEL)
                .then(|| format!("the label {PART_LABEL} is reserved")),
        };
        fault.map_or(Ok(()), |why| Err(PushError::Malformed(why)))?;

        let mut values = (head.kind.read)(point)?;
        if point.integer(head.kind.flags_number, "flags")? & NO_RECORDED_VALUE != 0 {
            if head.temporality == DELTA {
                return Ok(());
            }
            values.mark_stale();
        }
        let start_ms = Some(time_ms(2, "startTimeUnixNano")?)
            .filter(|it| (1..at_ms).contains(it))
            .unwrap_or(at_ms);
        let start_ms = (head.temporality == DELTA).then_some(start_ms);

        for (name, value) in &self.promoted {
            labels.entry(name.clone()).or_insert_with(|| value.clone());
        }
        labels.extend(self.identity.clone());
        labels.insert(METRIC_NAME.to_owned(), head.name.clone());
        self.check_limits(&labels, &values)?;
        self.point_times.insert(at_ms);

        let out = if start_ms.is_some() { &mut self.out.deltas } else { &mut self.out.cumulative };
        match values {
            PointValues::Histogram(histogram) => {
                let start = start_ms
                    .map(|at_ms| TimedHistogram { at_ms, histogram: NativeHistogram::default() });
                out.add_histograms(
                    &borrowed(&labels),
                    &Vec::from_iter(start.into_iter().chain([TimedHistogram { at_ms, histogram }])),
                )?;
            }
            // The series with a label of their own come last.
            PointValues::Floats(samples) => {
                for PointSample { suffix, label, value } in samples {
                    labels.insert(METRIC_NAME.to_owned(), head.name.clone() + suffix);
                    labels.extend(label.map(|(name, bound)| (name.to_owned(), bound_text(bound))));
                    let start = start_ms.map(|at_ms| WrittenSample { at_ms, value: 0.0 });
                    out.add(
                        &borrowed(&labels),
                        &Vec::from_iter(start.into_iter().chain([WrittenSample { at_ms, value }])),
                    )?;
                }
            }
        }
        Ok(())
    }

    /// The store checks these too, but for each series of a point.
    fn check_limits(
        &mut self,
        labels: &BTreeMap<String, String>,
        values: &PointValues,
    ) -> Result<(), PushError> {
        let is_one_series = matches!(values, PointValues::Floats(all) if all.len() == 1);
        let reason = if labels.len() + usize::from(!is_one_series) > LABELS_MAX {
            RefusalReason::TooManyLabels
        } else if labels.iter().any(|(name, value)| {
            name.len() > LABEL_NAME_BYTES_MAX || value.len() > LABEL_VALUE_BYTES_MAX
        }) {
            RefusalReason::LongLabel
        } else {
            return Ok(());
        };
        // A long name or resource has been copied for each of its points.
        self.out.cumulative.spend(labels.values().map(String::len).sum())?;
        Err(PushError::Malformed(format!("it comes {}", reason.explain(self.times))))
    }

    fn target_info(self, attributes: BTreeMap<String, String>) -> Result<(), PushError> {
        if attributes.is_empty() || self.identity.is_empty() || self.point_times.is_empty() {
            return Ok(());
        }
        let mut labels = labels_of(attributes)?;
        labels.extend(self.identity);
        labels.insert(METRIC_NAME.to_owned(), "target_info".to_owned());

        // It has to be within the lookback of every point.
        let mut samples = Vec::from_iter(
            self.point_times.iter().map(|&at_ms| WrittenSample { at_ms, value: 1.0 }),
        );
        samples.dedup_by(|later, kept| {
            later.at_ms < kept.at_ms + INFO_INTERVAL_MS
                && Some(&later.at_ms) != self.point_times.last()
        });
        Ok(self.out.cumulative.add(&borrowed(&labels), &samples)?)
    }
}

impl From<ExpansionError> for PushError {
    fn from(_: ExpansionError) -> Self {
        Self::TooLarge
    }
}

fn borrowed(labels: &BTreeMap<String, String>) -> Vec<WrittenLabel<'_>> {
    labels.iter().map(|(name, value)| WrittenLabel { name, value }).collect()
}

fn bound_text(bound: f64) -> String {
    if bound.is_infinite() { format!("{bound:+}").replace('i', "I") } else { bound.to_string() }
}

const DELTA: u64 = 1;
const CUMULATIVE: u64 = 2;
const NO_RECORDED_VALUE: u64 = 1;
const INFO_INTERVAL_MS: i64 = 150_000;
