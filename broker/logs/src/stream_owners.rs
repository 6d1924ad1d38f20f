//! Takes each pushed stream to one broker, so that a repeated push meets the store that has the first.
//!
//! That is the owner of the shard of its labels. For some minutes after shards have moved, all brokers are asked first,
//! and a stream goes to the one that has any of its entries already.
//!
//! | that broker | its part of a push |
//! |---|---|
//! | answers | its answer is the sender's |
//! | is not connected | is stored here, except for what its copy has; so ingest needs no quorum |
//! | is silent | 503, since it may have been stored |

use super::doubled_pushes::{DoubledPushes, PushedPart};
use super::forwarded_push::{decode_keys, encode_keys, encode_streams};
use super::ingest::queue::{LogIngest, LogPayload, LogReply};
use super::keyless_pushes::{KeylessPushes, has_all_keys};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::ShardMap;
use strobe_broker_base::peers::{COPY_PUSH_KEYS_PATH, PeerClient};
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, sleep_until, wall_ns};
use strobe_broker_base::system::threads::lock;
use strobe_formats::log_push::PushedStream;
use strobe_wire::ids::HostId;
use strobe_wire::limits::MESSAGE_BYTES_MAX;
use strobe_wire::logs::{EntryBuffer, LogLabel};
use strobe_wire::message::ApiResponse;

/// Divides pushes among the brokers.
#[derive(Debug)]
pub struct StreamOwners {
    peers: PeerClient,
    ingest: LogIngest,
    keyless: KeylessPushes,
    ownership: Mutex<OwnershipState>,
    pub(super) doubled: Arc<DoubledPushes>,
}

#[derive(Clone, Debug)]
struct OwnershipState {
    /// `None` while there is no other broker.
    map: Option<Arc<ShardMap>>,
    changed_at: Instant,
    /// When the network loop last ran.
    turned_at: Instant,
    /// When it went on after a pause, in which the others may have taken this broker's shards.
    resumed_at: Option<Instant>,
}

/// What became of the parts of one push.
struct PushOutcome {
    reply: LogReply,
    known_keys: Vec<u64>,
    /// The brokers that may have some of it already, and could not be asked.
    absent: BTreeSet<u64>,
    /// Its streams, if any broker is absent.
    parts: Vec<PushedPart>,
    /// The keys of the entries that were left out, because the copy of an absent broker has them.
    copied_keys: HashSet<u64>,
}

impl StreamOwners {
    pub(super) fn new(
        peers: PeerClient,
        ingest: LogIngest,
        doubled: Arc<DoubledPushes>,
        gate: Arc<CopyGate>,
    ) -> Self {
        let keyless = KeylessPushes::new(ingest.clone(), gate);
        let now = monotonic();
        let state = OwnershipState { map: None, changed_at: now, turned_at: now, resumed_at: None };
        Self { peers, ingest, keyless, ownership: Mutex::new(state), doubled }
    }

    /// Takes on a new shard map.
    pub fn follow(&self, map: &Arc<ShardMap>, now: Instant) {
        let mut state = lock(&self.ownership);
        state.map = map.addresses.iter().any(|(id, _)| *id != map.me).then(|| Arc::clone(map));
        state.changed_at = now;
    }

    /// The network loop calls this twice a second, so that a longer gap shows that the broker was paused.
    pub fn note_turn(&self, now: Instant) {
        let mut state = lock(&self.ownership);
        if state.turned_at + PAUSE_MIN < now {
            state.resumed_at = Some(now);
            state.changed_at = now;
        }
        state.turned_at = now;
    }

    /// Returns whether a push that another broker has passed on may have waited through a pause. Its sender may then
    /// have had it stored elsewhere.
    pub(super) fn has_just_resumed(&self) -> bool {
        let state = lock(&self.ownership);
        let now = monotonic();
        state.turned_at + PAUSE_MIN < now || state.resumed_at.is_some_and(|at| now < at + PAUSE_MIN)
    }

