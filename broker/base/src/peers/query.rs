//! Fetches, page by page, what the other brokers have of a query's selection.

use super::client::PeerClient;
use super::protocol::PATH;
use super::question::SampleQuestion;
use super::round::{MemberReply, PeerWatch, RequestRound, SILENCE_MS};
use super::stand_ins::DataLocations;
use crate::system::broker_health::BrokerFault;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use strobe_promql::{Deadline, PeerSelection, PeerSelector, QueryError};
use strobe_store::{
    EndSearch, NamedBroker, Note, PAGE_VERSION, PageDepth, PageRequest, PeerParts, ScanLimits,
    Store, TimeRange,
};
use strobe_wire::message::ApiResponse;

/// Asks the other brokers on behalf of one query.
#[derive(Debug)]
pub struct PeerQuery {
    client: PeerClient,
    /// Whether this broker has just joined, and may not know all members.
    is_catching_up: bool,
    /// What was wrong with this broker when the query began.
    health_warning: Option<String>,
    pub locations: Arc<DataLocations>,
    /// The members that have failed to answer this query.
    silent: Mutex<BTreeSet<u64>>,
}

/// What one pass over all members has brought.
struct SelectionAttempt {
    result: PeerParts,
    /// Whether a member sent some of its pages and then fell silent.
    has_partial_member: bool,
}

/// How long a member's answer is waited for.
enum MemberTimeout {
    /// For [`SILENCE_MS`].
    Brief,
    /// While the member answers pings, until this time of the query. A busy member's data is then not left out.
    WhileAlive { watch: PeerWatch, until_ms: u64 },
}

impl PeerSelector for PeerQuery {
    fn select(
        &self,
        selection: PeerSelection<'_>,
        store: &Store,
        deadline: Deadline<'_>,
    ) -> Result<PeerParts, QueryError> {
        self.warn_of_losses(selection.range, store);
        loop {
            let attempt = self.select_once(selection, store, deadline)?;

            // Rows of rollups are added up, so a part of a member's rows would give wrong sums. All rows are then
            // fetched again, without that member. Raw samples count once anyway.
            if !(attempt.has_partial_member && matches!(selection.depth, PageDepth::Rolled(_))) {
                return Ok(attempt.result);
            }
        }
    }

    fn warn_of_losses(&self, range: TimeRange, store: &Store) {
        self.locations.losses_in(range).for_each(|warning| store.note(warning));
    }

    fn ask_standing(
        &self,
        question: &str,
        store: &Store,
        deadline: Deadline<'_>,
        on_answer: &mut dyn FnMut(&[u8]) -> Option<String>,
    ) -> Result<Option<usize>, QueryError> {
        let mut finished = 0;
        let mut on_body = |_, body: &[u8]| {
            let next = on_answer(body);
            finished += usize::from(next.is_none());
            Ok(next.map(|next| SampleQuestion::Standing(next).encode()))
        };
        let mut on_failure = |broker, why: &str| note_missing(store, broker, why);

        let request = SampleQuestion::Standing(question.to_owned()).encode();
        self.ask_members(PATH, &request, deadline, &mut on_failure, &mut on_body)?;
        self.warn_of_members(store);
        Ok(Some(finished))
    }
}

impl PeerQuery {
    pub(super) fn new(
        client: PeerClient,
        is_catching_up: bool,
        health_warning: Option<String>,
        locations: Arc<DataLocations>,
    ) -> Self {
        Self { client, is_catching_up, health_warning, locations, silent: Mutex::default() }
    }

    /// Returns the warnings that every answer needs. Call it after reading the members, one of which may just have left.
    pub fn warnings(&self) -> Vec<Note> {
        if self.is_catching_up && !self.client.health.has(BrokerFault::Left) {
            return vec![
                if self.client.awaits_join() { NOT_JOINED } else { CATCHING_UP }.to_owned().into(),
            ];
        }
        let members = self.brokers_for(PATH);
        let mut warnings = self.locations.warnings(&members, &self.silent());
        warnings.extend(self.health_warning.clone().map(Note::from));
        warnings
    }

    /// Returns the addresses of those to ask, by id. For stored data, that includes removed brokers whose copies answer.
    pub fn brokers_for(&self, path: &str) -> BTreeMap<u64, String> {
        let copied = self.locations.stand_ins.keys().filter(|_| self.locations.can_answer(path));
        copied.map(|id| (*id, "removed".to_owned())).chain(self.client.members()).collect()
    }

