//! Sends an application's log records to Strobe: to the agent on the same host, or to a broker.
//!
//! ```no_run
//! use strobe_log::{Field, Level, Logger};
//!
//! let logger = Logger::builder("shop").spool("/var/lib/shop/log-spool").build()?;
//! logger.log(Level::Info, format_args!("order {} is paid", 42), &[Field::new("user", &"alice")]);
//! # Ok::<(), strobe_log::BuildError>(())
//! ```
//!
//! A call formats the record and copies it into a preallocated buffer. It takes no lock and does not wait, unless
//! [`LoggerBuilder::block_when_full`] asks for that. A full buffer drops the low levels first, and counts them. Records
//! are flushed when the process exits, when a thread panics, and when the last clone of the [`Logger`] is dropped.
//!
//! | feature | adds |
//! |---|---|
//! | `log` (default) | `Logger::install`, for the macros of the `log` crate |
//! | `tracing` | [`Logger`] as a `tracing_subscriber::Layer` |
//! | `broker` | `LoggerBuilder::broker`: HTTP and HTTPS, for hosts without an agent |
//!
//! # How it works
//!
//! ```text
//! application ──▶ ring ──▶ collector thread ──▶ backlog (memory or spool) ──▶ sender thread ──▶ agent or broker
//!                                                   ▲ forget                            stored on a broker's disk │
//!                                                   └─────────────────────────────────────────────────────────────┘
//! ```
//!
//! Each logger in each process is a *source* with a random id, and numbers its records. A broker drops the numbers that
//! it already has, so whatever is in doubt is sent again.

mod builder;
mod config;
mod error;
mod logger;

mod adapters;
mod hooks;

mod level;
mod record;
mod ring;
mod session;
mod stats;

mod backlog;
mod encoder;
mod run;
mod spool;
mod transport;

mod clock;
#[expect(
    unsafe_code,
    reason = "the standard library has no hooks for exit and fork, and no signal masks"
)]
mod process;

pub use builder::LoggerBuilder;
pub use error::BuildError;
pub use level::Level;
#[doc(hidden)]
pub use logger::RawField;
pub use logger::{Field, Logger};
pub use stats::{FlushOutcome, LoggerStats};
