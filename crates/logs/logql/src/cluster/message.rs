//! The messages between brokers.
//!
//! ```text
//! request: version | kind of task | header | excluded positions | task
//! reply:   version | 0 | notes | answer
//!          version | 1 | text        the query is at fault, so it fails as a whole
//!          version | 2 | text        the broker is at fault, so the query goes on without it
//! ```
//!
//! A change to any message needs a new version. A reply with status 2 keeps its layout in every version.

use super::encoding::{Encode, encode_fields, put_all, take_whole};
use super::task::{BrokerTask, ScanNotes};
use crate::LogQueryError;
use crate::error::SIZE_LIMITS;
use crate::limits::LogQueryLimits;
use strobe_log_store::SourceCoverage;

/// What a task inherits from the query that it is part of.
pub(crate) struct RequestHeader {
    pub(crate) scope: String,
    pub(crate) limits: LogQueryLimits,
    pub(crate) timeout_ms: u64,
    pub(crate) now_ns: i64,
}

/// A broker's answer to a task.
pub(crate) struct TaskReply<A> {
    pub(crate) notes: ScanNotes,
    pub(crate) answer: A,
}

/// Why a broker has no answer.
pub(crate) enum TaskError {
    /// The query is at fault.
    Query(String),
    /// The broker is at fault. The text follows its name.
    Broker(String),
}

encode_fields!(RequestHeader: scope, limits, timeout_ms, now_ns);
encode_fields!(TaskReply<A>: notes, answer);

pub(crate) fn encode_request<T: BrokerTask>(
    header: &RequestHeader,
    excluded: &[SourceCoverage],
    task: &T,
) -> Vec<u8> {
    let mut out = vec![VERSION, T::KIND as u8];
    header.put(&mut out);
    put_all(excluded, &mut out);
    task.put(&mut out);
    out
}

pub(crate) fn encode_reply<A: Encode>(reply: &TaskReply<A>) -> Vec<u8> {
    let mut out = vec![VERSION, ANSWERED];
    reply.put(&mut out);
    out
}

pub(crate) fn encode_error(error: &TaskError) -> Vec<u8> {
    match error {
        TaskError::Query(why) => [&[VERSION, QUERY_FAILED], why.as_bytes()].concat(),
        TaskError::Broker(why) => [&[VERSION, BROKER_FAILED], why.as_bytes()].concat(),
    }
}

pub(crate) fn decode_reply<A: Encode>(bytes: &[u8]) -> Result<TaskReply<A>, TaskError> {
    let malformed = || TaskError::Broker("sent a malformed response".to_owned());
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    match bytes {
        [VERSION, ANSWERED, reply @ ..] => take_whole(reply).ok_or_else(malformed),
        [VERSION, QUERY_FAILED, why @ ..] => Err(TaskError::Query(text(why))),
        [_, BROKER_FAILED, why @ ..] => Err(TaskError::Broker(text(why))),
        _ => Err(malformed()),
    }
}

/// Returns the error that a peer has sent as text. Version 0.1.3 has no other way to say that a smaller task may succeed.
pub(crate) fn decode_query_error(text: String) -> LogQueryError {
    let limit = text.strip_prefix("maximum of ").unwrap_or_default();
    match SIZE_LIMITS.into_iter().find(|what| limit.starts_with(what)) {
        Some(what) => LogQueryError::PeerLimit { what, text },
        None => LogQueryError::Invalid(text),
    }
}

pub(crate) const VERSION: u8 = 1;
const ANSWERED: u8 = 0;
const QUERY_FAILED: u8 = 1;
const BROKER_FAILED: u8 = 2;
