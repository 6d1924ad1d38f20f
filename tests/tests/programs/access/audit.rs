//! The audit log: what it says of changes and sign-ins, what it never says, and how it is read.

use crate::access::client::{FORM, HttpClient, repeat};
use crate::access::support::{PASSWORD, TestStrobe, until_available};
use serde_json::{Value, json};
use strobe_tests::wait;

#[test]
fn a_change_says_who_from_where_and_what_before_and_after() {
    let strobe = TestStrobe::start("audit-changes", &[]);
    strobe.add_user("first", "administrator", "");
    strobe.add_user("second", "viewer", "");
    let admin = strobe.sign_in("first");
    let sign_in = newest(&admin, "what=sign-in");
    assert_eq!(
        [&sign_in["who"], &sign_in["from"], &sign_in["outcome"]],
        ["first", "127.0.0.1", "done"]
    );

    let change = |path: &str, params: &[(&str, &str)]| {
        until_available(|| admin.post(path, params));
        newest(&admin, &format!("what={path}"))
    };
    let entry = change("users/set", &[("name", "second"), ("role", "operator")]);
    assert_eq!(
        ["who", "from", "via", "role"].map(|field| &entry[field]),
        ["first", "127.0.0.1", "session", "administrator"]
    );
    assert_eq!(both(&entry, "/role"), ["viewer", "operator"]);

    change("hosts/add", &[("host", "web"), ("address", "127.0.0.1"), ("group", "old")]);
    let entry = change("hosts/add", &[("host", "web"), ("address", "127.0.0.1"), ("group", "new")]);
    assert_eq!(both(&entry, "/group"), ["old", "new"]);
    assert_eq!(both(&change("hosts/retire", &[("host", "web")]), "/retired"), [false, true]);

    let alerts = json!([{ "labels": { "alertname": "A" } }]);
    until_available(|| admin.post_json("/api/v2/alerts", &alerts));
    let entry = change("alerts/ack", &[("filter", "alertname=A")]);
    assert!(entry["after"].to_string().contains("first"), "{entry}");
    assert_eq!(change("alerts/unack", &[("filter", "alertname=A")])["before"], entry["after"]);

    let rule =
        |limit| format!("groups:\n- name: g\n  rules:\n  - {{alert: A, expr: up > {limit}}}");
    for limit in [5, 6] {
        admin.post_json("rules/save", &json!({ "name": "a.yml", "yaml": rule(limit) })).json();
    }
    assert_eq!(both(&newest(&admin, "what=rules/save"), "/rules/a.yml"), [&rule(5), &rule(6)]);

    strobe.owner("POST", "cluster/join", &[("force", "1"), ("import", "1"), ("token", "hidden")]);
    assert_eq!(newest(&admin, "what=cluster&failed=1")["on"], "force=1 import=1");
    strobe.command(&["audit", "--verify"]).unwrap();
}

#[test]
fn files_that_changed_while_the_broker_was_down_are_a_change() {
    let folder = strobe_tests::Folder::new("access-audit-rule-files");
    let path = format!("{}/rules.yml", folder.text());
    std::fs::write(&path, "groups: [] # old").unwrap();
    let mut strobe = TestStrobe::start("audit-files", &["--rules", &path]);

    for _ in 0..2 {
        assert!(strobe.broker.terminate());
        std::fs::write(&path, "groups: [] # new").unwrap();
        strobe.restart();
    }
    let mut log = strobe.audit();
    log.retain(|entry| entry["what"] == "alerts/reload");
    assert_eq!(log.len(), 2, "a restart with the same files is no change: {log:?}");
    let texts = both(&log[1], "/rules").map(|rules| &rules[&path]);
    assert_eq!(texts, ["groups: [] # old", "groups: [] # new"]);
}

/// An error about a value with a stray `%` must not quote it, since errors are logged.
#[test]
fn no_password_or_key_reaches_a_log() {
    let strobe = TestStrobe::start("audit-secrets", &[]);
    strobe.add_user("first", "administrator", "");
    let (admin, key) = (strobe.sign_in("first"), strobe.create_key("grafana", "viewer", ""));

    for route in ["sign-in", "users/add", "password"] {
        for password in ["planted%", "planted%ff", "a&planted%zz=b"] {
            let form = format!("name=first&password={password}");
            let answer =
                admin.send(&format!("POST /api/strobe/v1/{route}"), &[FORM], form.as_bytes());
            assert!(answer.status == 400 && !answer.text.contains("planted"), "{answer:?}");
        }
    }

    // A password typed into the field for the name, and a key given in place of its name.
    let swapped = [("name", "planted in the wrong field"), ("password", "planted too")];
    assert_eq!(strobe.http.post("sign-in", &swapped).status, 401);
    assert_ne!(admin.post("keys/revoke", &[("name", &key)]).status, 200);

    assert_eq!(entries(&admin, "failed=1").len(), 11);
    let logs = std::fs::read_to_string(strobe.dir() + "/audit.log").unwrap() + &strobe.output();
    for secret in ["planted", PASSWORD, key.trim_start_matches("strobe_"), "argon2"] {
        assert!(!logs.contains(secret), "{secret} in {logs}");
    }
}

