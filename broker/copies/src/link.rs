//! A session with a holder, over the cluster's connection. Its first failure ends it for all threads.

use super::view::CopyView;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Instant;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::copies::DataCopy;
use strobe_copies::MirrorSession;

#[derive(Debug)]
pub(super) struct CopyLink {
    pub(super) copy: DataCopy,
    pub(super) session: MirrorSession,
    pub(super) opened_at: Instant,
    /// Is set once it has committed a manifest.
    pub(super) committed: OnceLock<()>,
    failure: Arc<OnceLock<String>>,
}

impl CopyLink {
    pub(super) fn open(
        parts: &BrokerParts,
        view: Arc<Mutex<Arc<CopyView>>>,
        copy: DataCopy,
        session_id: u64,
    ) -> Result<Self, String> {
        let failure = Arc::new(OnceLock::<String>::new());
        let ended = Arc::clone(&failure);
        let peers = parts.peers.clone();
        let stopping = parts.threads.stop_flag();

        // For the first request the holder reads its whole WAL. Relaxed: no other runs beside that one.
        let is_first = AtomicBool::new(true);
        let transport = move |body| {
            ended.get().cloned().map_or(Ok(()), Err)?;
            let timeout_ms =
                if is_first.swap(false, Ordering::Relaxed) { u64::MAX } else { TIMEOUT_MS };
            let asked_at = monotonic();
            let is_wanted = || {
                ended.get().is_none()
                    && !stopping.is_set()
                    && lock(&view).is_up(copy.holder)
                    && elapsed_ms(asked_at) < timeout_ms
            };
            let reply = peers.ask_while(copy.holder, COPY_PATH, body, is_wanted);
            reply.map_err(|why| ended.get_or_init(|| why.to_string()).clone())
        };

        let session = MirrorSession::begin(&parts.config.dir, copy.id, session_id, transport);
        Ok(Self {
            copy,
            session: session.map_err(|why| why.to_string())?,
            opened_at: monotonic(),
            committed: OnceLock::new(),
            failure,
        })
    }

    pub(super) fn failure(&self) -> Option<&String> {
        self.failure.get()
    }

    pub(super) fn close(&self, why: &str) {
        self.failure.get_or_init(|| why.to_owned());
    }
}

/// The route by which a broker writes to its copy.
pub const COPY_PATH: &str = "/peer/v1/copies/write";
const TIMEOUT_MS: u64 = 10_000;
