//! Multi-line records.

use super::*;
use crate::records::RECORD_LINES_MAX;
use strobe_wire::logs::ENTRY_TEXT_BYTES_MAX;

#[track_caller]
fn check(records: &[&str]) {
    assert_eq!(read(records.join("\n") + "\n").texts(), records);
}

#[test]
fn java_traces_are_one_record_with_their_message() {
    check(&[
        "2026-01-02 03:04:05.678 INFO started",
        "2026-01-02 03:04:05.679 ERROR failed\n\njava.lang.IllegalStateException: first\nsecond line\n\
         \tat a.B.c(B.java:1) ~[a.jar:1]\n\tSuppressed: a.OtherException: x\n\t\tat a.B.d(B.java:2)\n\
         Caused by: java.io.IOException\n\tat a.B.e(Native Method)\n\t... 12 common frames omitted",
        "",
        "16:42:09.495 WARN  retrying\na.b.TimeoutError: 5 s\n\tat a.B.c(B.java:1)",
        "Exception in thread \"main\" a.Oops\n\tat a.B.main(B.java:3)",
        "TypeError: x is not a function\n    at run (/app/a.js:1:2)\n    at /app/b.js:3:4",
        "done",
    ]);
}

#[test]
fn python_traces_are_one_record_with_their_chain() {
    let trace = "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\n    f()\n    ~^^\nKeyError: 'a'";
    let chained = format!(
        "ERROR:root:failed\n{trace}\n\nDuring handling of the above exception, another exception occurred:\n\n{trace}"
    );
    check(&[&chained, "next", "2026-01-02 03:04:05,678 INFO unrelated", trace, trace, "Done: 3"]);
    assert_eq!(read(format!("{trace}\n")).entries[0].level, LogLevel::Error);
}

#[test]
fn go_panics_are_one_record() {
    let stack = "goroutine 1 [running]:\nmain.(*T).f(0x0, {0x1, 0x2})\n\t/a/main.go:5 +0x1d\npanic({0x4a, 0x5b})\n\
                 \t/go/panic.go:770 +0x132\ncreated by main.main in goroutine 1\n\t/a/main.go:9 +0x25";
    check(&[
        "2026/01/02 03:04:05 listening",
        &format!(
            "panic: nil map [recovered]\n\tpanic: again\n[signal SIGSEGV: code=0x1]\n\n{stack}\n\n{stack}\nexit status 2"
        ),
        "restarting (1)",
        &format!("2026/01/02 03:04:06 http: panic serving 10.0.0.1: boom\n{stack}"),
        "2026-01-02T03:04:07Z\tERROR\tzap\nmain.f\n\t/a/main.go:5\nnet/http.(*conn).serve\n\t/b.go:1",
        "a.txt",
    ]);
}

#[test]
fn ruby_traces_are_one_record() {
    check(&[
        "I, [2026-01-02T03:04:05.678000 #7]  INFO -- : started",
        "a.rb:3:in 'Shop#pay': undefined method 'x' for nil (NoMethodError)\n\n  nil.x\n     ^^\n\
         \tfrom a.rb:7:in 'block in <main>'\n\t ... 9 levels...\na.rb:2:in `f': inner (IOError)\n\tfrom a.rb:1:in `<main>'",
        "restarting",
        "E, [2026-01-02T03:04:06.000000 #7] ERROR -- : declined (RuntimeError)\n/a/b.rb:3:in 'pay'\n/a/b.rb:9:in '<main>'",
        "F, [2026-01-02T03:04:07.000000 #7] FATAL -- :   \nActiveRecord::RecordNotFound (no user):\n  \n\
         app/controllers/users_controller.rb:4:in `show'\nactionpack (7.1.0) lib/metal.rb:6:in `send_action'",
        "F, [2026-01-02T03:04:08.000000 #7] FATAL -- : [ab-12]   \n[ab-12] NoMethodError (no x):\n[ab-12]   \n[ab-12] app/a.rb:4:in `show'",
        "F, [2026-01-02T03:04:09.000000 #7] FATAL -- :\nActiveRecord::StatementInvalid (PG::Error: no table\n\
         LINE 1: SELECT\n        ^\n):\n\napp/a.rb:4:in `show'",
        "WARN deprecated call at a.rb:3:in 'pay'",
        "  User Load (0.2ms)  SELECT 1",
        "  ↳ app/a.rb:4:in `show'",
        "called from app/a.rb:3:in `pay'",
    ]);
}

#[test]
fn rust_panics_are_one_record() {
    check(&[
        "thread 'main' (7) panicked at src/main.rs:2:5:\nassertion failed\n  left: 1\n right: 2\nstack backtrace:\n   \
         0: a::main\n             at ./src/main.rs:2:5\nnote: Some details are omitted, run with `RUST_BACKTRACE=full`.",
        "next",
        "thread 'worker' panicked at a.rs:1:1:\nboom",
        "ordinary",
        "lines",
    ]);
}

#[test]
fn ordinary_lines_are_never_joined() {
    check(&[
        "one",
        "  indented",
        "\ttabbed",
        "",
        "  at noon we left",
        "Caused by: nothing",
        "java.io.IOException: no frames",
        "java.io.IOException: again",
        "plain",
        "plain",
        "2026-01-02 03:04:05 with a time",
        "without",
        "INFO with a level",
        "  indented",
        "{\"a\":1}",
        "{\"a\":2}",
        "panic: only this",
        "main()",
        "",
    ]);
}

#[test]
fn indented_lines_continue_a_line_with_a_timestamp() {
    check(&[
        "2026-01-02 03:04:05 UTC [7] STATEMENT: SELECT 1\n\tFROM t",
        "2026-01-02 03:04:05 UTC [7] LOG: x",
    ]);
}

#[test]
fn records_are_bounded_in_lines_and_bytes() {
    let many = read("\tat a.B.c(B.java:1)\n".repeat(2 * RECORD_LINES_MAX + 1));
    assert_eq!(many.entries.len(), 3);
    let long = read(format!("\tat a.B.c({})\n", "x".repeat(ENTRY_TEXT_BYTES_MAX / 3)).repeat(4));
    assert_eq!(long.entries.len(), 2);
    assert!(!long.entries[0].marks.is_truncated);
}

#[test]
fn a_pattern_or_off_overrides_the_detection() {
    let with = |multiline: &str| {
        let options = PipelineOptions { multiline: Some(multiline.into()), ..Default::default() };
        read_with(&options, "> a\nb\n> c\n\tat a.B.c(B.java:1)\n").texts()
    };
    assert_eq!(with("^>"), ["> a\nb", "> c\n\tat a.B.c(B.java:1)"]);
    assert_eq!(with("off").len(), 4);
    assert_eq!(with("false").len(), 4);
    assert_eq!(with("true"), with("auto"));
}

#[test]
fn a_line_of_json_does_not_wait() {
    let mut reading = Reading::new(&PipelineOptions::default());
    assert_eq!(reading.push("{\"a\":1}\ntext\n").texts(), ["{\"a\":1}"]);
    assert!(reading.decoder.has_pending_record());
    assert_eq!(reading.decoder.state().file_offset(), 8);
}