#[test]
fn a_flood_is_counted_whole_in_few_entries_even_across_a_stop() {
    let mut strobe = TestStrobe::start("audit-flood", &[]);
    strobe.add_user("first", "viewer", "");
    for _ in 0..300 {
        let answer =
            strobe.http.post("sign-in", &[("name", "first"), ("password", "not the right one")]);
        assert!(matches!(answer.status, 401 | 429), "{answer:?}");
        strobe.http.post("sign-out", &[]);
    }
    assert!(strobe.broker.terminate());
    strobe.restart();

    let log = strobe.audit();
    let tries =
        log.iter().filter(|entry| entry["what"] == "sign-in" && entry["on"] == "name=first");
    assert_eq!(tries.map(|entry| entry["count"].as_u64().unwrap_or(1)).sum::<u64>(), 300);
    assert!(log.len() < 100, "{log:?}");
}

#[test]
fn the_log_is_filtered_and_exported_without_formulas() {
    let strobe = TestStrobe::start("audit-export", &[]);
    strobe.add_user("=1+\"<b>\"", "administrator", "");
    let admin = strobe.sign_in("=1+\"<b>\"");
    let silence = [("filter", "a=b"), ("duration", "1h"), ("comment", "Two\r\n=lines\u{1b}[2J")];
    until_available(|| admin.post("silences", &silence));

    for (query, count) in [
        ("what=users", 1),
        ("what=sign&who=%3D1%2B%22<B>%22", 1),
        ("who=1", 0),
        ("until=5", 0),
        ("since=2200-01-01T00:00:00Z", 0),
        ("what=users&search=ADMINISTRATOR", 1),
        ("search=nowhere", 0),
    ] {
        assert_eq!(entries(&admin, query).len(), count, "{query}");
    }
    for query in ["limit=0", "limit=10001", "cursor=x", "since=soon", "format=xml"] {
        assert_eq!(admin.get(&format!("audit/entries?{query}")).status, 400, "{query}");
    }

    let csv = admin.get("audit/entries?format=csv&limit=1");
    assert!(csv.header("Content-Disposition").unwrap().starts_with("attachment"));
    let rows: Vec<_> = csv.text.lines().collect();
    assert!(rows.len() == 3 && rows[2].contains("export/next"), "{rows:?}");
    assert!(rows[1].contains(r#","'=1+""<b>""",127.0.0.1,"#), "{rows:?}");

    for format in ["csv", "table"] {
        let printed =
            strobe.command(&["audit", "--since=1h", "--last=2", "--format", format]).unwrap();
        assert!(printed.lines().count() == 3 && !printed.contains('\u{1b}'), "{printed}");
    }
}

#[test]
fn any_broker_shows_the_entries_of_all_and_says_whose_are_missing() {
    let mut all = TestStrobe::start_cluster("audit-cluster", &[]);
    let key = all[0].create_key("auditor", "administrator", "");

    // Two of the three forward this to the broker that does the alerting.
    for (strobe, id) in all.iter().zip(1..) {
        let (client, comment) = (strobe.with_key(&key), format!("made-at-{id}"));
        until_available(|| {
            client.post("silences", &[("filter", "a=b"), ("duration", "1h"), ("comment", &comment)])
        });
        let path = format!("audit/entries?search={comment}");
        let page = all[0].with_key(&key).wait_for(&path, |page| page["warnings"] == json!([]));
        assert_eq!(page["entries"][0]["broker"], id);
        assert_eq!(page["entries"][0]["after"]["comment"], comment);
    }

    // A broker that answers late is left out with a warning, so the comparison may need another try.
    let admin = all[1].with_key(&key);
    wait("pages of two hold what one page holds", || {
        let (mut paged, mut cursor) = (Vec::new(), Some(String::new()));
        while let Some(next) = cursor {
            let page = admin.json(&format!("audit/entries?limit=2&cursor={next}"));
            paged.extend(page["entries"].as_array().unwrap().clone());
            cursor = page["next"].as_str().map(str::to_owned);
        }
        6 < paged.len() && paged == entries(&admin, "limit=10000")
    });

    all[2].broker.kill();
    let is_told = |text: &str| text.contains("broker 3 are missing") && text.contains("made-at-1");
    repeat(|| admin.get("audit/entries?what=silences"), |answer| is_told(&answer.text));
}

fn entries(client: &HttpClient, query: &str) -> Vec<Value> {
    client.json(&format!("audit/entries?{query}"))["entries"].as_array().expect("a list").clone()
}

fn newest(client: &HttpClient, query: &str) -> Value {
    entries(client, query).into_iter().next().expect(query)
}

/// Returns a field as it was before and after.
fn both<'a>(entry: &'a Value, pointer: &str) -> [&'a Value; 2] {
    ["before", "after"]
        .map(|side| entry[side].pointer(pointer).unwrap_or_else(|| panic!("{entry}")))
}

#[test]
fn what_is_pasted_into_a_refused_check_leaves_no_secret() {
    let strobe = TestStrobe::start("audit-pasted", &[]);
    let job_url = "https://strobe.test/api/strobe/v1/ping/hunter2-aB_3";
    let checks =
        ["u:hunter2@host/", "https://u:a'hunter2@host/", "https://u:a\" hunter2@host", job_url];
    for check in checks {
        for route in ["checks/new-url", "checks/remove"] {
            assert!(strobe.owner("POST", route, &[("check", check)]).status >= 400, "{check}");
        }
    }
    for check in &checks[..3] {
        assert_eq!(strobe.owner("POST", "checks/add", &[("check", check)]).status, 400, "{check}");
    }

    let entries = strobe.audit();
    let of_checks = entries.iter().filter(|entry| entry["what"].to_string().contains("checks/"));
    assert_eq!(of_checks.count(), 11);
    assert!(!format!("{entries:?}").contains("hunter2"), "{entries:?}");
}
