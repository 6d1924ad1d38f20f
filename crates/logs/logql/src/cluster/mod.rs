//! Running a query on every broker, so that a line that two of them hold counts once.
//!
//! ```text
//! asking broker                                 every broker, itself included
//!   1. coverage of the selected streams?  ──▶   the positions that it holds, by source
//!   2. the lowest id keeps each position
//!   3. task, and what the others keep     ──▶   scans the rest: sorted lines, or partial aggregates
//!   4. merges the answers
//! ```
//!
//! A broker that fails is left out and named in a warning. Step 2 is then repeated without it, and so is step 3 on
//! the brokers that inherit some of its positions. A single broker skips steps 1 and 2.
//!
//! A log query returns few lines, so it first tries without exclusions, and then asks only whether those lines have
//! copies. It takes the steps above if they have.

pub(crate) mod aggregate;
pub(crate) mod archive;
pub(crate) mod coverage;
pub(crate) mod encoding;
pub(crate) mod gather;
mod listing;
pub(crate) mod message;
mod serve;
pub(crate) mod task;
pub(crate) mod transport;
