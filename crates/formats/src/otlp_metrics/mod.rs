//! OpenTelemetry's metrics (OTLP/HTTP), translated into remote-write as Prometheus 3 translates them by default.
//!
//! A request that cannot be parsed fails whole. A point that is not acceptable is rejected alone, and counted.

mod collisions;
mod names;
mod points;
mod series;
mod spans;
mod start_times;
#[cfg(test)]
mod tests;
mod translation;

use crate::log_push::PushError;
use crate::log_push::json_object::JsonObject;
use crate::log_push::otlp::message::OtlpMessage;
use crate::native_histogram::{PART_LABEL, STALE};
use crate::protobuf::MessageFields;
use crate::remote_write::builder::{ExpansionError, MessageBuilder};
use crate::remote_write::{METRIC_NAME, RefusalReason, TimeBounds, WrittenSample};
use collisions::{CollisionTable, PointTrace, SAME_TIME, hash_numbers, hash_texts};
use names::unit_name;
use points::{KINDS, NO_RECORDED_VALUE, PointKind, PointValues};
use series::{add_point, borrowed, trace_of};
use start_times::{CUMULATIVE, PROCESS_LABEL, earliest_start_ns};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use strobe_wire::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, SERIES_LABELS_MAX};

pub use collisions::{LastPoints, PointClaim};
pub use spans::count_spans;
pub use start_times::{LastStarts, PointStart};
pub use translation::OtlpTranslation;

/// What a receiver accepts.
#[derive(Clone, Copy)]
pub struct OtlpPolicy<'a> {
    pub times: TimeBounds,
    /// The resource attributes that become labels of every series.
    pub promoted: &'a [String],
    pub translation: &'a OtlpTranslation,
    /// Whether a process shares its series with another that is running. It then gets its name as `instance`.
    pub find_collision: &'a dyn Fn(&UnnamedProcess<'_>) -> Option<ProcessCollision>,
    /// Whether the processes of a job are told apart by their start times.
    pub find_split: &'a dyn Fn(&str) -> Option<JobSplit>,
    pub expanded_bytes_max: usize,
    /// The entries of the claims that have failed, in ascending order. Their points are rejected.
    pub collided: &'a [u64],
    /// Whether the sender may write the series with this name and these other labels. If not, it makes no claim, which
    /// could get the points of others rejected.
    pub may_write: &'a dyn Fn(&str, &BTreeMap<String, String>) -> bool,
    /// It is called after each point, and may take out the messages so far. An error ends the decoding.
    pub drain: &'a dyn Fn(&mut OtlpMetrics) -> Result<(), PushError>,
    /// It is called once for each metric of which the sender may write a point.
    pub describe: &'a dyn Fn(MetricDescription<'_>),
}

/// A sender without `service.instance.id`, at its first point that is no delta. Deltas of several senders add up.
#[derive(Debug)]
pub struct UnnamedProcess<'a> {
    pub job: &'a str,
    /// See [`process_name`].
    pub name: &'a str,
    /// Another process has other series if it differs in one of these labels.
    pub promoted: &'a BTreeMap<String, String>,
    /// When it began to count, or `at_ms` if it does not say.
    pub start_ms: i64,
    pub at_ms: i64,
}

/// The verdict that a process needs an `instance`.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcessCollision {
    /// The time of its previous export, if that had no `instance`. Its series of then end, or it would count twice.
    pub unnamed_until_ms: Option<i64>,
}

/// The verdict that each process of a job needs series of its own.
#[derive(Clone, Copy, Debug)]
pub struct JobSplit {
    /// The points before this time end the series that the processes have shared.
    pub ends_shared_until_ms: i64,
}

/// What a sender says about a metric, in Prometheus' terms.
#[derive(Clone, Copy, Debug)]
pub struct MetricDescription<'a> {
    pub kind: &'static str,
    pub help: &'a str,
    pub unit: &'a str,
    /// Those of one point, with the metric's name.
    pub labels: &'a BTreeMap<String, String>,
}

