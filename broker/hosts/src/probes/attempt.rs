//! Runs one probe once, and blocks until it has ended.

use super::credentials::CheckCredentials;
use super::failure::ProbeError;
use super::trust::CertificateLife;
use super::{http, icmp};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use strobe_broker_base::http::client::TlsFacts;
use strobe_broker_base::settings::check_spec::{ProbeKind, ProbeSpec};
use strobe_broker_base::system::clock::monotonic;
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_wire::lookup::addresses;
use url::Url;

/// The labels `instance` and `check` of a probe's series.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct ProbeId {
    pub(super) instance: String,
    pub(super) check: String,
}

/// A probe of one machine or site.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProbeJob {
    pub(super) id: ProbeId,
    pub(super) spec: ProbeSpec,
    /// The machine's address or DNS name, or nothing.
    address: String,
    pub(super) timeout: Duration,
}

/// What an attempt has found, as far as it came.
#[derive(Default, Debug)]
pub struct ProbeResult {
    pub(super) failure: Option<ProbeError>,
    pub(super) duration: Duration,
    /// Summed over all redirects.
    pub(super) phases: ProbePhases,
    pub(super) redirect_count: u8,
    /// That of the last request.
    pub(super) tls: Option<TlsFacts>,
    /// When the last of its verified chains ends.
    pub(super) chain_end_s: Option<i64>,
    /// For each host and port on the way, the certificate that needs renewal first.
    pub(super) certificates: BTreeMap<String, CertificateLife>,
    /// The SHA-256 of a certificate that a pin would let pass.
    pub(super) refused_certificate: Option<String>,
    pub(super) response: Option<ResponseFacts>,
}

#[derive(Default, Debug)]
pub(super) struct ProbePhases {
    pub(super) resolve: Duration,
    pub(super) connect: Duration,
    pub(super) tls: Duration,
    /// From the request to the start of its answer.
    pub(super) processing: Duration,
    pub(super) transfer: Duration,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ResponseFacts {
    pub(super) status: u16,
    pub(super) version: f64,
    pub(super) content_length: Option<u64>,
    pub(super) body_bytes: u64,
}

/// A probe while it runs.
pub(super) struct ProbeAttempt<'a> {
    pub(super) spec: &'a ProbeSpec,
    pub(super) credentials: &'a CheckCredentials,
    pub(super) deadline: Instant,
    pub(super) result: ProbeResult,
}

impl ProbeJob {
    pub(super) fn new(target: &TargetRecord, spec: ProbeSpec, timeout: Duration) -> Self {
        let id = ProbeId { instance: target.name.clone(), check: spec.kind.to_string() };
        Self { id, spec, address: target.address.clone(), timeout }
    }

    /// Returns this probe with the address that `find` has for its machine's name, if it needs and lacks one.
    pub(crate) fn with_found_address(&self, find: impl Fn(&str) -> Option<IpAddr>) -> Option<Self> {
        if !self.address.is_empty() || matches!(self.spec.kind, ProbeKind::Url(_)) {
            return None;
        }
        Some(Self { address: find(&self.id.instance)?.to_string(), ..self.clone() })
    }

    pub(crate) fn run(&self, credentials: &CheckCredentials) -> ProbeResult {
        let started_at = monotonic();
        let deadline = started_at + self.timeout;
        let mut attempt = ProbeAttempt {
            spec: &self.spec,
            credentials,
            deadline,
            result: ProbeResult::default(),
        };
        let failure = self.try_run(&mut attempt).err();
        ProbeResult { failure, duration: monotonic() - started_at, ..attempt.result }
    }

    fn try_run(&self, attempt: &mut ProbeAttempt<'_>) -> Result<(), ProbeError> {
        let address = self.address.parse().ok();
        match &self.spec.kind {
            ProbeKind::Url(url) => http::get(attempt, url.clone(), None),
            ProbeKind::Https { port, path } => http::get(attempt, self.url(*port, path)?, address),
            ProbeKind::Tls { port } => http::handshake(attempt, &self.url(*port, "/")?, address),
            ProbeKind::Icmp if self.address.is_empty() => icmp::ping(attempt, &self.id.instance),
            ProbeKind::Icmp => icmp::ping(attempt, &self.address),
        }
    }

    /// Returns the URL of a port of the machine. Its host is the name that the certificate must have.
    fn url(&self, port: u16, path: &str) -> Result<Url, ProbeError> {
        // An address that is a DNS name comes first: the machine's own name may be only a nickname.
        let name = &self.id.instance;
        let has_dns_address = !self.address.is_empty() && self.address.parse::<IpAddr>().is_err();
        let is_host = |text: &str| text.parse::<IpAddr>().is_ok() || url::Host::parse(text).is_ok();
        let host = if has_dns_address || !is_host(name) { &self.address } else { name };

        let place = match host.parse() {
            Ok(ip) => SocketAddr::new(ip, port).to_string(),
            Err(_) => format!("{host}:{port}"),
        };
        Url::parse(&format!("https://{place}{path}")).map_err(|_| ProbeError::NoAddress)
    }
}

impl ProbeAttempt<'_> {
    /// Returns at least one address. The system's resolver cannot be interrupted, so this may end after the deadline.
    pub(super) fn resolve(&mut self, host: &str, port: u16) -> Result<Vec<SocketAddr>, ProbeError> {
        if let Ok(ip) = host.parse() {
            return Ok(vec![SocketAddr::new(ip, port)]);
        }

        let started_at = monotonic();
        let found = addresses(&format!("{host}:{port}"));
        self.result.phases.resolve += monotonic() - started_at;
        self.time_left("resolving the name")?;
        found.map_err(|_| ProbeError::Unresolved(host.to_owned()))
    }

    /// `doing` completes "timed out".
    pub(super) fn time_left(&self, doing: &'static str) -> Result<Duration, ProbeError> {
        let left = self.deadline.saturating_duration_since(monotonic());
        if left.is_zero() { Err(ProbeError::TimedOut(doing)) } else { Ok(left) }
    }
}
