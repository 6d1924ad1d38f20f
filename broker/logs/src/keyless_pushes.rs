//! Stores pushed entries that have no key, such as Elasticsearch documents without an `_id`.
//!
//! The store cannot tell their repetition from equal new entries. So they are refused before they are stored while no
//! partner would confirm them, and a request that was stored and then not confirmed is recognised as a whole.

use super::ingest::queue::{LogIngest, LogPayload, LogReply};
use std::collections::VecDeque;
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex};
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_broker_base::system::threads::lock;
use strobe_formats::log_push::PushedStream;

#[derive(Debug)]
pub(super) struct KeylessPushes {
    ingest: LogIngest,
    gate: Arc<CopyGate>,
    /// The hashes of requests that are stored, and whose senders were told to repeat them. When full, the oldest goes.
    uncopied: Mutex<VecDeque<u64>>,
}

impl KeylessPushes {
    pub(super) fn new(ingest: LogIngest, gate: Arc<CopyGate>) -> Self {
        Self { ingest, gate, uncopied: Mutex::default() }
    }

    /// Stores streams on this broker, of which any may have entries without a key.
    pub(super) fn store(
        &self,
        mut streams: Vec<PushedStream>,
        known_keys: Option<SyncSender<Vec<u64>>>,
        request_hash: &dyn Fn() -> u64,
    ) -> LogReply {
        if streams.iter().all(has_all_keys) {
            return self.ingest.write(LogPayload::Pushed { streams, known_keys });
        }
        if let Some(why) = self.gate.obstacle() {
            return LogReply::Retry(why);
        }

        // The reply to an empty push also waits until the partner has all that came before.
        let is_repeated = self.take_uncopied(request_hash);
        if is_repeated {
            streams.retain(has_all_keys);
        }
        let reply = self.ingest.write(LogPayload::Pushed { streams, known_keys });

        if matches!(reply, LogReply::Uncopied(_)) || is_repeated && reply != LogReply::Stored {
            let hash = request_hash();
            let mut uncopied = lock(&self.uncopied);
            if uncopied.len() >= UNCOPIED_MAX {
                uncopied.pop_front();
            }
            uncopied.push_back(hash);
        }
        reply
    }

    /// An equal request that is no repetition takes the place of the one that was never acknowledged.
    fn take_uncopied(&self, request_hash: &dyn Fn() -> u64) -> bool {
        if lock(&self.uncopied).is_empty() {
            return false;
        }
        let hash = request_hash();
        let mut uncopied = lock(&self.uncopied);
        let found = uncopied.iter().position(|known| *known == hash);
        found.and_then(|index| uncopied.remove(index)).is_some()
    }
}

pub(super) fn has_all_keys(stream: &PushedStream) -> bool {
    stream.keys.len() == stream.entries.len() && !stream.keys.contains(&0)
}

/// Far more than the pushes that can wait at once.
const UNCOPIED_MAX: usize = 1024;
