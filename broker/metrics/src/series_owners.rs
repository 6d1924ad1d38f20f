//! Takes each pushed series to the owner of the shard of its (job, instance), in at most one hop.
//!
//! A repeated sample then reaches the store that has the first, where it counts once.
//!
//! | the owner | its part of a write |
//! |---|---|
//! | answers | its answer is the sender's |
//! | is not connected, or loses the connection | is stored here, so ingest needs no quorum |
//! | is silent | 503, since it may have been stored |
//!
//! So around a failover two stores can have one sample. Queries find that from the samples' times.

use super::remote_write::encode;
use super::write_outcome::WriteOutcome;
use crate::write_error::WriteError;
use crate::write_origin::{SeriesSender, WriteOrigin};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::ShardMap;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_formats::remote_write::{WriteBodyError, compress, visit_raw_series};
use strobe_promql::LabelScope;
use strobe_store::{RemoteSeries, remote_id};
use strobe_wire::ids::HostId;
use strobe_wire::limits::{
    LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, MESSAGE_BYTES_MAX, SERIES_LABELS_MAX,
};
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::Labels;

/// Divides writes among the brokers.
#[derive(Debug)]
pub struct SeriesOwners {
    peers: PeerClient,
    /// `None` while no other broker owns a shard.
    map: Mutex<Option<Arc<ShardMap>>>,
    /// A broker that has started gets a map without owners until a quorum has confirmed its state.
    awaits_owners: AtomicBool,
    /// Parts that were stored here in their owner's place. Relaxed: it guards no other data.
    pub kept_parts: AtomicU64,
    /// Counts the maps since another broker first owned a shard. Relaxed likewise.
    pub(super) map_changes: AtomicU64,
    /// When that count last rose, or else when the broker started. Relaxed likewise.
    pub(super) changed_ms: AtomicI64,
}

/// What becomes of the series whose shards this broker owns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OwnPart {
    Store,
    /// It cannot store, and still has shards. With a hung disk it never learns that they have moved.
    PassOn,
}

/// The line of JSON before a forwarded body. A member is believed about the sender's rights.
#[derive(Serialize, Deserialize)]
struct ForwardedWriteHead {
    sender: SeriesSender,
    scope: String,
    address: Option<IpAddr>,
    /// Version 0.1.3 reads a refusal as text.
    #[serde(default)]
    reads_typed_refusal: bool,
}

/// A part of a write, as its owner receives it.
pub(super) struct ForwardedWrite<'b> {
    pub(super) origin: WriteOrigin,
    pub(super) reads_typed_refusal: bool,
    pub(super) body: &'b [u8],
}

impl SeriesOwners {
    pub(super) fn new(peers: PeerClient) -> Self {
        Self {
            peers,
            map: Mutex::default(),
            awaits_owners: AtomicBool::new(false),
            kept_parts: AtomicU64::new(0),
            map_changes: AtomicU64::new(0),
            changed_ms: AtomicI64::new(wall_ms()),
        }
    }

    /// Takes on a new shard map.
    pub fn follow(&self, map: &Arc<ShardMap>) {
        let is_shared = map.owned().any(|(_, owner)| owner.broker != map.me);
        let before = std::mem::replace(&mut *lock(&self.map), is_shared.then(|| Arc::clone(map)));
        if is_shared || before.is_some() {
            self.changed_ms.store(wall_ms(), Ordering::Relaxed);
            self.map_changes.fetch_add(1, Ordering::Relaxed);
        }

        // Stored last, so that whoever finds it cleared also finds the owners.
        let has_others = map.addresses.iter().any(|(id, _)| *id != map.me);
        self.awaits_owners.store(has_others && map.owned().next().is_none(), Ordering::Release);
    }

    /// Returns whether any series may be another broker's, although none is known to be.
    pub(super) fn are_unknown(&self) -> bool {
        self.peers.awaits_members() || self.awaits_owners.load(Ordering::Acquire)
    }

    pub(super) fn peers(&self) -> &PeerClient {
        &self.peers
    }

    /// Returns `None` while no other broker owns a shard.
    pub fn shared_map(&self) -> Option<Arc<ShardMap>> {
        lock(&self.map).clone()
    }

