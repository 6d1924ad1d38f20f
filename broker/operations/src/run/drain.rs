//! The thread by which this broker leaves its cluster, once others have what it stored. The same thread fetches the
//! segments of other brokers that leave.
//!
//! ```text
//!  draining ──▶ owns no shard ──▶ its agents are gone ──▶ it is archived ──▶ what is sealed is handed over
//!     ──▶ Complete: takes no samples, all is sealed ──▶ the rest is handed over ──▶ it is read there ──▶ left
//! ```
//!
//! Another member takes the segments ([`crate::takeover_service`]). With a Redis, they go there as well, as
//! confirmed by the marks in Redis itself. Every other member has to read that Redis, and has to learn there who has
//! adopted the segments, or it would read them twice.
//!
//! Every turn begins again at the first step, so a restart or an absent peer needs no step of its own. Until the
//! broker has left, it answers queries, and publishes what it waits for; `strobe cluster doctor` shows that.

use crate::OperationServices;
use crate::health_service::HealthService;
use crate::takeover_service::{AdoptionRequest, TakeoverCapacity, TakeoverOffer, TakeoverService};
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::{ClusterReport, MemberReport};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::{self, PeerClient};
use strobe_broker_base::storage::redis_service::RedisService;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_logs::handover::LogHandover;
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_metrics::writer::HandoverCommand;
use strobe_cluster::kinds::members::{MemberChange, MemberStage};
use strobe_store::redis::AnnouncedStore;
use strobe_store::{HiddenSegments, SegmentListing, Store};

struct DrainLoop {
    store: Store,
    plane: Arc<PlaneHandle>,
    peers: PeerClient,
    health: Arc<HealthService>,
    redis: Arc<RedisService>,
    takeover: Arc<TakeoverService>,
    writes: Arc<WriteService>,
    logs: Arc<LogHandover>,
    adopted: Option<AdoptedSegments>,
    /// The brokers of which the cluster has recorded that they took over data.
    successors: Vec<u64>,
    /// Whether writes are refused for good.
    is_closed: bool,
    /// When its samples were first found handed over. Its outputs have to get that far.
    handed_over_ms: Option<i64>,
    /// How many rounds of the archive had begun when its agents were gone.
    rounds_before: Option<u64>,
}

/// This broker's segments after another has adopted them. Queries here no longer read them.
struct AdoptedSegments {
    by: u64,
    hidden: HiddenSegments,
}

/// A member with room for this broker's segments. The fields stand in the order in which they decide.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TakeoverCandidate {
    held_bytes: u64,
    room_bytes: u64,
    id: u64,
}

/// Starts the thread, which ends soon after the broker begins to stop.
pub(crate) fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    let mut drain = DrainLoop {
        store: parts.store.clone(),
        plane: Arc::clone(&parts.plane),
        peers: parts.peers.clone(),
        health: Arc::clone(&services.health),
        redis: Arc::clone(&services.redis),
        takeover: Arc::clone(&services.takeover),
        writes: Arc::clone(&services.writes),
        logs: Arc::clone(&services.log_handover),
        adopted: None,
        successors: Vec::new(),
        is_closed: false,
        handed_over_ms: None,
        rounds_before: None,
    };

    // A broker may never learn from its own state that it has left, so one that was draining takes no more writes.
    if let Ok(report) = drain.plane.report()
        && (report.left || own_draining_member(&report).is_some())
    {
        drain.close();
    }

    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-drain", move || {
        while !stopping.is_set() {
            std::thread::park_timeout(drain.turn());
        }
    })
}

impl DrainLoop {
    /// Does what can be done now. Returns how long to wait before the next turn.
    fn turn(&mut self) -> Duration {
        // Outside a cluster there is nothing to do, but the broker may enter one at any time.
        let Ok(report) = self.plane.report() else { return IDLE_WAIT };

        if report.left {
            self.health.publish_drain_status(None);
            self.close();
            return IDLE_WAIT;
        }

        let is_taking_over =
            self.takeover.fetch_offered(&report, |copy| self.health.copies.is_orphan(copy));
        let draining = own_draining_member(&report);
        self.store.set_leaving(draining.is_some());
        if draining.is_none() {
            self.logs.cancel();
            (self.handed_over_ms, self.rounds_before) = (None, None);
        }
        let waits_for = draining.and_then(|me| self.try_to_leave(me, &report).err());

        let wait = if waits_for.is_some() || is_taking_over { BUSY_WAIT } else { IDLE_WAIT };
        self.health.publish_drain_status(waits_for);
        wait
    }

