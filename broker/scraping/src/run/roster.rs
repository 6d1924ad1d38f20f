//! Asks the other brokers which targets they can scrape. A list is sent only when it has changed.
//!
//! A broker with nothing to scrape asks too, since its rules have to know when a failure leaves targets unscraped.

use crate::plan::{PlannedTarget, ScrapePlan};
use crate::service::{ScrapeOutage, ScraperMembership};
use crate::{ScrapeService, TARGET_IDS_PATH};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::members::{MemberStage, members};
use strobe_scrape::sharing::{PeerTargets, ScraperRoster, TargetId};
use strobe_wire::message::ApiResponse;
use xxhash_rust::xxh3::xxh3_64;

pub(super) struct RosterSurvey {
    service: Arc<ScrapeService>,
    plane: Arc<PlaneHandle>,
    me: u64,
    is_leaving: bool,
    /// Until then it cannot know which targets are its own.
    has_heard_all: bool,
    others: BTreeMap<u64, SurveyedPeer>,
}

struct SurveyedPeer {
    targets: PeerTargets,
    /// Those of its targets that no other broker has been seen to know, sorted. Its last list alone would not do: the
    /// others go on to drop targets after it has failed.
    unshared: Vec<TargetId>,
    outage: Option<ScrapeOutage>,
    digest: u64,
    heard_at: Instant,
}

impl RosterSurvey {
    pub(super) fn new(service: Arc<ScrapeService>, plane: Arc<PlaneHandle>) -> Self {
        Self {
            service,
            plane,
            me: 0,
            is_leaving: false,
            has_heard_all: false,
            others: BTreeMap::new(),
        }
    }

    /// Returns how long to wait.
    pub(super) fn turn(&mut self) -> Duration {
        // If the control plane does not answer, the members stay as they were last seen.
        let knows_members = !self.plane.is_clustered() || self.follow_members().is_some();

        let asked_at = monotonic();
        let questions =
            self.others.iter().map(|(id, peer)| (*id, peer.digest.to_le_bytes().to_vec()));
        let mut answers = self.service.peers.ask_each(
            TARGET_IDS_PATH,
            questions,
            || {},
            |_| elapsed_ms(asked_at) < ANSWER_MS_MAX,
        );
        for (id, peer) in &mut self.others {
            answers.remove(id).flatten().inspect(|answer| peer.read(answer));
            let is_silent = elapsed_ms(peer.heard_at) > SILENCE_MS_MAX;
            let is_news = is_silent && !peer.targets.is_silent;
            if is_news && !self.is_leaving && self.service.is_configured() {
                log::warn!(
                    "broker {id} is not responding; the others take over its scrape targets, except those on loopback"
                );
            }
            peer.targets.is_silent = is_silent;
        }

        self.has_heard_all |= knows_members
            && self
                .others
                .values()
                .all(|peer| peer.targets.is_silent || peer.targets.ids.is_some());
        let others = self.others.iter().map(|(id, peer)| (*id, peer.targets.clone())).collect();
        let roster = Arc::new(ScraperRoster {
            me: self.me,
            is_passive: self.is_leaving || !self.has_heard_all,
            others,
        });
        let plan = self.service.plan().unwrap_or_default();
        self.forget_shared_targets(&roster, &plan);
        self.follow_outages(&roster, &plan);

        let outages = self.others.iter().filter_map(|(id, peer)| Some((*id, peer.outage?)));
        *lock(&self.service.membership) =
            ScraperMembership { roster, is_leaving: self.is_leaving, outages: outages.collect() };
        if self.service.is_configured() { SURVEY_EVERY } else { IDLE_SURVEY_EVERY }
    }

    fn forget_shared_targets(&mut self, roster: &ScraperRoster, plan: &ScrapePlan) {
        for (broker, peer) in &mut self.others {
            peer.unshared.retain(|id| {
                !plan.targets.contains_key(id)
                    && roster.candidates(*id).all(|candidate| candidate == *broker)
            });
        }
    }

    /// Notes which silent brokers have targets that no other takes over: those on loopback, and those only they know.
    fn follow_outages(&mut self, roster: &ScraperRoster, plan: &ScrapePlan) {
        let now = monotonic();
        for (broker, peer) in &mut self.others {
            let is_left = |planned: &PlannedTarget| {
                planned.target().is_local && roster.scraper(planned.id, true) == Some(*broker)
            };
            let leaves_targets = peer.targets.is_silent
                && (!peer.unshared.is_empty() || plan.targets.values().any(is_left));
            if leaves_targets {
                // A broker that fails again at once may not have scraped its targets in between.
                let goes_on = |outage: &ScrapeOutage| {
                    outage.ended_at.is_none_or(|ended_at| elapsed_ms(ended_at) < RESUME_MS)
                };
                let began_at = peer.outage.filter(goes_on).map_or(now, |outage| outage.began_at);
                peer.outage = Some(ScrapeOutage { began_at, ended_at: None });
            } else if let Some(outage) = &mut peer.outage {
                outage.ended_at.get_or_insert(now);
            }
        }
    }

    fn follow_members(&mut self) -> Option<()> {
        let report = self.plane.report().ok()?;
        let mut stages: BTreeMap<u64, MemberStage> =
            self.plane.read(members).ok()?.iter().map(|it| (it.id, it.stage())).collect();
        self.has_heard_all &= self.me == report.me;
        self.me = report.me;
        self.is_leaving =
            matches!(stages.remove(&self.me)?, MemberStage::Draining | MemberStage::Left)
                || report.left;

        stages.retain(|_, stage| *stage != MemberStage::Left);
        self.others.retain(|id, _| stages.contains_key(id));
        for id in stages.into_keys() {
            self.others.entry(id).or_insert_with(|| SurveyedPeer {
                targets: PeerTargets::default(),
                unshared: Vec::new(),
                outage: None,
                digest: 0,
                heard_at: monotonic(),
            });
        }
        Some(())
    }
}

impl SurveyedPeer {
    fn read(&mut self, answer: &ApiResponse) {
        let ids = match answer.status {
            200 => Some(&answer.body[..]),
            304 => None,
            // Its version cannot scrape.
            404 => Some(&[][..]),
            _ => return,
        };
        self.heard_at = monotonic();
        if let Some(bytes) = ids {
            self.digest = xxh3_64(bytes);
            let ids: Arc<[TargetId]> =
                bytes.as_chunks().0.iter().map(|id| TargetId(u64::from_le_bytes(*id))).collect();

            // A new target counts as unshared until it is seen elsewhere.
            let before = self.targets.ids.as_deref().unwrap_or_default();
            let is_unshared = |id: &TargetId| {
                before.binary_search(id).is_err() || self.unshared.binary_search(id).is_ok()
            };
            self.unshared = ids.iter().copied().filter(is_unshared).collect();
            self.targets.ids = Some(ids);
        }
    }
}

const SURVEY_EVERY: Duration = Duration::from_millis(250);
const IDLE_SURVEY_EVERY: Duration = Duration::from_secs(2);
const ANSWER_MS_MAX: u64 = 2_000;
const SILENCE_MS_MAX: u64 = 5_000;
/// Prometheus' default scrape interval.
const RESUME_MS: u64 = 60_000;
