//! Deletion requests: applying them on every broker, listing them, and catching up on missed ones.

use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::{QueryRun, TaskCost};
use crate::cluster::task::{BrokerTask, LocalScan, TaskKind};
use crate::engine::{LogEngine, checked_range};
use crate::error::LogQueryError;
use crate::lines::json::to_json;
use crate::response::seconds;
use crate::stages::deletion_conditions;
use crate::syntax::ast::LogQlExpr;
use crate::syntax::parse;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use strobe_log_store::{DeletionStatus, LogDeletion, guard_for_last_release};
use strobe_store::{CompiledMatcher, LabelMatcher};

/// A request to delete lines.
#[derive(Clone, Copy, Debug)]
pub struct DeleteRequest<'a> {
    /// Identifies the request on all brokers.
    pub id: &'a str,
    /// A selector with any line filters.
    pub query: &'a str,
    /// Inclusive.
    pub start_ns: i64,
    /// Exclusive.
    pub end_ns: i64,
    /// When it was made.
    pub now_ns: i64,
}

/// What became of a [`DeleteRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeletionOutcome {
    /// The request's id.
    pub id: String,
    /// The brokers that did not get it.
    pub warnings: Vec<String>,
}

/// The deletion requests of all brokers.
#[derive(Debug)]
pub struct DeletionList {
    /// The requests, oldest first. One is processed once every broker that answered has processed it.
    pub requests: Vec<DeletionStatus>,
    /// The brokers that did not answer.
    pub warnings: Vec<String>,
}

/// Applies a deletion.
pub(crate) struct DeleteTask {
    deletion: LogDeletion,
}

/// Asks for the deletions that lie within the scope.
pub(crate) struct DeletionsTask {
    /// The ids of those to leave out.
    known: Vec<String>,
}

encode_fields!(LogDeletion: id, query, matchers, conditions, time_ns, created_ns);
encode_fields!(DeletionStatus: deletion, is_processed);
encode_fields!(DeleteTask: deletion);
encode_fields!(DeletionsTask: known);