    /// Refuses writes from now on, since no query would find them here.
    fn close(&mut self) {
        self.logs.close();
        if !std::mem::replace(&mut self.is_closed, true)
            && let Err(why) = self.writes.hand_over(HandoverCommand::Complete)
        {
            log::warn!("this broker is leaving and cannot seal its samples: {why}");
        }
    }

    /// Goes through the steps of leaving. The error, here and below, says what the broker still waits for.
    fn try_to_leave(&mut self, me: &MemberReport, report: &ClusterReport) -> Result<(), String> {
        // The network loop learns the shard map later than the plane, and admits agents until then.
        let counts = self.health.net_counts();
        if 0 < me.shards || counts.cluster.is_none_or(|cluster| 0 < cluster.shards) {
            return Err(format!("handing over its shards: {} are left", me.shards));
        }
        // Both counts are of one moment, so every agent's frame is in the writer's queue before what follows.
        if 0 < counts.sessions {
            return Err(format!("{} agents are moving to other brokers", counts.sessions));
        }

        // The other brokers' limits are compared with the ones in force.
        if self.store.expiry_limit().is_suspended() {
            return Err("its retention is not known yet".to_owned());
        }

        if let Some(path) = self.store.unopened_segment() {
            return Err(format!(
                "the samples in {} cannot be read: restore the file and restart this broker, or delete the file \
                 and run `strobe store forget-losses`",
                path.display()
            ));
        }

        // The warnings about it would leave with this broker.
        if let Some(name) = self.store.missing_segments().first() {
            return Err(format!(
                "the segment {name} is missing: put it back and restart this broker, or give it up with `strobe store \
                 forget-losses`"
            ));
        }

        // This comes first, since a copy whose origin is removed becomes data of this broker.
        self.health.copies.check_holds_nothing()?;
        self.upload_to_archive()?;
        self.hand_over_logs(report)?;
        let successor = self.hand_over_to_member(report)?;
        self.check_peers_know_successor(successor, report)?;

        // This comes last, so that an operator who gives the file up loses nothing else.
        if let Some(why) = self.logs.unreadable() {
            return Err(format!(
                "some of its logs cannot be read ({why}). All other data is handed over: repair or restore the \
                 file, or give it up with `strobe cluster remove {} --force`",
                me.id
            ));
        }

        // This broker's own copy goes when it leaves.
        let successors: Vec<u64> = self.logs.receiver().into_iter().chain([successor]).collect();
        if self.successors != successors {
            self.health.copies.note_adoptions(&successors)?;
            self.successors = successors;
        }
        self.health.copies.check_copied(&self.successors)?;
        self.health.forwarding.check_sent(*self.handed_over_ms.get_or_insert_with(wall_ms))?;

        log::warn!("this broker's data has been handed over: leaving the cluster");
        let left = self.plane.propose_to_cluster(MemberChange::leave(me.id));
        left.map(drop).map_err(|why| format!("requesting to leave: {why}"))
    }

    /// Fails until the archive has all that this broker has stored. Its successor uploads that only minutes later.
    fn upload_to_archive(&mut self) -> Result<(), String> {
        let Some(bucket) = &self.health.bucket else { return Ok(()) };
        let status = bucket.status();
        let before = *self.rounds_before.get_or_insert(status.rounds_begun);
        let ended = status.rounds_ended.saturating_sub(before);

        // An archive that is down must not keep the broker for ever: the data goes to another, and has its alert.
        if status.is_paused || ended >= ARCHIVE_ROUNDS_MAX || ended > 0 && status.problem.is_none()
        {
            return Ok(());
        }
        if ended == 0 && status.rounds_begun == before {
            bucket.work.raise();
        }
        Err("uploading to the archive".to_owned())
    }

    fn hand_over_logs(&self, report: &ClusterReport) -> Result<(), String> {
        let staying: Vec<u64> = staying_members(report).map(|member| member.id).collect();
        self.logs.complete(&staying, &|status| {
            self.health.publish_drain_status(Some(status));
            self.plane.report().is_ok_and(|report| !report.left)
        })
    }

