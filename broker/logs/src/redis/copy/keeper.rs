//! Writes this store's heartbeat, and adopts the copies of brokers that are lost.
//!
//! Two brokers may adopt a copy at the same moment. The one whose entry stays in the list keeps it, and what the
//! other has recovered meanwhile counts once in queries.

use super::registry::{self, AdopterRole, CopyEntry, CopyWatch};
use super::session::CopySession;
use super::upkeep::TendedCopy;
use crate::redis::counts::LogRedisFigure;
use crate::redis::error::LogRedisError;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::system::threads::lock;

#[derive(Debug)]
pub(crate) struct CopyKeeper {
    session: CopySession,
    plane: Arc<PlaneHandle>,
    watch: CopyWatch,
    adopted: BTreeMap<u64, AdoptedCopy>,
    /// The other members of the cluster, whether they respond or not.
    members: Vec<u64>,
    /// From the first survey to the last.
    surveyed: Option<Range<Instant>>,
    /// The copies that may be lost and are not adopted yet, each with the time of its last heartbeat.
    suspected: BTreeMap<u64, i64>,
    /// When this broker started without logs, until it has read the list of copies.
    unchecked_ms: Option<i64>,
}

#[derive(Debug)]
struct AdoptedCopy {
    copy: TendedCopy,
    broker: u64,
    adopted_at: Instant,
}

impl CopyKeeper {
    pub(in crate::redis) fn new(session: CopySession, plane: Arc<PlaneHandle>) -> Self {
        let watch = CopyWatch::default();
        let adopted = BTreeMap::new();
        Self {
            session,
            plane,
            watch,
            adopted,
            members: Vec::new(),
            surveyed: None,
            suspected: BTreeMap::new(),
            unchecked_ms: None,
        }
    }

    /// Has queries warn until Redis has been read, if this directory may replace a lost one.
    pub(in crate::redis) fn note_start(&mut self, now_ms: i64) {
        let is_empty = self.session.store.stats().entries == 0;
        self.unchecked_ms = (is_empty && self.session.retention_ms > 0).then_some(now_ms);
        self.publish_unrecovered();
    }

    /// Returns whether a failure matters, because another store has a copy.
    pub(in crate::redis) fn is_needed(&self) -> bool {
        self.watch.entries().any(|entry| entry.bytes > 0)
    }

    /// Returns whether a copy may yet turn out to be lost.
    pub(in crate::redis) fn is_undecided(&self, silence: Duration) -> bool {
        let me = Some(self.session.store_id);
        self.surveyed.as_ref().is_some_and(|times| times.end.duration_since(times.start) < silence)
            && self.watch.entries().any(|entry| entry.bytes > 0 && entry.adopter != me)
    }

    /// Does what is due, and returns whether there is more to do at once. A copy is lost after `silence`.
    pub(in crate::redis) fn pass(
        &mut self,
        silence: Duration,
        now: Instant,
        now_ms: i64,
    ) -> Result<bool, LogRedisError> {
        let mut failure = None;
        if self.surveyed.as_ref().is_none_or(|times| now.duration_since(times.end) >= SURVEY_EVERY)
        {
            self.surveyed.get_or_insert(now..now).end = now;

            // While Redis is away nobody's heartbeat arrives, which says nothing about the brokers.
            let wanted =
                self.survey(silence, now, now_ms).inspect_err(|_| self.watch.restart(now))?;
            self.unchecked_ms = None;
            self.publish_unrecovered();

            // A copy that cannot be read must not keep the others from being recovered.
            for store in wanted {
                failure = self.adopt(store, now).err().or(failure);
            }
            self.publish_unrecovered();
        }

        let mut has_more = false;
        let session = &mut self.session;
        self.adopted.retain(|store, adopted| {
            // A member that only restarts should not leave a week of its logs on another's disk.
            let may_return = self.members.contains(&adopted.broker)
                && now.duration_since(adopted.adopted_at) < RETURN_WITHIN;
            let since_ms = if may_return { now_ms - RECENT_MS } else { i64::MIN };
            match adopted.copy.step(session, since_ms, now_ms) {
                Ok(has_worked) => has_more |= has_worked,
                Err(LogRedisError::Changed) => {
                    // The next survey adopts it again, unless somebody else has.
                    let newest_ns = adopted.copy.unrecovered_through_ns();
                    self.suspected.extend(newest_ns.map(|ns| (*store, ns / 1_000_000)));
                    return false;
                }
                Err(why) => failure = Some(why),
            }
            true
        });

        let left = self.adopted.values().map(|it| it.copy.pages_to_recover() as u64).sum();
        let counts = &session.service.counts;
        if left == 0 && counts.value(LogRedisFigure::PagesToRecover) > 0 {
            log::info!("finished recovering logs from Redis");
        }
        counts.set(LogRedisFigure::PagesToRecover, left);
        self.publish_unrecovered();
        failure.map_or(Ok(has_more), Err)
    }

    /// Tells queries which times they have to warn of.
    fn publish_unrecovered(&self) {
        let to_ns = |ms: &i64| ms.saturating_add(AFTER_BEAT_MS).saturating_mul(1_000_000);
        let unread = self.suspected.values().chain(&self.unchecked_ms).map(to_ns);
        let planned = self.adopted.values().filter_map(|it| it.copy.unrecovered_through_ns());
        lock(&self.session.service.unrecovered).adopted_ns = unread.chain(planned).max();
    }

