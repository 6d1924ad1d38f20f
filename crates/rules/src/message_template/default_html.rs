//! The default mail: one narrow column, with inline styles because mail programs drop style sheets.

use super::markup::{MarkupKind, NamedLink};
use super::summary::{CAUSE_HEADING, MessageSummary, SummaryEntry};
use gotmpl::html_escape;

pub(super) fn mail_html(summary: &MessageSummary, notices: &[String], chart_url: &str) -> String {
    let (color, state) = match (summary.firing_count, summary.severity.as_str()) {
        (0, _) => ("#1a7f37", "Resolved".to_owned()),
        (count, "") => ("#b3261e", format!("{count} firing")),
        (count, severity @ ("warning" | "info")) => {
            ("#9a5b00", format!("{count} firing · {severity}"))
        }
        (count, severity) => ("#b3261e", format!("{count} firing · {severity}")),
    };
    let mut body = notices_html(notices);

    // What to do and the buttons follow the first alert, so that they are on the first screen of a long mail.
    let mut entries = summary.entries.iter().map(entry_html);
    body.extend(entries.next());
    body += &paragraph(TEXT_STYLE, summary.description.as_str());
    body += &action_html(summary.action.as_str());
    let buttons: String =
        summary.links.iter().enumerate().map(|(index, link)| button(link, index)).collect();
    body += &format!("<p style=\"margin:14px 0 6px\">{buttons}</p>\n");
    if !chart_url.is_empty() {
        body += &format!(
            "<img src=\"{}\" alt=\"Chart of the value up to now\" width=\"528\" \
             style=\"display:block;width:100%;height:auto\">\n",
            html_escape(chart_url)
        );
    }

    for entry in entries {
        body +=
            &format!("<div style=\"margin-top:12px;border-top:1px solid #d8dee4\">{entry}</div>\n");
    }
    body += &paragraph(HEADLINE_STYLE, &summary.rest_after(summary.entries.len()));

    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width,initial-scale=1\"><title>{subject}</title></head>\n\
         <body style=\"margin:0\"><div style=\"{PAGE_STYLE}\">\n\
         <div style=\"padding:14px 16px;background:{color};color:#fff\">{state}\n\
         <h1 style=\"margin:0;font-size:21px;line-height:1.25\">{subject}</h1></div>\n\
         <div style=\"padding:2px 16px 16px\">\n{body}</div></div></body></html>\n",
        subject = html_escape(&summary.subject),
        state = html_escape(&state),
    )
}

pub(super) fn notices_html(notices: &[String]) -> String {
    notices.iter().map(|notice| paragraph(NOTICE_STYLE, notice)).collect()
}

fn entry_html(entry: &SummaryEntry) -> String {
    let color = if entry.is_firing { "" } else { ";color:#1a7f37" };
    let links = entry.logs.iter().chain(&entry.runbook);
    [
        paragraph(&format!("{HEADLINE_STYLE}{color}"), entry.headline.as_str()),
        paragraph("margin:2px 0", &entry.facts),
        headed_paragraph(CAUSE_HEADING, &entry.findings.join("\n")),
        paragraph(LINES_STYLE, &entry.log_lines.join("\n")),
        paragraph("margin:2px 0;font-size:14px;color:#59636e", entry.details.as_str()),
        paragraph(TEXT_STYLE, entry.description.as_str()),
        action_html(entry.action.as_str()),
        Vec::from_iter(links.map(|link| MarkupKind::MailHtml.link(link))).join(" · "),
    ]
    .concat()
}

fn action_html(action: &str) -> String {
    headed_paragraph("What to do:", action)
}

fn headed_paragraph(heading: &str, text: &str) -> String {
    paragraph(ACTION_STYLE, text).replacen('>', &format!("><b>{heading}</b> "), 1)
}

fn button(link: &NamedLink, index: usize) -> String {
    let colors = if index == 0 { "background:#0b57d0;color:#fff" } else { "color:#0b57d0" };
    format!(
        "<a href=\"{}\" style=\"{BUTTON_STYLE};{colors}\">{}</a>\n",
        html_escape(&link.url),
        link.name
    )
}

fn paragraph(style: &str, text: &str) -> String {
    match text {
        "" => String::new(),
        _ => format!("<p style=\"{style}\">{}</p>\n", html_escape(text).replace('\n', "<br>")),
    }
}

const PAGE_STYLE: &str = "max-width:560px;margin:0 auto;background:#fff;color:#1f2328;\
    font:16px/1.4 system-ui,Helvetica,Arial,sans-serif;word-break:break-word";
const HEADLINE_STYLE: &str = "margin:12px 0 2px;font-size:17px;font-weight:bold";
const TEXT_STYLE: &str = "margin:8px 0";
const LINES_STYLE: &str =
    "margin:8px 0;padding:8px 12px;background:#f6f8fa;font:13px/1.4 monospace";
const NOTICE_STYLE: &str = "margin:12px 0;padding:8px 12px;background:#fff4ce;color:#1f2328";
const ACTION_STYLE: &str = "margin:10px 0;padding:8px 12px;background:#eef3fb";
const BUTTON_STYLE: &str = "display:inline-block;width:46%;margin:0 4px 8px 0;padding:11px 0;\
    border:1px solid #0b57d0;border-radius:6px;font-weight:bold;text-align:center;text-decoration:none";
