//! The default message as text for a chat or an SMS. What does not fit is left out whole, so markup stays valid.

use super::authored_markup::{bold_marked, escape_marked};
use super::markup::{MarkupKind, TextLimit};
use super::summary::{CAUSE_HEADING, MessageSummary};
use crate::rule_template::MarkedText;

/// How much of a summary is written.
struct TextLayout {
    markup: MarkupKind,
    entry_count: usize,
    log_line_count: usize,
    finding_count: usize,
    line_chars_max: usize,
    link_count: usize,
}

/// Writes as much of `summary` as fits.
pub(super) fn fitted_text(
    summary: &MessageSummary,
    notices: &[String],
    markup: MarkupKind,
    limit: TextLimit,
) -> String {
    let mut layout = TextLayout {
        markup,
        entry_count: summary.entries.len().min(ENTRIES_MAX),
        log_line_count: summary.entries.iter().map(|it| it.log_lines.len()).max().unwrap_or(0),
        finding_count: summary.entries.iter().map(|it| it.findings.len()).max().unwrap_or(0),
        line_chars_max: LINE_CHARS_MAX,
        link_count: summary.links.len(),
    };
    loop {
        let text = layout.write(summary, notices);
        if limit.admits(&text) || !layout.shrink() {
            return text;
        }
    }
}

/// Writes the few lines of an SMS, which is paid for by its length.
pub(super) fn short_text(summary: &MessageSummary, notices: &[String]) -> String {
    // Among several alerts, the headline says which one the time and the value belong to.
    let first = summary.entries.first();
    let headline = first.filter(|_| 1 < summary.firing_count).map(|entry| entry.headline.as_str());
    let facts = first.map(|entry| entry.facts.as_str());
    let lines = [summary.title.as_str()]
        .into_iter()
        .chain(headline)
        .chain(facts)
        .chain(first.and_then(|entry| entry.findings.first()).map(String::as_str))
        .chain(first.and_then(|entry| entry.log_lines.last()).map(String::as_str))
        .chain([summary.action.as_str()]);

    // One character outside the GSM alphabet, such as the ellipsis, doubles the number of parts.
    let lines = lines.map(|line| TextLimit::Chars(160).cut(line).replace('…', "..."));
    let link = summary.links.first().filter(|_| 0 < summary.firing_count);
    let logs = summary
        .links
        .iter()
        .skip(1)
        .find(|it| it.name == "Logs" && it.url.len() <= SMS_URL_BYTES_MAX);
    let links = link.into_iter().chain(logs).map(|link| MarkupKind::Plain.link(link));
    join_filled(lines.chain(notices.iter().cloned()).chain(links), "\n")
}

impl TextLayout {
    /// Gives up the least important part that is left. Returns false if there is none.
    fn shrink(&mut self) -> bool {
        if 1 < self.entry_count {
            self.entry_count -= 1;
        } else if self.log_line_count > 1 {
            self.log_line_count -= 1;
        } else if LINE_CHARS_MIN < self.line_chars_max {
            self.line_chars_max /= 2;
        } else if self.finding_count > 1 {
            self.finding_count -= 1;
        } else if 0 < self.link_count {
            self.link_count -= 1;
        } else if self.log_line_count + self.finding_count > 0 {
            self.log_line_count = 0;
            self.finding_count = 0;
        } else {
            return false;
        }
        true
    }

    /// Only a headline with a link is longer than the shortest limit.
    fn headline_limit(&self) -> TextLimit {
        TextLimit::Chars(self.line_chars_max.max(2 * LINE_CHARS_MIN))
    }

    fn write(&self, summary: &MessageSummary, notices: &[String]) -> String {
        let markup = self.markup;
        let limit = TextLimit::Chars(self.line_chars_max);
        let line = |text: &MarkedText| escape_marked(markup, &limit.cut_marked(text));
        let action = |text: &MarkedText| match text.as_str() {
            "" => String::new(),
            _ => format!("{} {}", markup.bold("What to do:"), line(text)),
        };

        let mut paragraphs: Vec<_> = notices.iter().map(|notice| markup.escape(notice)).collect();
        for entry in summary.entries.iter().take(self.entry_count) {
            let older_count = entry.log_lines.len().saturating_sub(self.log_line_count);
            let log_lines = entry.log_lines.iter().skip(older_count);
            let findings = entry.findings.iter().take(self.finding_count);
            let findings = findings.map(|finding| markup.escape(&limit.cut(finding)));
            let cause = match join_filled(findings, markup.line_break()) {
                text if text.is_empty() => text,
                text => format!("{} {text}", markup.bold(CAUSE_HEADING)),
            };
            let lines = [
                bold_marked(markup, &self.headline_limit().cut_marked(&entry.headline)),
                line(&entry.facts.clone().into()),
                cause,
                join_filled(log_lines.map(|it| markup.escape(&limit.cut(it))), markup.line_break()),
                entry.logs.iter().take(self.link_count).map(|link| markup.link(link)).collect(),
                line(&entry.description),
                action(&entry.action),
                entry.runbook.iter().take(self.link_count).map(|link| markup.link(link)).collect(),
                line(&entry.details),
            ];
            paragraphs.push(join_filled(
                lines.into_iter().skip(entry.repeats_title.into()),
                markup.line_break(),
            ));
        }
        paragraphs.push(line(&summary.rest_after(self.entry_count).into()));
        paragraphs.push(line(&summary.description));
        paragraphs.push(action(&summary.action));

        // A bare URL needs a line of its own to be tapped.
        let is_bare = matches!(markup, MarkupKind::Plain | MarkupKind::TaggedText);
        let links = summary.links.iter().take(self.link_count).map(|link| markup.link(link));
        paragraphs.push(join_filled(links, if is_bare { "\n" } else { " · " }));
        join_filled(paragraphs, "\n\n")
    }
}

fn join_filled(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(separator)
}

const SMS_URL_BYTES_MAX: usize = 400;
const ENTRIES_MAX: usize = 10;
const LINE_CHARS_MAX: usize = 2048;
const LINE_CHARS_MIN: usize = 128;
