//! Puts an operator's question to a host's agent, through whichever broker the host is connected to.

use mio::Waker;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::peers::{ASK_PATH, PeerClient};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::clock::with_deadline;
use strobe_broker_base::system::threads::wake;
use strobe_wire::ids::HostId;
use strobe_wire::message::HostQuestionKind;

/// Asks agents, and waits for their answers.
#[derive(Debug)]
pub struct HostQuestionService {
    pub(super) registry: HostRegistry,
    pub(super) peers: PeerClient,
    pub(super) waker: Arc<Waker>,
}

/// A question for a host that may be connected to the receiving broker.
#[derive(Serialize, Deserialize)]
pub struct ForwardedQuestion {
    host: String,
    what: String,
}

/// A broker's reply to a [`ForwardedQuestion`].
#[derive(Serialize, Deserialize)]
pub struct ForwardedAnswer {
    /// Whether the host is connected to that broker. If not, `answer` means nothing.
    here: bool,
    answer: Result<String, String>,
}

impl ForwardedAnswer {
    /// The answer of a broker that the agent is not connected to.
    pub const NOT_HERE: Self = Self { here: false, answer: Err(String::new()) };
}

impl HostQuestionService {
    /// Returns the agent's answer, or why there is none.
    pub(crate) fn ask(&self, host: HostId, what: HostQuestionKind) -> Result<String, String> {
        if self.is_connected_here(host) {
            return self.ask_agent(host, what, AGENT_TIMEOUT);
        }

        // Every other broker gets the question, and only the one that has the host passes it on.
        let question = ForwardedQuestion { host: host.to_string(), what: what.word().to_owned() };
        let body = serde_json::to_vec(&question).unwrap_or_default();
        with_deadline(PEERS_TIMEOUT_MS, |deadline| self.peers.ask_all(ASK_PATH, &body, deadline))
            .iter()
            .filter_map(|reply| serde_json::from_slice::<ForwardedAnswer>(&reply.body).ok())
            .find(|reply| reply.here)
            .map_or_else(|| Err("the host is not connected".to_owned()), |reply| reply.answer)
    }

    /// Asks on behalf of another broker. The question is never forwarded again.
    pub fn ask_for_peer(&self, question: &ForwardedQuestion) -> ForwardedAnswer {
        match (question.host.parse(), HostQuestionKind::of(&question.what)) {
            (Ok(host), Some(what)) if self.is_connected_here(host) => ForwardedAnswer {
                here: true,
                answer: self.ask_agent(host, what, FORWARDED_TIMEOUT),
            },
            _ => ForwardedAnswer::NOT_HERE,
        }
    }

    fn ask_agent(
        &self,
        host: HostId,
        what: HostQuestionKind,
        wait: Duration,
    ) -> Result<String, String> {
        // The question is only queued here. The network loop sends it.
        let managed = self.registry.managed();
        let pending = managed.ask_host(host, what)?;
        wake(&self.waker);

        pending.answer.recv_timeout(wait).unwrap_or_else(|_| {
            managed.forget(pending.id);
            Err(format!("its agent did not respond within {wait:?}"))
        })
    }

    fn is_connected_here(&self, host: HostId) -> bool {
        self.registry.host(host).is_some_and(|info| info.connected)
    }
}

const AGENT_TIMEOUT: Duration = Duration::from_secs(10);
const PEERS_TIMEOUT_MS: u64 = 2_000;
/// Shorter than the 2 s after which the asking broker gives up on this one.
const FORWARDED_TIMEOUT: Duration = Duration::from_millis(1_500);
