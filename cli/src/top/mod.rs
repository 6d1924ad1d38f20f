//! `strobe top`: the fleet, one host, alerts and logs in a terminal.
//!
//! ```text
//! keyboard ─┐                       ┌─► screens ─► terminal
//! signals ──┼─► run ─► TopState ────┤
//! poller ───┘                       └─► DataRequest ─► poller ─► broker
//! ```
//!
//! The poller asks only for what the current screen shows, and reports only what differs from its last report. The
//! screen is drawn only after an event, so an idle fleet costs little more than its requests.

mod client;
mod figures;
mod model;
mod run;
mod screens;
mod state;
mod terminal;

#[cfg(test)]
mod tests;

use crate::ask::BrokerTarget;
use crate::error::CliError;
use std::time::Duration;
use strobe_wire::settings::duration_ms;

pub(crate) use run::run;

/// `strobe top`.
#[derive(Debug, clap::Args)]
pub(crate) struct TopArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Open this host, given by its instance, instead of the fleet.
    host: Option<String>,
    /// Time between updates, from 200ms to 1h.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse_interval)]
    interval: Duration,
}

fn parse_interval(text: &str) -> Result<Duration, CliError> {
    match duration_ms(text).map_err(CliError::library)? {
        ms @ 200..=3_600_000 => Ok(Duration::from_millis(ms)),
        _ => Err(CliError::usage("expected a duration from 200ms to 1h")),
    }
}