    /// Has each part of a remote-write message stored, and returns the outcome of all of them.
    pub(super) fn route(
        &self,
        path: &'static str,
        message: &[u8],
        origin: &WriteOrigin,
        store: &dyn Fn(&[u8]) -> WriteOutcome,
    ) -> WriteOutcome {
        let message = &*match origin.label(message) {
            Ok(labelled) => labelled,
            Err(why) => return WriteOutcome::malformed(why),
        };
        let Some(map) = self.shared_map() else { return store(message) };
        let mut parts = match divide(message, &map) {
            Ok(parts) => parts,
            Err(why) => return WriteOutcome::malformed(why),
        };

        let mut outcomes = Vec::new();
        let own = parts.remove(&map.me);
        let bodies = parts.iter().map(|(owner, part)| (*owner, compress(part)));
        let mut answers = self.forward(path, origin, bodies, || {
            outcomes.extend(own.map(|own| name_owner(store(&own), map.me)));
        });
        for (owner, part) in parts {
            let outcome = match answers.remove(&owner) {
                Some(Some(response)) => name_owner(WriteOutcome::of_peer(&response), owner),
                // Only the owner has the totals that deltas are added to.
                Some(_) if path == PEER_WRITE_PATH => {
                    self.kept_parts.fetch_add(1, Ordering::Relaxed);
                    store(&part)
                }
                _ => WriteOutcome::failed(WriteError::OwnerSilent(owner)),
            };
            outcomes.push(outcome);
        }
        WriteOutcome::join(outcomes)
    }

    /// Has one broker of the cluster read a body of events. Returns `None` if this one has to.
    ///
    /// That is the owner of the series without `job` and `instance`, which most senders of events write.
    pub(super) fn pass_events(
        &self,
        origin: &WriteOrigin,
        body: impl FnOnce() -> Vec<u8>,
    ) -> Option<ApiResponse> {
        let map = self.shared_map()?;
        let owner = Some(owner_of(&map, [b"", b""])).filter(|owner| *owner != map.me)?;
        let bodies = std::iter::once((owner, compress(&body())));
        match self.forward(PEER_EVENTS_PATH, origin, bodies, || {}).remove(&owner) {
            // Version 0.1.3 lacks the route.
            Some(answer) => answer.filter(|answer| answer.status != 404),
            None => Some(WriteOutcome::failed(WriteError::OwnerSilent(owner)).response()),
        }
    }

    /// Like [`Self::route`], for what is recorded or scraped. Nobody repeats that, so what an owner fails to store is
    /// stored here.
    pub(super) fn route_unrepeated(
        &self,
        series: Vec<RemoteSeries>,
        origin: &WriteOrigin,
        own_part: OwnPart,
        store: &dyn Fn(Vec<RemoteSeries>) -> Result<(), WriteError>,
    ) -> Result<(), WriteError> {
        let Some(map) = self.shared_map() else { return store(series) };
        let other = map.owned().map(|(_, owner)| owner.broker).find(|broker| *broker != map.me);
        let substitute = other.filter(|_| own_part == OwnPart::PassOn).unwrap_or(map.me);

        let mut parts: BTreeMap<u64, Vec<RemoteSeries>> = BTreeMap::new();
        for one in series {
            let source =
                SOURCE_LABELS.map(|name| one.labels.value(name).unwrap_or_default().as_bytes());
            let owner = match owner_of(&map, source) {
                _ if !fits_remote_write(&one.labels) => map.me,
                owner if owner == map.me => substitute,
                owner => owner,
            };
            parts.entry(owner).or_default().push(one);
        }

        let mut outcome = Ok(());
        let own = parts.remove(&map.me).unwrap_or_default();
        let mut unsent = Vec::new();
        while !parts.is_empty() {
            let last = |part: &mut Vec<RemoteSeries>| {
                part.split_off(part.len().saturating_sub(RECORDED_AT_ONCE))
            };
            let sent: Vec<_> = parts.iter_mut().map(|(owner, part)| (*owner, last(part))).collect();
            let bodies = sent.iter().map(|(owner, part)| (*owner, encode(part)));
            let mut answers = self.forward(PEER_WRITE_PATH, origin, bodies, || {});
            for (owner, part) in sent {
                match answers.remove(&owner).flatten().as_ref().map(WriteOutcome::of_peer) {
                    Some(WriteOutcome::Stored) => {}
                    Some(WriteOutcome::Refused(refusal)) => {
                        outcome = Err(WriteError::OwnerRefused(refusal.text()));
                    }
                    _ => {
                        self.kept_parts.fetch_add(1, Ordering::Relaxed);
                        unsent.extend(
                            part.into_iter().chain(parts.remove(&owner).unwrap_or_default()),
                        );
                    }
                }
            }
            parts.retain(|_, part| !part.is_empty());
        }
        unsent.extend(own);
        store(unsent).and(outcome)
    }