impl OtlpPolicy<'_> {
    /// Returns one that promotes nothing, allows all series, and keeps all messages.
    #[must_use]
    pub fn new(times: TimeBounds, expanded_bytes_max: usize) -> Self {
        Self {
            times,
            promoted: &[],
            translation: &translation::USUAL,
            find_collision: &|_| None,
            find_split: &|_| None,
            expanded_bytes_max,
            collided: &[],
            may_write: &|_, _| true,
            drain: &|_| Ok(()),
            describe: &|_| {},
        }
    }
}

impl std::fmt::Debug for OtlpPolicy<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("OtlpPolicy").field("times", &self.times).finish_non_exhaustive()
    }
}

/// What has become of a request.
#[derive(Debug)]
pub struct OtlpMetrics {
    pub cumulative: MessageBuilder,
    /// Each point is a series of its own, with its value at its end. At its start is a number that tells it from others.
    pub deltas: MessageBuilder,
    /// One for each accepted point that the sender may write.
    pub claims: Vec<PointClaim>,
    /// The points with a start time of senders without `service.instance.id`, by `job` and `instance`. Deltas are left out.
    pub starts: BTreeMap<[String; 2], Vec<PointStart>>,
    pub accepted: u64,
    /// How many of the accepted points have each number of samples.
    pub point_sizes: BTreeMap<u64, u64>,
    pub rejected: u64,
    pub first_rejection: Option<String>,
}

/// One resource while its points are read.
struct ResourceReader<'a> {
    policy: OtlpPolicy<'a>,
    out: &'a mut OtlpMetrics,
    /// `job` and `instance`, which replace a point's own.
    identity: BTreeMap<String, String>,
    promoted: BTreeMap<String, String>,
    /// The labels `otel_scope_*` of the scope that is being read.
    scope_labels: BTreeMap<String, String>,
    /// The process' name, until it is known whether that has to be its `instance`.
    undecided_name: Option<String>,
    /// The `instance` of all but its deltas, if it collides.
    own_instance: Option<String>,
    /// The time of the stale markers for its series without an `instance`, if it has only now got one.
    renamed_ms: Option<i64>,
    /// Of the process' name, if it has no `service.instance.id`.
    name_hash: Option<u64>,
    split: Option<JobSplit>,
    /// If its job is split, this stands in for the start times of its gauges.
    earliest_start_ns: Option<u64>,
    point_times: BTreeSet<i64>,
    /// Of all its attributes.
    hash: u64,
    collisions: &'a mut CollisionTable,
}

struct MetricHead<'a> {
    name: String,
    kind: &'a PointKind,
    temporality: u64,
    /// Of its scope, and its name and unit as they were sent.
    hash: u64,
    prometheus_kind: &'static str,
    unit: &'a str,
    /// `None` once the metric has been described.
    help: Cell<Option<&'a str>>,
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
    let request = JsonObject::of_body(body, "resourceMetrics")?;
    if !request.is_empty() && request.text("resourceMetrics").is_none() {
        return Err(PushError::Malformed("expected an object with resourceMetrics".to_owned()));
    }
    decode(&OtlpMessage::Json(request), policy)
}