    /// Has the streams stored. `known_keys` gets the keys of the entries that were stored before.
    pub(super) fn store(
        &self,
        mut streams: Vec<PushedStream>,
        known_keys: Option<SyncSender<Vec<u64>>>,
        request_hash: &dyn Fn() -> u64,
    ) -> LogReply {
        if let Err(why) = self.peers.health.check_writable() {
            return LogReply::Retry(why);
        }
        let state = lock(&self.ownership).clone();
        let Some(map) = &state.map else {
            return self.keyless.store(streams, known_keys, request_hash);
        };

        // No broker would recognise an entry without a key, so those stay here. They come last, because the sender
        // repeats all of a push that has failed.
        streams.retain(|stream| !stream.entries.is_empty());
        let (keyed, mut kept): (Vec<_>, Vec<_>) = streams.into_iter().partition(has_all_keys);

        let mut outcome = PushOutcome {
            reply: LogReply::Stored,
            known_keys: Vec::new(),
            absent: BTreeSet::new(),
            parts: Vec::new(),
            copied_keys: HashSet::new(),
        };
        let parts = self.divide(keyed, map, &state, &mut outcome);
        kept.extend(self.forward(parts, map.me, &mut outcome));
        if outcome.reply == LogReply::Stored && !kept.is_empty() {
            let (sender, known) = sync_channel(1);
            outcome.add(self.keyless.store(kept, Some(sender), request_hash));
            outcome.known_keys.extend(known.try_iter().flatten());
        }

        if outcome.reply == LogReply::Stored {
            outcome.known_keys.extend(&outcome.copied_keys);
            for broker in &outcome.absent {
                self.doubled.note(*broker, &outcome.parts, wall_ns());
            }
        }

        // A request that has timed out no longer listens.
        drop(known_keys.map(|sender| sender.try_send(outcome.known_keys)));
        outcome.reply
    }

    /// Asks the brokers that are back whether they have what was stored in their absence.
    pub(super) fn find_doubled(&self) {
        self.doubled.settle(wall_ns(), |broker, keys| {
            self.peers.ask_one(broker, PEER_PUSH_KEYS_PATH, keys).ok()
        });
        self.doubled.ask_copies(wall_ns(), |broker, keys| {
            self.peers.ask_copy(broker, COPY_PUSH_KEYS_PATH, &keys)
        });
        let members = self.peers.members();
        self.doubled.forget_removed(|broker| members.contains_key(&broker));
    }

    /// Takes the entries that an absent broker's copy has out of `streams`.
    fn drop_copied(&self, broker: u64, streams: &mut Vec<PushedStream>, outcome: &mut PushOutcome) {
        let body = encode_keys(&lookup_keys(streams));

        // A copy answers a few seconds after its broker has gone. Without one, only the first pushes wait.
        let until_ns = self.doubled.absent_since_ns(broker, wall_ns()).saturating_add(COPY_WAIT_NS);
        let known = loop {
            let answer = self.peers.ask_copy(broker, COPY_PUSH_KEYS_PATH, &body);
            match answer
                .or_else(|| self.peers.ask_one(broker, PEER_PUSH_KEYS_PATH, body.clone()).ok())
            {
                Some(known) => break known,
                None if (until_ns - COPY_WAIT_NS..until_ns).contains(&wall_ns()) => {
                    sleep_until(monotonic() + RECONNECT_POLL);
                }
                None => return,
            }
        };
        outcome.drop_copied(&known, streams);

        // What was noted of these streams before would now look doubled.
        let noted = outcome.parts.len();
        outcome.parts.retain(|part| !part.has_any(&outcome.copied_keys));
        if outcome.parts.len() < noted {
            outcome.parts.extend(streams.iter().filter_map(PushedPart::of));
        }
    }

    /// Returns the streams by the broker that is to store them.
    fn divide(
        &self,
        mut streams: Vec<PushedStream>,
        map: &ShardMap,
        state: &OwnershipState,
        outcome: &mut PushOutcome,
    ) -> BTreeMap<u64, Vec<PushedStream>> {
        let may_have_moved =
            state.has_just_resumed() || elapsed_ms(state.changed_at) < RESEND_MS_MAX;
        let known =
            if may_have_moved { self.find_keys(&streams, map.me, state) } else { BTreeMap::new() };
        if may_have_moved {
            outcome
                .absent
                .extend(self.peers.members().into_keys().filter(|id| !known.contains_key(id)));
            for broker in outcome.absent.clone() {
                let body = encode_keys(&lookup_keys(&streams));
                let known = self.peers.ask_copy(broker, COPY_PUSH_KEYS_PATH, &body);
                outcome.drop_copied(&known.unwrap_or_default(), &mut streams);
            }
        }
        if !outcome.absent.is_empty() {
            outcome.parts.extend(streams.iter().filter_map(PushedPart::of));
        }

        let mut parts: BTreeMap<u64, Vec<PushedStream>> = BTreeMap::new();
        for stream in streams {
            let count_in =
                |keys: &HashSet<u64>| stream.keys.iter().filter(|key| keys.contains(key)).count();
            let holder = known
                .iter()
                .map(|(id, keys)| (count_in(keys), *id))
                .filter(|(count, _)| *count > 0)
                .max();
            let broker = holder.map_or_else(|| owner_of(map, &stream.labels), |(_, id)| id);
            parts.entry(broker).or_default().push(stream);
        }
        parts
    }

