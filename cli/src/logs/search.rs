//! Pages through the lines that match a query, and explains an empty result.

use super::api::{LogApi, RequestParams};
use super::context::ContextPrinter;
use super::printer::{LinePrinter, LineRole, OutputError};
use super::query_text::ALL_STREAMS;
use super::time_range::{SearchRange, format_time};
use strobe_logql::{LinePage, ResultLine, format_key};

/// A log query over a range of time.
pub(super) struct LineSearch<'a> {
    pub(super) api: &'a LogApi<'a>,
    pub(super) query: &'a str,
    pub(super) range: SearchRange,
    /// `None` for all lines.
    pub(super) limit: Option<usize>,
}

/// Takes a batch of matches and, so that it can look ahead, the batch that follows.
pub(super) trait BatchVisitor:
    FnMut(&mut LinePrinter, &[ResultLine], &[ResultLine]) -> Result<(), OutputError>
{
}

impl<F> BatchVisitor for F where
    F: FnMut(&mut LinePrinter, &[ResultLine], &[ResultLine]) -> Result<(), OutputError>
{
}

impl LineSearch<'_> {
    /// Prints the matches, each with `context` lines around it.
    pub(super) fn run(&self, context: usize, printer: &mut LinePrinter) -> Result<(), OutputError> {
        let mut contexts = ContextPrinter::new(self.api, context);
        let count = self.visit(printer, |printer, lines, upcoming| match context {
            0 => lines.iter().try_for_each(|line| printer.print(line, LineRole::Match)),
            _ => contexts.print(printer, lines, upcoming),
        })?;
        if count == 0 {
            printer.note(&self.explain_nothing())?;
        }
        printer.flush()
    }

    /// Visits the matches, oldest first. Returns their number.
    pub(super) fn visit(
        &self,
        printer: &mut LinePrinter,
        mut visit: impl BatchVisitor,
    ) -> Result<usize, OutputError> {
        let Some(limit) = self.limit else { return self.visit_all(printer, visit) };

        // One line beyond the limit shows that there are more.
        let wanted = limit.saturating_add(1);
        let mut lines: Vec<ResultLine> = Vec::new();
        loop {
            let page = self.page("backward", wanted - lines.len(), lines.last(), printer)?;
            lines.extend(page.lines);
            if !page.has_more || wanted <= lines.len() {
                break;
            }
        }

        let is_cut = limit < lines.len();
        lines.truncate(limit);
        lines.reverse();
        visit(printer, &lines, &[])?;
        if is_cut {
            printer.note(&format!(
                "older matches are not shown (--limit {limit}); use --limit 0 to see all"
            ))?;
        }
        Ok(lines.len())
    }

    fn visit_all(
        &self,
        printer: &mut LinePrinter,
        mut visit: impl BatchVisitor,
    ) -> Result<usize, OutputError> {
        let mut page = self.page("forward", PAGE_LINES, None, printer)?;
        let mut count = page.lines.len();
        while page.has_more {
            let next = self.page("forward", PAGE_LINES, page.lines.last(), printer)?;
            visit(printer, &page.lines, &next.lines)?;
            count += next.lines.len();
            page = next;
        }
        visit(printer, &page.lines, &[])?;
        Ok(count)
    }

    fn page(
        &self,
        direction: &str,
        limit: usize,
        after: Option<&ResultLine>,
        printer: &mut LinePrinter,
    ) -> Result<LinePage, OutputError> {
        let params = RequestParams::of_query(self.query)
            .with_seconds("start", self.range.start_ns)
            .with_seconds("end", self.range.end_of_lines_ns())
            .with("direction", direction)
            .with_number("limit", limit.min(PAGE_LINES))
            .with("after", &after.map(|line| format_key(line.key)).unwrap_or_default());
        let page = self.api.page(params)?;
        printer.warn_once(&page.warnings)?;

        // Without a line to continue from, the same page would be asked for without end.
        if page.has_more && page.lines.is_empty() {
            return Err(crate::error::CliError::AnswerLacks("lines before its last page").into());
        }
        Ok(page)
    }

    fn explain_nothing(&self) -> String {
        let searched = format!("no lines match {} {}", self.query, self.range);
        let params = RequestParams::of_query(ALL_STREAMS)
            .with_seconds("start", 0)
            .with_seconds("end", i64::MAX / 2)
            .with_number("limit", 1);
        let Ok(page) = self.api.page(params) else { return searched };

        match page.lines.first().map(|line| line.key.time_ns) {
            None if page.warnings.is_empty() => format!("{searched}\n{NO_LOGS}"),
            Some(time_ns) if time_ns < self.range.start_ns => format!(
                "{searched}\nThe newest line of any stream is from {}; use --since to search further back.",
                format_time(time_ns)
            ),
            _ => format!("{searched}\nUse --since to search further back, such as --since 7d."),
        }
    }
}

/// The broker shortens a page to its own limit.
const PAGE_LINES: usize = 5000;
const NO_LOGS: &str = "There are no logs that you can read. To collect some, start `strobe up` or the agent with \
    --logs '/var/log/**/*.log' or --journal.";
