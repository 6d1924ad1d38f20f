//! Logs in the simulation: each host's log file, its agent's real log uplink, and each broker's real log store.
//!
//! Reading files is not simulated beyond what makes delivery hard: an agent that restarts goes back to an older
//! offset, and groups the lines differently. A drain does not move logs here; the log store of a machine that has
//! left is kept for the final check.

mod check;
mod host;
mod writer;

pub(crate) use check::check_logs;
pub(crate) use host::{SimLogAgent, SimLogFile};
pub(crate) use writer::{SimLogWriter, open_log_store};

/// A deliberate bug in the path of logs, which the simulation has to find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedLogBug {
    /// A batch is acknowledged as soon as the writer has taken it.
    AckEarly,
    /// A batch that could not be stored is acknowledged all the same.
    AckFailed,
    /// An agent saves an offset when it has sent the lines before it.
    SaveOffsetEarly,
    /// An agent that restarts gives its files new identities.
    ForgetSource,
}
