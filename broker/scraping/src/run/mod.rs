//! The threads of scraping. Only the survey of the other brokers runs if there is nothing to scrape.

mod generated;
mod roster;
mod scheduler;
mod workers;

use super::ScrapeService;
use super::discovery::TargetSources;
use super::plan::{JobOrigin, PlannedJob};
use crate::kubernetes::rule_objects::RuleSpecReader;
use generated::JobGenerator;
use roster::RosterSurvey;
use scheduler::ScrapeScheduler;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::lock;

/// Starts the threads that discover and scrape targets.
pub fn start(
    parts: &BrokerParts,
    service: &Arc<ScrapeService>,
    rule_reader: &'static dyn RuleSpecReader,
) -> Result<(), BrokerError> {
    let mut survey = RosterSurvey::new(Arc::clone(service), Arc::clone(&parts.plane));
    parts.threads.repeat("strobe-scrapers", move || survey.turn())?;

    if !service.is_configured() {
        return Ok(());
    }
    service.reload().map_err(|why| BrokerError::Agreed(why.to_string()))?;

    if service.kubernetes.is_enabled() {
        let mut generator = JobGenerator::new(Arc::clone(service), rule_reader);
        parts.threads.repeat("strobe-monitors", move || {
            generator.turn();
            DISCOVER_EVERY
        })?;
    }

    let mut sources = TargetSources::default();
    let shared = Arc::clone(service);
    parts.threads.repeat("strobe-targets", move || {
        update_plan(&shared, &mut sources);
        DISCOVER_EVERY
    })?;

    let mut scheduler = ScrapeScheduler::new(Arc::clone(service));
    parts.threads.repeat("strobe-schedule", move || scheduler.turn())?;

    let writes = Arc::clone(&service.writes);
    parts.threads.repeat("strobe-scraped", move || {
        writes.flush_scraped();
        COMMIT_EVERY
    })
}

fn update_plan(service: &ScrapeService, sources: &mut TargetSources) {
    let Some(config) = service.config() else { return };

    // A job of the file comes last, and so replaces a generated one of the same name.
    let configured = config
        .jobs
        .values()
        .map(|job| PlannedJob { job: Arc::clone(job), origin: JobOrigin::Configured });
    let generated = lock(&service.generated).jobs.clone();
    let jobs: BTreeMap<String, PlannedJob> = generated
        .into_iter()
        .chain(configured)
        .map(|planned| (planned.job.name.clone(), planned))
        .collect();
    sources.refresh(&Vec::from_iter(jobs.values().flat_map(|planned| &planned.job.discovery)));

    let mut plan = service.plan().unwrap_or_default();
    if let Some(next) = plan.successor(&jobs, sources) {
        let known: HashSet<&String> = plan.problems.iter().collect();
        next.problems
            .iter()
            .filter(|problem| !known.contains(problem))
            .for_each(|problem| log::warn!("{problem}"));
        plan = Arc::new(next);
    }
    *lock(&service.plan) = Some(plan);
    lock(&service.metadata).retain(|_, metadata| metadata.strong_count() > 0);
}

const DISCOVER_EVERY: Duration = Duration::from_secs(1);
const COMMIT_EVERY: Duration = Duration::from_millis(200);
