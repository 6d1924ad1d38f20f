//! Groups log lines by the statement that printed them.
//!
//! ```text
//! Jan  5 10:00:01 web1 sshd[812]: Invalid user anna from 10.0.0.8     a line
//! <_> Invalid user anna from <_>                                      its shape: what the line alone tells
//! <_> Invalid user <_> from <_>                                       its pattern: what other lines add
//! ```
//!
//! [`LineShape`] masks a line's header and all that looks like a value. A plain word can be a value too, which only
//! shows beside other shapes. [`group()`] finds those words in a batch of shapes, whatever their order, and
//! [`PatternMiner`] finds them line by line, in fixed memory. Both use the same rules.
//!
//! A pattern's text is a LogQL pattern that matches each of its lines, and its [`PatternId`] is a hash of that text.
//! Nothing here does I/O or reads a clock.
//!
//! # Example
//!
//! ```
//! use strobe_log_patterns::{CountedShape, LineShape, group};
//!
//! let lines = ["Invalid user anna from 10.0.0.8", "Invalid user ben from 10.0.0.9"];
//! let shapes = lines.map(|line| CountedShape { shape: LineShape::of(line.as_bytes()), count: 1 });
//! assert_eq!(group(&shapes)[0].text, "Invalid user <_> from <_>");
//! ```

mod group;
mod id;
mod miner;
mod shape;
mod slots;
mod vocabulary;
mod writer;

#[cfg(test)]
mod tests;

pub use group::{CountedShape, PatternGroup, group};
pub use id::{PatternId, PatternIdError};
pub use miner::{MinerConfig, MinerLoadError, MinerStats, Observation, PatternMiner};
pub use shape::LineShape;
pub use shape::cache::ShapeCache;
