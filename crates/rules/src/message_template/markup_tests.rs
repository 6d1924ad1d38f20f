//! The markup of annotations.
//!
//! A rule's own text must not be escaped like the labels in it. Otherwise a command in backticks reaches Slack with
//! look-alike characters, and cannot be pasted.

use super::MarkupKind::{
    self, BasicMarkdown, InlineHtml, Markdown, Slack, Teams, TelegramMarkdown, TelegramMarkdownV2,
};
use super::{AnnotationAuthors, MessageInput, MessageLinks, TemplateField, TextLimit};
use crate::alert::{ReportedAlert, RuleOrigin};
use crate::channels::ChannelSet;
use crate::labels::LabelSet;
use crate::notification::Notification;
use crate::rule_file::RuleFile;
use crate::rule_state::RuleSettings;
use crate::rule_template::{TemplateContext, sample_value};
use gotmpl::Value;
use jiff::tz::TimeZone;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;
use strobe_promql::SeriesLabels;

struct RuleMessage {
    notification: Notification,
    authors: AnnotationAuthors,
}

impl RuleMessage {
    /// Raises an alert whose annotation `name` has the template `text`, for a series with the label `x`.
    fn new(name: &str, text: &str, x: &str) -> Self {
        let rule = json!({"alert": "A", "expr": "a", "annotations": {name: text}});
        let file = json!({"groups": [{"name": "g", "rules": [rule]}]}).to_string();
        let file = RuleFile::parse("rules.yml", file.as_bytes()).unwrap();
        let rule = &file.groups[0].rules[0];

        let series = LabelSet::from_iter([("x", x)]);
        let labels = SeriesLabels::from_pairs(series.0.clone());
        let settings = RuleSettings::default();
        let mut query = |_: &str| Ok(Value::List([sample_value(&labels, 7.0)].into()));
        let mut context = TemplateContext::new("", &settings.external_labels, 1, &mut query);
        context.select_series(&labels, 0.5);

        let (rule_id, value) = (rule.id.clone(), "0.5".to_owned());
        let alert = ReportedAlert {
            labels: LabelSet::from_iter([("alertname", "A")]),
            annotations: LabelSet::from_iter([(
                name,
                context.expand(&rule.annotation_templates[name]),
            )]),
            origin: Some(RuleOrigin { rule_id, value, series, ..RuleOrigin::default() }),
            ..ReportedAlert::default()
        };
        let notification = Notification { alerts: vec![alert], ..Notification::default() };
        Self {
            authors: AnnotationAuthors::of_rules(&notification, [rule], &settings),
            notification,
        }
    }

    /// Shows a space without width as `¦`.
    fn render(&self, markup: MarkupKind, text: &str) -> String {
        let (channels, links) = (ChannelSet::default(), MessageLinks::default());
        let renderer = channels.renderer(MessageInput {
            notification: &self.notification,
            external_url: "",
            links: &links,
            chart_url: "",
            zone: TimeZone::UTC,
            now_ms: 0,
        });
        let field = TemplateField { key: "text", text, default: "" };
        let renderer = renderer.with_authors(self.authors.clone());
        renderer.body(field, markup, TextLimit::NONE).replace('\u{200b}', "¦")
    }

    fn default_description(&self, markup: MarkupKind) -> String {
        self.render(markup, DEFAULT).lines().last().unwrap().to_owned()
    }
}

#[test]
fn a_command_in_backticks_can_be_pasted_from_every_chat_and_every_annotation() {
    let text = "Run `du -sh /var/* {{ $labels.x }}` now";
    for markup in [Slack, Markdown, BasicMarkdown, Teams, TelegramMarkdown, TelegramMarkdownV2] {
        // This one removes the backslash.
        let value = if markup == TelegramMarkdownV2 { r"a\_b" } else { "a_b" };
        for name in ["summary", "description", "message", "action", "hint"] {
            let rendered = RuleMessage::new(name, text, "a_b").render(markup, DEFAULT);
            assert!(
                rendered.contains(&format!("`du -sh /var/* {value}`")),
                "{markup:?}: {rendered}"
            );
        }

        let message = RuleMessage::new("description", text, "a_b");
        for template in [COMMON, "{{ range .Alerts }}{{ .Annotations.description }}{{ end }}"] {
            assert_eq!(message.render(markup, template), "Run `du -sh /var/* a_b` now");
        }
    }
}

