//! `strobe logs -f`: prints the latest matches, then polls for new ones with a cursor.

use super::api::RequestParams;
use super::printer::{LinePrinter, LineRole, OutputError};
use super::search::LineSearch;
use std::collections::{HashSet, VecDeque};
use std::time::Duration;
use strobe_wire::logs::EntryKey;

/// Returns only on an error, or when the reader has gone.
pub(super) fn run(search: &LineSearch<'_>, printer: &mut LinePrinter) -> Result<(), OutputError> {
    // The cursor is taken first, so no line is missed. Those that arrive during the search may come by both ways.
    let params = RequestParams::of_query(search.query).with_number("limit", 0);
    let mut page = search.api.begin_tail(&params)?;
    let mut printed = print_history(search, printer)?;

    loop {
        page.warnings.iter().try_for_each(|warning| printer.warn(warning))?;
        if page.dropped > 0 {
            printer.warn(&format!(
                "up to {} lines arrived too fast to be followed; they are stored, and a search finds them",
                page.dropped
            ))?;
        }
        for line in page.lines.iter().filter(|line| !printed.remove(&line.key)) {
            printer.print(line, LineRole::Match)?;
        }
        printer.flush()?;

        if !page.has_more {
            printer.pause(POLL_INTERVAL)?;
        }
        page = poll(search, &page.cursor, printer)?;
    }
}

/// Returns the keys of the newest lines that it has printed.
fn print_history(
    search: &LineSearch<'_>,
    printer: &mut LinePrinter,
) -> Result<HashSet<EntryKey>, OutputError> {
    let mut keys = VecDeque::new();
    search.visit(printer, |printer, lines, _| {
        keys.extend(lines.iter().map(|line| line.key));
        keys.drain(..keys.len().saturating_sub(REMEMBERED_KEYS_MAX));
        lines.iter().try_for_each(|line| printer.print(line, LineRole::Match))
    })?;
    Ok(keys.into_iter().collect())
}

/// Polls until the broker answers.
fn poll(
    search: &LineSearch<'_>,
    cursor: &str,
    printer: &mut LinePrinter,
) -> Result<strobe_logql::TailPage, OutputError> {
    let mut has_failed = false;
    loop {
        match search.api.poll_tail(search.query, cursor) {
            Ok(page) => {
                if has_failed {
                    printer.note("reconnected")?;
                }
                return Ok(page);
            }
            Err(why) if !why.is_temporary() => return Err(why.into()),
            Err(why) if !has_failed => {
                printer.note(&format!("{why}; retrying"))?;
                has_failed = true;
            }
            Err(_) => {}
        }
        printer.pause(RETRY_INTERVAL)?;
    }
}

const POLL_INTERVAL: Duration = Duration::from_millis(70);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// More than the brokers keep for tails.
const REMEMBERED_KEYS_MAX: usize = 500_000;
