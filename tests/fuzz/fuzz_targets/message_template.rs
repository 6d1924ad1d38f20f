//! Any text as a label and as the layout of a time, in three markups; and as a template file that is only parsed.
//!
//! The file is not run: a template may use up its whole budget, which takes longer than the fuzzer waits.
#![no_main]

use strobe_rules::alert::ReportedAlert;
use strobe_rules::channels::ChannelSet;
use strobe_rules::labels::LabelSet;
use strobe_rules::message_template::{
    MarkupKind, MessageInput, MessageLinks, TemplateField, TextLimit,
};
use strobe_rules::notification::Notification;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    render(bytes);
});

fn render(bytes: &[u8]) {
    let _ = ChannelSet::default().add_template_file("fuzz.tmpl", bytes);

    let text = String::from_utf8_lossy(bytes);
    let labels = LabelSet::from_iter(["host", "summary", "runbook_url"].map(|name| (name, &*text)));
    let starts_ms =
        bytes.first_chunk().map_or(0, |first| i64::from_le_bytes(*first) >> (first[0] % 64));
    let alert =
        ReportedAlert { annotations: labels.clone(), labels, starts_ms, ..Default::default() };
    let notification = Notification { alerts: vec![alert], ..Default::default() };

    let (channels, links) = (ChannelSet::default(), MessageLinks::default());
    let renderer = channels.renderer(MessageInput {
        notification: &notification,
        external_url: "http://strobe.example",
        links: &links,
        chart_url: "",
        zone: jiff::tz::TimeZone::UTC,
        now_ms: 0,
    });
    let field = TemplateField { key: "text", text: TEMPLATE, default: "{{ .DefaultText }}" };
    for markup in [MarkupKind::Slack, MarkupKind::Markdown, MarkupKind::InlineHtml] {
        let body = renderer.body(field, markup, TextLimit::Bytes(4096));
        assert!(body.len() <= 4096 && !body.contains("<!"), "{body}");
    }
}

const TEMPLATE: &str = "{{ .DefaultText }}{{ range .Alerts }}{{ $host := .Labels.host }}\
    {{ $_ := print (.StartsAt.Format $host) (toJson .) (title $host) (urlUnescape $host) }}{{ end }}";
