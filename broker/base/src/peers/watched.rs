//! Requests that may take long, to members that may hang.
//!
//! A member that has not answered for a moment is pinged, which its network loop answers however busy it is. So a
//! slow member is waited for, and one that hangs is given up after 2 s. The unanswered ping stays open,
//! and until it is answered, later requests to that member fail at once.

use super::round::{MemberReply, PeerWatch, RequestRound};
use super::stand_ins::DataLocations;
use crate::system::clock::{elapsed_ms, monotonic};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_wire::message::ApiResponse;

/// Requests to one path, at most one for each member. Call [`Self::ask`], then [`Self::wait`].
pub struct WatchedRound<'a> {
    watch: &'a PeerWatch,
    round: RequestRound<'a>,
    started_at: Instant,
    pending: BTreeSet<u64>,
    outcomes: BTreeMap<u64, Result<ApiResponse, String>>,
}

impl PeerWatch {
    /// Begins a round of requests to `path`.
    pub fn begin(&self, path: &'static str, locations: &Arc<DataLocations>) -> WatchedRound<'_> {
        WatchedRound {
            watch: self,
            round: RequestRound::new(&self.client, path).with_stand_ins(locations),
            started_at: monotonic(),
            pending: BTreeSet::new(),
            outcomes: BTreeMap::new(),
        }
    }
}

impl WatchedRound<'_> {
    /// Sends a request to a member, or to the copy that stands in for it.
    pub fn ask(&mut self, broker: u64, body: Vec<u8>) {
        if self.watch.is_silent(self.round.answerer(broker)) {
            self.fail(broker, NOT_RESPONDING);
        } else if self.round.ask(broker, body, 0) {
            self.pending.insert(broker);
        } else {
            self.fail(broker, "could not be queried: too many requests are pending");
        }
    }

    /// Returns each member's response of any status, or a phrase that says why there is none.
    pub fn wait(
        mut self,
        timeout_ms: u64,
        is_wanted: impl Fn() -> bool,
    ) -> BTreeMap<u64, Result<ApiResponse, String>> {
        while !self.pending.is_empty() {
            // The responses that have arrived count even when the time is over.
            let is_over = elapsed_ms(self.started_at) >= timeout_ms || !is_wanted();
            match self.round.receive(if is_over { Duration::ZERO } else { PING_INTERVAL }) {
                Some(reply) => self.accept(reply),
                None => self.check_pending(is_over),
            }
        }
        self.outcomes
    }

    fn accept(&mut self, MemberReply { broker, response }: MemberReply) {
        self.pending.remove(&broker);
        match response {
            Some(response) => drop(self.outcomes.insert(broker, Ok(response))),
            None => self.fail(broker, "is not connected"),
        }
    }

    fn check_pending(&mut self, is_over: bool) {
        for broker in self.pending.clone() {
            if self.watch.is_silent(self.round.answerer(broker)) {
                self.fail(broker, NOT_RESPONDING);
            } else if is_over {
                self.fail(broker, "did not finish in time");
            } else {
                self.watch.ping(self.round.answerer(broker));
            }
        }
    }

    fn fail(&mut self, broker: u64, why: &str) {
        self.watch.client.count_silent();
        self.round.give_up(broker);
        self.pending.remove(&broker);
        self.outcomes.insert(broker, Err(why.to_owned()));
    }
}

const NOT_RESPONDING: &str = "is not responding";
const PING_INTERVAL: Duration = Duration::from_millis(200);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::response;
    use crate::peers::{PING_PATH, PeerClient, PeerRequest};
    use std::sync::Arc;
    use std::sync::mpsc::sync_channel;

    #[test]
    fn a_slow_member_is_waited_for_and_a_hanging_one_is_not() {
        const SLOW: u64 = 2;
        const HANGING: u64 = 3;
        let poll = mio::Poll::new().unwrap();
        let waker = Arc::new(mio::Waker::new(poll.registry(), mio::Token(0)).unwrap());
        let (requests, queue) = sync_channel(1000);
        let watch = &PeerWatch::new(PeerClient::new(requests, waker));
        let ask = |brokers: &[u64], timeout_ms| {
            let mut round = watch.begin("/work", &Arc::default());
            brokers.iter().for_each(|&broker| round.ask(broker, Vec::new()));
            let outcomes = round.wait(timeout_ms, || true).into_values();
            Vec::from_iter(outcomes.map(|outcome| outcome.map(|response| response.status)))
        };
        let answer = |ticket| watch.client.deliver(ticket, Some(response::bytes(200, [])));

        // The slow member answers its pings, and finishes only after the other has been given up.
        let mut open = BTreeMap::new();
        std::thread::scope(|scope| {
            let asker = scope.spawn(|| ask(&[SLOW, HANGING], u64::MAX));
            while watch.client.silent() == 0 {
                match queue.recv_timeout(PING_INTERVAL) {
                    Ok(PeerRequest::Ask { to: SLOW, ticket, request })
                        if request.path == PING_PATH =>
                    {
                        answer(ticket);
                    }
                    Ok(PeerRequest::Ask { to, ticket, .. }) => drop(open.insert(to, ticket)),
                    _ => {}
                }
            }
            answer(open[&SLOW]);
            assert_eq!(asker.join().unwrap(), [Ok(200), Err(NOT_RESPONDING.to_owned())]);
        });

        // It is asked again only once it has answered its ping.
        assert_eq!(ask(&[HANGING], 0), [Err(NOT_RESPONDING.to_owned())]);
        answer(open[&HANGING]);
        assert_eq!(ask(&[HANGING], 0), [Err("did not finish in time".to_owned())]);
    }
}
