//! What the network loop and operators' requests share about hosts: the configuration version that each
//! runs, its address, and questions for their agents. It is kept in memory only, as a host reports its version whenever
//! it connects.
//!
//! It holds one record for each host that has been connected, and at most 64 unanswered questions.

pub use crate::settings::running::RunningConfig;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use strobe_wire::ids::HostId;
use strobe_wire::message::HostQuestionKind;

/// The configuration status of hosts, and the open questions to them. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ManagedHosts {
    shared: Arc<ManagedShared>,
}

#[derive(Debug, Default)]
struct ManagedShared {
    inner: Mutex<ManagedState>,
    /// Set with `Release` after a question is queued, and read with `Acquire` before the queue is looked
    /// at.
    asked: AtomicBool,
}

#[derive(Debug, Default)]
struct ManagedState {
    running: BTreeMap<HostId, RunningConfig>,
    addresses: BTreeMap<HostId, IpAddr>,
    /// Questions that the network loop has not taken yet.
    unsent: Vec<HostQuestion>,
    waiting: BTreeMap<u64, UnansweredQuestion>,
    last_id: u64,
}

#[derive(Debug)]
struct UnansweredQuestion {
    host: HostId,
    reply: SyncSender<Result<String, String>>,
}

/// An operator's question to a host's agent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HostQuestion {
    /// The host that is asked.
    pub host: HostId,
    /// The id that the answer will carry.
    pub id: u64,
    /// What is asked.
    pub what: HostQuestionKind,
}

/// The asker's end of a [`HostQuestion`].
#[derive(Debug)]
pub struct PendingHostAnswer {
    /// The id to pass to [`ManagedHosts::forget`] when giving up.
    pub id: u64,
    /// Yields the answer, or the reason why there is none.
    pub answer: Receiver<Result<String, String>>,
}

impl ManagedHosts {
    /// Records what a host reports to run.
    pub fn tell(&self, host: HostId, running: RunningConfig) {
        self.lock().running.insert(host, running);
    }

    /// Returns the last report of every host.
    #[must_use]
    pub fn all(&self) -> BTreeMap<HostId, RunningConfig> {
        self.lock().running.clone()
    }

    /// Records the address from which a host has connected.
    pub fn set_address(&self, host: HostId, address: IpAddr) {
        self.lock().addresses.insert(host, address.to_canonical());
    }

    /// Returns the address from which each host last connected to this broker.
    pub fn addresses(&self) -> BTreeMap<HostId, IpAddr> {
        self.lock().addresses.clone()
    }

    /// Queues a question for a host. The caller then has to wake the network loop.
    ///
    /// # Errors
    /// Too many wait already.
    pub fn ask_host(
        &self,
        host: HostId,
        what: HostQuestionKind,
    ) -> Result<PendingHostAnswer, String> {
        let (reply, answer) = sync_channel(1);
        let mut inner = self.lock();
        if WAITING_MAX <= inner.waiting.len() {
            return Err("too many commands are pending; retry later".to_owned());
        }

        inner.last_id += 1;
        let id = inner.last_id;
        inner.waiting.insert(id, UnansweredQuestion { host, reply });
        inner.unsent.push(HostQuestion { host, id, what });
        drop(inner);

        self.shared.asked.store(true, Ordering::Release);
        Ok(PendingHostAnswer { id, answer })
    }

    /// Gives up waiting for an answer.
    pub fn forget(&self, id: u64) {
        self.lock().waiting.remove(&id);
    }

    /// Takes the questions that have to be sent.
    #[must_use]
    pub fn asked(&self) -> Vec<HostQuestion> {
        // The network loop calls this in every turn, and the flag spares it the lock.
        if !self.shared.asked.load(Ordering::Acquire) {
            return Vec::new();
        }

        // The flag is cleared first, so that a question queued meanwhile sets it again.
        self.shared.asked.store(false, Ordering::Relaxed);
        std::mem::take(&mut self.lock().unsent)
    }

    /// Delivers an answer, or the reason why there is none.
    pub fn answer(&self, id: u64, answer: Result<String, String>) {
        let question = self.lock().waiting.remove(&id);
        if let Some(UnansweredQuestion { reply, .. }) = question {
            // The operator may have stopped waiting.
            drop(reply.try_send(answer));
        }
    }

    /// Delivers what a host has answered, unless the question was put to another host.
    pub fn answer_from(&self, host: HostId, id: u64, answer: Result<String, String>) {
        let was_asked = self.lock().waiting.get(&id).is_some_and(|question| question.host == host);
        if was_asked {
            self.answer(id, answer);
        }
    }

    fn lock(&self) -> MutexGuard<'_, ManagedState> {
        self.shared.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const WAITING_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions_are_sent_once_answered_once_and_bounded() {
        let managed = ManagedHosts::default();
        let PendingHostAnswer { id, answer } =
            managed.ask_host(HostId(7), HostQuestionKind::Top).unwrap();
        let what = HostQuestionKind::Top;
        assert_eq!(managed.asked(), [HostQuestion { host: HostId(7), id, what }]);
        assert_eq!(managed.asked(), []);
        managed.answer(id, Ok("fine".to_owned()));
        managed.answer(id, Ok("again".to_owned()));
        assert_eq!(answer.recv().unwrap().as_deref(), Ok("fine"));
        let kept: Vec<_> = (0..64).map(|_| managed.ask_host(HostId(1), what).unwrap()).collect();
        assert!(managed.ask_host(HostId(1), what).is_err());
        managed.forget(kept[0].id);
        assert!(managed.ask_host(HostId(1), what).is_ok());
    }
}
