//! Tests of the log settings and globs.

use super::flags::merge_log_flags;
use super::path_glob::PathGlob;
use super::*;
use crate::config::KEYS;
use proptest::prelude::*;
use std::path::Path;
use strobe_wire::logs::LogLabel;
use strobe_wire::settings::SettingsFile;

fn agent(text: &str, args: &[&str]) -> Result<AgentConfig, String> {
    let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
    let file = Some(SettingsFile { path: "f", text });
    Settings::from_sources(KEYS, file, &|_| None, &merge_log_flags(&args))
        .and_then(|settings| AgentConfig::new(&settings, &|_| Some("/".to_owned())))
        .map_err(|error| error.to_string())
}

fn sources(text: &str, args: &[&str]) -> Vec<FileSourceConfig> {
    LogsConfig::of(&agent(text, args).unwrap()).unwrap().files.sources
}

fn texts(globs: &[PathGlob]) -> Vec<&str> {
    globs.iter().map(|glob| glob.text.as_str()).collect()
}

#[test]
fn the_flag_can_be_repeated_and_have_several_values() {
    let args = ["--logs", "/a/*.log", "/b", "--once", "--logs=/c/{d,e}.log,/f[,]g"];
    let expected = ["/a/*.log", "/b", "/c/d.log", "/c/e.log", "/f[,]g"];
    assert_eq!(texts(&sources("", &args)[0].paths), expected);
    assert_eq!(agent("", &["--logs"]).unwrap_err(), "--logs requires a value");
    assert!(LogsConfig::of(&agent("", &[]).unwrap()).unwrap().is_empty());
}

/// Every value counts, not only the last.
#[test]
fn excludes_and_syslog_addresses_can_be_repeated_too() {
    let args = "--logs /* --logs-exclude /a --syslog udp://:1 --logs-exclude=/b --syslog tcp://:2";
    let logs = LogsConfig::of(&agent("", &Vec::from_iter(args.split(' '))).unwrap()).unwrap();
    assert_eq!(texts(&logs.files.sources[0].exclude), ["/a", "/b"]);
    assert_eq!(logs.syslog.unwrap().addresses.len(), 2);
}

#[test]
fn a_table_inherits_the_defaults_and_keeps_its_patterns_exactly() {
    let text = r#"
        [agent.logs]
        paths = ["/var/log/*.log", "/srv/{a,b}.log"]
        exclude = ["*.gz", "/x/*"]
        from = "end"
        [agent.logs.files.web]
        paths = ["/it's/a b.log", "/w/*.log"]
        exclude = "debug.log"
        multiline = '^\d{2,4} '
        labels = { team = "a,b" }
    "#;
    let [web, plain] = &sources(text, &[])[..] else { panic!("two sources") };
    assert_eq!(texts(&plain.paths), ["/var/log/*.log", "/srv/a.log", "/srv/b.log"]);
    assert_eq!(texts(&web.paths), ["/it's/a b.log", "/w/*.log"]);
    assert_eq!(texts(&web.exclude), ["/**/*.gz", "/x/*", "/**/debug.log"]);
    assert_eq!(web.from, StartPosition::End);
    assert_eq!(web.pipeline.multiline.as_deref(), Some(r"^\d{2,4} "));
    assert_eq!(web.labels, [LogLabel::new("team", "a,b")]);
}

#[test]
fn a_wrong_option_is_named_with_its_line() {
    for (line, expected) in [
        ("path = '/b'", "did you mean `paths`?"),
        ("from = 'tail'", "expected start or end"),
        ("multiline = '('", "invalid multi-line pattern"),
        ("timezone = 'Mars/Olympus'", "unknown time zone"),
        ("labels.filename = 'x'", "invalid label name"),
        ("exclude = 'a**'", "not a valid glob"),
    ] {
        let error = agent(&format!("[agent.logs.files.a]\npaths = '/a'\n{line}"), &[]).unwrap_err();
        assert!(error.starts_with("f, line 3: ") && error.contains(expected), "{error}");
    }
    assert!(agent("", &["--logs.a.from", "end"]).unwrap_err().contains("`paths` is missing"));
    assert!(agent("", &["--logs", "/var/log/"]).unwrap_err().contains("/var/log/*.log"));
}

#[test]
fn the_fleet_cannot_select_files() {
    let values = [
        ("agent.logs.paths".to_owned(), "/secret".to_owned()),
        ("agent.logs.files.*".to_owned(), "a.paths=/secret".to_owned()),
    ];
    let effective = agent("", &[]).unwrap().apply_fleet(1, &values).unwrap();
    assert!(LogsConfig::of(&effective.config).unwrap().is_empty());
    assert_eq!(effective.locked_keys, ["agent.logs.paths", "agent.logs.files.*"]);
}

#[test]
fn globs_match_as_in_a_shell() {
    for (glob, path, expected) in [
        ("/a/**/*.log", "/a/x.log", true),
        ("/a/**/*.log", "/a/b/c/x.log", true),
        ("/a/**/*.log", "/a/.git/x.log", false),
        ("/a/**", "/a/b/c", true),
        ("/a/*.log", "/a/b/x.log", false),
        ("/a/*.log", "/a/.x.log", false),
        ("/a/*", "/a", false),
        ("/a/b/../x[0-9]?", "/a/x1y", true),
        ("/{a,b/{c,d}}/x", "/b/d/x", true),
        ("/a[{]1[,]2[}]", "/a{1,2}", true),
    ] {
        let globs = PathGlob::parse_list(glob).unwrap();
        assert_eq!(
            globs.iter().any(|glob| glob.matches(Path::new(path))),
            expected,
            "{glob} {path}"
        );
    }
}

proptest! {
    #[test]
    fn an_escaped_name_matches_itself(name in r"[ab*?\[\]{},!é-]{1,12}") {
        let path = format!("/{name}");
        let globs = PathGlob::parse_list(&flags::escape(&path)).unwrap();
        prop_assert_eq!(globs.len(), 1);
        prop_assert!(globs[0].matches(Path::new(&path)));
    }
}