    /// Reads the list of copies, writes the heartbeat, and returns the copies to look after.
    fn survey(
        &mut self,
        silence: Duration,
        now: Instant,
        now_ms: i64,
    ) -> Result<Vec<u64>, LogRedisError> {
        self.watch.update(registry::read_others(&mut self.session)?, now);
        let own_bytes = self.session.service.counts.value(LogRedisFigure::CopyBytes);
        if own_bytes == 0 && self.watch.entries().next().is_none() && self.adopted.is_empty() {
            self.suspected.clear();
            return Ok(Vec::new());
        }

        let role = self.role();
        if self.session.service.has_left.load(Relaxed) {
            self.adopted.clear();
            self.suspected.clear();
            return Ok(Vec::new());
        }
        if own_bytes > 0 || self.is_needed() {
            registry::beat(&mut self.session, own_bytes, now_ms)?;
        }

        let wanted = self.watch.to_adopt(self.session.store_id, &role, silence, now);
        let count = self.adopted.len();
        self.adopted.retain(|store, _| wanted.contains(store));
        self.session.service.wants_reload.fetch_or(self.adopted.len() < count, Relaxed);
        self.suspect(&role, now);
        Ok(wanted)
    }

    /// Notes the copies that will be adopted if their heartbeats stay away.
    fn suspect(&mut self, role: &AdopterRole, now: Instant) {
        let mut stores = self.watch.to_adopt(self.session.store_id, role, SUSPECT_AFTER, now);

        // A copy stays suspected until its heartbeat moves, since a failure of Redis restarts the wait. A broker that
        // began without logs suspects every copy at first.
        let unchanged = self.watch.to_adopt(self.session.store_id, role, Duration::ZERO, now);
        stores.extend(
            unchanged
                .into_iter()
                .filter(|store| {
                    let beat_ms = self.watch.entry(*store).map(|entry| entry.beat_ms);
                    self.unchecked_ms.is_some() || self.suspected.get(store).copied() == beat_ms
                })
                .filter(|&store| self.watch.is_newer_than(store, SUSPECT_AFTER, now)),
        );

        let unread = stores.into_iter().filter(|store| !self.adopted.contains_key(store));
        let entries = unread.filter_map(|store| Some((store, self.watch.entry(store)?)));
        let with_lines = entries.filter(|(_, entry)| entry.bytes > 0);
        self.suspected = with_lines.map(|(store, entry)| (store, entry.beat_ms)).collect();
    }

    fn role(&mut self) -> AdopterRole {
        if !self.plane.is_clustered() {
            return AdopterRole::Standalone;
        }
        let Ok(report) = self.plane.report() else {
            return AdopterRole::Member { has_shards: false, up: Vec::new() };
        };
        self.session.service.has_left.store(report.left, Relaxed);

        let others = report.members.iter().filter(|member| member.id != report.me);
        self.members = others.clone().map(|member| member.id).collect();
        AdopterRole::Member {
            has_shards: report.owners.contains(&report.me),
            up: others.filter(|member| !member.down).map(|member| member.id).collect(),
        }
    }

    /// Takes or keeps a copy, and brings its entry up to date.
    fn adopt(&mut self, store: u64, now: Instant) -> Result<(), LogRedisError> {
        let Some(entry) = self.watch.entry(store) else { return Ok(()) };
        let session = &mut self.session;
        if let Some(adopted) = self.adopted.get(&store) {
            match adopted.copy.index.check(session) {
                Err(LogRedisError::Changed) => {
                    self.adopted.remove(&store);
                    self.suspected.insert(store, entry.beat_ms);
                }
                checked => checked?,
            }
        }

        if let Entry::Vacant(place) = self.adopted.entry(store) {
            let mut copy = TendedCopy::load(session, store)?;
            copy.plan_recovery(session)?;
            let pages = copy.pages_to_recover();
            if pages > 0 {
                log::warn!("recovering {pages} pages of a lost broker's logs from Redis");
                session.service.counts.add(LogRedisFigure::PagesToRecover, pages as u64);
            }

            // The copy may lack lines that this store has from the same broker.
            session.service.wants_reload.fetch_or(entry.bytes > 0, Relaxed);
            place.insert(AdoptedCopy { copy, broker: entry.broker, adopted_at: now });
            self.suspected.remove(&store);
        }

        let bytes = self.adopted.get(&store).map_or(0, |adopted| adopted.copy.index.bytes());
        let current = CopyEntry { bytes, adopter: Some(session.store_id), ..entry };
        if bytes == 0 {
            self.adopted.remove(&store);
            return registry::write(session, store, None);
        }
        if current == entry { Ok(()) } else { registry::write(session, store, Some(current)) }
    }
}

const SURVEY_EVERY: Duration = Duration::from_millis(900);
/// Queries warn of a copy whose heartbeat has stopped for this long, which is before it is adopted.
const SUSPECT_AFTER: Duration = Duration::from_secs(3);
/// A broker may have taken lines for a moment after its last heartbeat.
const AFTER_BEAT_MS: i64 = 2_000;
/// For this long, only the recent lines of a member that is down are recovered.
const RETURN_WITHIN: Duration = Duration::from_secs(600);
const RECENT_MS: i64 = 3_600_000;
