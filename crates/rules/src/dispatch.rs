//! Turns alerts into notifications: groups them, mutes them, decides who is told what, and retries.
//!
//! ```text
//! report, post ─► alert ─► group ─ flush ─► channel's queue ─► take_step ─► (agree, send) ─► on_outcome
//! ```
//!
//! The caller gives inputs, calls `on_timeout`, and takes a step. It must store the step's changes atomically
//! before it sends the step's notifications. Then this holds, wherever it crashes:
//!
//! - A group notes what it has told in the step that queues the message, so no change is decided twice.
//! - An attempt is recorded before it is made. If `restore` finds it unfinished, the message goes again with
//!   the same id and `may_be_repeat`.
//! - The messages of one group reach a channel in order.
//!
//! Equal inputs give equal steps: every map is ordered, and ids are derived from the seed.

// The state machine. Each file adds one kind of input or output to `AlertDispatcher`.
mod alert_timers;
mod dispatcher;
mod failures;
mod flush;
mod grouping;
mod intake;
mod people;
mod persistence;
mod sending;
mod stand_in;
mod unheard;
mod views;

// Its parts.
mod alert_table;
mod channel_queue;
mod error;
mod group;
mod group_content;
mod inhibition;
mod logs;
mod message;
mod record;
mod silence;
mod silence_schedule;
mod silence_table;
mod timer_queue;

pub use alert_table::AlertAck;
pub use channel_queue::SENDS_PER_CHANNEL_MAX;
pub use dispatcher::{AlertDispatcher, DispatchCounters};
pub use error::DispatchError;
pub use logs::{DeliveryEntry, HistoryEntry, HistoryRecord};
pub use persistence::DispatchStep;
pub use record::{RECORD_BYTES_MAX, RecordChange, StoredRecord};
pub use silence::{AlertSilence, SilenceState};
pub use silence_schedule::SilenceSchedule;
pub use views::{AlertView, ChannelStatus, GroupView};
