//! What letting people and programs in costs, and what keeping others out does.

mod key;
mod passwords;
pub(super) mod server;

use super::{BenchPaths, Measurement};
use clap::{Subcommand, value_parser};

/// One measurement of access, and its size.
#[derive(Subcommand, Clone, Copy, Debug)]
pub enum AccessScenario {
    /// What a key adds to the time and the CPU of a request.
    Key {
        /// Rounds of 100 requests of each kind.
        #[arg(long, default_value_t = 400, value_parser = value_parser!(u16).range(1..))]
        rounds: u16,
    },
    /// Ingest and queries, with and without a flood of wrong passwords.
    Passwords {
        /// Wrong passwords a second.
        #[arg(long, default_value_t = 1000, value_parser = value_parser!(u16).range(1..))]
        rate: u16,
        /// Simulated hosts, sampled each second.
        #[arg(long, default_value_t = 500, value_parser = value_parser!(u16).range(1..))]
        agents: u16,
        /// How long each of the three runs lasts.
        #[arg(long, default_value_t = 15, value_parser = value_parser!(u16).range(1..))]
        seconds: u16,
    },
}

impl AccessScenario {
    /// Runs the scenario against a `strobe up` of its own, on loopback.
    ///
    /// # Errors
    /// The program cannot be started, or does not answer as it should.
    pub fn measure(self, bench: &BenchPaths) -> Result<Measurement, String> {
        let measured = match self {
            Self::Key { rounds } => key::measure(bench, rounds),
            Self::Passwords { rate, agents, seconds } => {
                passwords::measure(bench, passwords::FloodOptions { rate, agents, seconds })
            }
        };
        measured.map_err(|why| why.to_string())
    }
}