fn decode(request: &OtlpMessage<'_>, policy: OtlpPolicy<'_>) -> Result<OtlpMetrics, PushError> {
    let builder = || MessageBuilder::new(policy.expanded_bytes_max);
    let mut out = OtlpMetrics {
        cumulative: builder(),
        deltas: builder(),
        claims: Vec::new(),
        starts: BTreeMap::new(),
        accepted: 0,
        point_sizes: BTreeMap::new(),
        rejected: 0,
        first_rejection: None,
    };
    let mut collisions = CollisionTable::default();
    request.each(1, "resourceMetrics", |resource| {
        let mut attributes = resource.message(1, "resource")?.attributes(1)?;
        let mut promoted = attributes.clone();
        promoted.retain(|key, _| policy.promoted.contains(key) || policy.translation.promotes(key));
        let promoted = policy.translation.labels_of(promoted)?;
        let hash = hash_pairs(0, &attributes);
        collisions.begin_resource();
        let mut others = attributes.clone();
        let identity = take_identity(&mut others);
        if !policy.translation.keeps_identity || others.is_empty() {
            attributes = others;
        }
        let is_unnamed = identity.contains_key("job") && !identity.contains_key("instance");
        let name = is_unnamed.then(|| process_name(|key| attributes.get(key).map_or("", |it| it)));
        let split =
            identity.get("job").filter(|_| is_unnamed).and_then(|job| (policy.find_split)(job));
        let mut reader = ResourceReader {
            name_hash: name.as_ref().map(|name| hash_texts(0, [name])),
            split,
            earliest_start_ns: split.map(|_| earliest_start_ns(resource)).transpose()?.flatten(),
            policy,
            out: &mut out,
            identity,
            promoted,
            scope_labels: BTreeMap::new(),
            undecided_name: name.filter(|name| !name.is_empty()),
            own_instance: None,
            renamed_ms: None,
            point_times: BTreeSet::new(),
            hash,
            collisions: &mut collisions,
        };

        // Before OTLP 0.15, scopes had another name. For some versions they could have another number too.
        if resource.has(2, "scopeMetrics")? {
            resource.each(2, "scopeMetrics", |scope| reader.scope(scope, "scope"))?;
        } else {
            resource.each(1000, "instrumentationLibraryMetrics", |scope| {
                reader.scope(scope, "instrumentationLibrary")
            })?;
        }
        let added = reader.target_info(attributes);
        out.note(added, "target_info").map(drop)
    })?;
    Ok(out)
}

/// Returns what tells a process from others, such as `web-1:4711`, or nothing. `attribute` may know the attributes by
/// their own names or by those of `target_info`'s labels.
pub fn process_name<'a>(attribute: impl Fn(&str) -> &'a str) -> String {
    let value = |key: &str| match attribute(key) {
        "" => attribute(&key.replace('.', "_")),
        value => value,
    };
    let container = value("container.id");
    let container = container.get(..SHORT_CONTAINER_ID_BYTES).unwrap_or(container);
    let mut parts =
        vec![value("host.name"), value("k8s.pod.name"), container, value("process.pid")];
    parts.retain(|part| !part.is_empty());
    parts.dedup();
    parts.join(":")
}

fn take_identity(attributes: &mut BTreeMap<String, String>) -> BTreeMap<String, String> {
    let namespace = attributes.remove("service.namespace").map(|it| it + "/").unwrap_or_default();
    let job = attributes.remove("service.name").map(|name| ("job".to_owned(), namespace + &name));
    let instance = attributes.remove("service.instance.id").map(|id| ("instance".to_owned(), id));
    job.into_iter().chain(instance).collect()
}

impl OtlpMetrics {
    /// Returns the most points that so many of their samples can belong to, if only one point has lost a part.
    #[must_use]
    pub fn points_with(&self, mut samples: u64) -> u64 {
        let mut points = 0;
        for (&size, &count) in &self.point_sizes {
            let taken = samples.div_ceil(size.max(1)).min(count);
            samples = samples.saturating_sub(taken * size);
            points += taken;
        }
        points
    }

    /// Keeps the first rejection. Returns whether this is none.
    fn note(&mut self, outcome: Result<(), PushError>, metric: &str) -> Result<bool, PushError> {
        let Err(PushError::Malformed(why)) = outcome else { return outcome.map(|()| true) };
        self.first_rejection
            .get_or_insert_with(|| format!("a point of \"{metric:.200}\" was rejected: {why}"));
        Ok(false)
    }
}