    /// Adds to a search what the members have, or their copies.
    pub fn join_end_search(&self, search: &mut EndSearch, deadline: Deadline<'_>) {
        let request =
            search.question().map(|question| SampleQuestion::EndSearch(question).encode());
        let mut on_answer = |_, body: &[u8]| {
            search.add_answer(body);
            Ok(None)
        };
        let is_in_time = request.is_ok_and(|request| {
            self.ask_members(PATH, &request, deadline, &mut |_, _| {}, &mut on_answer).is_ok()
        });
        if !is_in_time || self.is_catching_up || self.has_silent_member() {
            search.note_missing_answer();
        }
    }

    /// Returns whether neither some member nor its copy has answered.
    pub fn has_silent_member(&self) -> bool {
        !self.silent().is_empty()
    }

    fn warn_of_members(&self, store: &Store) {
        self.warnings().into_iter().for_each(|warning| store.note(warning));
    }

    fn select_once(
        &self,
        selection: PeerSelection<'_>,
        store: &Store,
        deadline: Deadline<'_>,
    ) -> Result<SelectionAttempt, QueryError> {
        let PeerSelection { matchers, range, depth, limits, labels } = selection;
        let matchers = matchers.to_vec();
        let (version, shares) = (PAGE_VERSION, store.redis_store_id().is_some());

        // A member that reached the limit would count as failed. The size of a page bounds its work, and the limit
        // is checked here as the pages arrive.
        let page_limits =
            ScanLimits { samples_max: limits.samples_max.max(PAGE_SAMPLES_MIN), ..limits };
        let mut wanted = PageRequest {
            matchers,
            range,
            depth,
            limits: page_limits,
            next: None,
            version,
            shares,
        };
        let encode = |wanted: &PageRequest| match labels {
            Some(labels) => SampleQuestion::Labels(wanted.clone(), labels.clone()).encode(),
            None => SampleQuestion::Page(wanted.clone()).encode(),
        };
        let first_request = encode(&wanted);

        let parts = PeerParts::new(range, matches!(depth, PageDepth::Rolled(_)));
        let addresses = self.brokers_for(PATH);
        let mut unfinished = BTreeSet::new();
        let mut on_page = |from: u64, body: &[u8]| {
            if parts.check_room(&limits).is_err() {
                return Ok(None);
            }
            let page = parts.take(body).map_err(|why| why.to_string())?;
            for note in page.notes {
                let broker = NamedBroker {
                    id: from,
                    address: addresses.get(&from).cloned().unwrap_or_default(),
                };
                store.note(Note::FromBroker { broker, note: Box::new(note) });
            }

            // The member keeps nothing between pages. It is asked the same again, with the position that it gave.
            wanted.next = page.next;
            if wanted.next.is_none() {
                unfinished.remove(&from);
                return Ok(None);
            }
            unfinished.insert(from);
            Ok(Some(encode(&wanted)))
        };

        // A missing member does not fail the query. It becomes a warning in the answer.
        let mut failed = Vec::new();
        let mut on_failure = |broker: NamedBroker, why: &str| {
            failed.push(broker.id);
            note_missing(store, broker, why);
        };
        self.ask_members(PATH, &first_request, deadline, &mut on_failure, &mut on_page)?;
        parts.check_room(&limits)?;
        self.warn_of_members(store);

        Ok(SelectionAttempt {
            result: parts,
            has_partial_member: failed.iter().any(|id| unfinished.contains(id)),
        })
    }

