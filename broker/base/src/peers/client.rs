//! Sends requests to other brokers through the network loop, and hands each answer to the thread that waits for it.

use super::host_list::decode_hosts;
use super::protocol::{HOSTS_PATH, LIST_TIMEOUT_MS};
use super::query::PeerQuery;
use super::round::{DeliveredAnswer, RequestRound};
use super::stand_ins::{DataLocations, LocalRequest, StandInRoute};
use super::{COPY_LOG_QUERY_PATH, COPY_PAGE_PATH, COPY_PUSH_KEYS_PATH, PeerError};
use crate::system::broker_health::BrokerHealth;
use crate::system::clock::{elapsed_ms, monotonic};
use mio::Waker;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Sender, SyncSender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::Thread;
use std::time::{Duration, Instant};
use strobe_promql::{Deadline, PeerSelector, PeerStores};
use strobe_wire::message::{ApiRequest, ApiResponse, HostInfo};

/// Asks the other members; clones share it. A broker by itself has nobody to ask.
#[derive(Clone, Debug)]
pub struct PeerClient {
    state: Arc<Mutex<PeerClientState>>,
    requests: SyncSender<PeerRequest>,
    waker: Arc<Waker>,
    /// How often a member did not answer. Relaxed: it is only a count.
    silent: Arc<AtomicU64>,
    pub health: BrokerHealth,
    /// Whether its queries take data for complete that lacks only what a lost broker stored last.
    pub(super) is_for_rules: bool,
}

/// What a [`PeerClient`] wants the network loop to do.
#[derive(Debug)]
pub enum PeerRequest {
    /// Send a request to a member, and pass its answer to [`PeerClient::deliver`].
    Ask {
        /// The id of the broker to ask.
        to: u64,
        /// The number under which the answer is to be delivered.
        ticket: u64,
        /// The request to send.
        request: ApiRequest,
    },
    /// Nobody waits for the answer with this ticket any more.
    Forget(u64),
}

/// The successful answer of one broker.
#[derive(Debug)]
pub struct BrokerAnswer {
    /// The id of the broker that answered.
    pub broker: u64,
    /// The body of its response.
    pub body: Vec<u8>,
}

#[derive(Debug, Default)]
struct PeerClientState {
    /// The addresses of the other members, by id.
    members: BTreeMap<u64, String>,
    /// This broker's id, or 0 outside a cluster.
    own_id: u64,
    is_in_cluster: bool,
    /// Whether it was restored with only its share of a cluster's data.
    is_restored_alone: bool,
    /// Whether this broker has been in the list of members. Before that, the list may lack others too.
    was_listed: bool,
    /// Where each outstanding answer goes, by ticket.
    waiting: BTreeMap<u64, Sender<DeliveredAnswer>>,
    next_ticket: u64,
    locations: Arc<DataLocations>,
    /// The thread that reads the locations now and then.
    locations_reader: Option<Thread>,
    locations_for_rules: Arc<DataLocations>,
    /// Since when a copy answers, by its origin.
    stand_ins_since: BTreeMap<u64, Instant>,
    /// Since when neither a member nor its copy has answered a query.
    unanswered_since: BTreeMap<u64, Instant>,
    /// Takes the requests for the copies that this broker holds.
    local_copies: Option<SyncSender<LocalRequest>>,
    /// The hosts that each member listed last.
    hosts: BTreeMap<u64, Vec<HostInfo>>,
}

impl PeerClient {
    /// Makes a client that has nobody to ask until [`Self::set_members`] is called.
    pub fn new(requests: SyncSender<PeerRequest>, waker: Arc<Waker>) -> Self {
        let health = BrokerHealth::default();
        Self {
            state: Arc::default(),
            requests,
            waker,
            silent: Arc::default(),
            health,
            is_for_rules: false,
        }
    }

    /// Returns a client for rules. They hold their alerts while an answer has a warning, which is of no use for a
    /// second of data that may stay away for good.
    pub fn for_rules(&self) -> Self {
        Self { is_for_rules: true, ..self.clone() }
    }

    /// Sets the ids and addresses of all members. `me` is this broker's id.
    pub fn set_members(&self, me: u64, all: &[(u64, String)]) {
        let others = all.iter().filter(|(id, _)| *id != me).cloned().collect();
        let mut state = self.lock();
        if !state.locations.is_since_join {
            state.locations_reader.iter().for_each(Thread::unpark);
        }

        let PeerClientState { members, hosts, was_listed, own_id, .. } = &mut *state;
        *own_id = me;
        *members = others;
        *was_listed |= all.iter().any(|(id, _)| *id == me);

        // A former member would otherwise count as silent, and its last list be shown for ever.
        hosts.retain(|id, _| members.contains_key(id));
    }

