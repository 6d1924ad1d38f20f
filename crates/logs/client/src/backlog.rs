//! The runs that no broker has acknowledged: in the spool if there is one and it can be written, else in memory.
//!
//! Runs are read with [`RunBacklog::peek`], and stay until [`RunBacklog::pop`]. When it has no room, records wait in the
//! ring.

use crate::encoder::{EncodedRun, RunExtent};
use crate::level::Level;
use crate::spool::RunSpool;
use crate::transport::PendingRequest;
use std::collections::VecDeque;
use std::io;

#[derive(Debug)]
pub(crate) struct RunBacklog {
    pub(crate) spool: Option<RunSpool>,
    memory: VecDeque<EncodedRun>,
    memory_bytes: usize,
}

/// Identifies the runs of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestReceipt {
    pub(crate) extent: RunExtent,
    origin: RequestOrigin,
}

#[derive(Clone, Copy, Debug)]
enum RequestOrigin {
    Memory { runs: usize },
    Spool { bytes: u64 },
}

impl RunBacklog {
    pub(crate) fn new(spool: Option<RunSpool>) -> Self {
        Self { spool, memory: VecDeque::new(), memory_bytes: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.memory.is_empty() && self.spool.as_ref().is_none_or(RunSpool::is_empty)
    }

    pub(crate) fn has_runs_in_memory(&self) -> bool {
        !self.memory.is_empty()
    }

    pub(crate) fn has_room(&self) -> bool {
        self.memory_bytes < MEMORY_BYTES_MAX && self.spool.as_ref().is_none_or(RunSpool::has_room)
    }

    /// Returns whether the spool is empty enough for this level. Without that test, errors would wait behind a spool
    /// that is full of debug lines.
    pub(crate) fn admits(&self, level: Level) -> bool {
        self.spool.as_ref().is_none_or(|spool| spool.admits(level))
    }

    /// Adds a run. After an error it is in memory.
    pub(crate) fn push(&mut self, run: EncodedRun) -> io::Result<()> {
        let spooled = self.spool.as_mut().map(|spool| spool.append(&run));
        if !matches!(spooled, Some(Ok(()))) {
            self.memory_bytes += run.bytes.len();
            self.memory.push_back(run);
        }
        spooled.unwrap_or(Ok(()))
    }

    /// Moves runs from memory to the spool while it takes them, except those being sent. Returns whether it moved any.
    pub(crate) fn move_to_spool(&mut self, in_flight: Option<RequestReceipt>) -> bool {
        let Some(spool) = &mut self.spool else { return false };
        let first = match in_flight.map(|receipt| receipt.origin) {
            Some(RequestOrigin::Memory { runs }) => runs,
            _ => 0,
        };

        let count = self.memory.len();
        while let Some(run) = self.memory.get(first)
            && spool.append(run).is_ok()
        {
            self.memory_bytes -= run.bytes.len();
            self.memory.remove(first);
        }
        self.memory.len() < count
    }

    /// Fills an empty request with the oldest runs.
    pub(crate) fn peek(
        &mut self,
        request: &mut PendingRequest,
    ) -> io::Result<Option<RequestReceipt>> {
        let runs =
            self.memory.iter().take_while(|run| request.try_add(run.extent, &run.bytes)).count();
        let origin = match &mut self.spool {
            Some(spool) if runs == 0 => RequestOrigin::Spool { bytes: spool.peek(request)? },
            _ => RequestOrigin::Memory { runs },
        };
        Ok(request.extent.map(|extent| RequestReceipt { extent, origin }))
    }

    /// Forgets what the last [`Self::peek`] returned.
    pub(crate) fn pop(&mut self, receipt: RequestReceipt) {
        match receipt.origin {
            RequestOrigin::Memory { runs } => {
                self.memory_bytes -=
                    self.memory.drain(..runs).map(|run| run.bytes.len()).sum::<usize>();
            }
            RequestOrigin::Spool { bytes } => {
                self.spool.iter_mut().for_each(|spool| spool.pop(bytes));
            }
        }
    }
}

/// One request that is being sent, and the next.
const MEMORY_BYTES_MAX: usize = 1 << 20;
