//! `line_format` and the template functions.

use super::{TIME_NS, check, compile, run};
use strobe_wire::logs::LogEntry;

/// Returns the new line, or the details of the error. A line that fails must be unchanged.
fn render(template: &str, text: &[u8]) -> String {
    let pipeline = compile(&format!("| logfmt | line_format `{template}`"));
    let result = run(&pipeline, &LogEntry::new(TIME_NS, text), |line| {
        let Some(details) = line.labels().find(|it| it.name == "__error_details__") else {
            return String::from_utf8_lossy(line.text).replace('\n', "⏎");
        };
        assert_eq!(line.error(), Some("TemplateFormatErr"));
        assert_eq!(line.text, text);
        format!("error: {}", details.value)
    });
    result.unwrap()
}

#[test]
fn actions_read_labels_and_branch() {
    let table = r#"
        {{.job}}/{{.a}}/{{.none}}/{{__line__}} ¦ a=1 ¦ shop/1//a=1
        {{if eq .a "0" "1"}}x{{else if .b}}y{{else}}z{{end}} ¦ a=1 ¦ x
        {{if eq .a "0" "1"}}x{{else if .b}}y{{else}}z{{end}} ¦ b=1 ¦ y
        {{with .a}}{{.}}{{$.job}}{{end}} ¦ a=1 ¦ 1shop
        {{$x := .a}}{{if true}}{{$x = "2"}}{{end}}{{$x}} {{- " !" }} ¦ a=1 ¦ 2 !
        {{range $k, $v := .}}{{$k}}:{{len $v}},{{end}} ¦ ¦ detected_level:7,host:4,job:4,
        {{range 5}}{{if eq . 1}}{{continue}}{{end}}{{if gt . 2}}{{break}}{{end}}{{.}}{{end}} ¦ ¦ 02
        {{or .none "x"}} {{and .none (div 1 0)}}{{not .a}} ¦ ¦ x true
        {{printf "%-4s|%03d|%.1f|%q" .a 7 2.26 .job}} ¦ a=1 ¦ 1   |007|2.3|"shop"
        {{print 1 2 "a"}} {{slice .job 1 3}} {{html "<"}} {{urlquery "a b"}} ¦ ¦ 1 2a ho &lt; a+b
        {{range $e := fromJson .a}}{{$e.n}},{{end}} ¦ a="[{\"n\":1},{\"n\":\"x\"},{}]" ¦ 1,x,<no value>,
        {{(fromJson .a).b}}{{range fromJson "{"}}!{{end}} ¦ a="{\"b\":true}" ¦ true
        {{.a | default "-"}}{{.b | default "-"}} ¦ a=1 ¦ 1-
        {{lt .a 1}} ¦ a=1 ¦ error: lt: cannot compare string with int
        {{upper}} ¦ ¦ error: upper: wrong number or types of arguments ()
    "#;
    check(table, render);
}

#[test]
fn text_functions() {
    let table = r#"
        {{upper .a}} {{lower .a}} {{title "one two-three"}} ¦ a=aÉ ¦ AÉ aé One Two-Three
        {{trunc 2 .a}} {{trunc -2 .a}} {{trunc 9 .a}} ¦ a=äbcd ¦ äb cd äbcd
        {{substr 1 3 .a}} {{substr -1 2 .a}} {{substr 2 -1 .a}} {{substr 2 99 .a}} ¦ a=abcd ¦ bc ab cd cd
        {{.a | replace "-" "+"}} {{Replace .a "-" "" 1}} ¦ a=1-2-3 ¦ 1+2+3 12-3
        [{{trim " a "}}] {{trimAll "/*" "*/a/"}} {{trimPrefix "a" "aab"}} {{trimSuffix "b" "abb"}} ¦ ¦ [a] a ab ab
        {{TrimLeft "xxax" "x"}} {{TrimSuffix "ab" "b"}} {{ToUpper "a"}} ¦ ¦ ax a A
        [{{alignLeft 3 "é"}}][{{alignRight 3 "é"}}][{{alignLeft 1 "ab"}}][{{alignRight 1 "ab"}}] ¦ ¦ [é  ][  é][a][b]
        [{{indent 1 "a\nb"}}{{nindent 2 "c"}}] {{repeat 2 "ab"}} ¦ ¦ [ a⏎ b⏎  c] abab
        {{contains "ho" .job}} {{hasPrefix "ho" .job}} {{hasSuffix "op" .job}} ¦ ¦ true false true
        {{regexReplaceAll "(\\d)(\\d)" .a "${2}$1"}} {{regexReplaceAllLiteral "\\d+" .a "$1"}} ¦ a=x12y ¦ x21y x$1y
        {{__line__ | count "a|b"}} ¦ abcab ¦ 4
        {{urlencode "a b/é~"}} {{urldecode "a+b%2F"}} ¦ ¦ a+b%2F%C3%A9~ a b/
        {{b64enc "hi"}} {{b64dec "aGk="}} {{b64dec "aGk"}} ¦ ¦ aGk= hi hi
        {{urldecode "%z"}} ¦ ¦ error: urldecode: invalid URL escape
        {{count "(" ""}} ¦ ¦ error: count: invalid regular expression: unclosed group
    "#;
    check(table, render);
}

