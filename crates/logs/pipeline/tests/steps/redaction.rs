//! What is recognised as a secret, and that it is removed wherever it is.

use super::*;
use proptest::prelude::*;
use strobe_wire::logs::{LogMetadata, MetadataField};

#[track_caller]
fn check(steps: &str, cases: &[[&str; 2]]) {
    let mut runner = runner(steps);
    for [line, expected] in cases {
        assert_eq!(process(&mut runner, file_run([line]), NOW_NS)[0].text, *expected);
    }
}

#[test]
fn credentials_are_found_by_their_keys() {
    check(
        "{redact='tokens'}",
        &[
            ["user=a password=p,w;d next=1", "user=a password=[token] next=1"],
            [r#"DB_PASSWORD="a \" b" x"#, r#"DB_PASSWORD="[token]" x"#],
            ["GET /a?api_key=abc&page=2 HTTP", "GET /a?api_key=[token]&page=2 HTTP"],
            ["Authorization: Basic YTpi rest", "Authorization: [token] rest"],
            ["Cookie: a=1; b=2 rest", "Cookie: [token] rest"],
            [r#"Cookie: j={"a":"b","c":1}; sid=x rest"#, "Cookie: [token] rest"],
            [r#"Cookie: a="dark" ; sid=x rest"#, "Cookie: [token] rest"],
            [r#"Cookie: a="dark", sid=x rest"#, "Cookie: [token] rest"],
            [r#"cookie: "dark"; sid=x rest"#, r#"cookie: "[token] rest"#],
            [r#"Cookie: theme="dark mode"; sid=x rest"#, "Cookie: [token] rest"],
            [r#"Cookie: a=1;b=""; Secure; c="x" rest"#, "Cookie: [token] rest"],
            [r#"{"m":"Cookie: a=\"1\"; b=2","n":1}"#, r#"{"m":"Cookie: [token]","n":1}"#],
            [r#"m="token: YQ==" n="1""#, r#"m="token: [token]" n="1""#],
            ["password                       = x y", "password                       = [token] y"],
            ["password\t\t=\tx y", "password\t\t=\t[token] y"],
            ["Password . . . . . . . . . . : x y", "Password . . . . . . . . . . : [token] y"],
            ["{'secret': 'a b', 'n': 1}", "{'secret': '[token]', 'n': 1}"],
            [r#""password" => "a b""#, r#""password" => "[token]""#],
            [r#"{"a":{"accessToken": "x\\"},"b":1}"#, r#"{"a":{"accessToken": "[token]"},"b":1}"#],
            [
                r#"{"passwd":1234,"credentials":{"a":"}"}}"#,
                r#"{"passwd":"[token]","credentials":"[token]"}"#,
            ],
            [r#"{"body":"{\"token\":\"a\\\"b\"}"}"#, r#"{"body":"{\"token\":\"[token]\"}"}"#],
            [r#"{"password":"cut off"#, r#"{"password":"[token]"#],
        ],
    );
}

#[test]
fn credentials_are_found_by_their_form() {
    // Put together here, so that no scanner takes this file for a leak.
    let forms = ["ghp_", "glpat-", "xoxb-", "sk_live_", "sk-", "AIza", "npm_", "hvs.", "strobe_"];
    let forms = forms.map(|prefix| format!("{prefix}{}", "a1".repeat(20)));
    let others = [format!("AKIA{}", "A".repeat(16)), "eyJhbGciOiJub25lIn0.e30.c2ln".to_owned()];
    let mut runner = runner("{redact='tokens'}");
    for token in forms.iter().chain(&others) {
        assert_eq!(
            process(&mut runner, file_run([format!("a {token} b")]), NOW_NS)[0].text,
            "a [token] b"
        );
    }

    let key = "-----BEGIN X PRIVATE KEY-----\\nAB+/=\\n-----END X PRIVATE KEY----- rest";
    check(
        "{redact='tokens'}",
        &[
            ["dial postgres://app:p@ss@db/x", "dial postgres://app:[token]@db/x"],
            ["sent bearer 0123456789abcdef.", "sent bearer [token]"],
            [key, "[token] rest"],
        ],
    );
}

#[test]
fn the_order_of_presets_does_not_matter() {
    check(
        "{redact=['emails', 'tokens']}",
        &[["db://a:x!y@example.org", "db://a:[token]@example.org"]],
    );
}

#[test]
fn mail_addresses_are_found() {
    check(
        "{redact='emails'}",
        &[
            ["to=<a.b+c@mail.example.co.uk>, 'o'x@ö.de'.", "to=<[email]>, '[email]'."],
            ["/?to=ann%40example.org&b", "/?to=[email]&b"],
            [
                r#""\u003cann@example.org\u003e\nbob@example.org""#,
                r#""\u003c[email]\u003e\n[email]""#,
            ],
        ],
    );
}

#[test]
fn card_numbers_are_found() {
    check(
        "{redact='cards'}",
        &[
            ["4111111111111111, 5555-5555-5555-4444.", "[card], [card]."],
            ["no 2026 3782 822463 10005 123", "no 2026 [card] 123"],
            ["?c=x%204111111111111111", "?c=x%20[card]"],
            [r#"{"card": 6011111111111117}"#, r#"{"card": "[card]"}"#],
        ],
    );
}

#[test]
fn ordinary_text_stays() {
    let lines = [
        "Failed password for root from 10.0.0.1 port 22",
        "ann : PWD=/home/ann ; USER=root; password= user=x tokens=5 auth::token::refresh",
        r#"{"msg":"enter password:","token":null,"has_token":true}"#,
        "Started user@1000.service, ann@shop, left-pad@1.3.0, Object@1b6d3586, 100% done",
        "4111111111111112 1798366612123 1798366612123456789 0.4111111111111111 x4111111111111111",
        "http://host:8080/a?b=c task-0123456789012345678901",
    ];
    check("{redact=['tokens', 'emails', 'cards']}", &lines.map(|line| [line, line]));
}

#[test]
fn a_pattern_replaces_its_match_or_its_group_secret() {
    let steps = r"{redact_regex=['(a|b)-\d+', 'pin (?<secret>\d+)', 'z*'], with='#'}";
    check(steps, &[["a-12 pin 345 c", "# pin # c"]]);
}

#[test]
fn a_named_field_is_removed_from_the_text_even_if_that_does_not_parse() {
    check(
        "{parse='json'}, {redact_fields=['ssn', 'user_name']}",
        &[
            [
                r#"{"a":{"SSN":"1"},"user":{"name":"\u00c4"},"name":"x"}"#,
                r#"{"a":{"SSN":"[redacted]"},"user":{"name":"[redacted]"},"name":"x"}"#,
            ],
            [r#"{"ssn":"123-4"#, r#"{"ssn":"[redacted]"#],
            ["user-name=ann assn=1", "user-name=[redacted] assn=1"],
        ],
    );
}

#[test]
fn the_places_of_fields_follow_earlier_replacements() {
    let steps = r"{regex='^(?<mail>\S+) (?<all>(?<id>\d+) (?<rest>.*))'}, {redact='emails'}, {redact_fields='id'}";
    let line = stored(steps, "ann@example.org 1 1 b@example.org");
    assert_eq!(line.text, "[email] [redacted] 1 [email]");
    assert_eq!(
        line.listed_fields(),
        "all=[redacted] 1 [email]|id=[redacted]|mail=[email]|rest=1 [email]"
    );
}

#[test]
fn a_secret_is_removed_from_fields_that_do_not_show_it_to_be_one() {
    let steps = r"{parse='logfmt'}, {set={copy='<${pin}>'}}, {regex='(?<local>\w+)@'}, {redact_regex='pin=(?<secret>\d+)'}, {redact='emails'}";
    let line = stored(steps, "pin=1234 by ann@example.org");
    assert_eq!(line.listed_fields(), "copy=<[redacted]>|local=[email]|pin=[redacted]");
}

#[test]
fn a_secret_behind_escapes_or_in_a_key_is_removed() {
    let line = stored(
        "{parse='json'}, {redact='emails'}",
        r#"{"to":"hi ann\u0040example.org","bob@example.org":1}"#,
    );
    assert_eq!(line.text, r#"{"to":"[email]","[email]":1}"#);
    assert_eq!(line.listed_fields(), "to=hi [email]");
}

#[test]
fn metadata_and_labels_are_redacted() {
    let mut metadata = Vec::new();
    MetadataField { name: "db_password", value: "hunter2" }.append_to(&mut metadata);
    let mut entries = EntryBuffer::default();
    entries
        .push(&LogEntry { metadata: LogMetadata(&metadata), ..LogEntry::new(0, b"tried hunter2") });
    let mut labels = [LogLabel::new("user", "ann@example.org"), LogLabel::new("instance", "web-1")];

    let steps = r"{redact=['tokens', 'emails']}, {redact_regex='\d', labels=false}";
    runner(steps).process_pushed(&mut labels, &mut entries, &mut Vec::new(), NOW_NS);
    let line = StoredLine::of(entries.iter().next().unwrap());
    assert_eq!(line.text, "tried [token]");
    assert_eq!(line.listed_fields(), "db_password=[token]");
    assert_eq!(labels.map(|label| label.value), ["[email]", "web-1"]);
}

#[test]
fn series_labels_are_redacted_by_later_steps_even_if_the_line_is_dropped() {
    let mut runner =
        runner("{parse='logfmt'}, {counter='n', labels='to'}, {sample=0}, {redact='emails'}");
    process(&mut runner, file_run(["to=ann@example.org"]), NOW_NS);
    assert_eq!(series(&runner, "n"), ["n{pipeline=p,service_name=app,to=[email]} 1"]);
}

#[test]
fn a_record_of_a_file_keeps_its_length() {
    check("{redact='emails'}", &[["to a@bc.de\n  at x", "to *******\n  at x"]]);
}

#[test]
fn a_secret_that_continues_in_the_rest_of_a_line_is_removed() {
    let mut runner = runner("{redact=['tokens', 'emails']}");
    let mut start = 0;
    let mut texts = Vec::new();
    for (text, newline) in
        [("a password=hun", 0), ("ter", 0), ("2 ann@ex", 0), ("ample.org b", 1), ("ter2", 1)]
    {
        let mut run = LogRun { start, ..file_run([""; 0]) };
        run.entries.push(&LogEntry {
            span: text.len() as u64 + newline,
            ..LogEntry::new(0, text.as_bytes())
        });
        start = run.end();
        texts.push(process(&mut runner, run, NOW_NS).remove(0).text);
    }
    assert_eq!(texts, ["a password=[token]", "***", "* ******", "********* b", "ter2"]);
}

#[test]
fn half_a_secret_is_removed_from_a_line_that_is_unfinished_or_cut() {
    let cases = [
        ["to ann@exam", "to [email]"],
        ["to ann@", "to [email]"],
        ["paid 4000 0566 5566 55", "paid [card]"],
        ["paid 400005665566555", "paid [card]"],
        ["key AKIAIOSFODNN7EXAM", "key [token]"],
        ["key ghp_0123456789", "key [token]"],
        ["jwt eyJhbGciOiJIUzI1NiJ9.eyJzdWIi", "jwt [token]"],
        ["open mysql://app:hunt", "open mysql://app:[token]"],
        ["served in 4000", "served in 4000"],
        ["at 1800000000123", "at 1800000000123"],
        ["shutting down", "shutting down"],
    ];
    for [text, expected] in cases {
        for is_truncated in [false, true] {
            let mut entry = LogEntry::new(0, text.as_bytes());
            entry.span = text.len() as u64 + u64::from(is_truncated);
            entry.marks.is_truncated = is_truncated;
            let mut run = file_run([""; 0]);
            run.entries.push(&entry);

            let mut runner = runner("{redact=['tokens', 'emails', 'cards']}");
            assert_eq!(process(&mut runner, run, NOW_NS).remove(0).text, expected);
        }
    }
}

#[test]
fn no_secret_survives_in_any_surroundings() {
    let secrets =
        ["zq9@example.org", "password=zq9zq9", r#""token":"zq9 zq9""#, "4000 0566 5566 5556"];
    let noise = r#"([a-c{}\[\]":=,\\é\n@%]|\{"a":"|1234){0,12}"#;
    let inputs = (noise, prop::sample::select(secrets.to_vec()), noise);
    let set = set(
        r"{parse='json'}, {parse='logfmt'}, {regex='(?<x>\S* (?<y>...))'}, {set={z='${__line__}'}}, {redact=['cards', 'emails', 'tokens']}",
    );
    check_property(500, &inputs, |(before, secret, after)| {
        let mut runner = PipelineRunner::new(set.clone());
        let line = process(&mut runner, file_run([format!("{before} {secret} {after}")]), NOW_NS)
            .remove(0);
        let all = format!("{} {}", line.text, line.listed_fields());
        assert!(!all.contains("zq9") && !all.contains("566"), "{all}");
    });
}

#[test]
fn a_line_full_of_secrets_stays_within_the_limits() {
    let mut runner =
        runner("{parse='logfmt'}, {set={copy='${a}'}}, {redact=['tokens', 'emails', 'cards']}");
    for unit in ["a@b.cd,", "pwd:", "pwd=1 ", "%40", "4111 ", "\\"] {
        let line = format!("a={}", unit.repeat(250_000 / unit.len()));
        let stored = process(&mut runner, file_run([line]), NOW_NS).remove(0);
        assert!(!stored.text.contains('@') && !stored.text.contains("pwd=1"));
    }
}

#[test]
fn credentials_are_found_as_languages_and_tools_print_them() {
    let lines = r#"
        ^[[36mpassword^[[0m=hunter2
        password: ^[[32m'a hunter2'^[[39m
        {"log":"\u001b[3mtoken\u001b[0m\u001b[2m=\u001b[0mhunter2"}
        #033[36mpassword#033[0m=hunter2
        MYSQL_PWD=hunter2
        MYSQL_PWD=/hunter2
        [["password", "hunter2"],["cookie","hunter2"]] [ 'Host', 'a', 'Authorization', 'Basic hunter2' ]
        {Name:DB_PASSWORD,Value:hunter2,} <add key="password" value="hunter2"/> s:8:"password";s:7:"hunter2";
        postgres://u:a/hunter2@h/db {""password"":""hunter2""} password: 'a''hunter2'
        redis-cli -h a -a hunter2 && docker login -p hunter2
        <credentials><user>a</user><key>hunter2</key></credentials>
        DSN=a;UID=b;PWD=hunter2
        DB_PASS=hunter2 dbPass: hunter2 password2=hunter2 AccountKey=hunter2
        Authorization: OAuth hunter2
        Proxy-Authorization: Digest username="a b", response="hunter2"
        Authorization: AWS4-HMAC-SHA256 Credential=a/b, SignedHeaders=c;d, Signature=hunter2
        map[Authorization:[Splunk hunter2]]
        http.Header{"Authorization":[]string{"Basic hunter2"}}
        Config { password: Some("a hunter2") }
        {"msg":"password: Some(Secret(\"hunter2\"))"}
        token: Secret { inner: "hunter2" }
        User(password=Optional[a hunter2])
        {'password': b'a hunter2', 'token': ['hunter2']} [(b'cookie', b'hunter2')]
        ["password"]=> string(7) "hunter2"
        Map(password -> hunter2) secret := `a hunter2` password => <<"hunter2">>
        <wsse:Password Type="text">a hunter2</wsse:Password>
        {"name":"DB_PASSWORD","value":"hunter2"} ["app", "--token", "hunter2"]
        app --password hunter2 && curl -u ann:hunter2 x && mysql -h db -phunter2
        GET /?next=%2Fa%3Ftoken%3Dhunter2 /?user%5Bpassword%5D=hunter2 /?sv=1&sig=hunter2
        "{\x22password\x22:\x22hunter2\x22}" {&quot;token&quot;:&quot;hunter2&quot;}
        ALTER ROLE a PASSWORD 'hunter2'; CREATE USER b IDENTIFIED BY 'hunter2'
        ann:hunter2@tcp(db:3306)/shop jdbc:oracle:thin:ann/hunter2@db"#;
    let mut runner = runner("{redact='tokens'}");
    for line in lines.lines().skip(1) {
        let line = format!("{} kept", line.trim().replace("^[", "\x1b"));
        let text = &process(&mut runner, file_run([line]), NOW_NS)[0].text;
        assert!(!text.contains("hunter2"), "{text}");
        assert!(text.ends_with(" kept"), "{text}");
    }
}

#[test]
fn ids_and_file_names_are_no_secrets() {
    let lines = [
        "blk_-4111111111111111110 blk_4111111111111111 job_4111111111111111110",
        "logo@2x.png react@18.2.0.tgz lib@1.2.3.zip app@v2.min.js system@0005f-01.journal",
        "PWD=/root ; OLDPWD=/ --- PASS: TestLogin bypass=1",
        "GET /reset/<token> failed; proxy_pass: http://up:80/@ann",
        r#"{"a":"Bearer <token>","b":"no --password ","c":"bad token: '","d":1}"#,
        r#"{"grant_type":"password","user":"ann"}"#,
    ];
    check("{redact=['tokens', 'emails', 'cards']}", &lines.map(|line| [line; 2]));
    check(
        "{redact=['emails', 'cards']}",
        &[["ann@163.com.pdf 4111111111111111110", "[email].pdf [card]"]],
    );
}

#[test]
fn a_value_ends_with_the_string_that_its_key_is_in() {
    check(
        "{redact='tokens'}",
        &[[
            r#"{"a":"{\"cookie\":[\"a=b\"]}","b":"pwd='x","token":"y","c":1}"#,
            r#"{"a":"{\"cookie\":[token]","b":"pwd='[token]","token":"[token]","c":1}"#,
        ]],
    );
}

#[test]
fn pushed_fields_that_were_nested_are_redacted() {
    let mut metadata = Vec::new();
    for [name, value] in [["user_ssn", "1"], ["req_cookie_sid", "2"], ["token_type", "3"]] {
        MetadataField { name, value }.append_to(&mut metadata);
    }
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry { metadata: LogMetadata(&metadata), ..LogEntry::new(NOW_NS, b"x") });
    runner("{redact='tokens'}, {redact_fields=['ssn']}").process_pushed(
        &mut [],
        &mut entries,
        &mut Vec::new(),
        NOW_NS,
    );
    let fields = StoredLine::of(entries.iter().next().unwrap()).listed_fields();
    assert_eq!(Vec::from_iter(fields.matches(['1', '2', '3'])), ["3"], "{fields}");
}
