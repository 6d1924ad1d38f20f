//! Reads the kernel's log from /dev/kmsg, for hosts without journald.
//!
//! A message's position is its sequence number, which the kernel counts from its start. The last one that was acknowledged is
//! saved, and the kernel's buffer is read from its beginning at every start. Messages that the kernel has overwritten
//! before they were read leave a gap marker.

pub(crate) mod config;
mod record;
mod run;
mod streams;

pub(crate) use run::open;
pub(super) use run::start;

#[cfg(test)]
mod tests;