    /// Returns what [`PeerClient::ask_each`] does. An owner whose body fits no message counts as not connected.
    fn forward(
        &self,
        path: &'static str,
        origin: &WriteOrigin,
        bodies: impl Iterator<Item = (u64, Vec<u8>)>,
        meanwhile: impl FnOnce(),
    ) -> BTreeMap<u64, Option<ApiResponse>> {
        let head = ForwardedWriteHead {
            sender: origin.sender.clone(),
            scope: origin.scope.as_str().to_owned(),
            address: origin.address,
            reads_typed_refusal: true,
        };
        let head = serde_json::to_vec(&head).expect("it has no map");
        let packed = bodies.map(|(owner, body)| (owner, [&head, &b"\n"[..], &body].concat()));
        let (fitting, oversized): (Vec<_>, Vec<_>) =
            packed.partition(|(_, body)| body.len() < MESSAGE_BYTES_MAX - 1024);

        // An owner that hangs soon loses its shards.
        let sent_at = monotonic();
        let has_shards = |broker: u64| {
            lock(&self.map).as_ref().is_some_and(|map| map.owned().any(|it| it.1.broker == broker))
        };
        let is_awaited = |broker: u64| {
            let may_wait_long = origin.sender != SeriesSender::Rules && has_shards(broker);
            elapsed_ms(sent_at) < if may_wait_long { WAIT_MS_MAX } else { WAIT_MS_MIN }
        };
        let mut answers = self.peers.ask_each(path, fitting.into_iter(), meanwhile, is_awaited);
        answers.extend(oversized.into_iter().map(|(owner, _)| (owner, None)));
        answers
    }
}

pub(super) fn unpack(bytes: &[u8]) -> Option<ForwardedWrite<'_>> {
    let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
    let ForwardedWriteHead { sender, scope, address, reads_typed_refusal } =
        serde_json::from_slice(parts.next()?).ok()?;
    let origin =
        WriteOrigin { sender, scope: LabelScope::from_stored(&scope).ok()?, address, tenant: None };
    Some(ForwardedWrite { origin, reads_typed_refusal, body: parts.next()? })
}

/// Returns a message for each owner.
fn divide(message: &[u8], map: &ShardMap) -> Result<BTreeMap<u64, Vec<u8>>, WriteBodyError> {
    let mut parts: BTreeMap<u64, Vec<u8>> = BTreeMap::new();
    let mut last_source = None;
    let mut owner = map.me;
    visit_raw_series(message, |series| {
        let source = series.values(SOURCE_LABELS)?;
        if last_source.replace(source) != Some(source) {
            owner = owner_of(map, source);
        }
        series.put(parts.entry(owner).or_default());
        Ok(())
    })?;
    Ok(parts)
}

/// This is the shard under which the source is in Redis too.
fn owner_of(map: &ShardMap, source: [&[u8]; 2]) -> u64 {
    let pairs = SOURCE_LABELS
        .into_iter()
        .zip(source)
        .map(|(name, value)| (name.into(), String::from_utf8_lossy(value).into()));
    map.owner(HostId(remote_id(&Labels::new(pairs.collect())))).map_or(map.me, |owner| owner.broker)
}

/// A rule may record labels that the owner would refuse from a sender.
fn fits_remote_write(labels: &Labels) -> bool {
    labels.0.len() <= SERIES_LABELS_MAX
        && labels.0.iter().all(|(name, value)| {
            name.len() <= LABEL_NAME_BYTES_MAX && value.len() <= LABEL_VALUE_BYTES_MAX
        })
}

/// Limits and failures are those of one broker, so the sender is told which.
fn name_owner(mut outcome: WriteOutcome, owner: u64) -> WriteOutcome {
    let texts = match &mut outcome {
        WriteOutcome::Refused(refusal) => &mut refusal.reasons[..],
        WriteOutcome::Failed(why) => std::slice::from_mut(why),
        WriteOutcome::Stored | WriteOutcome::Superseded => &mut [],
    };
    for text in texts {
        *text = format!("{text} (on broker {owner})");
    }
    outcome
}

/// The route by which a broker hands samples to their owner.
pub const PEER_WRITE_PATH: &str = "/peer/v1/write";
/// The route by which a broker hands deltas to the owner of their totals.
pub const PEER_DELTAS_PATH: &str = "/peer/v1/deltas";
/// The route for Influx points that may share a millisecond.
pub const PEER_EVENTS_PATH: &str = "/peer/v1/events";
pub(super) const SOURCE_LABELS: [&str; 2] = ["instance", "job"];
/// Well within what an owner decodes of one request.
const RECORDED_AT_ONCE: usize = 5000;
const WAIT_MS_MIN: u64 = 2_000;
/// Below the 30 s after which Prometheus gives a request up.
const WAIT_MS_MAX: u64 = 20_000;