#[test]
fn number_functions() {
    let table = r#"
        {{add .a 1 2}} {{sub .a 1}} {{mul .a 2 2}} {{div .a 2}} {{mod .a 4}} ¦ a=7 ¦ 10 6 28 3 3
        {{max 1 .a 3}} {{min 9 .a}} {{maxf 1 2.5}} {{minf 1.5 2}} {{add .none 1}} ¦ a=7 ¦ 7 7 2.5 1.5 1
        {{addf 0.1 0.2}} {{subf 0.3 0.1}} {{mulf 1.1 3}} {{divf 0.3 0.1}} {{divf 9 2 2}} ¦ ¦ 0.3 0.2 3.3 3 2.25
        {{ceil 1.1}} {{floor "1.9"}} {{round 2.346 2}} {{round 2.343 2 0.2}} {{round -2.6 0}} ¦ ¦ 2 1 2.35 2.35 -3
        {{int .a}} {{float64 .a}} {{gt (float64 .a) 3}} ¦ a=3.5 ¦ 3 3.5 true
        {{bytes "2 KiB"}} {{duration "1m30s"}} {{duration_seconds "5ms"}} ¦ ¦ 2048 90 0.005
        {{div 1 .none}} ¦ ¦ error: div: division by zero
        {{duration "soon"}} ¦ ¦ error: duration: not a duration
    "#;
    check(table, render);
}

#[test]
fn time_functions() {
    let table = r#"
        {{__timestamp__}} ¦ ¦ 2024-03-05 06:07:08.25 +0000 UTC
        {{__timestamp__ | date "Jan _2 15:04:05.000Z07:00"}} ¦ ¦ Mar  5 06:07:08.250Z
        {{unixEpoch now}} {{__timestamp__ | unixEpochMillis}} {{__timestamp__ | unixEpochNanos}} ¦ ¦ 1800000000 1709618828250 1709618828250000000
        {{__timestamp__.Year}} {{(__timestamp__).Format "15h"}} {{(now.Sub now).Seconds}} ¦ ¦ 2024 06h 0
        {{toDate "02.01.2006" .a | unixEpoch}} ¦ a=02.01.1970 ¦ 86400
        {{toDate "2006" "never" | date "2006"}} ¦ ¦ 0001
        {{toDateInZone "2006-01-02 15" "Europe/Berlin" "2024-07-01 12"}} ¦ ¦ 2024-07-01 12:00:00 +0200 CEST
        {{toDateInZone "2006 15 -07" "Europe/Berlin" "2024 12 +05" | date "15"}} ¦ ¦ 07
        {{unixToTime "19787" | date "2006-01-02"}} {{unixToTime .a | date "05.0"}} {{date "15" 7200}} ¦ a=1709618828250 ¦ 2024-03-05 08.2 02
        {{unixToTime "12"}} ¦ ¦ error: unixToTime: expected 5, 10, 13, 16 or 19 digits
    "#;
    check(table, render);
}

#[test]
fn work_and_output_are_bounded() {
    for template in [
        r#"{{repeat 9000000000000000000 "ab"}}"#,
        r#"{{alignLeft 9000000000 ""}}"#,
        r#"{{indent 100000 (repeat 1000 "\n")}}"#,
        "{{range 9000000000}}{{end}}",
        r#"{{$x := "x"}}{{range 99}}{{$x = print $x $x}}{{end}}"#,
        r#"{{$x := repeat 50000 "x"}}{{replace "" $x $x}}"#,
        r#"{{$x := repeat 50000 "x"}}{{regexReplaceAll ".+" $x (repeat 9000 "$0")}}"#,
        r#"{{printf (repeat 9000 "%[1]s") (repeat 50000 "x")}}"#,
        r#"{{printf (repeat 9000 "%9999d") 1}}"#,
        r#"{{printf "%.70000f" 1.0}}"#,
        r#"{{range 200}}{{count (print .) ""}}{{end}}"#,
    ] {
        assert!(render(template, b"").starts_with("error: "), "{template}");
    }

    let long = "x".repeat(200_000);
    assert_eq!(render("{{__line__ | upper}}!", long.as_bytes()).len(), 200_001);
    let result = render(&"{{__line__}}".repeat(3), long.as_bytes());
    assert_eq!(result, "error: the result is longer than 512 KiB");
}