    /// Returns which of the streams' keys each broker has, as far as the brokers answer.
    fn find_keys(
        &self,
        streams: &[PushedStream],
        me: u64,
        state: &OwnershipState,
    ) -> BTreeMap<u64, HashSet<u64>> {
        let keys = lookup_keys(streams);
        let body = encode_keys(&keys);
        let own = self.ingest.find_pushed(keys).unwrap_or_default();
        let mut known = BTreeMap::from([(me, HashSet::from_iter(own))]);

        // A broker that was paused finds pushes whose senders have gone to the others, and has to connect again first.
        let retry_until =
            monotonic() + if state.has_just_resumed() { RECONNECT_WAIT } else { Duration::ZERO };
        loop {
            let asked_at = monotonic();
            let unheard: Vec<u64> =
                self.peers.members().into_keys().filter(|id| !known.contains_key(id)).collect();
            let bodies = unheard.iter().map(|id| (*id, body.clone()));
            let answers = self.peers.ask_each(
                PEER_PUSH_KEYS_PATH,
                bodies,
                || {},
                |_| elapsed_ms(asked_at) < WAIT_MS_MIN,
            );
            for (id, response) in
                answers.into_iter().filter_map(|(id, response)| Some((id, response?)))
            {
                let keys = match response.status {
                    200 => decode_keys(&response.body),
                    // It may have them, so it counts as absent, and is asked again later.
                    500.. => continue,
                    _ => Vec::new(),
                };
                known.insert(id, HashSet::from_iter(keys));
            }

            if unheard.iter().all(|id| known.contains_key(id)) || retry_until <= monotonic() {
                return known;
            }
            sleep_until(monotonic() + RECONNECT_POLL);
        }
    }

    /// Stores this broker's part while the others store theirs. Returns the streams that no other broker has taken.
    fn forward(
        &self,
        mut parts: BTreeMap<u64, Vec<PushedStream>>,
        me: u64,
        outcome: &mut PushOutcome,
    ) -> Vec<PushedStream> {
        let own = parts.remove(&me).unwrap_or_default();
        let bodies = parts.iter().map(|(broker, streams)| (*broker, encode_streams(streams)));
        let (fitting, oversized): (Vec<_>, Vec<_>) =
            bodies.partition(|(_, body)| body.len() < MESSAGE_BYTES_MAX - 1024);

        // A broker that hangs soon loses its shards.
        let sent_at = monotonic();
        let is_awaited = |broker: u64| {
            let map = lock(&self.ownership).map.clone();
            let has_shards =
                map.is_some_and(|map| map.owned().any(|(_, owner)| owner.broker == broker));
            elapsed_ms(sent_at) < if has_shards { WAIT_MS_MAX } else { WAIT_MS_MIN }
        };
        let mut answers = self.peers.ask_each(
            PEER_PUSH_PATH,
            fitting.into_iter(),
            || self.store_here(own, outcome),
            is_awaited,
        );
        answers.extend(oversized.into_iter().map(|(broker, _)| (broker, None)));

        let mut left_over = Vec::new();
        for (broker, mut streams) in parts {
            let text = |body: &[u8]| String::from_utf8_lossy(body).trim().to_owned();
            match answers.remove(&broker) {
                Some(Some(ApiResponse { status: 200, body, .. })) => {
                    outcome.known_keys.extend(decode_keys(&body));
                }
                Some(Some(ApiResponse { status: 400, body, .. })) => {
                    outcome.add(LogReply::Refused(text(&body)));
                }
                Some(Some(ApiResponse { status: 500.., body, .. })) => {
                    outcome.add(LogReply::Retry(format!(
                        "the part for broker {broker}: {}",
                        text(&body)
                    )));
                }
                Some(Some(_)) => left_over.extend(streams),
                Some(None) => {
                    // It may have died between storing them and its reply.
                    self.drop_copied(broker, &mut streams, outcome);
                    if outcome.absent.insert(broker) {
                        outcome.parts.extend(streams.iter().filter_map(PushedPart::of));
                    }
                    left_over.extend(streams);
                }
                None => outcome.add(LogReply::Retry(format!(
                    "broker {broker} is not responding; retry later"
                ))),
            }
        }
        left_over
    }