#[test]
fn the_author_makes_links_and_mentions_and_a_label_does_not() {
    #[rustfmt::skip]
    let cases = [
        (Slack, "<!here> X", "<!channel> `a`", "<!here> &lt;!channel&gt; ˋaˋ"),
        (Slack, "<http://g/?h=X|graph>", "a|b> <!here>", "<http://g/?h=a%7Cb%3E%20%3C!here%3E|graph>"),
        (Slack, "<X|open>", "!here", "<%21here|open>"),
        (Slack, "`X`", "` <!here>", "`ˋ &lt;!here&gt;`"),
        (Slack, "free < 5 on X", "a", "free &lt; 5 on a"),
        (Slack, "{{ if lt $value 1.0 }}<!here> {{ end }}X", "a", "<!here> a"),
        (Slack, "{{ if gt $value 1.0 }}<!here> {{ end }}X", "<!here> a", "&lt;!here&gt; a"),
        (Slack, "`ls` {{ query `a` | first | label `x` }} <!here>", "<!here>", "`ls` &lt;!here&gt; <!here>"),
        (Markdown, "@here **X**", "@all *a*", r"@here **@¦all \*a\***"),
        (Markdown, "[X](http://g/X)", "a_b)", r"[a\_b)](http://g/a_b%29)"),
        (Markdown, "[prod]X", "(http://other)", "[prod]¦(http://other)"),
        (TelegramMarkdown, "*Full*: node_load1 of X", "a_b", r"*Full*: node\_load1 of a\_b"),
        (TelegramMarkdownV2, "See [it.](http://g.org/X).", "a.b", r"See [it\.](http://g.org/a.b)\."),
        (InlineHtml, "<a href=\"http://g\">X</a> 1 < 2 <b>", "<i>", "<a href=\"http://g\">&lt;i&gt;</a> 1 &lt; 2 &lt;b&gt;"),
    ];
    for (markup, text, label, expected) in cases {
        let message = RuleMessage::new("description", &text.replace('X', "{{ $labels.x }}"), label);
        assert_eq!(message.default_description(markup), expected, "{text}");
    }
}

#[test]
fn a_posted_alert_gains_nothing_by_imitating_a_rule() {
    let mut message = RuleMessage::new("description", "<!here> `ls`", "a");
    let posted = ReportedAlert { origin: None, ..message.notification.alerts[0].clone() };
    message.notification.alerts.push(posted);

    let each = "{{ range .Alerts }}{{ .Annotations.description }};{{ end }}";
    assert_eq!(message.render(Slack, each), "<!here> `ls`;&lt;!here&gt; ˋlsˋ;");
    assert_eq!(message.render(Slack, COMMON), "&lt;!here&gt; ˋlsˋ");
    assert_eq!(message.default_description(Slack), "&lt;!here&gt; ˋlsˋ");
}

#[test]
fn a_text_that_is_cut_keeps_no_half_of_a_link() {
    let message = RuleMessage::new("description", "<http://g|{{ $labels.x }}>", &"a".repeat(3000));
    assert!(message.default_description(Slack).starts_with("&lt;http://g|aaa"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn no_label_adds_a_link_a_mention_or_code(label in r"(<|>|!here|@here|`|\]|\(|http://a|é| |\n){1,12}") {
        let text = "X `X` <http://g/X|X> [X](http://g/X) X".replace('X', "{{ $labels.x }}");
        let message = RuleMessage::new("description", &text, &label);
        for template in [DEFAULT, COMMON] {
            let slack = message.render(Slack, template);
            prop_assert_eq!(["<", ">", "`", "@here"].map(|mark| slack.matches(mark).count()), [1, 1, 2, 0], "{}", slack);

            let markdown = message.render(Markdown, template).replace(r"\`", "");
            prop_assert_eq!(["](", "`", "@here"].map(|mark| markdown.matches(mark).count()), [1, 2, 0], "{}", markdown);
        }
    }
}

const DEFAULT: &str = "{{ .DefaultText }}";
const COMMON: &str = "{{ .CommonAnnotations.description }}";
