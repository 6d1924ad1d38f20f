//! Lines and their shapes, side by side.

use crate::writer::SHAPE_BYTES_MAX;
use crate::{LineShape, PatternId};

#[track_caller]
fn check(cases: &[[&str; 2]]) {
    let found = cases
        .iter()
        .map(|[line, wanted]| [(*line).to_owned(), (*wanted).to_owned(), shape(line.as_bytes())]);
    let wrong: Vec<_> = found.filter(|[_, wanted, found]| wanted != found).collect();
    assert!(wrong.is_empty(), "line, wanted, found: {wrong:#?}");
}

fn shape(line: &[u8]) -> String {
    LineShape::of(line).text().to_owned()
}

#[test]
fn common_headers_are_masked() {
    let headers = [
        "Jan  5 10:00:01 web sshd[812]: ",
        "Jan  5 10:00:01 server kernel: [ 12.345678] ",
        "Jan  5 10:00:01 mail.example.org postfix/smtpd[812]: ",
        "Jan  5 10:00:01 laptop Web Content[812]: ",
        "Jan  5 10:00:01 laptop launchd[1] (com.example.job[7]): ",
        "2026-01-05T10:00:01.250+01:00 gateway cron: ",
        "2026-01-05 10:00:01,250 INFO [pool 2 worker] com.shop.Cart - ",
        "2026-01-05 10:00:01,250 [main] WARN  com.shop.Cart: ",
        "2026-01-05T10:00:01.250Z  INFO 812 --- [nio-8080-exec-1] c.s.Cart   : ",
        "2026-01-05 10:00:01,250 - cart - ERROR - ",
        "2026-01-05 10:00:01.250 | INFO     | shop.cart:add:12 - ",
        "2026-01-05 10:00:01.250 812 INFO shop.cart [req-7 alice - -] ",
        "2026-01-05T10:00:01.250Z  INFO shop::cart: ",
        "[2026-01-05T10:00:01Z INFO  shop::cart] ",
        "\x1b[2m2026-01-05T10:00:01Z\x1b[0m \x1b[32mINFO\x1b[0m ",
        "E0105 10:00:01.250000     812 cart.go:12] ",
        "2026/01/05 10:00:01 [error] 812#812: *5 ",
        "[Mon Jan 05 10:00:01.250 2026] [core:error] ",
        "2026-01-05 10:00:01.250 UTC [812] ERROR:  ",
        "2026-01-05T10:00:01.250Z 0 [Warning] [MY-010068] [Server] ",
        "812:M 05 Jan 2026 10:00:01.250 * ",
        "01-05 10:00:01.250   812   813 D Activity: ",
        "2026-01-05T10:00:01.250Z stderr F 10:00:01 WARN [main] ",
        "1767607201.250 INFO ",
    ];
    let lines = headers.map(|header| format!("{header}Added 3 items to the cart"));
    check(&lines.each_ref().map(|line| [line, "<_> Added <_> items to the cart"]));
    check(&[
        ["10:00:01.250Z\terror\tshop/cart.go:12\tAdded it", "<_>Added it"],
        ["10:00:01|shop|812|Added it", "<_>Added it"],
    ]);
}

#[test]
fn a_message_is_not_taken_for_a_header() {
    check(&[
        ["10:00:01 Connection failed: no route", "<_> Connection failed: no route"],
        ["Jan  5 10:00:01 Connection failed: no route", "<_> Connection failed: no route"],
        ["10:00:01 Error reading the file", "<_> Error reading the file"],
        ["10:00:01 INFO Received: the end", "<_> Received: the end"],
        ["10:00:01 INFO [Check the order][done]", "<_> [Check the order][done]"],
        ["10:00:01 ERROR ERROR IN SETUP", "<_> ERROR IN SETUP"],
        ["lastSync: 10:00:01 was late", "lastSync: <_> was late"],
    ]);
}

#[test]
fn values_are_masked() {
    check(&[
        ["took 17ms for 10.0.0.8:443.", "took <_> for <_>."],
        ["sent 2048 (2 KiB) in <1 ms", "sent <_> in <_>"],
        ["read 512 bytes of ./run in 2 minutes", "read <_> of <_> in <_>"],
        ["freed 1, 2, 3 and 4", "freed <_> and <_>"],
        ["load    5   now", "load <_> now"],
        ["open /etc/hosts: gone", "open <_>: gone"],
        ["open C:\\Temp\\a.txt failed", "open <_> failed"],
        ["GET https://example.org/a?b=c failed", "GET <_> failed"],
        ["mail for anna@example.org via relay.example.org", "mail for <_> via <_>"],
        ["link aa:bb:cc:dd:ee:ff up, fe80::abcd too", "link <_> up, <_> too"],
        ["dump 0a ff 3c ab", "dump <_>"],
        ["since Mon Jan  5 10:00:01 CET 2026 idle", "since <_> idle"],
        ["May be slow", "May be slow"],
        ["user=anna group= tty=\"a b\" ok=false", "user=<_> group=<_> tty=<_> ok=false"],
        ["can't find 'the file' in \"x\"", "can't find '<_>' in \"<_>\""],
        ["got Seat(row=a, car=b) and {\"a\": {}} too", "got <_> and <_> too"],
        ["caught java.io.IOException in a.b.C", "caught java.io.IOException in <_>"],
        ["owner <none>, size <", "owner <_>, size <"],
        ["用户123登录失败", "用户<_>登录失败"],
        [
            "10.0.0.8 - - [05/Jan/2026:10:00:01 +0000] \"GET / HTTP/1.1\" 200 5 \"-\" \"a browser\"",
            "<_> \"GET <_>\" <_>",
        ],
    ]);
}

