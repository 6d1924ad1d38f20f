//! The default message, markup, failures and bounds. The broker's tests compare with the real Alertmanager.

use super::{MarkupKind, MessageInput, MessageLinks, TemplateField, TextLimit};
use crate::alert::{ReportedAlert, RuleOrigin};
use crate::channels::ChannelSet;
use crate::go_template::go_time::GoTime;
use crate::go_template::time_parser::parse_time;
use crate::labels::LabelSet;
use crate::notification::{AlertCause, Notification, NotificationContext};
use expect_test::expect;
use jiff::tz::TimeZone;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

struct MessageFixture {
    channels: ChannelSet,
    notification: Notification,
    context: NotificationContext,
    markup: MarkupKind,
    limit: TextLimit,
}

impl MessageFixture {
    fn of(hosts: &[&str]) -> Self {
        let alert = |host: &&str| ReportedAlert {
            labels: LabelSet::from_iter([
                ("alertname", "DiskFull"),
                ("host", host),
                ("severity", "warning"),
            ]),
            annotations: LabelSet::from_iter([
                ("summary", "/var is full"),
                ("action", "Delete old logs."),
                ("runbook_url", "/disk (full)"),
            ]),
            starts_ms: NOW_MS - 754_000,
            origin: Some(RuleOrigin {
                value: "9.31234e+01".to_owned(),
                threshold: Some(90.0),
                ..RuleOrigin::default()
            }),
            ..ReportedAlert::default()
        };
        let notification = Notification {
            alerts: hosts.iter().map(alert).collect(),
            decided_ms: NOW_MS,
            ..Notification::default()
        };
        Self {
            channels: ChannelSet::default(),
            notification,
            context: NotificationContext::default(),
            markup: MarkupKind::Plain,
            limit: TextLimit::NONE,
        }
    }

    fn render(&self, text: &str) -> String {
        let links = MessageLinks {
            acknowledge: "http://s/ack".to_owned(),
            silence: "http://s/silence".to_owned(),
        };
        let renderer = self.channels.renderer(MessageInput {
            notification: &self.notification,
            external_url: "http://s",
            links: &links,
            chart_url: "",
            zone: TimeZone::get("Europe/Berlin").unwrap(),
            now_ms: NOW_MS,
        });
        renderer.with_context(self.context.clone()).body(
            TemplateField { key: "text", text, default: DEFAULT },
            self.markup,
            self.limit,
        )
    }
}

#[test]
fn a_cause_is_in_the_default_message_and_in_no_other_data() {
    let own_template = "{{ toJson .Alerts }} {{ .CommonAnnotations }}";
    let mut fixture = MessageFixture::of(&["db-1"]);
    let before = fixture.render(own_template);
    let cause = AlertCause {
        findings: vec!["dd has written 9 GiB".to_owned(), "db logged once: <_> is full".to_owned()],
        changes_url: "http://s/changes".to_owned(),
        ..AlertCause::default()
    };
    fixture.context.causes.insert(fixture.notification.alerts[0].labels.fingerprint(), cause);

    assert_eq!(fixture.render(own_template), before);
    let text = fixture.render("{{ .DefaultText }}");
    assert!(
        text.contains("\nLikely cause: dd has written 9 GiB\ndb logged once: <_> is full\n"),
        "{text}"
    );
    assert!(text.contains("\nWhat changed? http://s/changes\n"), "{text}");

    fixture.markup = MarkupKind::MailHtml;
    assert!(fixture.render("{{ .DefaultText }}").contains("db logged once: &lt;_&gt; is full"));
}