    /// Sends `first_request` to every member. Where `on_answer` returns another request, that member is asked again.
    #[expect(clippy::type_complexity, reason = "two callbacks: read once, here")]
    pub(super) fn ask_members(
        &self,
        path: &'static str,
        first_request: &[u8],
        deadline: Deadline<'_>,
        on_failure: &mut dyn FnMut(NamedBroker, &str),
        on_answer: &mut dyn FnMut(u64, &[u8]) -> Result<Option<Vec<u8>>, String>,
    ) -> Result<(), QueryError> {
        let members = self.brokers_for(path);
        let mut round = RequestRound::new(&self.client, path).with_stand_ins(&self.locations);
        let mut fail = |id: u64, why: &str| {
            self.silent().insert(id);
            self.client.count_silent();
            let address = members.get(&id).cloned().unwrap_or_default();
            on_failure(NamedBroker { id, address }, &self.locations.explain(path, id, why));
        };

        // A member that has failed once is skipped, or every selector of the query would wait for it again.
        let asked_ms = deadline.elapsed_ms()?;
        for &id in members.keys() {
            let has_failed = self.silent().contains(&id);
            if !has_failed && !round.ask(id, first_request.to_vec(), asked_ms) {
                fail(id, "could not be queried: too many requests are pending");
            }
        }

        let timeout = self.member_timeout(path, deadline);
        while !round.is_done() {
            // The wait is short, so that a passed deadline or a caller who hung up is noticed soon.
            let reply = round.receive(CHECK_DEADLINE_EVERY);
            let now_ms = deadline.elapsed_ms()?;

            if let Some(MemberReply { broker: id, response }) = reply {
                match response {
                    None => fail(id, "is not connected"),
                    Some(ApiResponse { status: 200, body, .. }) => match on_answer(id, &body) {
                        Ok(Some(next)) => {
                            if !round.ask(id, next, now_ms) {
                                fail(id, "could not be queried for more results");
                            }
                        }
                        Ok(None) => {}
                        Err(why) => fail(id, &format!("sent an invalid response, {why}")),
                    },
                    Some(ApiResponse { status, body, .. }) => {
                        let why = String::from_utf8_lossy(&body);
                        fail(id, &format!("returned an error ({status}: {})", why.trim()));
                    }
                }
            }

            for (id, asked_ms) in round.asked_ms_by_member() {
                if let Some(why) = timeout.reason_to_give_up(round.answerer(id), asked_ms..now_ms) {
                    round.give_up(id);
                    fail(id, &why);
                }
            }
        }
        Ok(())
    }

    fn member_timeout(&self, path: &str, deadline: Deadline<'_>) -> MemberTimeout {
        // Rules run one after another, so a member with a stalled disk must not hold up each of them for long.
        if path != PATH || self.client.is_for_rules {
            return MemberTimeout::Brief;
        }
        // The rest of the time is for answering without that member.
        let until_ms = deadline.ms_max() / 4 * 3;
        MemberTimeout::WhileAlive { watch: PeerWatch::new(self.client.clone()), until_ms }
    }

