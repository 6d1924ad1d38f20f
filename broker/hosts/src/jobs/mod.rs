//! Checks of jobs, which report their runs to a secret URL.
//!
//! ```text
//!   curl ─► any broker: service ─► agreed state ─► the leader: watch ─ verdict ─► series ─► CheckFailing
//! ```

mod dashboard_watch;
pub mod service;
mod verdict;
mod watch;

pub(super) use dashboard_watch::DashboardWatch;
pub(crate) use service::JobService;
pub(super) use verdict::{JobStates, JobVerdict};
pub(super) use watch::{JobWatch, UNWATCHED};
