//! Moves the segments of a broker that leaves the cluster to one that stays.
//!
//! ```text
//!  the draining broker                                   the one that takes over
//!    offer ───────────────────────────────────────────▶ replies with its room and the segments it has
//!    offer, as the chosen one ────────────────────────▶ remembers that
//!    lists its segments, and serves them in pieces ◀─── fetches them, in its drain loop
//!    adoption, once all have arrived and are checked ─▶ answers queries from them
//! ```
//!
//! The receiver pulls, so requests stay short and only responses are long. An offer that is not repeated expires.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::{ClusterReport, MemberReport};
use strobe_broker_base::peers::{self, PeerClient};
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_metrics::writer::HandoverCommand;
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_store::redis::AnnouncedStore;
use strobe_store::{SegmentId, SegmentListing, SentSegment, Store, WholeFrom};
use strobe_wire::message::HostInfo;

/// Serves this broker's segments to another one, and fetches those of others.
#[derive(Debug)]
pub(crate) struct TakeoverService {
    pub(super) store: Store,
    pub(super) registry: HostRegistry,
    pub(super) settings: LiveSettings,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) peers: PeerClient,
    pub(super) writes: Arc<WriteService>,
    pub(super) stopping: StopFlag,
    /// The brokers that have chosen this one, and when each last said so.
    pub(super) chosen_by: Mutex<BTreeMap<u64, Instant>>,
    /// The segment from which another broker last read.
    pub(super) sending: Mutex<Option<(SegmentId, Arc<SentSegment>)>>,
}

/// A draining broker's question whether the receiver can take its segments.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct TakeoverOffer {
    /// The draining broker.
    pub(crate) broker: u64,
    /// Whether the receiver is to start fetching.
    pub(crate) is_chosen: bool,
}

/// The reply to a [`TakeoverOffer`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TakeoverCapacity {
    pub(crate) room_bytes: u64,
    pub(crate) has_redis: bool,
    /// `None` without a Redis.
    pub(crate) announced: Option<AnnouncedStore>,
    /// The segments that are complete on the receiver's disk.
    pub(crate) held: BTreeSet<SegmentId>,
    /// See [`TakeoverService::retentions_ms`].
    pub(crate) retentions_ms: [i64; 3],
}

/// Tells the receiver that a broker's hosts and segments are its own from now on.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct AdoptionRequest {
    pub(crate) broker: u64,
    pub(crate) whole_from: WholeFrom,
}

/// Asks for the part of a segment that begins at `offset`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct PieceRequest {
    id: SegmentId,
    offset: u64,
}

impl TakeoverService {
    /// Replies to an offer. If this broker is chosen, [`Self::fetch_offered`] will fetch the segments.
    pub(crate) fn on_offer(&self, offer: TakeoverOffer) -> TakeoverCapacity {
        if offer.is_chosen {
            lock(&self.chosen_by).insert(offer.broker, monotonic());
        }
        let held = self.held_segments(offer.broker);
        TakeoverCapacity {
            room_bytes: self.store.room_bytes(),
            has_redis: self.store.has_redis(),
            announced: self.store.announced_in_redis(),
            held,
            retentions_ms: self.retentions_ms(),
        }
    }

    /// Returns how long this broker keeps samples, minutes and hours.
    pub(crate) fn retentions_ms(&self) -> [i64; 3] {
        let hot = self.settings.hot();
        [hot.raw_retention_ms, hot.minute_retention_ms, hot.hour_retention_ms]
    }

    /// Lists every segment of this broker.
    pub(crate) fn list_segments(&self) -> Result<Vec<SegmentListing>, String> {
        Ok(self.store.segment_listings(self.disk_id()?))
    }

    /// Returns the length (8 bytes) and checksum (4 bytes) of the whole segment, followed by the piece.
    pub(crate) fn read_piece(&self, request: PieceRequest) -> Result<Vec<u8>, String> {
        let PieceRequest { id, offset } = request;

        // The pieces of a segment are asked for one after another, so it is kept open between them.
        let mut sending = lock(&self.sending);
        let segment = match sending.as_ref().filter(|(open_id, _)| *open_id == id) {
            Some((_, segment)) => Arc::clone(segment),
            None => {
                let opened =
                    self.store.sent_segment(id, self.disk_id()?).map_err(|why| why.to_string())?;
                let segment = Arc::new(opened.ok_or("retention has removed it")?);
                *sending = Some((id, Arc::clone(&segment)));
                segment
            }
        };
        drop(sending);

        let piece = segment.read(offset, PIECE_BYTES).map_err(|why| why.to_string())?;
        Ok([&segment.bytes.to_le_bytes()[..], &segment.checksum.to_le_bytes(), &piece].concat())
    }

    /// Takes over a leaving broker's hosts, and makes its fetched segments visible to queries.
    pub(crate) fn adopt(&self, request: AdoptionRequest) -> Result<(), String> {
        let AdoptionRequest { broker, whole_from } = request;

        // Hosts that have been away for a while are known to no other broker.
        let hosts = self
            .peers
            .ask_one(broker, peers::HOSTS_PATH, Vec::new())
            .map_err(|why| why.to_string())?;
        for info in peers::decode_hosts(&hosts)? {
            self.registry.restore(HostInfo { connected: false, ..info });
        }

        self.writes
            .hand_over(HandoverCommand::Adopt(broker, whole_from))
            .map_err(|why| why.to_string())?;
        log::warn!("this broker has taken over the data of broker {broker}");
        Ok(())
    }