    fn store_here(&self, streams: Vec<PushedStream>, outcome: &mut PushOutcome) {
        if !streams.is_empty() {
            let (sender, known) = sync_channel(1);
            outcome
                .add(self.ingest.write(LogPayload::Pushed { streams, known_keys: Some(sender) }));
            outcome.known_keys.extend(known.try_iter().flatten());
        }
    }
}

impl OwnershipState {
    /// The network loop may not have had its first turn after the pause yet.
    fn has_just_resumed(&self) -> bool {
        let now = monotonic();
        self.turned_at + PAUSE_MIN < now
            || self.resumed_at.is_some_and(|at| now < at + RECONNECT_WAIT)
    }
}

impl PushOutcome {
    /// Takes the entries with the `known` keys, which are encoded, out of `streams`.
    fn drop_copied(&mut self, known: &[u8], streams: &mut Vec<PushedStream>) {
        self.copied_keys.extend(decode_keys(known));
        for stream in
            streams.iter_mut().filter(|it| it.keys.iter().any(|key| self.copied_keys.contains(key)))
        {
            let mut entries = EntryBuffer::default();
            let keyed = stream.entries.iter().zip(&stream.keys);
            keyed
                .filter(|(_, key)| !self.copied_keys.contains(key))
                .for_each(|(entry, _)| entries.push(&entry));
            stream.entries = entries;
            stream.keys.retain(|key| !self.copied_keys.contains(key));
        }
        streams.retain(|stream| !stream.entries.is_empty());
    }

    /// A failure wins over a refusal, so that the sender repeats the push.
    fn add(&mut self, reply: LogReply) {
        if reply != LogReply::Stored
            && !matches!(self.reply, LogReply::Retry(_) | LogReply::Uncopied(_))
        {
            self.reply = reply;
        }
    }
}

fn lookup_keys(streams: &[PushedStream]) -> Vec<u64> {
    streams.iter().flat_map(|stream| &stream.keys).copied().take(LOOKUP_KEYS_MAX).collect()
}

/// All versions have to compute the same.
fn owner_of(map: &ShardMap, labels: &[LogLabel]) -> u64 {
    let texts = labels.iter().flat_map(|label| [&label.name, &label.value]);
    let hash = texts.fold(0, |hash, text| crc32c::crc32c_append(hash, text.as_bytes()));
    map.owner(HostId(hash.into())).map_or(map.me, |owner| owner.broker)
}

/// The route by which a broker hands a push to the owner of its streams.
pub const PEER_PUSH_PATH: &str = "/peer/v1/logs/push";
/// The route that returns which entries were pushed to a broker lately.
pub const PEER_PUSH_KEYS_PATH: &str = "/peer/v1/logs/push-keys";
/// The longest wait between two attempts of Promtail and Alloy.
const RESEND_MS_MAX: u64 = 300_000;
/// As many as fill half a message.
const LOOKUP_KEYS_MAX: usize = MESSAGE_BYTES_MAX / 2 / size_of::<u64>();
/// Just below the silence after which a broker loses its shards.
const PAUSE_MIN: Duration = Duration::from_millis(1400);
const RECONNECT_WAIT: Duration = Duration::from_secs(5);
/// Less than the 10 s after which Promtail and Alloy give a request up.
const COPY_WAIT_NS: i64 = 6_000_000_000;
const RECONNECT_POLL: Duration = Duration::from_millis(100);
const WAIT_MS_MIN: u64 = 2_000;
const WAIT_MS_MAX: u64 = 20_000;
