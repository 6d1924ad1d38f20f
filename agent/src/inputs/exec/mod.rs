//! Runs commands: [`runner`] manages the processes, and [`output`] turns what they print into rows.

pub(super) mod config;
pub(super) mod output;
mod runner;

pub(crate) use runner::CommandRunner;
