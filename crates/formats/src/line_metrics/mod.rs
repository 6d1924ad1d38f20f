//! Metrics as lines of text, translated into remote-write. A malformed line costs only itself.

mod decoded;
pub mod graphite;
pub mod influx;
pub mod influx_writer;

pub use decoded::DecodedLines;

#[cfg(test)]
mod tests;