    /// Names the thread to wake when queries lack only the locations.
    pub fn set_locations_reader(&self, reader: Thread) {
        self.lock().locations_reader = Some(reader);
    }

    /// Records where the data of absent members can be read.
    pub fn set_locations(&self, locations: DataLocations) {
        let mut state = self.lock();
        state.stand_ins_since.retain(|origin, _| locations.stand_ins.contains_key(origin));
        for origin in locations.stand_ins.keys() {
            state.stand_ins_since.entry(*origin).or_insert_with(monotonic);
        }

        let has_settled = |origin: u64| elapsed_ms(state.stand_ins_since[&origin]) >= FAILOVER_MS;
        state.locations_for_rules = Arc::new(locations.for_rules(has_settled));
        state.locations = Arc::new(locations);
    }

    /// Returns for how long the newest of those copies has answered that may lack what their brokers stored last.
    pub fn inexact_stand_in_ms(&self) -> Option<u64> {
        let state = self.lock();
        let inexact = state.locations.stand_ins.iter().filter(|(_, route)| !route.is_exact);
        inexact.map(|(origin, _)| elapsed_ms(state.stand_ins_since[origin])).min()
    }

    /// Notes that nobody has answered for a member. Returns whether its copy may be about to, so that a query should
    /// wait. The time counts for all queries together, so a member that stays away delays only the first ones.
    pub(super) fn awaits_handover(&self, member: u64) -> bool {
        let mut state = self.lock();
        let since = *state.unanswered_since.entry(member).or_insert_with(monotonic);

        // Rules hold their alerts on a partial answer, and must not fall behind.
        !self.is_for_rules
            && state.locations.copied.contains(&member)
            && elapsed_ms(since) < HANDOVER_MS_MAX
    }

    pub(super) fn note_answer(&self, member: u64) {
        self.lock().unanswered_since.remove(&member);
    }

    /// Returns the copy that answers for a member now. That of a removed broker could overlap with its successor.
    pub(super) fn current_route(&self, member: u64) -> Option<StandInRoute> {
        let state = self.lock();
        state
            .locations
            .stand_ins
            .get(&member)
            .copied()
            .filter(|_| state.locations.copied.contains(&member))
    }

    /// Sets the queue for requests that a copy on this broker answers.
    pub fn set_local_copies(&self, queue: Option<SyncSender<LocalRequest>>) {
        self.lock().local_copies = queue;
    }

    /// Returns whether anybody still waits for the answer to a request.
    pub fn is_awaited(&self, ticket: u64) -> bool {
        self.lock().waiting.contains_key(&ticket)
    }

    /// Records that this broker is a member of a cluster, whether or not it knows the others yet.
    pub fn enter_cluster(&self) {
        self.lock().is_in_cluster = true;
    }

    /// Records whether this broker was restored without the rest of its cluster.
    pub fn set_restored_alone(&self, is_restored_alone: bool) {
        self.lock().is_restored_alone = is_restored_alone;
    }

    /// Returns whether this broker was restored alone, and has not joined a cluster since.
    pub fn awaits_join(&self) -> bool {
        let state = self.lock();
        state.is_restored_alone && !state.is_in_cluster
    }

    /// Returns whether one of the present members is not among `all`.
    pub fn has_member_outside(&self, all: &[(u64, String)]) -> bool {
        self.lock().members.keys().any(|member| all.iter().all(|(id, _)| id != member))
    }

    /// Hands an answer to whoever waits for it. `None` says that the member is not connected.
    pub fn deliver(&self, ticket: u64, answer: Option<ApiResponse>) {
        let waiting = self.lock().waiting.remove(&ticket);
        if let Some(reply) = waiting {
            // The asker may have given up.
            drop(reply.send(DeliveredAnswer { ticket, response: answer }));
        }
    }

    /// Returns how often a member did not answer.
    pub fn silent(&self) -> u64 {
        self.silent.load(Ordering::Relaxed)
    }

    /// Returns whether this broker is a member that has not yet heard of the others since it started.
    pub fn awaits_members(&self) -> bool {
        let state = self.lock();
        (state.is_in_cluster || self.health.has_cluster()) && !state.was_listed
    }

