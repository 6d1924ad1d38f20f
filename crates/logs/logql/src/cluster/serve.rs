//! Answers another broker's request.

use super::coverage::CoverageTask;
use super::encoding::{Encode, take_whole};
use super::message::{RequestHeader, TaskError, TaskReply, VERSION, encode_error, encode_reply};
use super::task::{BrokerTask, LocalScan, ScanNotes};
use crate::deletion::{DeleteTask, DeletionsTask};
use crate::engine::LogEngine;
use crate::error::LogQueryError;
use crate::index::labels::LabelTask;
use crate::index::series::{SeriesTask, StatsTask};
use crate::index::volume::VolumeTask;
use crate::limits::LogQueryLimits;
use crate::lines::scan::LineTask;
use crate::metric::partials::{
    EndsPartial, MomentsPartial, SamplesPartial, SumPartial, ValuesPartial,
};
use crate::metric::scan::SampleTask;
use crate::statistics::patterns::PatternTask;
use crate::statistics::top::TopTask;
use crate::tail::arrivals::{ArrivalTask, PassedTask};
use strobe_promql::LabelScope;

impl LogEngine<'_> {
    /// Answers a [`crate::PeerMessage`]. The scope and the limits are those of the request, except that memory and
    /// time are also bounded by this engine's.
    #[must_use]
    pub fn answer_peer(&self, request: &[u8]) -> Vec<u8> {
        self.dispatch(request).unwrap_or_else(|why| encode_error(&why))
    }

    /// Like [`Self::answer_peer`], from a copy of another broker's store. A deletion is not confirmed in its name.
    #[must_use]
    pub fn answer_from_copy(&self, request: &[u8]) -> Vec<u8> {
        if request.get(1) == Some(&(DeleteTask::KIND as u8)) {
            return encode_error(&TaskError::Broker("is not connected".to_owned()));
        }
        self.answer_peer(request)
    }

    fn dispatch(&self, request: &[u8]) -> Result<Vec<u8>, TaskError> {
        let [version, kind, body @ ..] = request else { return Err(malformed()) };
        if *version != VERSION {
            return Err(TaskError::Broker(format!(
                "supports version {VERSION} of log queries, not {version} (upgrade all brokers)"
            )));
        }

        let servers = [
            Self::serve::<CoverageTask>,
            Self::serve::<LineTask>,
            Self::serve::<SampleTask<SumPartial>>,
            Self::serve::<SampleTask<MomentsPartial>>,
            Self::serve::<SampleTask<EndsPartial>>,
            Self::serve::<SampleTask<ValuesPartial>>,
            Self::serve::<SampleTask<SamplesPartial>>,
            Self::serve::<LabelTask>,
            Self::serve::<SeriesTask>,
            Self::serve::<StatsTask>,
            Self::serve::<VolumeTask>,
            Self::serve::<ArrivalTask>,
            Self::serve::<PassedTask>,
            Self::serve::<DeleteTask>,
            Self::serve::<DeletionsTask>,
            Self::serve::<PatternTask>,
            Self::serve::<TopTask>,
        ];
        servers.iter().find_map(|serve| serve(self, *kind, body)).ok_or_else(malformed)?
    }

    /// Returns `None` if the request is of another kind, or malformed.
    fn serve<T: BrokerTask>(
        &self,
        kind: u8,
        mut body: &[u8],
    ) -> Option<Result<Vec<u8>, TaskError>> {
        if kind != T::KIND as u8 {
            return None;
        }
        let header = RequestHeader::take(&mut body)?;
        let excluded = Encode::take(&mut body)?;
        let task: T = take_whole(body)?;
        let scope = LabelScope::from_stored(&header.scope).ok()?;

        let limits = LogQueryLimits {
            memory_max: header.limits.memory_max.min(self.limits.memory_max),
            output_bytes_max: header.limits.output_bytes_max.min(self.limits.output_bytes_max),
            ..header.limits
        };
        let deadline = self.deadline.within(header.timeout_ms);
        let engine = LogEngine {
            scope: &scope,
            limits,
            deadline,
            now_ns: header.now_ns,
            peers: None,
            ..*self
        };
        let snapshot = self.store.snapshot();
        let mut local = LocalScan {
            engine,
            snapshot: &snapshot,
            archive: None,
            cluster: self.peers,
            excluded,
            notes: ScanNotes::default(),
        };
        local.notes.warnings.extend(self.peers.and_then(crate::LogPeers::own_gap).map(Into::into));

        let reply = task.run(&mut local).and_then(|answer| {
            let reply = encode_reply(&TaskReply { notes: local.notes, answer });
            limits.check_output(reply.len())?;
            Ok(reply)
        });
        Some(reply.map_err(|why| blame(&why)))
    }
}

fn blame(error: &LogQueryError) -> TaskError {
    match error.status() {
        // A broker that is short of memory is not down, and the others would get its share on top of theirs.
        400 | 503 => TaskError::Query(error.to_string()),
        _ => TaskError::Broker(format!("returned an error ({error})")),
    }
}

fn malformed() -> TaskError {
    TaskError::Broker("received a malformed request".to_owned())
}