#[test]
fn a_structured_line_is_known_by_its_message() {
    check(&[
        [r#"{"level":"info","msg":"paid 5 EUR","user":"anna"}"#, r#"<_>"msg":"paid <_> EUR"<_>"#],
        [r#"{"msg":"paid 5 EUR"}"#, r#"<_>"msg":"paid <_> EUR"<_>"#],
        [r#"{"a":{"msg":"inner"},"message":"outer"}"#, r#"<_>"message":"outer"<_>"#],
        [r#"{"fields":{"message":"no \"x\" here"}}"#, r#"<_>"message":"no \"<_>\" here"<_>"#],
        [r#"{"log":"10:00:01 INFO ready\n"}"#, r#"<_>"log":"<_> ready<_>"<_>"#],
        [r#"{"status":200,"path":"/a","tags":{"b":1}}"#, r#"{<_>"status":<_>"path":<_>"tags":<_>"#],
        [r#"ts=1 level=info msg="paid 5 EUR" user=anna"#, r#"<_>msg="paid <_> EUR"<_>"#],
        [r#"10:00:01 app[7]: {"msg":"ready"}"#, r#"<_>"msg":"ready"<_>"#],
    ]);
}

#[test]
fn a_record_is_known_by_its_first_line_or_its_python_exception() {
    check(&[
        ["Request failed\n\tat a.B.c(B.java:1)", "Request failed<_>"],
        [
            "Traceback (most recent call last):\n  File \"a.py\"\nKeyError: 'id'",
            "Traceback (most recent call last):<_>KeyError: <_>",
        ],
    ]);
}

#[test]
fn any_bytes_have_a_shape() {
    assert_eq!(shape(b""), "");
    assert_eq!(shape(b"\x00\x01\xff\xfe"), "<_>");
    assert_eq!(shape(b"caf\xe9 closed"), "caf<_> closed");
}

#[test]
fn enormous_lines_have_short_shapes() {
    for piece in ["{\"a\":", "[", "(x ", "'a ", "\"a ", "word ", "a=", "\\\"a b ", "<a", "a:", "1 "]
    {
        assert!(shape(piece.repeat(100_000).as_bytes()).len() <= SHAPE_BYTES_MAX, "{piece}");
    }
}

#[test]
fn a_problem_is_known_by_its_level_or_its_words() {
    let is_problem = |line: &str| LineShape::of(line.as_bytes()).is_problem();
    for line in [
        "10:00:01 WARN slow",
        "E0105 10:00:01 a.go:1] slow",
        r#"{"level":50,"msg":"slow"}"#,
        "write failed",
    ] {
        assert!(is_problem(line), "{line}");
    }
    for line in [
        "10:00:01 INFO slow",
        "wrote /tmp/error.log",
        r#"{"level":"info","msg":"ok","error":null}"#,
    ] {
        assert!(!is_problem(line), "{line}");
    }
}

/// Ids are stored in series and named in rules.
#[test]
fn ids_never_change() {
    let id = PatternId::of("Invalid user <_> from <_>");
    assert_eq!(id.to_string(), "666a8ef01b3678f3");
    assert_eq!(id.to_string().parse(), Ok(id));
    assert!("+123456789abcdef".parse::<PatternId>().is_err());
}

#[test]
fn the_error_of_a_structured_line_is_part_of_its_shape() {
    for (line, wanted) in [
        (
            r#"{"level":"error","msg":"query failed","id":7,"error":"connection refused"}"#,
            r#"<_>"msg":"query failed"<_>"error":"connection refused"<_>"#,
        ),
        (
            r#"{"err":{"type":"Error","message":"disk is full"},"msg":"query failed"}"#,
            r#"<_>"message":"disk is full"<_>"msg":"query failed"<_>"#,
        ),
        (r#"{"msg":"query done","error":null}"#, r#"<_>"msg":"query done"<_>"#),
    ] {
        assert_eq!(LineShape::of(line.as_bytes()).text(), wanted);
    }
}

#[test]
fn six_causes_under_one_message_stay_six_patterns() {
    let causes = [
        "connection refused",
        "too many clients already",
        "context deadline exceeded",
        "no space left on device",
        "permission denied",
        "deadlock detected",
    ];
    let shapes = causes.map(|cause| {
        let line = format!(r#"{{"level":"error","msg":"query failed","error":"{cause}"}}"#);
        crate::CountedShape { shape: LineShape::of(line.as_bytes()), count: 20 }
    });
    assert_eq!(crate::group(&shapes).len(), 6);
}

#[test]
fn a_stack_trace_after_a_message_is_known_by_its_exception() {
    let record =
        "ERROR request failed\nTraceback (most recent call last):\n  File a.py\nKeyError: currency";
    let shape = LineShape::of(record.as_bytes());
    assert!(shape.text().contains("request failed<_>KeyError: currency"), "{}", shape.text());
}
