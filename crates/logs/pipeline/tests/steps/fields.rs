//! Changing fields and the text, conditions, and routes.

use super::*;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, EntryMarks, LogMetadata, MetadataField};

#[test]
fn fields_are_set_renamed_and_dropped() {
    let steps = "{parse='logfmt'}, {set={z='${a}-${service_name}$${a}', y='${z}!', n=5, c=''}}, \
                 {rename={a='b', absent='x'}}, {drop_fields=['d']}";
    assert_eq!(
        stored(steps, "a=1 b=2 c=3 d=4").listed_fields(),
        "b=1|n=5|y=1-app${a}!|z=1-app${a}"
    );
}

#[test]
fn keep_fields_leaves_strobes_own() {
    let steps = "{parse='logfmt'}, {parse='json'}, {route=['mysql', 'redis']}, {keep_fields=['a']}";
    let expected = "a=1|strobe_outputs=redis,mysql|strobe_parse_error=p/2/parse";
    assert_eq!(stored(steps, "a=1 b=2").listed_fields(), expected);
}

#[test]
fn the_last_route_that_applies_wins() {
    let steps = "{route=[]}, {route='mysql', when='level >= error'}";
    assert_eq!(stored(steps, "level=info").listed_fields(), "strobe_outputs=none");
    assert_eq!(stored(steps, "level=fatal").listed_fields(), "strobe_outputs=mysql");
}

#[test]
fn setting_the_field_level_sets_the_level() {
    let steps =
        "{parse='logfmt'}, {set={level='error'}, when='status >= 500'}, {rename={sev='level'}}";
    assert_eq!(stored(steps, "status=502").level, LogLevel::Error);
    assert_eq!(stored(steps, "sev=W").level, LogLevel::Warn);
}

#[test]
fn metadata_that_an_entry_has_are_its_fields() {
    let mut metadata = Vec::new();
    MetadataField { name: "pid", value: "7" }.append_to(&mut metadata);
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry { metadata: LogMetadata(&metadata), ..LogEntry::new(NOW_NS, b"x") });

    runner("{keep='pid == 7'}, {set={a='b'}}").process_pushed(
        &mut [],
        &mut entries,
        &mut Vec::new(),
        NOW_NS,
    );
    assert_eq!(StoredLine::of(entries.iter().next().unwrap()).listed_fields(), "a=b|pid=7");
}

#[test]
fn the_line_is_rewritten_unless_nothing_would_be_left() {
    let steps = "{parse='json'}, {line='> ${msg}'}";
    assert_eq!(stored(steps, r#"{"msg":"a\nb"}"#).text, "> a\nb");
    assert_eq!(stored("{parse='json'}, {line='${level} ${msg}'}", "not JSON").text, "not JSON");
    assert_eq!(stored(steps, r#"{"a":1}"#).fields["strobe_parse_error"], "p/2/line");
}

#[test]
fn a_line_that_grows_too_long_is_cut_and_marked() {
    let line = stored("{line='${__line__}${__line__}'}", &"x".repeat(200_000));
    assert_eq!(line.text.len(), ENTRY_TEXT_BYTES_MAX);
    assert!(line.is_truncated);
}

#[test]
fn conditions_compare_text_numbers_durations_and_levels() {
    let holds = |condition: &str| {
        let steps = format!("{{parse='logfmt'}}, {{keep='''{condition} '''}}");
        let line = "status=503 took=1m0.5s path=/a/b version=1.10 note=été";
        !process(&mut runner(&steps), file_run([line]), NOW_NS).is_empty()
    };
    for condition in [
        "status == 503.0",
        "status>=500, status<600",
        "took > 60s",
        "took <= 60500ms",
        "status != 500",
        "status > 1 took > 1s",
        "status < 1KB",
        "not absent == 1",
        r#"status < 1 or != "zzz""#,
        r#"absent = """#,
        "path =~ `/a/.*`",
        r#"status =~ "5\d\d""#,
        "note == 'été'",
        "note =~ '.+té'",
        r#"|= "path=/a""#,
        r#"!= "zzz""#,
        r#"|~ "(?i)PATH""#,
        "service_name == app",
        "level == unknown",
        "level >= info and level < warning",
        "status < 1 and took < 1 or status > 1",
        "not (status < 1 or took < 1)",
    ] {
        assert!(holds(condition), "{condition}");
    }
    for condition in [
        r#"version == "1.1""#,
        "path > 1",
        "absent < 1",
        "absent != 1",
        "path != 500",
        "absent != 1s",
        "status != 503",
        r#"path =~ "/a""#,
        r#"!~ "503""#,
        "level == info",
        "level < info",
        "status < 1 and (took < 1 or status > 1)",
        "notes == x",
    ] {
        assert!(!holds(condition), "{condition}");
    }
}

#[test]
fn a_gap_marker_is_redacted_but_never_dropped() {
    let mut run = file_run([""; 0]);
    let marks = EntryMarks { is_gap: true, ..EntryMarks::default() };
    run.entries.push(&LogEntry { marks, ..LogEntry::new(NOW_NS, b"lost: /ann@example.org/a") });
    run.unit = PositionUnit::Records;
    let kept = process(&mut runner("{parse='json'}, {sample=0}, {redact='emails'}"), run, NOW_NS);
    assert_eq!(kept[0].text, "lost: /[email]/a");
    assert_eq!(kept[0].listed_fields(), "");
}