#[test]
fn the_default_message_begins_with_the_worst_and_says_shared_things_once() {
    let mut fixture = MessageFixture::of(&["db-1", "db-2", "db-3"]);
    let alerts = &mut fixture.notification.alerts;
    alerts[0].ends_ms = Some(NOW_MS - 1000);
    alerts[1].origin.as_mut().unwrap().unknown_reason = Some("no data".to_owned());
    alerts[2].labels.set("severity", "critical");
    expect![[r#"
        [FIRING:2] DiskFull on db-3, db-2: /var is full; resolved: DiskFull on db-1
        db-3: /var is full
        Since 23:00 CET, 14 Nov (12 min). Value 93.12, threshold 90.
        severity=critical

        db-2: /var is full
        Since 23:00 CET, 14 Nov (12 min). Its state is now unknown: no data
        severity=warning

        Resolved: db-1: /var is full
        Resolved 23:13 CET, 14 Nov, after 12 min.
        severity=warning

        What to do: Delete old logs.

        Acknowledge: http://s/ack
        Runbook: http://s/disk%20%28full%29
        Silence: http://s/silence
        Open: http://s/#/alerts?receiver="#]]
    .assert_eq(&fixture.render("{{ .DefaultTitle }}\n{{ .DefaultText }}"));
    expect![[r#"
        [FIRING:2] DiskFull on db-3, db-2: /var is full; resolved: DiskFull on db-1
        db-3: /var is full
        Since 23:00 CET, 14 Nov (12 min). Value 93.12, threshold 90.
        Delete old logs.
        Acknowledge: http://s/ack"#]]
    .assert_eq(&fixture.render("{{ .DefaultShortText }}"));
}

#[test]
fn a_title_names_a_host_and_not_its_targets() {
    let title = |hosts: &[&str]| MessageFixture::of(hosts).render("{{ .DefaultTitle }}");
    assert_eq!(
        title(&["db-1:9188", "db-1:9187", "db-1"]),
        "[FIRING:3] DiskFull on db-1: /var is full"
    );
    assert_eq!(
        title(&["db-1:9188", "db-2:9187", "db-1"]),
        "[FIRING:3] DiskFull on db-1, db-2:9187: /var is full"
    );
}

#[test]
fn the_title_of_a_storm_names_what_its_hosts_share() {
    let mut fixture = MessageFixture::of(&["a", "b", "c", "d", "e"]);
    let title = |fixture: &MessageFixture| fixture.render("{{ .DefaultTitle }}");
    assert_eq!(title(&fixture), "[FIRING:5] DiskFull on a, b and 3 more: /var is full");

    for (number, alert) in fixture.notification.alerts.iter_mut().enumerate() {
        for (name, value) in [("arch", "arm"), ("env", "prod"), ("job", "node"), ("site", "fra")] {
            alert.labels.set(name, value);
        }
        alert.labels.set("rack", &(number % 2).to_string());
    }
    assert_eq!(
        title(&fixture),
        "[FIRING:5] DiskFull on a, b and 3 more (site=fra, arch=arm): /var is full"
    );
}

#[test]
fn times_count_from_the_start_of_the_fault() {
    let mut fixture = MessageFixture::of(&["db-1"]);
    let alert = &mut fixture.notification.alerts[0];
    alert.origin.as_mut().unwrap().active_ms = alert.starts_ms - 900_000;
    assert!(fixture.render("{{ .DefaultText }}").contains("Since 22:45 CET, 14 Nov (27 min)."));

    fixture.notification.alerts[0].ends_ms = Some(NOW_MS);
    assert!(fixture.render("{{ .DefaultText }}").contains("after 27 min."));
}

#[test]
fn labels_make_no_links_tags_or_mentions() {
    use MarkupKind::{InlineHtml, Markdown, Slack, TelegramMarkdownV2};
    let mut fixture = MessageFixture::of(&["<!here> @everyone [a](b) *c*"]);
    let lines = [Slack, Markdown, TelegramMarkdownV2, InlineHtml].map(|markup| {
        fixture.markup = markup;
        fixture
            .render("<b>{{ .CommonLabels.host }}</b>\n{{ .DefaultHeading }}")
            .replace('\u{200b}', "¦")
    });
    expect![[r#"
        <b>&lt;!here&gt; @¦everyone [a](b) ∗c∗</b>
        *[FIRING:1] DiskFull on &lt;!here&gt; @¦everyone [a](b) ∗c∗*
        <b><¦!here> @¦everyone [a]¦(b) ∗c∗</b>
        **\[FIRING:1\] DiskFull on <¦!here\> @¦everyone \[a\]¦(b) \*c\***
        <b><¦!here> @¦everyone [a]¦(b) ∗c∗</b>
        *\[FIRING:1\] DiskFull on <¦\!here\> @¦everyone \[a\]¦\(b\) \*c\**
        <b>&lt;!here&gt; @everyone [a](b) *c*</b>
        <b>[FIRING:1] DiskFull on &lt;!here&gt; @everyone [a](b) *c*</b>"#]]
    .assert_eq(&lines.join("\n"));

    fixture.markup = MarkupKind::MailHtml;
    fixture.notification.alerts[0].annotations.set("runbook_url", "javascript:a");
    let html = fixture.render(DEFAULT);
    assert!(
        html.contains("&lt;!here&gt;")
            && !html.contains("<!here")
            && !html.contains("\"javascript")
    );
}

#[test]
fn labels_make_no_emphasis_in_any_chat_and_ordinary_ones_stay_as_they_are() {
    use MarkupKind::{BasicMarkdown, Markdown, Slack, Teams, TelegramMarkdown, TelegramMarkdownV2};
    let ordinary = "node_disk_io a * b * c *.example.org ops@example.org #7 http://a/b_c_d/@e";
    for markup in [Slack, Markdown, BasicMarkdown, Teams, TelegramMarkdown, TelegramMarkdownV2] {
        for (label, expected) in [
            ("*a* __b__ ~c~ `d", "∗a∗ ˍˍbˍˍ ∼c∼ ˋd"),
            ("## a\n@all", "\u{ad}## a\n@\u{200b}all"),
            ("http://a/_b_ _c_", "http://a/%5Fb%5F ˍcˍ"),
            (ordinary, ordinary),
        ] {
            let mut fixture = MessageFixture { markup, ..MessageFixture::of(&["db-1"]) };
            fixture.notification.alerts[0].labels.set("__x__", label);
            assert_eq!(fixture.render("{{ .CommonLabels.__x__ }}"), expected, "{markup:?}");
        }
    }

    // In the default message, one star would end the bold heading.
    let fixture = MessageFixture { markup: Slack, ..MessageFixture::of(&["a* b"]) };
    assert_eq!(fixture.render("{{ .DefaultHeading }}"), "*[FIRING:1] DiskFull on a∗ b*");
}

#[test]
fn functions_of_newer_alertmanagers_work() {
    let mut fixture = MessageFixture::of(&["db-1", "db-2"]);
    fixture.notification.alerts[0].ends_ms = Some(NOW_MS);
    for (action, expected) in [
        (".Labels.host", "db-2"),
        (".StartsAt | tz `America/St_Johns` | date `15:04 -07:00 MST`", "18:30 -03:30 NST"),
        (".StartsAt.Local", "2023-11-14 23:00:46 +0100 CET"),
        (".StartsAt | since | humanizeDuration", "12m 34s"),
        ("gt (now.Sub .StartsAt).Minutes 12.5", "true"),
        (".Labels.Names.Join `+`", "alertname+host+severity"),
        ("dict `a` (append (list 1) .StartsAt) | toJson", r#"{"a":[1,"2023-11-14T22:00:46Z"]}"#),
        ("toJson . | match `\"generatorURL\":\"\"`", "true"),
        ("urlUnescape `+%C3%A9+` | trimSpace | base64encode | base64decode", "é"),
    ] {
        assert_eq!(
            fixture.render(&["{{ range .Alerts.Firing }}{{ ", action, " }}{{ end }}"].concat()),
            expected
        );
    }
}

/// The expected texts are those of Go 1.26.
#[test]
fn months_and_weekdays_are_numbers_that_print_as_names() {
    let fixture = MessageFixture::of(&["db-1"]);
    for (action, expected) in [
        (".Month", "November"),
        ("eq .Month 11", "true"),
        ("and (ge .Weekday 1) (le .Weekday 5)", "true"),
        ("printf `%d-%02d %s %v 5%%` .Month .Weekday .Month .Weekday", "11-02 November Tuesday 5%"),
        (".Weekday | printf `%02d`", "02"),
        (".Weekday | eq 2", "true"),
        ("eq .Weekday.String `Tuesday`", "true"),
        ("$month := .Month }}{{ lt $month 12", "true"),
        ("printf `%d` (.Sub .)", "0"),
        ("index (stringSlice `So` `Mo` `Di`) .Weekday", "Di"),
        ("toJson .Month", "11"),
        // Go refuses these two.
        ("eq .Weekday `Tuesday`", "true"),
        ("toUpper .Month", "NOVEMBER"),
    ] {
        let template = ["{{ with (index .Alerts 0).StartsAt }}{{ ", action, " }}{{ end }}"];
        assert_eq!(fixture.render(&template.concat()), expected, "{action}");
    }
}

/// The expected texts are those of Go 1.26.
#[test]
fn to_date_reads_the_layouts_of_go() {
    let fixture = MessageFixture::of(&["db-1"]);
    let zero = "0001-01-01 00:00:00 +0000 UTC";
    #[rustfmt::skip]
    let cases = [
        ("2006-01-02", "2024-02-29", "2024-02-29 00:00:00 +0000 UTC"),
        ("2006-01-02", "2023-02-29", zero),
        ("2006-01-02", "2024-2-9", zero),
        ("2006-01-02", "2024-02-09 x", zero),
        ("2006-01-02T15:04:05Z07:00", "2024-03-01T10:20:30.25+05:30", "2024-03-01 10:20:30.25 +0530 +0530"),
        ("2006-01-02T15:04:05Z07:00", "2024-03-01T10:20:30Z", "2024-03-01 10:20:30 +0000 UTC"),
        ("Mon, 02 Jan 2006 15:04:05 MST", "Fri, 01 mar 2024 10:20:30 CET", "2024-03-01 10:20:30 +0000 CET"),
        ("02 Jan 06 15:04 -0700", "01 Mar 69 10:20 -0330", "1969-03-01 10:20:00 -0330 -0330"),
        ("Mon Jan _2 15:04:05 2006", "Fri Mar  1 10:20:30 2024", "2024-03-01 10:20:30 +0000 UTC"),
        ("3:04PM", "12:05AM", "0000-01-01 00:05:00 +0000 UTC"),
        ("January 2, 2006 3pm", "March 1, 2024 4pm", "2024-03-01 16:00:00 +0000 UTC"),
        ("2006 002", "2024 061", "2024-03-01 00:00:00 +0000 UTC"),
        ("15:04:05.000", "10:20:30.12", zero),
        ("15:04:05.999", "10:20:30", "0000-01-01 10:20:30 +0000 UTC"),
        ("20060102150405", "20240301102030", "2024-03-01 10:20:30 +0000 UTC"),
        ("15:04", "24:00", zero),
        ("02.01.2006", "01.03.2024", "2024-03-01 00:00:00 +0000 UTC"),
        ("2006-01-02 15:04:05.999999999 -0700 MST", "2024-03-01 10:20:30.5 +0100 CET", "2024-03-01 10:20:30.5 +0100 CET"),
    ];
    for (layout, text, expected) in cases {
        assert_eq!(fixture.render(&format!("{{{{ toDate `{layout}` `{text}` }}}}")), expected);
    }

    let moved = "{{ mustToDate `15:04 -07` `10:20 +02` | tz `UTC` | date `15:04` }}";
    assert_eq!(fixture.render(moved), "08:20");
    assert!(
        fixture
            .render("{{ mustToDate `15` `x` }}")
            .contains(r#""x" does not match the time layout "15""#)
    );
}

#[test]
fn a_failing_template_still_tells_of_the_alert() {
    let mut fixture = MessageFixture::of(&["db-1"]);
    let file = "{{ define `slack.default.text` }}\n{{ .Labels.host }}{{ end }}
        {{ define `loop` }}{{ template `loop` . }}{{ end }}
        {{ define `twice` }}{{ if . }}{{ template `twice` slice . 1 }}{{ template `twice` slice . 1 }}{{ end }}{{ end }}";
    fixture.channels.add_template_file("my.tmpl", file.as_bytes()).unwrap();
    let templates = [
        DEFAULT,
        "{{ template `absent` }}",
        "{{ .Status",
        "{{ index .Alerts 5 }}",
        "{{ match `(` `a` }}",
        "{{ template `loop` }}",
        "{{ template `twice` printf `%60s` `` }}",
        "{{ range 999999999999 }}{{ end }}",
        "{{ range 9999 }}{{ printf `%9999s` `` }}{{ end }}",
        "{{ $a := `a` }}{{ range 99 }}{{ $a = print $a $a }}{{ end }}",
        "{{ $a := 1 }}{{ range 99999 }}{{ $a = list $a }}{{ end }}",
    ];
    let first_lines = templates.map(|template| {
        let text = fixture.render(template);
        assert!(text.contains("db-1: /var is full"), "{text}");
        text.lines().next().unwrap().to_owned()
    });
    expect![[r#"
        The template of `text` failed: my.tmpl:2: no field .Labels in this context
        The template of `text` failed: undefined template: absent
        The template of `text` failed: template: text:1:11: unclosed action
        The template of `text` failed: index out of range: 5
        The template of `text` failed: "(" is not a valid regular expression
        The template of `text` failed: recursion limit exceeded
        The template of `text` failed: the template is too expensive to evaluate
        The template of `text` failed: range iteration budget exhausted
        The template of `text` failed: it prints over 16777216 bytes
        The template of `text` failed: the template is too expensive to evaluate
        The template of `text` failed: values are nested more than 32 deep"#]]
    .assert_eq(&first_lines.join("\n"));
}

#[test]
fn the_bounds_leave_room_for_ten_thousand_alerts() {
    let fixture = MessageFixture::of(&vec!["db-1"; 10_000]);
    let template =
        "{{ range .Alerts.Firing }}{{ range .Labels.SortedPairs }}{{ .Value }}\n{{ end }}{{ end }}";
    assert_eq!(fixture.render(template).lines().count(), 30_000);
}

#[test]
fn a_template_file_reads_the_same_however_it_was_saved() {
    let windows = "\u{feff}{{ define `__subject` }}é\r\n{{ .Status }}{{ end }}\r\n";
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [windows.as_bytes(), &utf16] {
        let mut fixture = MessageFixture::of(&["db-1"]);
        fixture.channels.add_template_file("my.tmpl", saved).unwrap();
        assert_eq!(fixture.render("{{ template `email.default.subject` . }}"), "é\nfiring");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn times_survive_printing_and_any_layout(
        at_ms in prop_oneof![0..4 * NOW_MS, -70_000_000_000_000..260_000_000_000_000i64, any::<i64>()],
        layout in "[-0-9.,:_ZJanMoSTPé]{0,24}",
    ) {
        let time = GoTime::from_ms(at_ms);
        let printed = time.format(&format!("<{layout}>"));
        prop_assert!(printed.starts_with('<') && printed.ends_with('>'));
        prop_assert_eq!(GoTime::parse(&time.to_value().to_string()), Some(time));

        // Whatever is read has to be a time that methods work on.
        if let Some(read) = parse_time(&format!("<{layout}>"), &printed) {
            prop_assert!(GoTime::parse(&read.to_value().to_string()).is_some());
        }
    }

    #[test]
    fn a_shortened_default_message_is_whole_markup(host in "[a<&é\n]{0,400}", count in 1..30usize, chars_max in 4000..6000usize) {
        let mut fixture = MessageFixture::of(&vec![host.as_str(); count]);
        (fixture.markup, fixture.limit) = (MarkupKind::InlineHtml, TextLimit::Chars(chars_max));
        let text = fixture.render("{{ template `telegram.default.message` . }}");
        prop_assert!(text.chars().count() <= chars_max && text.ends_with("Open</a>"));
        prop_assert_eq!(text.matches('<').count(), 2 * text.matches("</").count());
    }
}

const NOW_MS: i64 = 1_700_000_000_000;
const DEFAULT: &str = "{{ template `slack.default.text` . }}";