impl LogEngine<'_> {
    /// Deletes lines within the scope, on every broker. They are hidden at once.
    ///
    /// # Errors
    /// The request is invalid, or this broker cannot store it. Then no other broker has received it.
    pub fn delete(&self, request: &DeleteRequest<'_>) -> Result<DeletionOutcome, LogQueryError> {
        let LogQlExpr::Log(mut log) = parse(request.query)? else {
            return Err(LogQueryError::invalid("a deletion takes a selector and line filters"));
        };
        let time_ns = checked_range(request.start_ns..request.end_ns)?;
        if time_ns.end > request.now_ns.saturating_add(CLOCK_SKEW_NS_MAX) {
            return Err(LogQueryError::invalid("the end of a deletion must not be in the future"));
        }
        if time_ns.is_empty() {
            return Err(LogQueryError::invalid("the end of a deletion must be after its start"));
        }

        let missing: Vec<_> = self.scope.missing_from(&log.matchers).cloned().collect();
        log.matchers.extend(missing);
        let query = log.to_string();
        let accepts_absence =
            |matcher: &&LabelMatcher| CompiledMatcher::new(matcher).is_ok_and(|it| it.matches(""));
        let unsure = log.matchers.iter().filter(accepts_absence);
        let names: Vec<_> = unsure.map(|matcher| matcher.name.as_str()).collect();
        let guard = (!names.is_empty()).then(|| guard_for_last_release(&names));
        log.matchers.extend(guard);

        let deletion = LogDeletion {
            id: request.id.to_owned(),
            query,
            conditions: deletion_conditions(&log)?,
            matchers: log.matchers,
            time_ns,
            created_ns: request.now_ns,
        };
        self.store.delete(deletion.clone())?;

        // From here on the request stands, since the others fetch it from this broker. So failures are only warnings.
        let mut run = QueryRun::new(self);
        let failures = match run.ask_all(&DeleteTask { deletion }, TaskCost::Lookup) {
            Ok(_) => {
                run.failures.iter().map(|(id, why)| format!("{} {why}", run.name_of(*id))).collect()
            }
            Err(why) => vec![format!("not every broker has confirmed the request ({why})")],
        };
        let explain = |why| format!("{why}: it deletes its lines once it can fetch the request");
        let warnings = failures
            .into_iter()
            .map(explain)
            .chain(run.notes.warnings.iter().map(ToString::to_string))
            .collect();
        Ok(DeletionOutcome { id: request.id.to_owned(), warnings })
    }

    /// Lists the deletion requests that lie within the scope.
    ///
    /// # Errors
    /// The request timed out.
    pub fn deletions(&self) -> Result<DeletionList, LogQueryError> {
        let mut run = QueryRun::new(self);
        let answers = run.ask_all(&DeletionsTask { known: Vec::new() }, TaskCost::Lookup)?;
        let brokers = answers.len();

        let mut by_id: BTreeMap<String, Vec<DeletionStatus>> = BTreeMap::new();
        for status in answers.into_values().flatten() {
            by_id.entry(status.deletion.id.clone()).or_default().push(status);
        }
        let combine = |mut copies: Vec<DeletionStatus>| {
            let is_processed = copies.iter().filter(|it| it.is_processed).count() == brokers;
            let deletion = copies.pop()?.deletion;
            let is_archived = self.archive.is_some_and(|archive| archive.is_deleting(&deletion.id));
            Some(DeletionStatus { deletion, is_processed: is_processed && !is_archived })
        };
        let mut requests: Vec<_> = by_id.into_values().filter_map(combine).collect();
        requests.sort_by_key(|status| status.deletion.created_ns);
        Ok(DeletionList { requests, warnings: run.warnings() })
    }

    /// Applies the deletions that other brokers have and this one lacks. Returns their number.
    ///
    /// # Errors
    /// The request timed out, or the store fails.
    pub fn sync_deletions(&self) -> Result<usize, LogQueryError> {
        let mut own = self.store.deletions();
        own.sort_by_key(|status| status.deletion.created_ns);

        // A full store forgets its oldest requests. If it fetched those again, it would forget others, without end.
        let middle = own.get(own.len() / 2).filter(|_| own.len() >= STORED_DELETIONS_MAX);
        let since_ns = middle.map_or(i64::MIN, |status| status.deletion.created_ns);
        let known = own.into_iter().map(|status| status.deletion.id).collect();
        let answers = QueryRun::new(self).ask_all(&DeletionsTask { known }, TaskCost::Lookup)?;

        // Its own answer says nothing of what the cluster had deleted before a join.
        if answers.keys().all(|&broker| broker == self.broker) {
            return Ok(0);
        }
        let missed = answers.into_values().flatten().map(|status| status.deletion);
        Ok(self.store.catch_up(missed.filter(|it| it.created_ns >= since_ns).collect())?)
    }
}

impl DeletionList {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let requests = self.requests.iter().map(|DeletionStatus { deletion, is_processed }| {
            json!({
                "request_id": deletion.id,
                "start_time": seconds(deletion.time_ns.start),
                "end_time": seconds(deletion.time_ns.end),
                "query": deletion.query,
                "status": if *is_processed { "processed" } else { "received" },
                "created_at": seconds(deletion.created_ns),
            })
        });
        to_json(&requests.collect::<Vec<_>>())
    }
}

impl BrokerTask for DeleteTask {
    const KIND: TaskKind = TaskKind::Delete;
    type Answer = bool;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<bool, LogQueryError> {
        local.engine.store.delete(self.deletion.clone())?;
        Ok(true)
    }
}

impl BrokerTask for DeletionsTask {
    const KIND: TaskKind = TaskKind::Deletions;
    type Answer = Vec<DeletionStatus>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let known: BTreeSet<_> = self.known.iter().collect();
        let mut all = local.engine.store.deletions();
        all.retain(|DeletionStatus { deletion, .. }| {
            !known.contains(&deletion.id) && local.engine.scope.covers(&deletion.matchers)
        });
        Ok(all)
    }
}

/// How far the requester's clock may be ahead.
const CLOCK_SKEW_NS_MAX: i64 = 60_000_000_000;
/// How many requests a store remembers.
const STORED_DELETIONS_MAX: usize = 1000;
