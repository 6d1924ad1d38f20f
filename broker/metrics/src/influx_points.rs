//! Stores the numbers of a request in Influx line protocol.
//!
//! The points of one series and millisecond get slots in the order of their arrival. So in a cluster, one broker reads
//! all requests that may have such points.

use super::remote_write::{BODY_BYTES_MAX, WriteTally, expanded_bytes_max, time_bounds};
use super::sample_conflicts::{SampleConflict, find_conflicts};
use super::series_owners::{ForwardedWrite, unpack};
use super::stored_samples::StoredSamples;
use super::write_origin::WriteOrigin;
use super::write_outcome::{WriteOutcome, WriteRefusal};
use super::write_service::WriteService;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::pushed_body::expand_within;
use strobe_broker_base::http::response::text_with_status;
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::request_memory::{REQUEST_MEMORY, RequestMemory};
use strobe_formats::line_metrics::DecodedLines;
use strobe_formats::line_metrics::TextPoint;
use strobe_formats::line_metrics::influx::{InfluxPolicy, PointMemory, decode};
use strobe_formats::remote_write::builder::ExpansionError;
use strobe_formats::remote_write::{WrittenLabel, WrittenSample, WrittenSeries, decompress};
use strobe_wire::message::ApiResponse;
use strobe_wire::utc::rfc3339;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// What a request says beside its body. Another broker gets it as a line of JSON before that.
#[derive(Serialize, Deserialize)]
pub(super) struct PointContext {
    pub(super) now_ns: i64,
    pub(super) unit_ns: i64,
    pub(super) database: Option<String>,
    pub(super) tenant: Option<String>,
}

/// What became of a request's numbers, and the points whose strings are still to be stored.
pub(super) struct StoredPoints {
    pub(super) samples: WriteOutcome,
    pub(super) texts: Vec<TextPoint>,
}

impl PointContext {
    pub(super) fn route(
        &self,
        writes: &WriteService,
        body: &[u8],
        origin: &WriteOrigin,
        memory: &mut RequestMemory<'_>,
    ) -> Result<StoredPoints, ApiResponse> {
        let head = serde_json::to_vec(self).expect("it has no map");
        let packed = || [&head, &b"\n"[..], body].concat();
        let is_passed = head.len() + body.len() < BODY_BYTES_MAX && self.may_have_events(body);
        let Some(answer) = is_passed.then(|| writes.owners.pass_events(origin, packed)).flatten()
        else {
            return self.store(writes, body, origin, memory);
        };
        if answer.status == 413 {
            return Err(answer);
        }

        let has_strings = body.contains(&b'"');
        let texts = if has_strings { self.decode(body, None, memory)?.texts } else { Vec::new() };
        Ok(StoredPoints { samples: WriteOutcome::of_peer(&answer), texts })
    }

    /// Returns `false` if all times are whole milliseconds, as Telegraf's are.
    fn may_have_events(&self, body: &[u8]) -> bool {
        let mut lines = body.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
        self.unit_ns < 1_000_000 && lines.any(|it| !it.is_empty() && !it.ends_with(b"000000"))
    }

    fn store(
        &self,
        writes: &WriteService,
        body: &[u8],
        origin: &WriteOrigin,
        memory: &mut RequestMemory<'_>,
    ) -> Result<StoredPoints, ApiResponse> {
        let tenant = self.tenant.as_deref().unwrap_or_default();
        let points = PointMemory {
            points: &writes.recent_points,
            seed: xxh3_64_with_seed(tenant.as_bytes(), xxh3_64(origin.scope.as_str().as_bytes())),
            is_partial: writes.owners.shared_map().is_some(),
        };
        let mut lines = self.decode(body, Some(points), memory)?;

        let texts = std::mem::take(&mut lines.texts);
        let samples = match refuse_conflicts(writes, &mut lines, origin) {
            failed @ WriteOutcome::Failed(_) => failed,
            conflicts => WriteOutcome::join([writes.route_lines(lines, origin), conflicts]),
        };
        Ok(StoredPoints { samples, texts })
    }