    /// Begins the requests of one query. Returns `None` if there is nobody to ask, and nothing to warn of.
    pub fn reach(&self) -> Option<PeerQuery> {
        let state = self.lock();
        let is_member = state.is_in_cluster || state.is_restored_alone || self.health.has_cluster();

        // A broker that joins learns of the members before it learns where the data of removed ones is.
        let lacks_locations = !state.locations.is_since_join && !state.members.is_empty();
        let is_catching_up = is_member && (!state.was_listed || lacks_locations);
        let locations =
            if self.is_for_rules { &state.locations_for_rules } else { &state.locations };
        let health_warning = self.health.query_warning();
        (is_catching_up
            || health_warning.is_some()
            || !locations.is_empty()
            || !state.members.is_empty())
        .then(|| {
            PeerQuery::new(self.clone(), is_catching_up, health_warning, Arc::clone(locations))
        })
    }

    /// Returns the hosts that the other brokers know. A host may stand in it more than once.
    pub fn hosts(&self, deadline: Deadline<'_>) -> Vec<HostInfo> {
        let Some(query) = self.reach() else { return Vec::new() };
        let mut listed: BTreeMap<u64, Vec<HostInfo>> = BTreeMap::new();
        let mut on_answer = |broker: u64, body: &[u8]| {
            listed.insert(broker, decode_hosts(body)?);
            Ok(None)
        };
        // When the time is over, the lists that have come are used.
        drop(query.ask_members(HOSTS_PATH, &[], deadline, &mut |_, _| {}, &mut on_answer));

        // The hosts of a silent broker must not vanish, so its last list stands in, marked as disconnected.
        let mut state = self.lock();
        let mut all: Vec<HostInfo> = listed.values().flatten().cloned().collect();
        for (_, old) in state.hosts.iter().filter(|(id, _)| !listed.contains_key(id)) {
            all.extend(old.iter().cloned().map(|info| HostInfo { connected: false, ..info }));
        }
        state.hosts.extend(listed);
        all
    }

    /// Sends `body` to `path` at every other broker. Those that fail or stay silent are left out of the result.
    pub fn ask_all(
        &self,
        path: &'static str,
        body: &[u8],
        deadline: Deadline<'_>,
    ) -> Vec<BrokerAnswer> {
        let Some(query) = self.reach() else { return Vec::new() };
        let mut answers = Vec::new();
        let mut on_answer = |broker: u64, body: &[u8]| {
            answers.push(BrokerAnswer { broker, body: body.to_vec() });
            Ok(None)
        };

        // When the time is over, the answers that have come are used.
        drop(query.ask_members(path, body, deadline, &mut |_, _| {}, &mut on_answer));
        answers
    }

    /// Asks every other broker at a path that it may not know. Returns the responses of any status, by id.
    pub(crate) fn probe_all(&self, path: &'static str) -> BTreeMap<u64, ApiResponse> {
        let mut round = RequestRound::new(self, path);
        for id in self.members().into_keys() {
            round.ask(id, Vec::new(), 0);
        }

        let mut responses = BTreeMap::new();
        while !round.is_done()
            && let Some(reply) = round.receive(Duration::from_millis(LIST_TIMEOUT_MS))
        {
            responses.extend(reply.response.map(|response| (reply.broker, response)));
        }
        responses
    }

    /// Sends `body` to `path` at one member, and returns the body of its answer.
    ///
    /// # Errors
    /// The member's own error, or that it does not answer.
    pub fn ask_one(
        &self,
        to: u64,
        path: &'static str,
        body: Vec<u8>,
    ) -> Result<Vec<u8>, PeerError> {
        self.ask_while(to, path, body, || true)
    }

    /// Asks the copy that answers for a broker that is down. Returns `None` if there is none, or it does not answer.
    pub fn ask_copy(&self, origin: u64, path: &'static str, body: &[u8]) -> Option<Vec<u8>> {
        let route = *self.reach()?.locations.stand_ins.get(&origin)?;
        self.ask_one(route.holder, path, [&route.copy.to_le_bytes(), body].concat()).ok()
    }

    /// Like [`Self::ask_one`], but gives up as soon as the answer is no longer wanted.
    pub fn ask_while(
        &self,
        to: u64,
        path: &'static str,
        body: Vec<u8>,
        is_wanted: impl Fn() -> bool,
    ) -> Result<Vec<u8>, PeerError> {
        // The time of asking does not matter here, because the wait below has its own limit.
        let mut round = RequestRound::new(self, path);
        if !round.ask(to, body, 0) {
            return Err(PeerError::Busy(to));
        }

        let mut waits = (0..ASK_ONE_WAITS).take_while(|_| is_wanted());
        let reply = waits
            .find_map(|_| round.receive(ASK_ONE_TIMEOUT / ASK_ONE_WAITS))
            .ok_or(PeerError::Silent(to))?;
        match reply.response {
            Some(ApiResponse { status: 200, body, .. }) => Ok(body),
            Some(ApiResponse { body, .. }) => {
                Err(PeerError::Refused(String::from_utf8_lossy(&body).trim().to_owned()))
            }
            None => Err(PeerError::NotConnected(to)),
        }
    }

