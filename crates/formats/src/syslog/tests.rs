//! Headers as real senders write them, and framing under any splitting.

use super::*;
use proptest::prelude::*;

/// Returns `priority|timestamp|host|app|process|message id|text`.
fn parts(line: &str, origin: SyslogOrigin) -> String {
    let message = SyslogMessage::parse(line.as_bytes(), origin);
    let priority = message.priority.map(|priority| priority.to_string()).unwrap_or_default();
    let SyslogMessage { timestamp, host, app, process, message_id, text, .. } = message;
    String::from_utf8(
        [priority.as_bytes(), timestamp, host, app, process, message_id, text].join(&b'|'),
    )
    .unwrap()
}

fn frames(pieces: &mut dyn Iterator<Item = &[u8]>, bytes_max: usize) -> Vec<String> {
    let mut framer = SyslogFramer::default();
    let mut frames = Vec::new();
    let mut on_frame = |frame: SyslogFrame<'_>| {
        let mark = if frame.is_truncated { "…" } else { "" };
        frames.push(format!("{}{mark}", String::from_utf8_lossy(frame.bytes)));
    };
    pieces.for_each(|piece| framer.push(piece, bytes_max, &mut on_frame));
    framer.finish(&mut on_frame);
    frames
}

#[test]
fn headers_of_real_senders_are_understood() {
    for (line, expected) in [
        (
            "<34>1 2026-01-02T03:04:05.6Z web su 7 ID1 - \u{feff}failed\n",
            "34|2026-01-02T03:04:05.6Z|web|su|7|ID1|failed",
        ),
        ("<34>1 - - - - - -", "34||||||"),
        ("<34>1 - web app - - no structured data", "34||web|app|||no structured data"),
        ("<34>1 - web app - - [not structured] data", "34||web|app|||[not structured] data"),
        ("<34>1 apple was eaten by the dog", "34||||||1 apple was eaten by the dog"),
        (
            "<13>Jan  2 03:04:05 web sshd[7]:  two\nlines\0",
            "13|Jan  2 03:04:05|web|sshd|7|| two\nlines",
        ),
        (
            "<13>Jan 12 03:04:05 postfix/smtpd[7]: no host",
            "13|Jan 12 03:04:05||postfix/smtpd|7||no host",
        ),
        ("<13>Jan  2 03:04:05 fe80::1 no tag", "13|Jan  2 03:04:05|fe80::1||||no tag"),
        ("<13>Jan  2 03:04:05 CRON: a tag", "13|Jan  2 03:04:05||CRON|||a tag"),
        ("<13>2026-01-02T03:04:05+01:00 web app: x", "13|2026-01-02T03:04:05+01:00|web|app|||x"),
        ("<13> 2026-01-02 03:04:05 web app: x", "13|2026-01-02 03:04:05|web|app|||x"),
        ("<13>Jan  2 03:04:05 2026 web app: x", "13|Jan  2 03:04:05 2026|web|app|||x"),
        ("Jan  2 03:04:05 web app: no priority", "|Jan  2 03:04:05|web|app|||no priority"),
        ("<13>app[7]: no time", "13|||app|7||no time"),
        ("<13>sw-1 app[7]: no time", "13||sw-1|app|7||no time"),
        ("<11>order-1234 failed: no card", "11||||||order-1234 failed: no card"),
        ("<11>10.0.0.1 down: ping", "11||||||10.0.0.1 down: ping"),
        ("<11>cart items[3] missing", "11||||||cart items[3] missing"),
        ("<13>app: 2026-01-02 03:04:05 its own", "13|||app|||2026-01-02 03:04:05 its own"),
        ("<13>disk full: sda", "13||||||disk full: sda"),
        ("note: nothing at all", "||||||note: nothing at all"),
        ("<999>x", "||||||<999>x"),
        (
            "<189>52: *Mar  1 00:00:46.011: %SYS-5-CONFIG_I: x",
            "189|||SYS||SYS-5-CONFIG_I|%SYS-5-CONFIG_I: x",
        ),
        (
            "<187>52: sw1: 000049: .Jan  2 2026 03:04:05.678 CET: %LINK-3-UPDOWN: x",
            "187|Jan  2 2026 03:04:05.678 CET|sw1|LINK||LINK-3-UPDOWN|%LINK-3-UPDOWN: x",
        ),
        ("<189>52: %SYS-5-RELOAD: x", "189|||SYS||SYS-5-RELOAD|%SYS-5-RELOAD: x"),
        (
            "<189>: 2026 Jan  2 03:04:05 UTC: %VSHD-5-X: x",
            "189|Jan  2 03:04:05 UTC||VSHD||VSHD-5-X|%VSHD-5-X: x",
        ),
        (
            "<166>Jan 02 2026 03:04:05 fw1 : %ASA-6-302013: x",
            "166|Jan 02 2026 03:04:05|fw1|ASA||ASA-6-302013|%ASA-6-302013: x",
        ),
        (
            "<189>date=2026-01-02 time=03:04:05 devname=fg",
            "189||||||date=2026-01-02 time=03:04:05 devname=fg",
        ),
    ] {
        assert_eq!(parts(line, SyslogOrigin::Remote), expected);
    }
    assert_eq!(
        parts("<13>Jan  2 03:04:05 no tag", SyslogOrigin::Local),
        "13|Jan  2 03:04:05|||||no tag"
    );
}

#[test]
fn structured_data_is_unescaped() {
    let line = br#"<165>1 - - - - - [a@1 x="\"\]\\\n" y=""][b][c z="]"] text"#;
    let message = SyslogMessage::parse(line, SyslogOrigin::Remote);
    let mut parameters = Vec::new();
    message.visit_parameters(&mut |found| {
        parameters.push(
            String::from_utf8([found.element, found.name, &found.value()].join(&b' ')).unwrap(),
        );
    });
    assert_eq!(parameters, [r#"a@1 x "]\\n"#, "a@1 y ", "c z ]"]);
    assert_eq!(message.text, b"text");
    assert_eq!(
        [message.facility_name(), message.severity_name()],
        [Some("local4"), Some("notice")]
    );
}

#[test]
fn both_framings_may_be_mixed_and_long_messages_are_cut() {
    let stream = b"6 <1>a\nb\n<2>c\r\n12 monkeys\n<3>d\x0020 <4>45678901234567890<5>456789012345\n0 <6>\n9 <7>";
    let expected = [
        "<1>a\nb",
        "<2>c\r",
        "12 monkeys",
        "<3>d",
        "<4>456789012…",
        "<5>456789012…",
        "<6>",
        "<7>…",
    ];
    for size in 1..=stream.len() {
        assert_eq!(frames(&mut stream.chunks(size), 12), expected);
    }
}

proptest! {
    #[test]
    fn framing_does_not_depend_on_the_reads(stream in "[0-9 <a\n]{0,80}", size in 1..20_usize) {
        let whole = frames(&mut std::iter::once(stream.as_bytes()), 16);
        prop_assert_eq!(frames(&mut stream.as_bytes().chunks(size), 16), whole);
    }

    #[test]
    fn the_text_is_always_the_end_of_the_message(
        line in r#"(<13>|1 |- |Jan | |2 |03:04:05|2026-01-02T|2026|: |a|\[|\]|b="|"|\\|%|\*|é){0,16}"#,
    ) {
        let message = SyslogMessage::parse(line.as_bytes(), SyslogOrigin::Remote);
        message.visit_parameters(&mut |parameter| drop(parameter.value()));
        prop_assert!(line.as_bytes().ends_with(message.text));
    }
}