    /// Fails unless this broker's Redis, if it has one, has all its segments, and the other members read them there.
    fn check_redis(&self, report: &ClusterReport) -> Result<(), String> {
        let Some(announced) = self.store.announced_in_redis() else { return Ok(()) };
        self.check_redis_has_all()?;

        // Without segments there is nothing that they could miss.
        match self.store.segment_summary().count {
            0 => Ok(()),
            _ => self.check_peers_read(announced, report.me, report),
        }
    }

    /// Fails unless every staying member has read in Redis that `successor` answers for this broker's blocks.
    fn check_peers_know_successor(
        &self,
        successor: u64,
        report: &ClusterReport,
    ) -> Result<(), String> {
        if !self.redis.is_attached() {
            return Ok(());
        }

        let offer = TakeoverOffer { broker: report.me, is_chosen: false };
        let TakeoverCapacity { announced, .. } = self
            .peers
            .ask_json(successor, peers::OFFER_PATH, &offer)
            .map_err(|why| why.to_string())?;
        match announced {
            Some(announced) if !announced.names_adopted => {
                Err(format!("waiting for broker {successor} to record the takeover in Redis"))
            }
            Some(announced) if 0 < announced.announcements => {
                self.check_peers_read(announced, successor, report)
            }
            _ => Ok(()),
        }
    }

    fn check_redis_has_all(&self) -> Result<(), String> {
        let newest = self.store.segment_summary().newest;
        // Segments that were meant to stay on this disk would be gone with it.
        let counts = self.redis.request_import().ok_or("it has no Redis")?;

        // The backlog is only for the message. What decides is that Redis is complete up to the newest segment.
        match counts.lag_segments + counts.import_left {
            _ if !counts.connected => {
                Err("Redis is not responding, and must first receive this broker's data".to_owned())
            }
            _ if newest <= counts.complete_through => Ok(()),
            left => Err(format!("copying its data to Redis: {left} segments are left")),
        }
    }

