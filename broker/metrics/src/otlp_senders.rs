//! What is known of OpenTelemetry's senders besides their points: how they describe metrics, and who has tried gRPC.
//!
//! It is in memory only, since every request repeats the descriptions. When there are too many, the older half goes.

use std::collections::BTreeMap;
use std::sync::Mutex;
use strobe_broker_base::http::tenant::TENANT_LABEL;
use strobe_broker_base::system::threads::lock;
use strobe_formats::otlp_metrics::MetricDescription;
use strobe_promql::{LabelScope, NAME};

/// What is remembered of OpenTelemetry senders besides their samples.
#[derive(Debug, Default)]
pub struct OtlpSenders {
    /// By metric, job and tenant.
    descriptions: Mutex<BTreeMap<[String; 3], PushedMetadata>>,
    grpc_attempt: Mutex<Option<GrpcAttempt>>,
}

/// The description of a metric, as its sender gave it.
#[derive(Clone, Debug)]
pub struct PushedMetadata {
    pub metric: String,
    /// Type, help and unit.
    pub texts: [String; 3],
    /// Those of one series, which decide who may see it. `None` if they are too long to keep.
    labels: Option<BTreeMap<String, String>>,
    noted_ms: i64,
}

#[derive(Debug)]
struct GrpcAttempt {
    advice: String,
    at_ms: i64,
}

impl OtlpSenders {
    pub(super) fn describe(
        &self,
        description: MetricDescription<'_>,
        tenant: Option<&str>,
        now_ms: i64,
    ) {
        let MetricDescription { kind, help, unit, labels } = description;
        let shortened =
            |text: &str| text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX)).0.to_owned();
        let [metric, job] = [NAME, "job"].map(|name| labels.get(name).map_or("", String::as_str));
        let key = [metric, job, tenant.unwrap_or_default()].map(shortened);
        let texts = [kind, help, unit].map(shortened);

        let mut all = lock(&self.descriptions);
        if let Some(known) = all.get_mut(&key).filter(|known| known.texts == texts) {
            known.noted_ms = now_ms;
            return;
        }
        if all.len() >= DESCRIPTIONS_MAX {
            let mut times_ms = Vec::from_iter(all.values().map(|known| known.noted_ms));
            let median_ms = *times_ms.select_nth_unstable(DESCRIPTIONS_MAX / 2).1;
            all.retain(|_, known| known.noted_ms > median_ms);
        }
        let label_bytes: usize = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
        let tenant_label = tenant.map(|tenant| (TENANT_LABEL.to_owned(), tenant.to_owned()));
        let labels = (label_bytes <= TEXT_BYTES_MAX)
            .then(|| labels.clone().into_iter().chain(tenant_label).collect());
        let metadata = PushedMetadata { metric: key[0].clone(), texts, labels, noted_ms: now_ms };
        all.insert(key, metadata);
    }

    /// Returns the metadata of the metric `wanted`, or of all if that is empty.
    pub fn metadata(&self, wanted: &str, scope: &LabelScope) -> Vec<PushedMetadata> {
        let is_visible = |known: &&PushedMetadata| match &known.labels {
            Some(labels) => scope.allows(|name| labels.get(name).map(String::as_str)),
            None => !scope.is_limited(),
        };
        let all = lock(&self.descriptions);
        all.values()
            .filter(|known| wanted.is_empty() || known.metric == wanted)
            .filter(is_visible)
            .cloned()
            .collect()
    }

    /// Anybody can cause this, so it is logged only once a minute.
    pub(super) fn note_grpc_attempt(&self, client: &str, now_ms: i64) {
        let mut last = lock(&self.grpc_attempt);
        if last.as_ref().is_none_or(|last| last.at_ms.abs_diff(now_ms) >= LOG_EVERY_MS) {
            let advice = format!("{client:.60} tried to connect with HTTP/2. {NO_GRPC}");
            log::warn!("{advice}");
            *last = Some(GrpcAttempt { advice, at_ms: now_ms });
        }
    }

    /// Returns advice if a sender has lately tried gRPC.
    pub fn grpc_advice(&self, now_ms: i64) -> Option<String> {
        let last = lock(&self.grpc_attempt);
        last.as_ref()
            .filter(|last| last.at_ms.abs_diff(now_ms) < SHOWN_MS)
            .map(|last| last.advice.clone())
    }
}

pub(super) const NO_GRPC: &str = "Strobe does not accept gRPC: for OpenTelemetry, set \
    OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf, or use the Collector's exporter otlphttp";
const DESCRIPTIONS_MAX: usize = 10_000;
const TEXT_BYTES_MAX: usize = 512;
const LOG_EVERY_MS: u64 = 60_000;
const SHOWN_MS: u64 = 15 * 60_000;
