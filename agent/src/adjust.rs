//! Reads the state of the kernel's clock discipline by adjtimex(2). Nothing is ever set.

use std::mem::MaybeUninit;

/// The answer of adjtimex(2).
pub(crate) struct ClockDiscipline {
    /// One of `TIME_OK` … `TIME_ERROR`.
    pub(crate) state: i32,
    pub(crate) parameters: libc::timex,
}

/// Asks the kernel. Returns `None` where the system call is denied.
pub(crate) fn clock_discipline() -> Option<ClockDiscipline> {
    // SAFETY: `timex` is a C struct of integers, for which all zeroes are values; no mode bit set
    // means that nothing is changed.
    let mut parameters: libc::timex = unsafe { MaybeUninit::zeroed().assume_init() };

    // SAFETY: the pointer is to a whole `timex` of ours that outlives the call.
    let state = unsafe { libc::adjtimex(&raw mut parameters) };

    (0 <= state).then_some(ClockDiscipline { state, parameters })
}