    /// Fails unless every staying member has read the announcements of broker `writer`.
    fn check_peers_read(
        &self,
        store: AnnouncedStore,
        writer: u64,
        report: &ClusterReport,
    ) -> Result<(), String> {
        let request = serde_json::to_vec(&(store.store, store.announcements)).unwrap_or_default();
        for MemberReport { id, address, .. } in staying_members(report).filter(|it| it.id != writer)
        {
            match self.peers.ask_one(*id, peers::READS_PATH, request.clone()).as_deref() {
                Ok(b"yes") => {}
                Ok(b"soon") => {
                    return Err(format!(
                        "waiting for broker {id} ({address}) to read this broker's hosts from Redis"
                    ));
                }
                _ => {
                    return Err(format!(
                        "broker {id} ({address}) does not use the Redis that has this broker's history: \
                         run `strobe cluster share URL` there to attach it"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Has one of the staying members take every segment, and answer queries from them. Returns its id.
    fn hand_over_to_member(&mut self, report: &ClusterReport) -> Result<u64, String> {
        // An earlier turn got as far as the adoption, but the broker has not left yet.
        if let Some(adopted) = self.adopted.take() {
            let successor = report.members.iter().find(|member| member.id == adopted.by);
            if let Some(MemberReport { id: to, address, down, .. }) = successor {
                self.adopted = Some(adopted);
                return match down {
                    false => Ok(*to),
                    true => Err(format!(
                        "broker {to} ({address}) holds this broker's data, but is down"
                    )),
                };
            }
            // The successor is no member any more, so the handover begins again.
            self.store.show_segments(adopted.hidden);
        }

        // In two rounds: most of it while samples are still taken here, then the few that came meanwhile. Both have
        // to end at the same broker.
        self.check_redis(report)?;
        let to = self.offer_segments(report)?;
        self.writes.hand_over(HandoverCommand::Complete).map_err(|why| why.to_string())?;
        self.check_redis(report)?;
        if self.offer_segments(report)? != to {
            return Err("waiting for another broker to take over its data".to_owned());
        }

        let whole_from = self.store.whole_from();
        self.store.announce_handover();
        self.request_adoption(to, AdoptionRequest { broker: report.me, whole_from })?;
        // Queries add up the rollups of all brokers, so these would count twice if they stayed visible here.
        self.adopted = Some(AdoptedSegments { by: to, hidden: self.store.hide_segments() });
        Ok(to)
    }

    fn request_adoption(&self, to: u64, request: AdoptionRequest) -> Result<(), String> {
        let body = serde_json::to_vec(&request).unwrap_or_default();
        let adopted = self.peers.ask_one(to, peers::ADOPT_PATH, body);
        adopted.map(drop).map_err(|why| format!("broker {to} is taking over its data: {why}"))
    }

    /// Tells a member to fetch this broker's segments. Returns its id once it has them all.
    fn offer_segments(&self, report: &ClusterReport) -> Result<u64, String> {
        let listings = self.takeover.list_segments()?;
        let to = self.choose_successor(&listings, report)?;

        // The successor fetches on its own thread. Repeating the offer keeps it going, and shows its progress.
        let offer = TakeoverOffer { broker: report.me, is_chosen: true };
        let TakeoverCapacity { held, .. } =
            self.peers.ask_json(to, peers::OFFER_PATH, &offer).map_err(|why| why.to_string())?;
        match listings.iter().filter(|listing| !held.contains(&listing.id)).count() {
            0 => Ok(to),
            left => Err(format!("copying its data to broker {to}: {left} segments are left")),
        }
    }

    fn choose_successor(
        &self,
        listings: &[SegmentListing],
        report: &ClusterReport,
    ) -> Result<u64, String> {
        let total_bytes: u64 = listings.iter().map(|listing| listing.bytes).sum();
        let offer = TakeoverOffer { broker: report.me, is_chosen: false };

        // The member that holds most already wins, which keeps an earlier choice. Otherwise most room wins.
        let (mut best, mut room_bytes_max, mut with_redis) = (None, 0, None);
        let mut keeps_less = None;
        for &MemberReport { id, .. } in staying_members(report) {
            let capacity = self.peers.ask_json(id, peers::OFFER_PATH, &offer);
            let Ok(TakeoverCapacity { room_bytes, has_redis, held, retentions_ms, .. }) = capacity
            else {
                continue;
            };
            let own_ms = self.takeover.retentions_ms();
            if !listings.is_empty() && retentions_ms.iter().zip(own_ms).any(|(ms, own)| *ms < own) {
                keeps_less = Some(id);
                continue;
            }
            if has_redis && !self.redis.is_attached() {
                with_redis = Some(id);
                continue;
            }

            let fetched = listings.iter().filter(|listing| held.contains(&listing.id));
            let held_bytes: u64 = fetched.map(|listing| listing.bytes).sum();
            room_bytes_max = room_bytes_max.max(room_bytes);
            if total_bytes - held_bytes <= room_bytes {
                best = best.max(Some(TakeoverCandidate { held_bytes, room_bytes, id }));
            }
        }

        if let Some(id) = keeps_less.filter(|_| best.is_none()) {
            return Err(format!(
                "broker {id} keeps samples for a shorter time: raise broker.retention, broker.minute_retention or \
                 broker.hour_retention there, or lower it here"
            ));
        }
        match (best, with_redis) {
            (Some(candidate), _) => Ok(candidate.id),
            (None, Some(id)) => Err(format!(
                "broker {id} has a Redis but this broker does not: run `strobe cluster share URL \
                 --import` here to attach the same one"
            )),
            (None, None) => Err(format!(
                "no other broker has room for its {} MiB of data (at most {} MiB is available): increase \
                 broker.size_max or the disk size on one of them",
                total_bytes.div_ceil(1 << 20),
                room_bytes_max >> 20
            )),
        }
    }
}

fn own_draining_member(report: &ClusterReport) -> Option<&MemberReport> {
    report.members.iter().find(|it| it.id == report.me && it.stage == MemberStage::Draining)
}

/// Returns the other members that are up and are not leaving.
fn staying_members(report: &ClusterReport) -> impl Iterator<Item = &MemberReport> {
    report.members.iter().filter(|member| {
        member.stage == MemberStage::Voter && !member.down && member.id != report.me
    })
}

const ARCHIVE_ROUNDS_MAX: u64 = 3;
const IDLE_WAIT: Duration = Duration::from_secs(1);
/// The wait between turns while a handover is under way.
const BUSY_WAIT: Duration = Duration::from_millis(500);
