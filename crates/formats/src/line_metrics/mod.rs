//! Metrics as lines of text, translated into remote-write. A malformed line costs only itself.

mod decoded;
pub mod graphite;
pub mod influx;
pub mod influx_writer;
mod recent_points;

pub use decoded::{DecodedLines, TextPoint};
pub use recent_points::RecentPoints;

#[cfg(test)]
mod tests;
