//! Probes: the checks by HTTPS, TLS, ICMP or URL, which have options and also report under blackbox_exporter's names.
//!
//! ```text
//!   a target's `checks` ────────► schedule ─ ProbeJob ─► attempt ─ ProbeResult ─► schedule ─ samples ─► store
//!                                              (a thread for each: http or icmp, with credentials)
//! ```
//!
//! They are kept as text beside a machine's other checks, which [`super::checks`] runs. Both run on the leader.

mod attempt;
mod cookies;
mod credentials;
mod failure;
mod http;
mod icmp;
mod samples;
mod schedule;
mod trust;

pub use attempt::{ProbeJob, ProbeResult};
pub(crate) use credentials::CheckCredentials;
pub(crate) use samples::{EXPIRY, REFUSED, SITE_EXPIRY, SITE_LIFETIME, STRIKES};
pub(crate) use schedule::{ProbeDefaults, ProbeSchedule};
pub(crate) use trust::CertificateLife;