    /// Sends each broker its own body, and calls `meanwhile`. Returns the responses of any status, and `None` for a
    /// broker that is not connected. It leaves out those that are silent for as long as they are awaited.
    pub fn ask_each(
        &self,
        path: &'static str,
        bodies: impl Iterator<Item = (u64, Vec<u8>)>,
        meanwhile: impl FnOnce(),
        is_awaited: impl Fn(u64) -> bool,
    ) -> BTreeMap<u64, Option<ApiResponse>> {
        let mut round = RequestRound::new(self, path);
        let mut open: Vec<u64> =
            bodies.filter_map(|(to, body)| round.ask(to, body, 0).then_some(to)).collect();
        meanwhile();

        let mut responses = BTreeMap::new();
        while !open.is_empty() {
            match round.receive(Duration::from_millis(100)) {
                Some(reply) => {
                    open.retain(|broker| *broker != reply.broker);
                    responses.insert(reply.broker, reply.response);
                }
                None => open.retain(|broker| is_awaited(*broker)),
            }
        }
        responses
    }

    /// Like [`Self::ask_one`], with JSON in both directions.
    pub fn ask_json<T: DeserializeOwned>(
        &self,
        to: u64,
        path: &'static str,
        request: &impl Serialize,
    ) -> Result<T, PeerError> {
        let body = serde_json::to_vec(request)?;
        serde_json::from_slice(&self.ask_one(to, path, body)?).map_err(PeerError::from)
    }

    /// Returns the addresses of the other members, by id.
    pub fn members(&self) -> BTreeMap<u64, String> {
        self.lock().members.clone()
    }

    /// Returns this broker's id in its cluster.
    pub fn own_id(&self) -> u64 {
        self.lock().own_id
    }

    pub(super) fn count_silent(&self) {
        self.silent.fetch_add(1, Ordering::Relaxed);
    }

    /// Queues a request whose answer goes to `reply`. Returns its ticket, or `None` if the queue is full.
    pub(super) fn send(
        &self,
        to: u64,
        request: ApiRequest,
        reply: Sender<DeliveredAnswer>,
    ) -> Option<u64> {
        // The ticket is registered first, because the answer may come before this function returns.
        let mut state = self.lock();
        let ticket = state.next_ticket;
        state.next_ticket += 1;
        if let Some(local) = state.local_copies.as_ref().filter(|_| to == state.own_id)
            && [COPY_PAGE_PATH, COPY_LOG_QUERY_PATH, COPY_PUSH_KEYS_PATH]
                .contains(&request.path.as_str())
        {
            local.try_send(LocalRequest { ticket, request }).ok()?;
            state.waiting.insert(ticket, reply);
            return Some(ticket);
        }
        state.waiting.insert(ticket, reply);
        drop(state);

        if self.requests.try_send(PeerRequest::Ask { to, ticket, request }).is_err() {
            self.lock().waiting.remove(&ticket);
            return None;
        }
        self.wake();
        Some(ticket)
    }

    /// Gives up a request, so that the other broker can stop working on it.
    pub(super) fn forget(&self, ticket: u64) {
        self.lock().waiting.remove(&ticket);
        // If the queue is full, the answer is dropped when it comes.
        drop(self.requests.try_send(PeerRequest::Forget(ticket)));
        self.wake();
    }

    fn wake(&self) {
        if let Err(why) = self.waker.wake() {
            log::error!("cannot wake the network loop: {why}");
        }
    }

    fn lock(&self) -> MutexGuard<'_, PeerClientState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PeerStores for PeerClient {
    fn begin_query(&self) -> Option<Arc<dyn PeerSelector>> {
        Some(Arc::new(self.reach()?))
    }
}

/// How many [`PeerRequest`]s may wait for the network loop. With a full queue, a member counts as silent.
pub const LETTERS_MAX: usize = 1024;
/// By then agents and senders have sent to other brokers what a failed one had not acknowledged.
const FAILOVER_MS: u64 = 15_000;
/// An election, the verdict that a member is down, and opening its copy.
const HANDOVER_MS_MAX: u64 = 15_000;
/// A broker may have to open a thousand files for what it alone is asked.
const ASK_ONE_TIMEOUT: Duration = Duration::from_secs(30);
/// Into how many waits that time is divided.
const ASK_ONE_WAITS: u32 = 300;
