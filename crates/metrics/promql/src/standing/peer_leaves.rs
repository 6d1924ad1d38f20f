//! Has other brokers compute a leaf over their own stores, so that one number of each series travels.
//!
//! The question is a [`LeafQuestion`] as JSON. The answer is [`AGAIN`], or:
//!
//! ```text
//! READING │ list id, 32 bytes │ AnswerHead as JSON │ newline │ for each series: kind, 8 bytes of value
//! ```
//!
//! Anything else, such as the answer of a broker that does not know the question, means that samples have to
//! be fetched.

#![deny(clippy::indexing_slicing)]

use super::leaf_key::{LeafKey, LeafMoment, LeafReading, SeriesOutcome};
use super::round::{SharedWork, StandingRound};
use super::series_list::ListId;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::value::SeriesLabels;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use strobe_wire::limits::MESSAGE_BYTES_MAX;

/// What the other brokers know of a leaf.
#[derive(Default)]
pub(super) struct PeerReadings {
    pub(super) readings: Vec<LeafReading>,
    /// The ids in Redis of the stores that have answered.
    pub(super) stores: BTreeSet<u64>,
}

#[derive(Serialize, Deserialize)]
struct LeafQuestion {
    key: LeafKey,
    moment: LeafMoment,
    wants_labels: bool,
    /// Whether the asker reads other stores' blocks in Redis itself.
    shares_redis: bool,
}

#[derive(Serialize, Deserialize)]
struct AnswerHead {
    store: Option<u64>,
    labels: Option<Vec<Vec<(String, String)>>>,
    /// Brokers up to 0.1.2 do not say.
    #[serde(default)]
    is_late: bool,
}

/// An answer whose list has not been looked up yet.
struct LeafAnswer {
    list_id: ListId,
    head: AnswerHead,
    outcomes: Vec<SeriesOutcome>,
}

impl StandingRound<'_> {
    /// Returns `None` if any broker cannot compute the leaf. One that is silent becomes a warning.
    pub(super) fn read_peers(
        &self,
        key: &LeafKey,
        moment: LeafMoment,
        evaluation: &Evaluation<'_>,
    ) -> Result<Option<PeerReadings>, QueryError> {
        let mut found = PeerReadings::default();
        let Some(peers) = evaluation.peer_selector else { return Ok(Some(found)) };
        let (store, pool) = (evaluation.store, &self.shared.pool);
        peers.warn_of_losses(key.range(moment), store);
        let question = |wants_labels| {
            let (key, shares_redis) = (key.clone(), store.has_redis());
            let question = LeafQuestion { key, moment, wants_labels, shares_redis };
            serde_json::to_string(&question).unwrap_or_default()
        };

        let mut usable_count = 0;
        let mut on_answer = |body: &[u8]| {
            if body == AGAIN {
                return Some(question(false));
            }
            let LeafAnswer { list_id, head, outcomes } = decode(body)?;

            // Labels are far larger than values, and are sent only when they have changed.
            let list = match (pool.lists.find(&list_id), head.labels) {
                (Some(list), _) => list,
                (None, None) => return Some(question(true)),
                (None, Some(labels)) => {
                    let labels = labels.into_iter().map(SeriesLabels::from_pairs).collect();
                    pool.list(labels, evaluation.limits.standing_bytes_max())?
                }
            };
            // The pool holds lists weakly, so without this the labels would travel again next round.
            self.pin(&list);
            usable_count += usize::from(list.labels.len() == outcomes.len());
            let is_late = head.is_late;
            found.readings.push(LeafReading { list, outcomes: outcomes.into(), is_late });
            found.stores.extend(head.store);
            None
        };

        let deadline = evaluation.meter.deadline();
        let answered = peers.ask_standing(&question(false), store, deadline, &mut on_answer)?;
        Ok((answered == Some(usable_count)).then_some(found))
    }
}

/// Answers another broker's question. The answer is empty if it has to fetch samples instead.
pub(crate) fn answer_peer(
    shared: &SharedWork,
    question: &str,
    evaluation: &Evaluation<'_>,
) -> Vec<u8> {
    let Ok(LeafQuestion { key, moment, wants_labels, shares_redis }) =
        serde_json::from_str(question)
    else {
        return Vec::new();
    };
    let store = evaluation.store.for_peer(shares_redis);
    // The times come from another broker, so they are checked before a range is computed of them.
    if !key.is_in_bounds(moment) || !store.has_all_from(key.range(moment).start_ms, BTreeSet::new())
    {
        return Vec::new();
    }

    let round = StandingRound::new(shared, key.interval_ms);
    let read = round.read_local(&key, moment, evaluation);
    // The tracker is kept even after a timeout, so that the next question goes on from there.
    round.finish_for_peer(moment.at_ms);

    let reading = match read {
        Ok(Some(reading)) => reading,
        // The first reading of a long window can take longer than the asker waits for a sign of life.
        Err(QueryError::Timeout { .. }) => return AGAIN.to_vec(),
        Ok(None) | Err(_) => return Vec::new(),
    };
    let pairs = |labels: &SeriesLabels| labels.iter().map(|(a, b)| (a.into(), b.into())).collect();
    let labels = wants_labels.then(|| reading.list.labels.iter().map(pairs).collect());
    let head = AnswerHead { store: store.redis_store_id(), labels, is_late: reading.is_late };
    let answer = encode(&head, &reading);
    if answer.len() <= ANSWER_BYTES_MAX { answer } else { Vec::new() }
}

fn encode(head: &AnswerHead, reading: &LeafReading) -> Vec<u8> {
    let head = serde_json::to_vec(head).unwrap_or_default();
    let mut out = [READING, &reading.list.id.0, &head, b"\n"].concat();

    for outcome in &*reading.outcomes {
        let (kind, value) = match *outcome {
            SeriesOutcome::NoSamples => (0, 0.0),
            SeriesOutcome::Value(value) => (1, value),
            SeriesOutcome::NeedsSamples => (2, 0.0),
        };
        out.push(kind);
        out.extend(value.to_le_bytes());
    }
    out
}

fn decode(body: &[u8]) -> Option<LeafAnswer> {
    // JSON escapes the newlines in its strings, so the first one ends the head.
    let (list_id, rest) = body.strip_prefix(READING)?.split_first_chunk()?;
    let mut pieces = rest.splitn(2, |byte| *byte == b'\n');
    let head = serde_json::from_slice(pieces.next()?).ok()?;

    let (series, []) = pieces.next()?.as_chunks::<9>() else { return None };
    let outcomes = series.iter().map(|&[kind, ref value @ ..]| match kind {
        0 => SeriesOutcome::NoSamples,
        1 => SeriesOutcome::Value(f64::from_le_bytes(*value)),
        _ => SeriesOutcome::NeedsSamples,
    });
    Some(LeafAnswer { list_id: ListId(*list_id), head, outcomes: outcomes.collect() })
}

const READING: &[u8] = b"leaf reading 1\n";
const AGAIN: &[u8] = b"ask again";
/// Leaves room for the message around it.
const ANSWER_BYTES_MAX: usize = MESSAGE_BYTES_MAX - (1 << 20);