    fn silent(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.silent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MemberTimeout {
    /// `waited` is the time since the request, in milliseconds of the query.
    fn reason_to_give_up(&self, broker: u64, waited: Range<u64>) -> Option<String> {
        let waited_ms = waited.end.saturating_sub(waited.start);
        let is_silent = match self {
            Self::WhileAlive { watch, until_ms } if waited.end < *until_ms => {
                waited_ms >= PING_AFTER_MS && watch.is_hanging(broker)
            }
            _ => waited_ms >= SILENCE_MS,
        };
        is_silent.then(|| format!("did not respond within {} s", waited_ms / 1000))
    }
}

fn note_missing(store: &Store, broker: NamedBroker, why: &str) {
    let why = format!("{why}: {}", store.missing_of(broker.id));
    store.note(Note::BrokerMissing { broker, why });
}

const NOT_JOINED: &str = "this broker was restored with --alone and has not joined its cluster: the data of the other brokers is missing";
const CATCHING_UP: &str = "this broker has not caught up with its cluster yet: data stored only on other brokers may be missing";
/// More than one series has in 90 days at 1 s, which is the least that a page holds.
const PAGE_SAMPLES_MIN: u64 = 10_000_000;
const CHECK_DEADLINE_EVERY: Duration = Duration::from_millis(50);
/// Most answers come sooner, and cost no ping.
const PING_AFTER_MS: u64 = 100;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::response;
    use crate::peers::{PING_PATH, PeerRequest};
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::sync::mpsc::sync_channel;
    use strobe_promql::ClockReading;

    /// Asks a member that answers its pings, each of which advances the query's clock by a second. Its page comes
    /// after `page_ms`. Returns the warnings.
    fn ask_busy_member(page_ms: u64) -> Vec<String> {
        let poll = mio::Poll::new().unwrap();
        let waker = Arc::new(mio::Waker::new(poll.registry(), mio::Token(0)).unwrap());
        let (requests, queue) = sync_channel(1000);
        let client = PeerClient::new(requests, waker);
        client.set_members(1, &[(1, "a".to_owned()), (2, "b".to_owned())]);
        let now_ms = AtomicU64::new(0);
        let clock = || ClockReading::Elapsed(now_ms.load(Ordering::Relaxed));
        let answer = |ticket| client.deliver(ticket, Some(response::bytes(200, [])));

        std::thread::scope(|scope| {
            let asker = scope.spawn(|| {
                let mut warnings = Vec::new();
                let mut warn =
                    |broker: NamedBroker, why: &str| warnings.push(format!("{broker} {why}"));
                let query = client.reach().unwrap();
                query
                    .ask_members(
                        PATH,
                        &[],
                        Deadline::new(&clock, 12_000),
                        &mut warn,
                        &mut |_, _| Ok(None),
                    )
                    .unwrap();
                warnings
            });

            let mut page_ticket = None;
            while !asker.is_finished() {
                let Ok(PeerRequest::Ask { ticket, request, .. }) =
                    queue.recv_timeout(CHECK_DEADLINE_EVERY)
                else {
                    continue;
                };
                if now_ms.fetch_add(1_000, Ordering::Relaxed) >= page_ms {
                    answer(page_ticket.unwrap());
                } else if request.path == PING_PATH {
                    answer(ticket);
                } else {
                    page_ticket = Some(ticket);
                }
            }
            asker.join().unwrap()
        })
    }

    /// A member that takes over 2 s for a page may only be busy, and must not be left out of the result.
    #[test]
    fn a_busy_member_is_waited_for() {
        assert_eq!(ask_busy_member(5_000), [""; 0]);
    }

    /// In a rolling upgrade, a stopped member's data is missing until its copy has been opened.
    #[test]
    fn a_query_waits_until_the_copy_of_a_stopped_member_answers() {
        let poll = mio::Poll::new().unwrap();
        let waker = Arc::new(mio::Waker::new(poll.registry(), mio::Token(0)).unwrap());
        let (requests, queue) = sync_channel(1000);
        let client = PeerClient::new(requests, waker);
        client.set_members(1, &[1, 2, 3].map(|id| (id, format!("b{id}"))));
        let locations =
            |stand_ins| DataLocations { stand_ins, copied: vec![2], ..DataLocations::default() };
        client.set_locations(locations(BTreeMap::new()));

        std::thread::scope(|scope| {
            let asker = scope.spawn(|| {
                let query = client.reach().unwrap();
                let clock = || ClockReading::Elapsed(0);
                let mut answered = BTreeSet::new();
                let mut on_answer =
                    |member, _: &[u8]| Ok(answered.insert(member).then_some(None).unwrap());
                let mut on_failure = |_, why: &str| panic!("{why}");
                query
                    .ask_members(
                        PATH,
                        &[],
                        Deadline::new(&clock, 12_000),
                        &mut on_failure,
                        &mut on_answer,
                    )
                    .unwrap();
                (answered, query.warnings())
            });

            let route = crate::peers::stand_ins::StandInRoute {
                holder: 3,
                copy: 7,
                is_exact: false,
                is_whole: true,
            };
            let mut copy_statuses = [503, 200].into_iter();
            while !asker.is_finished() {
                let Ok(PeerRequest::Ask { to, ticket, request }) =
                    queue.recv_timeout(CHECK_DEADLINE_EVERY)
                else {
                    continue;
                };
                let status = if request.path == PATH {
                    Some(200).filter(|_| to == 3)
                } else {
                    copy_statuses.next()
                };
                if to == 2 {
                    client.set_locations(locations([(2, route)].into()));
                }
                client.deliver(ticket, status.map(|status| response::bytes(status, [])));
            }

            let (answered, warnings) = asker.join().unwrap();
            assert_eq!(answered, [2, 3].into());
            assert!(
                warnings[0].to_string().contains("its copy on broker 3 answers"),
                "{warnings:?}"
            );
        });
    }

    #[test]
    fn a_new_member_warns_until_it_knows_both_the_members_and_the_copies() {
        let poll = mio::Poll::new().unwrap();
        let waker = Arc::new(mio::Waker::new(poll.registry(), mio::Token(0)).unwrap());
        for members_first in [true, false] {
            let client = PeerClient::new(sync_channel(1).0, Arc::clone(&waker));
            client.enter_cluster();
            client.set_locations(DataLocations::default());

            for learns_members in [members_first, !members_first] {
                assert_eq!(client.reach().unwrap().warnings(), [CATCHING_UP.to_owned().into()]);
                if learns_members {
                    client.set_members(3, &[1, 3].map(|id| (id, format!("b{id}"))));
                } else {
                    client
                        .set_locations(DataLocations { is_since_join: true, ..Default::default() });
                }
            }
            assert_eq!(client.reach().unwrap().warnings(), []);
        }
    }

    #[test]
    fn a_member_that_never_finishes_is_left_out_before_the_query_times_out() {
        let warnings = ask_busy_member(u64::MAX);
        assert!(warnings[0].starts_with("broker 2 (b) did not respond within"), "{warnings:?}");
    }
}
