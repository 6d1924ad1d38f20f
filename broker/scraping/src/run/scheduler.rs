//! Starts each scrape at its time, if the target is this broker's.
//!
//! A target that has left the plan stays in the schedule until its next time, and then gets its stale markers. If it is
//! back by then, it gets none. It stays longer while a [search](crate::left_over_series) for its series lasts.
//!
//! When the wall clock is set, the next scrape of each target keeps its distance in real time, and the one after it
//! returns to the target's usual times.

use super::workers::ScrapeWorkers;
use crate::ScrapeService;
use crate::left_over_series::SearchCause;
use crate::plan::{PlannedTarget, ScrapePlan};
use crate::slot::{ConnectionUse, DueScrape};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_scrape::sharing::{ScraperRoster, TargetId};

pub(super) struct ScrapeScheduler {
    service: Arc<ScrapeService>,
    workers: ScrapeWorkers,
    plan: Arc<ScrapePlan>,
    /// By time. Each target is in it once.
    schedule: BTreeMap<(i64, TargetId), PlannedTarget>,
    /// Scrapes that are due, but wait for their predecessor or for a worker.
    waiting: Vec<DueScrape>,
    served_through_ms: i64,
    /// Both clocks at the last turn.
    turned_ms: i64,
    turned_at: Instant,
}

impl ScrapeScheduler {
    pub(super) fn new(service: Arc<ScrapeService>) -> Self {
        Self {
            workers: ScrapeWorkers::new(Arc::clone(&service)),
            service,
            plan: Arc::default(),
            schedule: BTreeMap::new(),
            waiting: Vec::new(),
            served_through_ms: wall_ms(),
            turned_ms: wall_ms(),
            turned_at: monotonic(),
        }
    }

    /// Returns how long to wait.
    pub(super) fn turn(&mut self) -> Duration {
        let now_ms = wall_ms();
        self.follow_clock_step(now_ms);
        if let Some(plan) = self.service.plan().filter(|plan| !Arc::ptr_eq(plan, &self.plan)) {
            self.follow(plan);
        }

        let mut due = std::mem::take(&mut self.waiting);
        while let Some(entry) = self.schedule.first_entry().filter(|entry| entry.key().0 <= now_ms)
        {
            let ((at_ms, id), planned) = entry.remove_entry();
            if self.plan.targets.contains_key(&id) {
                // After a step, the next of its usual times may be too near.
                self.add(planned.clone(), now_ms.max(at_ms + planned.target().interval_ms / 2));
            }
            due.push(DueScrape { planned, at_ms });
        }
        self.served_through_ms = self.served_through_ms.max(now_ms);
        let roster = self.service.roster();
        self.waiting =
            due.into_iter().filter_map(|scrape| self.start(scrape, &roster, now_ms)).collect();

        let wait_ms_max = if self.waiting.is_empty() { WAIT_MS_MAX } else { RETRY_MS };
        let next_ms = self.schedule.keys().next().map_or(i64::MAX, |key| key.0);
        Duration::from_millis((next_ms - now_ms).min(wait_ms_max).unsigned_abs())
    }

    fn follow_clock_step(&mut self, now_ms: i64) {
        let step_ms = (now_ms - self.turned_ms).saturating_sub_unsigned(elapsed_ms(self.turned_at));
        self.turned_ms = now_ms;
        self.turned_at = monotonic();
        if step_ms.abs() < STEP_MS_MIN {
            return;
        }

        let entries = std::mem::take(&mut self.schedule).into_iter();
        self.schedule =
            entries.map(|((at_ms, id), planned)| ((at_ms + step_ms, id), planned)).collect();
        self.waiting.iter_mut().for_each(|scrape| scrape.at_ms += step_ms);
        self.served_through_ms += step_ms;
    }

    fn follow(&mut self, plan: Arc<ScrapePlan>) {
        self.schedule.retain(|(_, id), _| !plan.targets.contains_key(id));
        plan.targets.values().for_each(|planned| self.add(planned.clone(), self.served_through_ms));
        self.plan = plan;
    }

    fn add(&mut self, planned: PlannedTarget, after_ms: i64) {
        self.schedule.insert(
            (planned.id.next_scrape_ms(planned.target().interval_ms, after_ms), planned.id),
            planned,
        );
    }

    /// Returns the scrape if it has to wait.
    fn start(
        &mut self,
        scrape: DueScrape,
        roster: &ScraperRoster,
        now_ms: i64,
    ) -> Option<DueScrape> {
        let planned = &scrape.planned;
        let is_gone = !self.plan.targets.contains_key(&planned.id);
        let is_own = roster.scraper(planned.id, planned.target().is_local) == Some(roster.me);
        let skip = || is_own.then(|| self.service.note_skip(now_ms));

        // The samples would be too far from their timestamp.
        if !is_gone && now_ms - scrape.at_ms > planned.target().interval_ms / 2 {
            skip();
            return None;
        }
        let status = lock(&planned.slot.status);
        let is_failing = status.error.is_some();
        let is_healthy = status.scraped_ms.is_some() && !is_failing;
        if status.is_busy {
            drop(status);
            return Some(scrape);
        }
        drop(status);

        if is_gone {
            self.end(scrape, roster, now_ms);
        } else if !is_own {
            planned.slot.release();
        } else if self.workers.has_room(is_healthy) {
            return self.workers.start(scrape, self.plan.targets.len());
        } else if is_failing {
            // Its `up` must go on, or its alert would resolve.
            skip();
            scrape.run(&self.service, ConnectionUse::Refuse);
        } else {
            return Some(scrape);
        }
        None
    }

    /// Ends the series of a target that has left the plan, unless another broker still has it.
    fn end(&mut self, scrape: DueScrape, roster: &ScraperRoster, now_ms: i64) {
        let planned = scrape.planned.clone();
        let is_unclaimed = !roster.is_passive && roster.candidates(planned.id).next().is_none();
        let was_removed = lock(&planned.slot.status).is_removed;

        if !was_removed {
            if is_unclaimed && planned.slot.has_scraped() {
                scrape.retire(&self.service);
            } else {
                // Its scraper may have failed, or may see it go only after it has handed it over.
                planned.slot.release();
                if roster.is_scraper_or_successor(planned.id) {
                    scrape.plan_search(SearchCause::Removal, planned.target());
                }
            }
            lock(&planned.slot.status).is_removed = true;
        }

        if planned.slot.has_search(now_ms) {
            self.add(planned, now_ms);

            // A failed broker claims its targets for some more seconds, and the next try will do if no worker is free.
            if was_removed && is_unclaimed && self.workers.has_room(false) {
                drop(self.workers.start(scrape, self.plan.targets.len()));
            }
        }
    }
}

const WAIT_MS_MAX: i64 = 250;
const RETRY_MS: i64 = 20;
/// A smaller step only makes a scrape that much early or late.
const STEP_MS_MIN: i64 = 100;
