//! One scrape, and what a target keeps from one to the next.

use super::ScrapeService;
use super::body::BodyLimit;
use super::client::{KeptConnection, OutgoingRequest, ReceivedResponse};
use super::left_over_series::{LeftOverSearch, SearchCause, SearchContext, SearchProgress};
use super::plan::{JobOrigin, PlannedTarget};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::http::client::RequestError;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::scrape_buffer::ScrapedValue;
use strobe_broker_metrics::series_limits::SeriesHash;
use strobe_formats::prometheus_text::BoundLabel;
use strobe_scrape::cache::{ScrapeContent, ScrapeCounts, SeriesCache};
use strobe_scrape::exposition::{ExpositionReader, MetricMetadata, excerpt};
use strobe_scrape::label_limits::{excess, narrowed};
use strobe_scrape::target::ScrapeTarget;
use strobe_wire::schema::STALE;

#[derive(Debug, Default)]
pub(super) struct TargetSlot {
    /// Held for a whole scrape. `None` while this broker does not scrape the target.
    state: Mutex<Option<Box<ScrapeState>>>,
    /// Set until the series that no scrape here has seen go have been ended.
    search: Mutex<Option<LeftOverSearch>>,
    pub(super) status: Mutex<TargetStatus>,
}

#[derive(Debug)]
struct ScrapeState {
    cache: SeriesCache<SeriesHash>,
    /// In the order of [`REPORT_METRICS`].
    report_keys: [SeriesHash; REPORT_METRICS.len()],
    connection: Option<KeptConnection>,
    usual_bytes: usize,
    /// What the broker has to say about a page that it made itself.
    page_warning: Option<String>,
    /// The target with the labels that its `up` has, if it has more than can be stored.
    narrowed: Option<ScrapeTarget>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct TargetStatus {
    /// Set by the scheduler, and cleared by the end of the scrape.
    pub(super) is_busy: bool,
    /// Set when the target has left the plan, and is only in the schedule for its search.
    pub(super) is_removed: bool,
    pub(super) scraped_ms: Option<i64>,
    pub(super) duration: Duration,
    pub(super) samples: usize,
    pub(super) error: Option<String>,
    /// Says which samples of a successful scrape were not stored.
    pub(super) warning: Option<String>,
    pub(super) metadata: Option<Arc<Vec<MetricMetadata>>>,
}

/// A target at one of its scheduled times.
pub(super) struct DueScrape {
    pub(super) planned: PlannedTarget,
    pub(super) at_ms: i64,
}

/// How a scrape gets its response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionUse {
    Keep,
    Close,
    /// No worker is free, so the scrape fails at once.
    Refuse,
}

/// Why a target has given no response.
#[derive(Debug, thiserror::Error)]
enum ScrapeError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("{0}. {UNVERIFIED_KUBELET}")]
    UnverifiedKubelet(RequestError),
    #[error("not scraped: the target has {0}")]
    TargetLabels(String),
    #[error("target_limit exceeded ({count} targets, and the limit is {limit})")]
    TargetLimit { count: usize, limit: usize },
    #[error("not tried again: too many scrapes are in progress")]
    Busy,
    #[error("{NOT_ITS_POD}")]
    NotItsPod,
    #[error("{0}")]
    PodStates(String),
}

impl TargetSlot {
    /// Forgets the series without marking them stale: another broker goes on with them.
    pub(super) fn release(&self) {
        *lock(&self.state) = None;
        *lock(&self.search) = None;
        *lock(&self.status) = TargetStatus::default();
    }

    /// Returns whether this broker has scraped the target, and so knows its series.
    pub(super) fn has_scraped(&self) -> bool {
        lock(&self.state).is_some()
    }

    pub(super) fn has_search(&self, now_ms: i64) -> bool {
        lock(&self.search).as_ref().is_some_and(|search| !search.has_expired(now_ms))
    }
}

