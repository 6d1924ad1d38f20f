//! Asks the other brokers which targets they can scrape. A list is sent only when it has changed.

use crate::cluster::run::PlaneHandle;
use crate::scraping::service::ScraperMembership;
use crate::scraping::{ScrapeService, TARGET_IDS_PATH};
use crate::system::clock::{elapsed_ms, monotonic};
use crate::system::threads::lock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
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
            if is_silent && !peer.targets.is_silent && !self.is_leaving {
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
        *lock(&self.service.membership) = ScraperMembership { roster, is_leaving: self.is_leaving };
        SURVEY_EVERY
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
            self.targets.ids = Some(
                bytes.as_chunks().0.iter().map(|id| TargetId(u64::from_le_bytes(*id))).collect(),
            );
        }
    }
}

const SURVEY_EVERY: Duration = Duration::from_millis(250);
const ANSWER_MS_MAX: u64 = 2_000;
const SILENCE_MS_MAX: u64 = 5_000;
