//! Answers queries for a broker that is down or being recovered, from its copy.

use super::error::HoldingError;
use super::opened_copy::{OpenedCopy, UnlockedClone, apply_deletions, is_adopted};
use super::service::{CopyService, new_id};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;
use strobe_broker_base::http::response;
use strobe_broker_base::peers::question::SampleQuestion;
use strobe_broker_base::peers::{COPY_LOG_QUERY_PATH, COPY_PUSH_KEYS_PATH};
use strobe_broker_base::storage::deleted_series::{hide_in_copy, in_force};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::forwarded_push::{decode_keys, encode_keys};
use strobe_broker_logs::query_service::LogQueryCaller;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::routes::peer_samples;
use strobe_cluster::kinds::deletions::DeletionRecord;
use strobe_copies::HeldCopy;
use strobe_journal::disk::remove_or_log;
use strobe_log_store::LogStore;
use strobe_logql::LogEngine;
use strobe_promql::{CallerHandle, LabelScope};
use strobe_store::PageDepth;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// The last attempt to open each copy that is needed, by id.
#[derive(Debug, Default)]
pub(super) struct StandIns(Mutex<BTreeMap<u64, StandInAttempt>>);

#[derive(Debug)]
struct StandInAttempt {
    ended_at: Instant,
    wanted_at: Instant,
    outcome: Result<Arc<StandIn>, Arc<HoldingError>>,
}

#[derive(Debug)]
struct StandIn {
    /// `None` if the copy has only logs.
    queries: Option<QueryService>,
    logs: LogStore,
    push_keys: Vec<u64>,
    copy: Arc<HeldCopy>,
    changes: u64,
    clone: UnlockedClone,
}

impl CopyService {
    /// Opens the copies that queries will ask for, and closes the others.
    pub(super) fn update_stand_ins(&self) {
        let view = self.view();
        let mut wanted = view.locations().stand_ins;
        wanted.retain(|_, route| route.holder == view.me);

        let is_over = |id: &u64, attempt: &mut StandInAttempt| {
            let is_usable = attempt.outcome.as_ref().is_ok_and(|it| it.is_current());
            if wanted.values().any(|route| route.copy == *id) {
                attempt.wanted_at = monotonic();
            }
            elapsed_ms(attempt.wanted_at) > LINGER_MS
                || !is_usable && elapsed_ms(attempt.ended_at) > REOPEN_AFTER_MS
        };
        // Closing takes a while, so it happens after the lock is released.
        let closed: Vec<_> = lock(&self.stand_ins.0).extract_if(.., is_over).collect();
        drop(closed);

        for (origin, route) in wanted {
            if lock(&self.stand_ins.0).contains_key(&route.copy) {
                continue;
            }
            let dir = self.clones_dir().join(format!("{:016x}", new_id()));
            let outcome = self.open_stand_in(route.copy, &dir).map(Arc::new).map_err(Arc::new);
            match &outcome {
                Ok(_) => log::info!("this broker answers for broker {origin} from its copy"),
                Err(_) => remove_or_log(&dir, KEEPS_SPACE),
            }
            lock(&self.stand_ins.0).insert(
                route.copy,
                StandInAttempt { ended_at: monotonic(), wanted_at: monotonic(), outcome },
            );
        }
    }

    /// Closes all stand-ins, and removes the clones that a crash has left.
    pub(super) fn clear_stand_ins(&self) {
        lock(&self.stand_ins.0).clear();
        remove_or_log(&self.clones_dir(), KEEPS_SPACE);
    }

    /// The body is the copy's id, followed by the request that its origin would have got.
    pub(super) fn answer_from_copy(
        &self,
        request: &ApiRequest,
        caller: &CallerHandle,
    ) -> ApiResponse {
        let answer = || {
            let (id, body) = request.body.split_first_chunk().ok_or(HoldingError::ShortRequest)?;
            let attempt =
                lock(&self.stand_ins.0).get(&u64::from_le_bytes(*id)).map(|it| it.outcome.clone());
            let stand_in = attempt
                .transpose()
                .map_err(HoldingError::NotOpened)?
                .filter(|it| it.is_current())
                .ok_or(HoldingError::Opening)?;
            if request.path == COPY_PUSH_KEYS_PATH {
                let mut keys = decode_keys(body);
                keys.retain(|key| stand_in.push_keys.binary_search(key).is_ok());
                return Ok(response::bytes(200, encode_keys(&keys)));
            }
            if request.path != COPY_LOG_QUERY_PATH {
                let queries = stand_in.queries.as_ref().ok_or(HoldingError::OnlyLogs)?;
                let records = self.parts.plane.read(DeletionRecord::all)?;
                hide_in_copy(&in_force(&records, &self.parts.logs)?, queries.local_store());

                // Samples and lines count once if they come from both the copy and its successor, but rollups are added up.
                let reply = peer_samples::answer(queries, body, None, caller);
                let is_rolled = |question| matches!(question, SampleQuestion::Page(page) if matches!(page.depth, PageDepth::Rolled(_)));
                return match is_adopted(&stand_in.copy)
                    && SampleQuestion::decode(body).is_ok_and(is_rolled)
                {
                    true => Err(HoldingError::Recovering),
                    false => Ok(reply),
                };
            }

            apply_deletions(&self.parts, &stand_in.logs)?;
            let caller = LogQueryCaller {
                handle: caller,
                scope: &LabelScope::default(),
                is_tail_poll: false,
            };
            let reply = self.log_queries.run(caller, |own| {
                LogEngine { store: &stand_in.logs, ..*own }.answer_from_copy(body)
            });
            Ok(response::bytes(200, reply))
        };
        answer().unwrap_or_else(|why: HoldingError| response::bytes(503, why.to_string()))
    }

    fn open_stand_in(&self, id: u64, dir: &Path) -> Result<StandIn, HoldingError> {
        let copy = self.holdings.copy(id);
        let report = copy.link_to(dir)?;
        if !report.is_whole {
            return Err(HoldingError::FilesMissing);
        }

        let OpenedCopy { samples, logs, push_keys, keys } = OpenedCopy::open(&self.parts, dir)?;
        if let Some(path) = samples.as_ref().and_then(|samples| samples.store.unopened_segment()) {
            return Err(HoldingError::Unreadable(path));
        }
        Ok(StandIn {
            queries: samples.map(|samples| self.queries.for_store(samples.store)),
            logs,
            push_keys,
            copy,
            changes: report.changes,
            clone: keys,
        })
    }

    fn clones_dir(&self) -> PathBuf {
        self.holdings.dir.join("stand-ins")
    }
}

impl StandIn {
    /// An origin that the leader takes for down may still reach its copy.
    fn is_current(&self) -> bool {
        self.copy.changes() == self.changes
    }
}

impl Drop for StandIn {
    fn drop(&mut self) {
        remove_or_log(&self.clone.0, KEEPS_SPACE);
    }
}

const KEEPS_SPACE: &str = "it keeps its disk space";
/// Other brokers learn a little later that a copy is no longer needed.
const LINGER_MS: u64 = 2_000;
const REOPEN_AFTER_MS: u64 = 5_000;
