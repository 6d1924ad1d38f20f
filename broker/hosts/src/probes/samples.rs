//! Turns the result of a probe into samples, under the names and with the meanings of blackbox_exporter's.

use super::attempt::{ProbeId, ProbeResult};
use super::failure::ProbeError;
use crate::checks::{REASON, labels, reason_label};
use std::borrow::Cow;
use std::time::Duration;
use strobe_broker_base::settings::check_spec::ProbeKind;
use strobe_store::RemoteSeries;

/// A value of one of a probe's series. It is kept until the next attempt, so it is small.
#[derive(Clone, Debug)]
pub(super) struct ProbeSample {
    pub(super) metric: &'static str,
    /// A label besides `job`, `instance` and `check`.
    label: Option<(&'static str, Cow<'static, str>)>,
    pub(super) value: f64,
}

impl ProbeSample {
    pub(super) fn new(metric: &'static str, value: impl Into<f64>) -> Self {
        Self { metric, label: None, value: value.into() }
    }

    pub(super) fn is_same_series(&self, other: &Self) -> bool {
        self.metric == other.metric && self.label == other.label
    }

    pub(super) fn series(&self, id: &ProbeId, at_ms: i64, value: f64) -> RemoteSeries {
        let own = self.label.as_ref().map_or(("", ""), |(name, value)| (*name, value.as_ref()));
        let labels = labels(self.metric, &[("check", &id.check), ("instance", &id.instance), own]);
        RemoteSeries { labels, samples: vec![(at_ms, value)] }
    }

    fn with(self, name: &'static str, value: impl Into<Cow<'static, str>>) -> Self {
        Self { label: Some((name, value.into())), ..self }
    }
}

pub(super) fn samples_of(kind: &ProbeKind, result: &ProbeResult) -> Vec<ProbeSample> {
    let ProbeResult { failure, duration, phases, .. } = result;
    let mut samples = vec![
        ProbeSample::new("strobe_check_up", failure.is_none()),
        ProbeSample::new("strobe_check_duration_seconds", duration.as_secs_f64()),
        ProbeSample::new("probe_success", failure.is_none()),
        ProbeSample::new("probe_duration_seconds", duration.as_secs_f64()),
        ProbeSample::new("probe_dns_lookup_time_seconds", phases.resolve.as_secs_f64()),
    ];
    if let Some(failure) = failure {
        samples
            .push(ProbeSample::new(REASON, 1.0).with("reason", reason_label(&failure.to_string())));
    }
    if let Some(tls) = result.tls {
        samples.push(ProbeSample::new("probe_tls_version_info", 1.0).with("version", tls.version));
        samples.extend(tls.expires_s.map(|end_s| ProbeSample::new(EXPIRY, end_s as f64)));
    }
    samples.extend(result.chain_end_s.map(|end_s| ProbeSample::new(CHAIN_EXPIRY, end_s as f64)));
    for (site, life) in &result.certificates {
        let values = [(SITE_EXPIRY, life.end_s), (SITE_LIFETIME, life.end_s - life.start_s)];
        samples.extend(values.map(|(metric, seconds)| {
            ProbeSample::new(metric, seconds as f64).with("endpoint", site.clone())
        }));
    }
    samples.extend(
        result
            .refused_certificate
            .clone()
            .map(|hash| ProbeSample::new(REFUSED, 1.0).with("sha256", hash)),
    );

    if kind.is_http() {
        samples.extend(http_samples(result));
    } else if *kind == ProbeKind::Icmp {
        let times =
            [("resolve", phases.resolve), ("setup", phases.connect), ("rtt", phases.processing)];
        samples.extend(
            times.map(|(phase, time)| phase_sample("probe_icmp_duration_seconds", phase, time)),
        );
    }
    samples
}

fn http_samples(result: &ProbeResult) -> impl Iterator<Item = ProbeSample> {
    let ProbeResult { phases, response, .. } = result;
    let times = [
        ("resolve", phases.resolve),
        ("connect", phases.connect),
        ("tls", phases.tls),
        ("processing", phases.processing),
        ("transfer", phases.transfer),
    ];
    let failure = match &result.failure {
        Some(ProbeError::AfterRedirect { failure, .. }) => Some(&**failure),
        failure => failure.as_ref(),
    };

    // Without a response these are 0, and a length that the response does not state is -1.
    let length = response.map(|facts| facts.content_length.map_or(-1.0, |bytes| bytes as f64));
    let facts = [
        ProbeSample::new("probe_http_status_code", response.map_or(0, |facts| facts.status)),
        ProbeSample::new("probe_http_version", response.map_or(0.0, |facts| facts.version)),
        ProbeSample::new("probe_http_content_length", length.unwrap_or_default()),
        ProbeSample::new(
            "probe_http_uncompressed_body_length",
            response.map_or(0.0, |facts| facts.body_bytes as f64),
        ),
        ProbeSample::new("probe_http_redirects", result.redirect_count),
        ProbeSample::new("probe_http_ssl", result.tls.is_some()),
        ProbeSample::new(
            "probe_failed_due_to_regex",
            matches!(failure, Some(ProbeError::TextMissing)),
        ),
    ];
    facts
        .into_iter()
        .chain(times.map(|(phase, time)| phase_sample("probe_http_duration_seconds", phase, time)))
}

fn phase_sample(metric: &'static str, phase: &'static str, time: Duration) -> ProbeSample {
    ProbeSample::new(metric, time.as_secs_f64()).with("phase", phase)
}

pub(crate) const STRIKES: &str = "strobe_check_strikes";
pub(crate) const EXPIRY: &str = "probe_ssl_earliest_cert_expiry";
const CHAIN_EXPIRY: &str = "probe_ssl_last_chain_expiry_timestamp_seconds";
pub(crate) const SITE_EXPIRY: &str = "strobe_check_certificate_expiry_timestamp_seconds";
pub(crate) const SITE_LIFETIME: &str = "strobe_check_certificate_lifetime_seconds";
pub(crate) const REFUSED: &str = "strobe_check_refused_certificate";
