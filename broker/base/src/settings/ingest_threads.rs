//! `broker.ingest_threads`: how many threads the network loop and the writer each have.

use crate::system::error::BrokerError;
use std::num::NonZero;
use strobe_wire::helper_threads::HelperThreads;
use strobe_wire::settings::Settings;

/// Parses the number of ingest threads, and resolves `auto`.
pub fn parse(text: &str) -> Result<usize, String> {
    if text == AUTO {
        // The standard library counts only the cores that the control group allows.
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        return Ok((cores / 2).clamp(1, AUTO_MAX));
    }
    let count = text.parse().ok().filter(|count| (1..=COUNT_MAX).contains(count));
    count.ok_or_else(|| format!("expected auto, or a number from 1 to {COUNT_MAX}"))
}

/// Starts all threads of a loop but its own.
pub fn start_helpers(settings: &Settings, name: &str) -> Result<HelperThreads, BrokerError> {
    let count = parse(settings.text(KEY)).expect("`config::parse` has checked it");
    let helpers =
        HelperThreads::start(name, count - 1).map_err(BrokerError::io("start a thread"))?;
    Ok(if settings.text(KEY) == AUTO { helpers.in_reserve() } else { helpers })
}

/// The name of the setting.
pub const KEY: &str = "broker.ingest_threads";
const AUTO: &str = "auto";
/// About half of each loop's work cannot be divided, so further threads add little.
const AUTO_MAX: usize = 4;
const COUNT_MAX: usize = 16;
