//! The state of targets. Each broker describes those that it scrapes, and the one that was asked merges the parts.

use super::ScrapeService;
use super::plan::{PlannedTarget, ScrapePlan, ScrapePool};
use super::routes::types::{
    ListedMetadata, ListedPool, ListedTarget, RelabelStep, TargetFilter, TargetList, TargetState,
};
use super::slot::TargetStatus;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_config::labels::LabelSet;
use strobe_promql::LabelScope;
use strobe_scrape::target::TargetError;
use strobe_wire::secret_url::without_secrets;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct ReportRequest {
    pub(super) filter: TargetFilter,
    pub(super) scope: String,
    /// Asks for the metadata of this metric, or if it is empty of all.
    pub(super) metadata_of: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct TargetReport {
    pub(super) list: TargetList,
    pub(super) metadata: Vec<SharedMetadata>,
    /// A sentence for each broker whose part is missing.
    pub(super) gaps: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct SharedMetadata {
    pub(super) targets: Vec<LabelSet>,
    pub(super) metrics: Vec<ListedMetadata>,
}

impl ScrapeService {
    pub(super) fn cluster_report(
        &self,
        filter: TargetFilter,
        scope: &LabelScope,
        metadata_of: Option<&str>,
    ) -> TargetReport {
        let request = ReportRequest {
            filter,
            scope: scope.as_str().to_owned(),
            metadata_of: metadata_of.map(str::to_owned),
        };
        let body = serde_json::to_vec(&request).expect("it has no map");
        let members = self.peers.members();
        let asked_at = monotonic();
        let mut answers = self.peers.ask_each(
            REPORT_PATH,
            members.keys().map(|id| (*id, body.clone())),
            || {},
            |_| elapsed_ms(asked_at) < ANSWER_MS_MAX,
        );

        // A broker of a version that cannot scrape answers 404.
        let mut parts = Vec::new();
        let mut missing = BTreeSet::new();
        for id in members.into_keys() {
            match answers
                .remove(&id)
                .flatten()
                .map(|it| (it.status, serde_json::from_slice::<TargetReport>(&it.body)))
            {
                Some((200, Ok(part))) => parts.push(part),
                Some((404, _)) => {}
                _ => _ = missing.insert(id),
            }
        }

        let mut report = self.own_report(&request, scope, &missing);
        for part in parts {
            report.list.merge(part.list);
            report.metadata.extend(part.metadata);
        }
        report.list.keep_first(request.filter.limit);
        let missing = missing.iter().filter(|_| report.list.is_configured);
        report.gaps = missing
            .map(|id| format!("broker {id} did not answer, so the state of its targets is unknown"))
            .collect();
        report
    }

    /// Also lists the targets of the `missing` brokers.
    pub(super) fn own_report(
        &self,
        request: &ReportRequest,
        scope: &LabelScope,
        missing: &BTreeSet<u64>,
    ) -> TargetReport {
        let plan = self.plan().unwrap_or_default();
        let roster = self.roster();
        let filter = &request.filter;
        let mut list = TargetList { is_configured: self.is_configured(), ..TargetList::default() };
        let mut metadata = BTreeMap::new();

        for planned in
            plan.targets.values().filter(|it| scope.allows(|name| it.target().labels.value(name)))
        {
            let (broker, status) = match roster.scraper(planned.id, planned.target().is_local) {
                Some(broker) if broker == roster.me => (broker, lock(&planned.slot.status).clone()),
                Some(broker) if missing.contains(&broker) => (broker, TargetStatus::default()),
                _ => continue,
            };
            if let Some((wanted, known)) =
                request.metadata_of.as_ref().zip(status.metadata.as_ref())
            {
                let metrics = known
                    .iter()
                    .filter(|it| wanted.is_empty() || it.metric == *wanted)
                    .map(ListedMetadata::from);
                let entry = metadata.entry(Arc::as_ptr(known)).or_insert_with(|| {
                    (
                        Arc::clone(known),
                        SharedMetadata { targets: Vec::new(), metrics: metrics.collect() },
                    )
                });
                entry.1.targets.push(planned.target().labels.clone().into());
            }
            let mut row = active_row(planned, status, broker);
            list.pools.entry(row.pool.clone()).or_default().count(&row);
            if filter.admits_kind(&row.pool, row.state) {
                row.discovered_labels = planned.pool.discovered_labels(planned.discovered());
                add_if_matching(&mut list, row, &planned.pool, filter);
            }
        }

        // Neither has labels that a scope could be checked against.
        if !scope.is_limited() {
            plan.pools.values().for_each(|pool| add_dropped(&mut list, pool, filter));
            list.problems = self.problems(&plan, roster.me);
            list.notes
                .extend(self.config().iter().flat_map(|it| &it.warnings).map(ToString::to_string));
        }
        list.keep_first(filter.limit);

        // Pushed metrics belong to no target.
        let pushed = request
            .metadata_of
            .iter()
            .flat_map(|wanted| self.writes.otlp_senders.metadata(wanted, scope));
        let metrics = Vec::from_iter(
            pushed.map(|known| ListedMetadata { metric: known.metric, texts: known.texts }),
        );
        let pushed = (!metrics.is_empty()).then(|| SharedMetadata { targets: Vec::new(), metrics });
        TargetReport {
            list,
            metadata: metadata.into_values().map(|it| it.1).chain(pushed).collect(),
            gaps: Vec::new(),
        }
    }

    fn problems(&self, plan: &ScrapePlan, me: u64) -> BTreeSet<String> {
        let buffer = &self.writes.scraped;
        let is_skipping =
            (wall_ms() - self.skipped_at_ms.load(Ordering::Relaxed)).abs() < SKIP_SHOWN_MS;
        let own = [
            super::kubernetes::pod_labels::problem(),
            lock(&self.loaded).has_reload_failed.then(|| "the last reload failed, so the previous prometheus.yml is in force; run `strobe alerts reload` to see why".to_owned()),
            lock(&buffer.failure).as_ref().map(|why| format!("scraped samples are being dropped: {why}")),
            is_skipping.then(|| "scrapes were skipped in the last 5 minutes: the broker is overloaded, or too many targets hang".to_owned()),
        ];
        let own = own
            .into_iter()
            .flatten()
            .map(|text| if me == 0 { text } else { format!("broker {me}: {text}") });
        let generated = lock(&self.generated).problems.clone();
        own.chain(generated).chain(plan.problems.iter().cloned()).collect()
    }
}

fn active_row(planned: &PlannedTarget, status: TargetStatus, broker: u64) -> ListedTarget {
    let target = planned.target();
    ListedTarget {
        id: format!("{:016x}", planned.id.0),
        pool: planned.pool.job.name.clone(),
        state: match (status.scraped_ms, &status.error) {
            (None, _) => TargetState::Unknown,
            (_, None) => TargetState::Up,
            _ => TargetState::Down,
        },
        url: without_secrets(&target.url),
        labels: target.labels.clone().into(),
        error: status.error,
        warning: status.warning,
        scraped_ms: status.scraped_ms,
        duration_s: status.duration.as_secs_f64(),
        samples: status.samples,
        interval_ms: target.interval_ms,
        timeout_ms: target.timeout_ms,
        broker,
        ..ListedTarget::default()
    }
}

fn add_dropped(list: &mut TargetList, pool: &ScrapePool, filter: &TargetFilter) {
    let counts: &mut ListedPool = list.pools.entry(pool.job.name.clone()).or_default();
    counts.dropped = pool.dropped.len();
    if !filter.admits_kind(&pool.job.name, TargetState::Dropped) {
        return;
    }
    let kept = pool.job.limits.dropped_targets.unwrap_or(usize::MAX);
    list.notes
        .extend((pool.dropped.len() > kept).then(|| {
            format!("job {:?}: `keep_dropped_targets` hides some targets", pool.job.name)
        }));
    for target in pool.dropped.iter().take(kept) {
        let row = ListedTarget {
            id: format!("{:016x}", target.id.0),
            pool: pool.job.name.clone(),
            state: TargetState::Dropped,
            discovered_labels: pool.discovered_labels(target),
            error: (target.outcome != TargetError::Dropped).then(|| target.outcome.to_string()),
            ..ListedTarget::default()
        };
        add_if_matching(list, row, pool, filter);
    }
}

fn add_if_matching(
    list: &mut TargetList,
    mut row: ListedTarget,
    pool: &ScrapePool,
    filter: &TargetFilter,
) {
    if !filter.admits(&row) {
        return;
    }
    for rule in pool.job.relabeling.iter().filter(|_| filter.steps) {
        let mut labels =
            row.steps.last().map_or(&row.discovered_labels, |step| &step.labels).clone();
        let is_kept = rule.apply(&mut labels);
        row.steps.push(RelabelStep { rule: rule.to_string(), line: rule.line(), labels, is_kept });
        if !is_kept {
            break;
        }
    }
    list.add(row, filter.limit);
}

pub(super) const REPORT_PATH: &str = "/peer/v1/scrape-targets";
const ANSWER_MS_MAX: u64 = 5_000;
const SKIP_SHOWN_MS: i64 = 300_000;
