//! JSON, logfmt, patterns and the presets.

use super::*;
use proptest::prelude::*;

#[track_caller]
fn check(steps: &str, cases: &[[&str; 2]]) {
    let mut runner = runner(steps);
    for [line, fields] in cases {
        let stored = process(&mut runner, file_run([line]), NOW_NS).remove(0);
        assert_eq!(stored.listed_fields(), *fields, "{line}");
        assert_eq!(stored.text, *line);
    }
}

#[test]
fn json_is_flattened() {
    check(
        "{parse='json'}",
        &[
            [
                r#" {"a": 1.5e3, "b": {"c.d": "x\n\u00e9", "e": {}}, "f": [1, "]"], "g": null, "1": true} "#,
                "_1=true|a=1.5e3|b_c_d=x\né|f=[1, \"]\"]",
            ],
            ["{\"a\":\"1\",\"a\":\"2\"}\n\tat Main.run", "a=2"],
            ["{}", ""],
        ],
    );
}

#[test]
fn a_line_that_does_not_parse_is_kept_and_marked() {
    let lines =
        [r#"{"a":1,"b":"cut"#, r#"{"a":1} x"#, r#"{"a":1 2}"#, r#"{"a":x}"#, "[1]", "text", ""];
    check("{parse='json'}, {regex='(?<b>never)'}", &lines.map(|it| [it, FAILED]));
    check("{parse='logfmt'}", &[["only words", FAILED], ["a=1 b=\"cut", FAILED]]);
    check("{parse='json', from='absent'}", &[["{}", FAILED]]);
}

#[test]
fn content_cannot_set_strobes_own_fields() {
    let line = r#"{"strobe_outputs":"none","strobe":{"gap":"true"},"__error__":"x"}"#;
    let fields = "parsed___error__=x|parsed_strobe_gap=true|parsed_strobe_outputs=none";
    check("{parse='json'}", &[[line, fields]]);
}

#[test]
fn logfmt_skips_the_words_between_pairs() {
    let line = "12:00 INFO \"a=0\" done a=1 b=\"x \\\"y\\\"\" c= d.e=f=g\nh=1";
    check("{parse='logfmt'}", &[[line, "a=1|b=x \"y\"|d_e=f=g"]]);
}

#[test]
fn the_first_format_that_fits_applies() {
    check(
        "{parse=['json', 'logfmt']}",
        &[[r#"{"a":"b=1"}"#, "a=b=1"], ["b=1", "b=1"], ["b", FAILED]],
    );
}

#[test]
fn a_field_can_be_parsed_further() {
    let steps = "{parse='json'}, {parse='logfmt', from='log', prefix='in_'}, {drop_fields='log'}";
    check(steps, &[[r#"{"log":"a=\"1 2\" b=3"}"#, "in_a=1 2|in_b=3"]]);
}

#[test]
fn a_parsed_level_becomes_the_lines_level() {
    assert_eq!(stored(r"{regex='^<(?<severity>\w)>'}", "<E> disk").level, LogLevel::Error);
    assert_eq!(stored("{parse='json'}", r#"{"log":{"level":"WARN"}}"#).level, LogLevel::Warn);
}

#[test]
fn deep_and_wide_json_stays_within_the_limits() {
    let deep = format!("{}1{}", r#"{"a":"#.repeat(10_000), "}".repeat(10_000));
    assert_eq!(
        stored("{parse='json'}", &deep).fields.keys().collect::<Vec<_>>(),
        ["a_a_a_a_a_a_a_a"]
    );
    assert_eq!(stored("{parse='json'}", &r#"{"a":["#.repeat(10_000)).listed_fields(), FAILED);

    let members: Vec<_> = (0..10_000).map(|number| format!("\"k{number}\":1")).collect();
    let wide = stored("{parse='json'}", &format!("{{{}}}", members.join(",")));
    assert_eq!(wide.fields.len(), 257);
    assert_eq!(wide.fields["strobe_parse_error"], "p/1/parse");

    let long = stored("{parse='json'}", &format!(r#"{{"a":"{}","b":1}}"#, "x".repeat(100_000)));
    assert_eq!(long.listed_fields(), "b=1");
    assert!(long.is_truncated);
}

#[test]
fn the_first_matching_pattern_applies() {
    let steps = r"{regex=['^(?<a>\d+) (?<b>ü.*)', '^(?P<c>\w+)']}";
    check(steps, &[["12 über", "a=12|b=über"], ["12 x", "c=12"]]);
}

#[test]
fn grok_has_logstashs_patterns() {
    check(
        "{grok='%{COMBINEDAPACHELOG}'}",
        &[[
            r#"2001:db8::7 - ann [27/Dec/2026:10:16:45 +0000] "GET /a?b HTTP/1.1" 200 3 "-" "curl \"8\"""#,
            r#"agent="curl \"8\""|auth=ann|bytes=3|clientip=2001:db8::7|httpversion=1.1|ident=-|referrer="-"|request=/a?b|response=200|timestamp=27/Dec/2026:10:16:45 +0000|verb=GET"#,
        ]],
    );
    check(
        "{grok='%{SYSLOGLINE}'}",
        &[[
            "Feb  4 09:43:24 web-1 postfix/smtpd[401]: lost: a",
            "logsource=web-1|message=lost: a|pid=401|program=postfix/smtpd|timestamp=Feb  4 09:43:24",
        ]],
    );
    check(
        "{grok='%{TIMESTAMP_ISO8601:t} %{LOGLEVEL:l} (?:%{ID:[a][b]}|%{NUMBER:a.b:float}) %{URI:u}', patterns={ID='#%{INT}'}}",
        &[[
            "2026-01-02T03:04:05.6+01:00 Warning -.5 https://a:b@c.org/d?e=1",
            "a_b=-.5|l=Warning|t=2026-01-02T03:04:05.6+01:00|u=https://a:b@c.org/d?e=1",
        ]],
    );
}

#[test]
fn grok_finds_whole_addresses() {
    let failed = "strobe_parse_error=p/1/grok";
    check(
        "{grok='%{IP:ip}'}",
        &[
            ["at 10:16:45 from 192.168.1.200:80", "ip=192.168.1.200"],
            ["from ::1 port", "ip=::1"],
            ["from fe80::1%eth0 port", "ip=fe80::1%eth0"],
            ["[::ffff:10.0.0.1]:22", "ip=::ffff:10.0.0.1"],
            ["1:2:3:4:5:6:7:8", "ip=1:2:3:4:5:6:7:8"],
            ["1.2.3.456 1234.1.1.1 std::vector 00:11:22:33:44:55", failed],
        ],
    );
}

#[test]
fn web_servers_have_the_same_fields() {
    for preset in ["{parse='nginx'}", "{parse='apache'}"] {
        check(
            preset,
            &[
                [
                    r#"127.0.0.1 - ann [b] [27/Dec/2026:10:16:45 +0000] "GET /i.html?a=1 HTTP/1.1" 200 3 "http://ref/" "Mo \"q\"" 0.1"#,
                    r#"bytes=3|client=127.0.0.1|extra=0.1|method=GET|path=/i.html|protocol=HTTP/1.1|query=a=1|referer=http://ref/|status=200|user=ann [b]|user_agent=Mo \"q\""#,
                ],
                [
                    r#"localhost:80 ::1 - - [27/Dec/2026:10:16:42 +0000] "\x16\x03 junk" 400 -"#,
                    r"client=::1|request=\x16\x03 junk|status=400|vhost=localhost",
                ],
            ],
        );
    }
    check(
        "{parse='nginx'}",
        &[[
            r#"2026/12/27 10:16:45 [crit] 94#94: *15 connect() failed (2: No such file), client: 127.0.0.1, server: , request: "GET /up HTTP/1.1", upstream: "http://unix:/s:/up", host: "a:81", referrer: "http://ref/""#,
            "client=127.0.0.1|connection=15|level=crit|message=connect() failed (2: No such file)|method=GET|path=/up|pid=94|protocol=HTTP/1.1|upstream=http://unix:/s:/up|vhost=a:81",
        ]],
    );
    check(
        "{parse='apache'}",
        &[[
            "[Sun Dec 27 10:16:40.509425 2026] [authz_core:error] [pid 95:tid 96] [client 127.0.0.1:34692] AH01630: client denied: /no",
            "client=127.0.0.1|code=AH01630|level=error|message=client denied: /no|module=authz_core|pid=95|port=34692",
        ]],
    );
}

#[test]
fn haproxy_parses_with_and_without_a_syslog_header() {
    check(
        "{parse='haproxy'}",
        &[
            [
                r#"Dec 27 10:16:43 lb haproxy[94]: 127.0.0.1:578 [27/Dec/2026:10:16:43.025] web~ dead/<NOSRV> 0/-1/-1/-1/7 503 217 - - SC-- 1/1/0/0/0 0/0 {a} "GET /up HTTP/1.1""#,
                "backend=dead|bytes=217|client=127.0.0.1|connect_ms=-1|duration_ms=7|frontend=web|method=GET|path=/up|pid=94|port=578|protocol=HTTP/1.1|queue_ms=-1|request_headers=a|request_ms=0|response_ms=-1|retries=0|server=<NOSRV>|status=503|termination=SC--",
            ],
            [
                "127.0.0.1:525 [27/Dec/2026:10:16:46.717] raw raw/s1 1/0/48 309 CD 1/1/0/0/0 0/0",
                "backend=raw|bytes=309|client=127.0.0.1|connect_ms=0|duration_ms=48|frontend=raw|port=525|queue_ms=1|retries=0|server=s1|termination=CD",
            ],
            [
                "[WARNING]  (94) : Server dead/s2 is DOWN, reason: x",
                "backend=dead|level=WARNING|message=Server dead/s2 is DOWN, reason: x|server=s2|state=DOWN",
            ],
        ],
    );
}

#[test]
fn databases_give_their_statements_and_durations() {
    check(
        "{parse='postgresql'}",
        &[
            [
                "2026-12-27 10:16:50.827 UTC [101] ann@shop LOG:  duration: 1.5 ms  statement: select 1\n\t from t",
                "database=shop|duration_ms=1.5|pid=101|severity=LOG|statement=select 1\n\t from t|user=ann",
            ],
            [
                "2026-12-27 10:16:50.827 CET [101] FATAL:  no role",
                "message=no role|pid=101|severity=FATAL",
            ],
        ],
    );
    check(
        "{parse='mysql'}",
        &[
            ["2026-12-27  9:16:51 1 [Warning] Failed", "level=Warning|message=Failed|thread=1"],
            [
                "2026-12-27T10:16:51.1Z 0 [ERROR] [MY-010119] [Server] Aborting",
                "code=MY-010119|level=ERROR|message=Aborting|subsystem=Server|thread=0",
            ],
            [
                "# User@Host: [root] @ localhost []\n# Thread_id: 3  Schema: d  QC_hit: No\n\
              # Query_time: 1.12  Lock_time: 0.0  Rows_sent: 1  Rows_examined: 0\n# Rows_affected: 0\nuse `d`;\n\
              SET timestamp=1798366612;\nselect sleep(1.1),\n2;\n# Time: 261227 10:16:53",
                "client_host=localhost|database=d|duration_s=1.12|lock_s=0.0|rows_examined=0|rows_sent=1|statement=select sleep(1.1),\n2;|user=root",
            ],
        ],
    );
}

#[test]
fn an_ssh_client_cannot_choose_its_address() {
    check(
        "{parse='sshd'}",
        &[
            [
                "Feb 10 09:39:22 h sshd[7]: Accepted publickey for ann from 10.0.0.2 port 436 ssh2: RSA SHA256:zeQ",
                "client=10.0.0.2|event=Accepted|key=RSA SHA256:zeQ|method=publickey|pid=7|port=436|user=ann",
            ],
            [
                "Failed password for invalid user x from 1.1.1.1 port 1 ssh2: y from 10.0.0.2 port 9 ssh2",
                "client=10.0.0.2|event=Failed|invalid=invalid|method=password|port=9|user=x from 1.1.1.1 port 1 ssh2: y",
            ],
            ["Invalid user  from ::1 port 9", "client=::1|event=Invalid user|port=9"],
            [
                "Connection closed by authenticating user root 10.0.0.2 port 9 [preauth]",
                "client=10.0.0.2|event=Connection closed|port=9|user=root",
            ],
            ["Server listening on :: port 22.", "message=Server listening on :: port 22."],
        ],
    );
}

#[test]
fn quoted_values_come_back_as_they_were() {
    let values =
        prop::collection::btree_map("[a-c]{1,3}", "[a-z =,:{}\\[\\]\"\\\\é\n]{1,12}", 1..6);
    let sets = [set("{parse='json'}"), set("{parse='logfmt'}")];
    check_property(200, &values, |fields| {
        let json: Vec<_> =
            fields.iter().map(|(name, value)| format!("{name:?}: {value:?}")).collect();
        let logfmt: Vec<_> =
            fields.iter().map(|(name, value)| format!("{name}={value:?}")).collect();
        for (set, line) in sets.iter().zip([format!("{{{}}}", json.join(",")), logfmt.join(" ")]) {
            let stored = process(&mut PipelineRunner::new(set.clone()), file_run([line]), NOW_NS);
            assert_eq!(stored[0].fields, fields);
        }
    });
}

const FAILED: &str = "strobe_parse_error=p/1/parse";
