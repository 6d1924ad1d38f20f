//! Carries the log engine's messages to the other brokers.

use super::doubled_pushes::DoubledPushes;
use std::ops::Range;
use strobe_broker_base::peers::{PeerQuery, PeerWatch};
use strobe_logql::{LogPeers, PeerMessage, PeerReply};
use strobe_promql::Deadline;
use strobe_store::{NamedBroker, TimeRange};
use strobe_wire::message::ApiResponse;

/// The other brokers, for one request.
pub(super) struct PeerTransport<'a> {
    pub(super) watch: &'a PeerWatch,
    pub(super) query: PeerQuery,
    /// Decides which of a broker's thread pools answers.
    pub(super) path: &'static str,
    pub(super) doubled: Option<&'a DoubledPushes>,
}

impl LogPeers for PeerTransport<'_> {
    fn members(&self) -> Vec<NamedBroker> {
        let members = self.query.brokers_for(self.path).into_iter();
        members.map(|(id, address)| NamedBroker { id, address }).collect()
    }

    fn warnings(&self) -> Vec<strobe_store::Note> {
        self.query.warnings()
    }

    fn losses(&self, time_ns: &Range<i64>) -> Vec<String> {
        let range =
            TimeRange { start_ms: time_ns.start / 1_000_000, end_ms: time_ns.end / 1_000_000 };
        self.query.locations.losses_in(range).collect()
    }

    fn doubled_lines(&self, time_ns: &Range<i64>) -> Option<String> {
        self.doubled?.warning(time_ns)
    }

    fn own_gap(&self) -> Option<String> {
        self.watch.client.health.peer_warning()
    }

    fn exchange(
        &self,
        requests: Vec<PeerMessage>,
        timeout_ms: u64,
        deadline: Deadline<'_>,
        meanwhile: &mut dyn FnMut(),
    ) -> Vec<PeerReply> {
        let mut round = self.watch.begin(self.path, &self.query.locations);
        for PeerMessage { broker, body } in requests {
            round.ask(broker, body);
        }
        meanwhile();

        let explain = |broker, why: String| self.query.locations.explain(self.path, broker, &why);
        let outcomes = round.wait(timeout_ms, || deadline.elapsed_ms().is_ok()).into_iter();
        outcomes
            .map(|(broker, outcome)| PeerReply {
                broker,
                body: outcome.and_then(body).map_err(|why| explain(broker, why)),
            })
            .collect()
    }
}

fn body(response: ApiResponse) -> Result<Vec<u8>, String> {
    match response.status {
        200 => Ok(response.body),
        status => {
            let why = String::from_utf8_lossy(&response.body);
            Err(format!("returned an error ({status}: {:.200})", why.trim()))
        }
    }
}