impl DueScrape {
    pub(super) fn run(&self, service: &ScrapeService, connection: ConnectionUse) {
        let status = &self.planned.slot.status;
        if lock(status).is_removed {
            self.end_left_over_series(service);
            lock(status).is_busy = false;
            return;
        }

        self.scrape(service, connection);
        if connection != ConnectionUse::Refuse {
            self.end_left_over_series(service);
        }
    }

    /// Plans a search for the series of `target` that this broker does not know.
    pub(super) fn plan_search(&self, cause: SearchCause, target: &ScrapeTarget) {
        let search = LeftOverSearch::new(cause, target.report_labels("up"), self.at_ms);
        *lock(&self.planned.slot.search) = Some(search);
    }

    /// No lock is held during the search, so that the next scrape does not wait for it.
    fn end_left_over_series(&self, service: &ScrapeService) {
        let Some(mut search) = lock(&self.planned.slot.search).take() else { return };
        let context = SearchContext {
            queries: &service.queries,
            writes: &service.writes,
            roster: &service.roster(),
        };
        if search.advance(&context, self.at_ms) == SearchProgress::Unfinished {
            lock(&self.planned.slot.search).get_or_insert(search);
        }
    }

    fn scrape(&self, service: &ScrapeService, connection: ConnectionUse) {
        let job = &self.planned.pool.job;
        let started_at = monotonic();

        // A target whose own labels are too many still needs an `up`, or no alert could fire for it.
        let target = self.planned.target();
        let own_excess = excess(&target.report_labels("up"));
        let narrowed = own_excess
            .is_some()
            .then(|| ScrapeTarget { labels: narrowed(&target.labels), ..target.clone() });
        if lock(&self.planned.slot.state).as_ref().is_some_and(|it| it.narrowed != narrowed) {
            self.retire(service);
        }
        let target = narrowed.as_ref().unwrap_or(target);

        let mut state = lock(&self.planned.slot.state);
        let state = state.get_or_insert_with(|| {
            self.plan_search(SearchCause::FirstScrape, target);
            ScrapeState::new(service, target, narrowed.clone())
        });
        let response = match own_excess {
            Some(excess) => Err(ScrapeError::TargetLabels(excess)),
            None => self.respond(service, state, connection),
        };
        state.connection.take_if(|_| connection != ConnectionUse::Keep || response.is_err());

        // Samples take many times the memory of their text.
        let body_bytes = response.as_ref().map_or(0, |it| it.body.bytes.len());
        let _turn = (body_bytes > LARGE_BYTES_MIN).then(|| lock(&LARGE_RESPONSES));
        let translated = response
            .as_ref()
            .ok()
            .and_then(|it| job.protobuf_as_text(&it.content_type, &it.body.bytes));
        let mut counts = ScrapeCounts::default();
        let mut metadata = lock(&self.planned.slot.status).metadata.clone();
        let content = response.as_ref().map_err(ToString::to_string).and_then(|response| {
            let text =
                translated.as_ref().map(Result::as_ref).transpose().map_err(ToString::to_string)?;
            let body = text.map_or(response.body.bytes.as_slice(), String::as_bytes);
            let reader = ExpositionReader::new(job, &response.content_type, body);
            let content = state
                .cache
                .read(job, target, reader.clone(), &mut counts)
                .map_err(|why| why.to_string())?;
            metadata = Some(service.shared_metadata(content.metadata_digest, &reader));
            state.usual_bytes = body_bytes;
            Ok(content)
        });
        let error = self.error_of(content.as_ref());
        let content = content.unwrap_or_else(|_| state.end_series());

        let duration = monotonic() - started_at;
        let report = [
            f64::from(error.is_none()),
            duration.as_secs_f64(),
            counts.scraped as f64,
            counts.after_relabeling as f64,
            counts.new_series as f64,
            target.timeout_ms as f64 / 1000.0,
            job.limits.samples.unwrap_or(0) as f64,
            if matches!(response, Err(ScrapeError::Request(RequestError::BodyTooLarge))) {
                -1.0
            } else {
                body_bytes as f64
            },
        ];
        let warning =
            self.store(service, state, &content, report).or_else(|| state.page_warning.take());
        *lock(&self.planned.slot.status) = TargetStatus {
            scraped_ms: Some(self.at_ms),
            duration,
            samples: counts.scraped,
            error,
            warning,
            metadata,
            ..TargetStatus::default()
        };
    }