    fn decode(
        &self,
        body: &[u8],
        points: Option<PointMemory<'_>>,
        memory: &mut RequestMemory<'_>,
    ) -> Result<DecodedLines, ApiResponse> {
        let decode = |expanded_bytes_max| {
            let policy = InfluxPolicy {
                now_ns: self.now_ns,
                unit_ns: self.unit_ns,
                label: self.database.as_deref().map(|value| WrittenLabel { name: "db", value }),
                plain_field: None,
                expanded_bytes_max,
                memory: points,
            };
            decode(body, policy).ok()
        };
        let lines = expand_within(memory, body, expanded_bytes_max(), decode)?;
        lines.ok_or_else(|| text_with_status(413, &ExpansionError.to_string()))
    }
}

/// Answers another broker's [`PointContext::route`]. Returns `None` if its request is malformed.
pub(super) fn store_passed(writes: &WriteService, request: &[u8]) -> Option<ApiResponse> {
    let ForwardedWrite { origin, body, .. } = unpack(request)?;
    let packed = decompress(body, BODY_BYTES_MAX).ok()?;
    let mut parts = packed.splitn(2, |byte| *byte == b'\n');
    let context: PointContext = serde_json::from_slice(parts.next()?).ok()?;
    let origin = WriteOrigin { tenant: context.tenant.clone(), ..origin };

    let stored = context.store(writes, parts.next()?, &origin, &mut REQUEST_MEMORY.lease());
    Some(stored.map_or_else(|refusal| refusal, |stored| stored.samples.typed_response()))
}

/// InfluxDB would overwrite a stored point. The store cannot, so the new value is taken out of `lines`, and the sender is
/// told.
fn refuse_conflicts(
    writes: &WriteService,
    lines: &mut DecodedLines,
    origin: &WriteOrigin,
) -> WriteOutcome {
    let lookup = StoredSamples {
        store: &writes.intake.store,
        peers: writes.owners.peers(),
        scope: &origin.scope,
    };
    let mut samples = 0;
    let mut first = None;
    let mut refused = HashSet::new();
    for message in &lines.doubtful.take_all() {
        let found = origin.label(message).map_err(ServiceError::invalid).and_then(|message| {
            find_conflicts(lookup, &message, |SampleConflict { series, sent, .. }| {
                samples += 1;
                refused.insert(sample_key(series, sent, origin));
                first.get_or_insert_with(|| {
                    format!("{} at {}", series.describe(), rfc3339(sent.at_ms))
                });
            })
        });
        if let Err(why) = found {
            return WriteOutcome::failed(why.message);
        }
    }
    let Some(first) = first else { return WriteOutcome::Stored };

    // The write itself reports what cannot be read. Each series of these messages has one sample.
    let mut tally = WriteTally::new(time_bounds(lookup.store, wall_ms()));
    lines.messages.retain(|series| {
        let Ok(Some(series)) = series.read(&mut tally) else { return true };
        !series.samples.iter().any(|sent| refused.contains(&sample_key(&series, *sent, origin)))
    });
    let reason = format!("a stored value cannot be overwritten, as of {first} dropped={samples}");
    WriteOutcome::Refused(WriteRefusal { reasons: vec![reason], samples, has_old_samples: false })
}

/// Identifies a sample by its series and time, alike before and after it gets its tenant's label.
fn sample_key(series: &WrittenSeries<'_>, sample: WrittenSample, origin: &WriteOrigin) -> u64 {
    let own = series.labels.iter().filter(|it| origin.tenant.is_none() || it.name != TENANT_LABEL);
    own.flat_map(|label| [label.name, label.value])
        .fold(sample.at_ms.cast_unsigned(), |hash, text| xxh3_64_with_seed(text.as_bytes(), hash))
}