    /// Fetches the segments of the brokers that have chosen this one. Returns whether any has.
    pub(crate) fn fetch_offered(
        &self,
        report: &ClusterReport,
        is_recovering: impl Fn(u64) -> bool,
    ) -> bool {
        // A broker that is no member any more will never ask for its segments to be adopted. But a list that
        // lacks this broker itself is not up to date, and is no reason to delete anything.
        let is_member = |id: u64| report.members.iter().any(|member| member.id == id);
        if is_member(report.me) {
            self.store.forget_waiting(&|id| is_member(id) || is_recovering(id));
        }

        // Fetching takes long, and offers have to be answered meanwhile, so the lock is released first.
        let mut chosen_by = lock(&self.chosen_by);
        chosen_by.retain(|_, offered_at| monotonic() < *offered_at + OFFER_LIFETIME);
        let leaving: Vec<u64> = chosen_by.keys().copied().collect();
        drop(chosen_by);

        for &from in &leaving {
            // An offer alone is not enough: the cluster must have agreed that its sender drains.
            let drains =
                |member: &MemberReport| member.id == from && member.stage == MemberStage::Draining;
            if report.members.iter().any(drains)
                && let Err(why) = self.fetch_missing_segments(from)
            {
                log::warn!("cannot fetch the segments of broker {from}: {why}");
            }
        }
        !leaving.is_empty()
    }

    fn fetch_missing_segments(&self, from: u64) -> Result<(), String> {
        let body = self
            .peers
            .ask_one(from, peers::SEGMENTS_PATH, Vec::new())
            .map_err(|why| why.to_string())?;
        let listings: Vec<SegmentListing> =
            serde_json::from_slice(&body).map_err(|why| why.to_string())?;

        // If the sender was given a Redis meanwhile, its segments have new ids, and would be adopted twice.
        let origins: BTreeSet<u64> = listings.iter().map(|listing| listing.id.origin).collect();
        if self.store.waiting_segments(from).iter().any(|id| !origins.contains(&id.origin)) {
            self.store.forget_waiting(&|broker| broker != from);
        }

        let held = self.held_segments(from);
        for listing in listings.iter().filter(|listing| !held.contains(&listing.id)) {
            // Complete segments stay on disk, so the next run goes on from here.
            if self.stopping.is_set() {
                return Ok(());
            }
            self.fetch_segment(from, listing.id)?;
        }
        Ok(())
    }

    fn fetch_segment(&self, from: u64, id: SegmentId) -> Result<(), String> {
        let mut incoming = self.store.incoming_segment(from, id).map_err(|why| why.to_string())?;
        loop {
            let request = PieceRequest { id, offset: incoming.bytes() };
            let request = serde_json::to_vec(&request).map_err(|why| why.to_string())?;
            let body = self
                .peers
                .ask_one(from, peers::PIECE_PATH, request)
                .map_err(|why| why.to_string())?;

            // Length and checksum are those of the whole segment, not of the piece.
            let too_short = "a chunk is shorter than its header";
            let (length, rest) = body.split_first_chunk().ok_or(too_short)?;
            let (checksum, piece) = rest.split_first_chunk().ok_or(too_short)?;
            incoming.append(piece).map_err(|why| why.to_string())?;
            if u64::from_le_bytes(*length) <= incoming.bytes() {
                return incoming
                    .finish(u32::from_le_bytes(*checksum))
                    .map_err(|why| why.to_string());
            }

            // Without progress, the same offset would be asked for without end.
            if piece.is_empty() {
                return Err("a segment is shorter than its stated length".to_owned());
            }
        }
    }

    /// Returns the segments that need not be fetched from the broker `from`.
    fn held_segments(&self, from: u64) -> BTreeSet<SegmentId> {
        // Adopted segments count too, since the leaving broker may repeat its offer after a restart.
        let mut held = self.store.adopted_segments();
        held.extend(self.store.waiting_segments(from));
        held
    }

    /// Returns the id of this broker's disk, which makes the ids of its segments unique in the cluster.
    fn disk_id(&self) -> Result<u64, String> {
        // By the store's id, the successor knows which blocks in Redis are those of its adopted segments.
        if let Some(store_id) = self.store.redis_store_id() {
            return Ok(store_id);
        }

        let me = self.plane.report().map_err(|why| why.message)?.me;
        let disk =
            self.plane.read(move |state| members::member(state, me).map(|member| member.disk));
        disk.map_err(|why| why.message)?.ok_or_else(|| "this broker is not a member".to_owned())
    }
}

/// A draining broker repeats its choice at least every second.
const OFFER_LIFETIME: Duration = Duration::from_secs(10);
/// The same size as a page of samples.
const PIECE_BYTES: usize = 1 << 20;