    fn error_of(&self, content: Result<&ScrapeContent<'_, SeriesHash>, &String>) -> Option<String> {
        match content {
            Ok(content) => content.oversized.first().map(|line| self.explain_oversized(line)),
            Err(why) => Some(why.clone()),
        }
    }

    fn explain_oversized(&self, line: &[u8]) -> String {
        let job = &self.planned.pool.job;
        let labels = job.series_labels(self.planned.target(), line, BoundLabel::default());
        let excess = labels.ok().flatten().and_then(|labels| excess(&labels));
        let excess = excess.as_deref().unwrap_or("too many labels");
        format!("a series has {excess}, so it is not stored: {}", excerpt(line))
    }

    /// Marks all series of a target that is gone as stale.
    pub(super) fn retire(&self, service: &ScrapeService) {
        if let Some(mut state) = lock(&self.planned.slot.state).take() {
            let content = state.end_series();
            self.store(service, &state, &content, [f64::from_bits(STALE); REPORT_METRICS.len()]);
        }
    }

    fn respond(
        &self,
        service: &ScrapeService,
        state: &mut ScrapeState,
        connection: ConnectionUse,
    ) -> Result<ReceivedResponse, ScrapeError> {
        match (self.planned.pool.origin, &service.pod_states) {
            (JobOrigin::PodStates, Some(states)) if connection != ConnectionUse::Refuse => {
                let page = states.page().map_err(ScrapeError::PodStates)?;
                state.page_warning = page.warning;
                Ok(ReceivedResponse::of_page(page.text))
            }
            (JobOrigin::Confined, _) if !self.planned.is_at_its_pod() => {
                Err(ScrapeError::NotItsPod)
            }
            _ => self.fetch(state, connection).map_err(|why| match why {
                ScrapeError::Request(why) if why.is_untrusted() && self.planned.is_kubelet() => {
                    ScrapeError::UnverifiedKubelet(why)
                }
                other => other,
            }),
        }
    }

    fn fetch(
        &self,
        state: &mut ScrapeState,
        connection: ConnectionUse,
    ) -> Result<ReceivedResponse, ScrapeError> {
        let pool = &self.planned.pool;
        let target = self.planned.target();
        if let Some(limit) = pool.job.limits.targets.filter(|limit| pool.active.len() > *limit) {
            return Err(ScrapeError::TargetLimit { count: pool.active.len(), limit });
        }
        if connection == ConnectionUse::Refuse {
            return Err(ScrapeError::Busy);
        }

        // A late start shortens the timeout, or a hanging target would fall further behind each time.
        let left_ms = (self.at_ms + target.interval_ms - wall_ms())
            .clamp(target.timeout_ms / 2, target.timeout_ms);
        let request = OutgoingRequest {
            url: &target.url,
            headers: &[
                ["accept", &pool.job.accept],
                ["accept-encoding", if pool.job.accepts_gzip { "gzip" } else { "identity" }],
                [
                    "x-prometheus-scrape-timeout-seconds",
                    &(target.timeout_ms as f64 / 1000.0).to_string(),
                ],
            ],
            body: None,
            deadline: monotonic() + Duration::from_millis(left_ms.unsigned_abs()),
            limit: BodyLimit {
                bytes: pool.job.limits.body_bytes.unwrap_or(BODY_BYTES_DEFAULT),
                usual_bytes: state.usual_bytes,
            },
        };
        Ok(pool.client.send(&request, &mut state.connection)?)
    }