impl ResourceReader<'_> {
    fn scope(
        &mut self,
        scope_metrics: &OtlpMessage<'_>,
        scope_name: &str,
    ) -> Result<(), PushError> {
        let scope = scope_metrics.message(1, scope_name)?;
        let (name, version) = (scope.text(1, "name")?, scope.text(2, "version")?);
        let attributes = scope.attributes(3)?;
        let hash = hash_pairs(hash_texts(0, [&name, &version]), &attributes);

        self.scope_labels.clear();
        if self.policy.translation.promotes_scope && !name.is_empty() {
            let url = scope_metrics.text(3, "schemaUrl")?;
            let own = [("name", name), ("version", version), ("schema_url", url)];
            let own = own.map(|(key, value)| (key.to_owned(), value));
            let all = attributes.into_iter().chain(own);
            let all = all.map(|(key, value)| (format!("otel_scope_{key}"), value));
            self.scope_labels = self.policy.translation.labels_of(all.collect())?;
        }
        scope_metrics.each(2, "metrics", |metric| self.metric(metric, hash))
    }

    fn metric(&mut self, metric: &OtlpMessage<'_>, scope_hash: u64) -> Result<(), PushError> {
        let name = metric.text(1, "name")?;
        let unit = metric.text(3, "unit")?;
        // A malformed description is no reason to lose points.
        let help = metric.text(2, "description").unwrap_or_default();
        for (number, kind) in REMOVED_KINDS {
            metric.message(number, kind)?.each(1, "dataPoints", |_| {
                self.out.rejected += 1;
                self.out
                    .note(
                        Err(PushError::Malformed(format!(
                            "OTLP no longer has {kind}; upgrade the sender"
                        ))),
                        &name,
                    )
                    .map(drop)
            })?;
        }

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

            let hash = hash_texts(scope_hash, [&name, &unit]);
            let prometheus_kind = match kind.name {
                "sum" if suffix == "total" => "counter",
                "sum" => "gauge",
                "exponentialHistogram" => "histogram",
                same => same,
            };
            let head = MetricHead {
                name: self.policy.translation.metric_name(&name, &unit, suffix),
                kind,
                temporality,
                hash,
                prometheus_kind,
                unit: &unit,
                help: Cell::new(Some(&help)),
            };
            data.each(1, "dataPoints", |point| {
                let added = self.point(&head, point);
                let count = if self.out.note(added, &name)? {
                    &mut self.out.accepted
                } else {
                    &mut self.out.rejected
                };
                *count += 1;
                (self.policy.drain)(self.out)
            })?;
        }
        Ok(())
    }

    fn point(&mut self, head: &MetricHead<'_>, point: &OtlpMessage<'_>) -> Result<(), PushError> {
        let times_ns = [point.integer(2, "startTimeUnixNano")?, point.integer(3, "timeUnixNano")?];
        let [start_ms, at_ms] = times_ns.map(|ns| (ns / 1_000_000).cast_signed());
        let attributes = point.attributes(head.kind.attributes_number)?;
        let instrument = hash_pairs(head.hash, &attributes);
        let mut labels = self.policy.translation.labels_of(attributes)?;
        self.check_head(head, &labels, at_ms)?;

        let mut values = (head.kind.read)(point)?;
        if point.integer(head.kind.flags_number, "flags")? & NO_RECORDED_VALUE != 0 {
            if head.temporality == DELTA {
                return Ok(());
            }
            values.mark_stale();
        }
        if head.temporality == DELTA {
            values.limit_delta_resolution();
        }

        for (name, value) in &self.promoted {
            labels.entry(name.clone()).or_insert_with(|| value.clone());
        }
        labels.extend(self.scope_labels.clone());
        labels.extend(self.identity.clone());
        let may_be_renamed = head.temporality != DELTA && !labels.contains_key("instance");
        if may_be_renamed {
            labels.extend(self.instance(start_ms, at_ms).map(|name| ("instance".to_owned(), name)));
        }
        labels.insert(METRIC_NAME.to_owned(), head.name.clone());
        let is_delta = head.temporality == DELTA;
        let process = self.process_start_ms(head, times_ns).filter(|_| !is_delta);
        labels.extend(process.map(|ms| (PROCESS_LABEL.to_owned(), ms.to_string())));
        self.check_limits(&labels, &values)?;

        let trace = trace_of(&labels, &values, instrument, at_ms, is_delta);
        if !is_delta {
            self.note_start(head, &labels, &values, trace.series, times_ns);
        }
        let claim_count = self.out.claims.len();
        self.check_collisions(&labels, &values, trace)
            .map_err(|why| PushError::Malformed(why.to_owned()))?;
        if self.out.claims.len() > claim_count
            && let Some(help) = head.help.take()
        {
            let unit = &unit_name(head.unit);
            (self.policy.describe)(MetricDescription {
                kind: head.prometheus_kind,
                help,
                unit,
                labels: &labels,
            });
        }
        self.point_times.insert(at_ms);
        let sample_count = match &values {
            PointValues::Histogram(histogram) => histogram.parts().count(),
            PointValues::Floats(samples) => samples.len(),
        };
        *self.out.point_sizes.entry(sample_count as u64).or_default() += 1;

        if let Some(renamed_ms) = self.renamed_ms.filter(|_| may_be_renamed) {
            self.end_series_without("instance", &labels, (head.kind.read)(point)?, renamed_ms)?;
        }
        if process.is_some() && self.split.is_some_and(|split| at_ms < split.ends_shared_until_ms) {
            self.end_series_without(PROCESS_LABEL, &labels, (head.kind.read)(point)?, at_ms)?;
        }

        let start = is_delta.then(|| WrittenSample {
            at_ms: if (1..at_ms).contains(&start_ms) { start_ms } else { at_ms },
            value: self.collisions.mark_delta(hash_numbers(
                instrument,
                times_ns.into_iter().chain([self.hash, trace.values]),
            )),
        });
        let out = if is_delta { &mut self.out.deltas } else { &mut self.out.cumulative };
        Ok(add_point(out, labels, values, start, at_ms)?)
    }

    /// Ends the series that a point had before it got the label `added`.
    fn end_series_without(
        &mut self,
        added: &str,
        labels: &BTreeMap<String, String>,
        mut values: PointValues,
        at_ms: i64,
    ) -> Result<(), ExpansionError> {
        let mut former_labels = labels.clone();
        former_labels.remove(added);
        values.mark_stale();
        add_point(&mut self.out.cumulative, former_labels, values, None, at_ms)
    }

    /// Returns what tells a point's process from the others, if its job is split.
    fn process_start_ms(
        &self,
        head: &MetricHead<'_>,
        [start_ns, time_ns]: [u64; 2],
    ) -> Option<u64> {
        self.split?;
        let own_ns = Some(start_ns).filter(|ns| (1..time_ns).contains(ns));
        let start_ns = match head.kind.name {
            "gauge" => self.earliest_start_ns.or(own_ns),
            _ => Some(start_ns).filter(|ns| *ns > 0).or(self.earliest_start_ns),
        };
        start_ns.map(|ns| ns / 1_000_000)
    }

    /// Rejects a point for its time, its metric or a reserved label.
    fn check_head(
        &self,
        head: &MetricHead<'_>,
        labels: &BTreeMap<String, String>,
        at_ms: i64,
    ) -> Result<(), PushError> {
        let fault = match self.policy.times.fault(at_ms) {
            Some(reason) => Some(format!("its time is {}", reason.explain(self.policy.times))),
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
        fault.map_or(Ok(()), |why| Err(PushError::Malformed(why)))
    }

    /// Returns the `instance` that a process without one needs.
    fn instance(&mut self, start_ms: i64, at_ms: i64) -> Option<String> {
        if let Some(name) = self.undecided_name.take() {
            let process = UnnamedProcess {
                job: &self.identity["job"],
                name: &name,
                promoted: &self.promoted,
                start_ms: if (1..at_ms).contains(&start_ms) { start_ms } else { at_ms },
                at_ms,
            };
            let collision = (self.policy.find_collision)(&process);
            self.own_instance = collision.map(|_| name);

            // What the other process has written since comes after the markers, and so stays.
            let until_ms = collision.and_then(|collision| collision.unnamed_until_ms);
            self.renamed_ms =
                until_ms.map(|ms| ms + 1).filter(|ms| self.policy.times.fault(*ms).is_none());
        }
        self.own_instance.clone()
    }

    fn check_collisions(
        &mut self,
        labels: &BTreeMap<String, String>,
        values: &PointValues,
        trace: PointTrace,
    ) -> Result<(), &'static str> {
        self.collisions.check(trace)?;

        let source = ["job", "instance"].map(|name| labels.get(name).map_or("", String::as_str));
        let claim = trace.claim(hash_texts(0, source));
        if self.policy.collided.binary_search(&claim.entry).is_ok() {
            return Err(SAME_TIME);
        }

        if self.may_write(labels, values) {
            self.out.claims.push(claim);
        }
        Ok(())
    }

    /// Lists a point by whose start time a second process of its series can be noticed.
    fn note_start(
        &mut self,
        head: &MetricHead<'_>,
        labels: &BTreeMap<String, String>,
        values: &PointValues,
        series: u64,
        [start_ns, time_ns]: [u64; 2],
    ) {
        // Processes with different names are told apart by those.
        let Some(name_hash) = self.name_hash.filter(|_| self.split.is_none()) else { return };
        let series = hash_numbers(series, [name_hash]) & !1 | u64::from(head.kind.name == "gauge");
        if (1..=time_ns).contains(&start_ns) && self.may_write(labels, values) {
            let source =
                ["job", "instance"].map(|name| labels.get(name).cloned().unwrap_or_default());
            self.out.starts.entry(source).or_default().push(PointStart {
                series,
                start_ns,
                time_ns,
            });
        }
    }

    fn may_write(&self, labels: &BTreeMap<String, String>, values: &PointValues) -> bool {
        // A point stands for its first series, which for a histogram is its count.
        let suffix = match values {
            PointValues::Floats(samples) => samples.first().map_or("", |first| first.suffix),
            PointValues::Histogram(_) => "",
        };
        (self.policy.may_write)(&(labels[METRIC_NAME].clone() + suffix), labels)
    }

    /// The store checks these too, but for each series of a point.
    fn check_limits(
        &mut self,
        labels: &BTreeMap<String, String>,
        values: &PointValues,
    ) -> Result<(), PushError> {
        let is_one_series = matches!(values, PointValues::Floats(all) if all.len() == 1);
        let reason = if labels.len() + usize::from(!is_one_series) > SERIES_LABELS_MAX {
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
        Err(PushError::Malformed(format!("it comes {}", reason.explain(self.policy.times))))
    }

    fn target_info(self, attributes: BTreeMap<String, String>) -> Result<(), PushError> {
        if attributes.is_empty() || self.identity.is_empty() || self.point_times.is_empty() {
            return Ok(());
        }
        let mut labels = self.policy.translation.labels_of(attributes)?;
        labels.extend(self.identity);
        labels.insert(METRIC_NAME.to_owned(), "target_info".to_owned());
        if let Some(at_ms) = self.renamed_ms {
            let marker = WrittenSample { at_ms, value: STALE };
            self.out.cumulative.add(&borrowed(&labels), &[marker])?;
        }
        labels.extend(self.own_instance.map(|name| ("instance".to_owned(), name)));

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

fn hash_pairs(seed: u64, pairs: &BTreeMap<String, String>) -> u64 {
    hash_texts(seed, pairs.iter().flat_map(<[&String; 2]>::from))
}

const REMOVED_KINDS: [(u64, &str); 3] = [(4, "intGauge"), (6, "intSum"), (8, "intHistogram")];
/// As Docker shows it, and as it names the host within a container.
const SHORT_CONTAINER_ID_BYTES: usize = 12;
const DELTA: u64 = 1;
const INFO_INTERVAL_MS: i64 = 150_000;
