//! `strobe cluster share`: gives one Redis to all brokers of a cluster.
//!
//! The broker that is asked attaches it first, and then offers it to the others. Each checks for itself that it
//! reaches the Redis, which may take seconds, so they are polled until each has said yes or no.

use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::cluster::MemberReport;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::{PeerClient, SHARE_PATH};
use strobe_broker_base::storage::redis_service::RedisService;
use strobe_broker_base::system::clock::{monotonic, sleep_until};
use strobe_broker_base::system::threads::{lock, spawn};
use strobe_cluster::kinds::copies::CopyTable;
use strobe_cluster::kinds::members::MemberStage;

/// Offers a Redis to the other brokers, and takes their offers.
#[derive(Debug)]
pub(crate) struct RedisSharingService {
    pub(super) redis: Arc<RedisService>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) peers: PeerClient,
    pub(super) last_attempt: Mutex<Option<AttachAttempt>>,
}

/// The Redis that an operator gives to all brokers.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SharedStore {
    pub(crate) url: String,
    /// Whether older segments are copied there too.
    pub(crate) import: bool,
}

/// How far a broker has come with attaching an offered Redis.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum AttachProgress {
    Working,
    Done,
    Refused(String),
}

/// This broker's attempt to attach a Redis that another broker has offered.
#[derive(Debug)]
pub(crate) struct AttachAttempt {
    store: SharedStore,
    progress: AttachProgress,
}

impl RedisSharingService {
    /// Attaches the Redis at every broker. Returns a line about each, as an error if any does not have it.
    pub(crate) fn share(&self, store: &SharedStore) -> Result<String, ServiceError> {
        // This broker goes first, so a wrong URL is refused before any other hears of it.
        let mut lines = vec![self.attach_here(store)?];

        let all_have_it = self.offer_to_peers(store, &mut lines);
        if self.plane.read(CopyTable::of).is_ok_and(|table| table.count > 1) {
            lines.push(
                "Redis now keeps the sealed samples. The copies on other brokers keep the logs and the newest samples."
                    .to_owned(),
            );
        }
        let text = lines.join("\n");
        if all_have_it { Ok(text) } else { Err(ServiceError::refused(text)) }
    }

    /// Starts to attach a Redis that another broker offers, or says how far that has come.
    pub(crate) fn on_offer(
        self: &Arc<Self>,
        store: SharedStore,
    ) -> Result<AttachProgress, ServiceError> {
        let mut last = lock(&self.last_attempt);
        if let Some(AttachAttempt { store: tried, progress: AttachProgress::Working }) = &*last {
            let busy = "another Redis is being tested there; wait for that to finish";
            return Ok(if *tried == store {
                AttachProgress::Working
            } else {
                AttachProgress::Refused(busy.to_owned())
            });
        }

        // An outcome is reported once. The same offer after that means a new attempt.
        if let Some(finished) = last.take().filter(|attempt| attempt.store == store) {
            return Ok(finished.progress);
        }
        if self.has_already(&store) {
            return Ok(AttachProgress::Done);
        }
        *last = Some(AttachAttempt { store: store.clone(), progress: AttachProgress::Working });
        drop(last);

        // The few threads that answer other brokers must not wait for a Redis.
        let service = Arc::clone(self);
        let thread = spawn("strobe-share", move || {
            let progress = match service.attach_here(&store) {
                Ok(_) => AttachProgress::Done,
                Err(why) => AttachProgress::Refused(why.message),
            };
            *lock(&service.last_attempt) = Some(AttachAttempt { store, progress });
        });
        thread.map(|_| AttachProgress::Working).map_err(ServiceError::refused)
    }

    fn attach_here(&self, store: &SharedStore) -> Result<String, ServiceError> {
        if self.has_already(store) {
            return Ok("This broker already uses that Redis.".to_owned());
        }
        self.redis.attach(&store.url, store.import)
    }

    fn has_already(&self, store: &SharedStore) -> bool {
        // With `import` there is work to do even for the same Redis.
        !store.import && self.redis.url().as_ref() == Some(&store.url)
    }

    /// Offers the Redis to every other member, and adds a line about each. Returns whether all have it now.
    fn offer_to_peers(&self, store: &SharedStore, lines: &mut Vec<String>) -> bool {
        // Outside a cluster there is no report, and nobody to offer it to.
        let Ok(report) = self.plane.report() else { return true };
        let is_peer =
            |member: &&MemberReport| member.id != report.me && member.stage != MemberStage::Left;
        let mut pending: Vec<&MemberReport> = report.members.iter().filter(is_peer).collect();

        let (mut all_have_it, until) = (true, monotonic() + SHARE_TIMEOUT);
        while !pending.is_empty() {
            let is_last_round = until <= monotonic();
            for member in std::mem::take(&mut pending) {
                match self.offer_to(member.id, store, is_last_round) {
                    AttachProgress::Working => pending.push(member),
                    AttachProgress::Done => {
                        lines.push(format!("Broker {} uses it too.", member.id));
                    }
                    // Nothing is undone at the others, since the command can be repeated safely.
                    AttachProgress::Refused(why) => {
                        all_have_it = false;
                        lines.push(format!(
                            "Broker {} ({}) could not attach it: {why}. Fix that, then run the command \
                             again.",
                            member.id, member.address
                        ));
                    }
                }
            }

            if !pending.is_empty() {
                sleep_until(monotonic() + POLL_EVERY);
            }
        }
        all_have_it
    }

    fn offer_to(&self, broker: u64, store: &SharedStore, is_last_round: bool) -> AttachProgress {
        // The same request both starts the attempt and polls it.
        match self.peers.ask_json(broker, SHARE_PATH, store) {
            Ok(AttachProgress::Working) if is_last_round => {
                AttachProgress::Refused("the attempt is still in progress".to_owned())
            }
            Ok(progress) => progress,
            Err(why) => AttachProgress::Refused(why.to_string()),
        }
    }
}

/// A broker may examine a Redis for up to ten seconds before it writes to it.
const SHARE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(300);