    /// Returns what was not stored, if anything.
    fn store(
        &self,
        service: &ScrapeService,
        state: &ScrapeState,
        content: &ScrapeContent<'_, SeriesHash>,
        report: [f64; REPORT_METRICS.len()],
    ) -> Option<String> {
        let job = &self.planned.pool.job;
        let target = state.narrowed.as_ref().unwrap_or_else(|| self.planned.target());
        let report_count = if job.has_extra_metrics { report.len() } else { USUAL_REPORT_COUNT };
        let report_keys = &state.report_keys[..report_count];
        let at_ms = self.at_ms;

        // The store keeps the first sample of a time. As in Prometheus, that is a target's own `up`.
        let mut values =
            Vec::with_capacity(content.samples.len() + report_count + content.stale.len());
        values.extend(content.samples.iter().map(|it| ScrapedValue {
            key: it.key,
            at_ms: it.at_ms.unwrap_or(at_ms),
            value: it.value,
        }));
        values.extend(report_keys.iter().zip(report).map(|(&key, value)| ScrapedValue {
            key,
            at_ms,
            value,
        }));
        values.extend(
            content
                .stale
                .iter()
                .filter(|key| !report_keys.contains(key))
                .map(|&key| ScrapedValue { key, at_ms, value: f64::from_bits(STALE) }),
        );
        let labels_at = |index: usize| match index.checked_sub(content.samples.len()) {
            None => job
                .series_labels(target, content.samples[index].text, content.samples[index].bound)
                .ok()?,
            Some(index) => Some(target.report_labels(REPORT_METRICS[..report_count].get(index)?)),
        };
        let mut warnings = service.writes.buffer_scraped(&values, &labels_at);

        for (lines, why) in [
            (&content.duplicates, "whose series occurs twice after relabeling"),
            (&content.oversized, "with too many or too long labels"),
        ] {
            service.writes.scraped.dropped_samples.fetch_add(lines.len() as u64, Ordering::Relaxed);
            warnings.extend(lines.first().map(|first| {
                format!("dropped samples {why}: {}, such as {}", lines.len(), excerpt(first))
            }));
        }
        (!warnings.is_empty()).then(|| warnings.join("; "))
    }
}

impl ScrapeState {
    fn new(
        service: &ScrapeService,
        target: &ScrapeTarget,
        narrowed: Option<ScrapeTarget>,
    ) -> Box<Self> {
        let usual = REPORT_METRICS[..USUAL_REPORT_COUNT].iter();
        service.writes.reserve_series(usual.map(|metric| target.report_labels(metric)));
        Box::new(Self {
            cache: SeriesCache::new(SeriesHash::of),
            report_keys: REPORT_METRICS.map(|metric| SeriesHash::of(&target.report_labels(metric))),
            connection: None,
            usual_bytes: 0,
            page_warning: None,
            narrowed,
        })
    }

    fn end_series(&mut self) -> ScrapeContent<'static, SeriesHash> {
        ScrapeContent { stale: self.cache.mark_stale(), ..ScrapeContent::with_capacity(0) }
    }
}

const REPORT_METRICS: [&str; 8] = [
    "up",
    "scrape_duration_seconds",
    "scrape_samples_scraped",
    "scrape_samples_post_metric_relabeling",
    "scrape_series_added",
    "scrape_timeout_seconds",
    "scrape_sample_limit",
    "scrape_body_size_bytes",
];
/// The others need `extra_scrape_metrics`.
const USUAL_REPORT_COUNT: usize = 5;
const NOT_ITS_POD: &str = "not scraped: outside a trusted namespace, a monitor may scrape only the addresses of that namespace's pods";
const UNVERIFIED_KUBELET: &str = "Many kubelets sign their own certificate: enable their serverTLSBootstrap, or set the chart's scrape.kubeletInsecureSkipVerify";
const BODY_BYTES_DEFAULT: usize = 128 << 20;
const LARGE_BYTES_MIN: usize = 1 << 20;
static LARGE_RESPONSES: Mutex<()> = Mutex::new(());
