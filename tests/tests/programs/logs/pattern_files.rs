//! `strobe logs patterns FILE`, which needs no broker.

use crate::logs::harness::program_path;
use serde_json::{Value, json};
use std::collections::HashSet;
use std::fs::File;
use std::process::{Command, Output};
use strobe_tests::Folder;

const LOG: &str = "Jan  5 10:00:01 web sshd[8]: Invalid user anna from 10.0.0.8\n\
    \n\
    Jan  5 10:00:02 web sshd[9]: Server listening on port 22.\n\
    Jan  5 10:00:03 web sshd[10]: Invalid user zoë from 10.0.0.9\n";

#[test]
fn patterns_are_listed_with_the_ids_that_their_lines_get() {
    let first: Value =
        serde_json::from_str(&printed(LOG.as_bytes(), &["--json", "-n", "1"])[0]).unwrap();
    let id = first["id"].as_str().unwrap();
    let pattern = "<_> Invalid user <_> from <_>";
    assert_eq!(
        first,
        json!({"id": id, "lines": 2, "pattern": pattern, "sample": LOG.lines().next()})
    );

    assert_eq!(printed(LOG.as_bytes(), &[])[1], format!("    2   50.0%  {id}  {pattern}"));
    let ids = printed(LOG.as_bytes(), &["--per-line"]);
    assert_eq!(Vec::from_iter(ids.iter().map(|it| it == id)), [true, false, false, true]);
}

#[test]
fn the_way_a_file_is_saved_does_not_matter() {
    let marked = format!("\u{feff}{LOG}");
    let variants = [
        LOG.replace('\n', "\r\n").into_bytes(),
        LOG.trim_end().into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        [gzip(&marked.as_bytes()[..30]), gzip(&marked.as_bytes()[30..])].concat(),
        marked.into_bytes(),
    ];
    let wanted = printed(LOG.as_bytes(), &["--per-line"]);
    for (index, variant) in variants.iter().enumerate() {
        assert_eq!(printed(variant, &["--per-line"]), wanted, "variant {index}");
    }
}

#[test]
fn binary_enormous_and_deeply_nested_lines_get_one_id_each() {
    let lines = [
        b"\x00\xff\x1b[2J\r".to_vec(),
        b"word ".repeat(200_000),
        b"{\"a\":".repeat(10_000),
        b"end".to_vec(),
    ];
    assert_eq!(printed(&lines.join(&b'\n'), &["--per-line"]).len(), lines.len());
    assert_eq!(printed(b"", &["--per-line"]), [""; 0]);
}

#[test]
fn a_file_with_too_many_shapes_still_gets_an_id_for_each_line() {
    let word = |number: u32| {
        String::from_iter(number.to_string().bytes().map(|digit| char::from(digit + b'g' - b'0')))
    };
    let text =
        String::from_iter((0..50_100).map(|number| format!("Invalid user x{}\n", word(number))));
    let output = patterns(text.as_bytes(), &["--per-line"]);
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("after line 50000"),
        "{:?}",
        output.stderr
    );

    let ids = Vec::from_iter(str::from_utf8(&output.stdout).unwrap().lines());
    assert_eq!(ids.len(), 50_100);
    assert!(HashSet::<_>::from_iter(ids).len() <= 2);
}

#[test]
fn what_cannot_be_read_is_an_error() {
    let cut = gzip(LOG.as_bytes())[..40].to_vec();
    for (input, wanted) in
        [(cut, "cannot read standard input"), (b"\x28\xb5\x2f\xfd..".to_vec(), "zstd -dc")]
    {
        let output = patterns(&input, &["--per-line"]);
        assert!(!output.status.success());
        assert!(String::from_utf8_lossy(&output.stderr).contains(wanted), "{output:?}");
    }
}

fn printed(input: &[u8], options: &[&str]) -> Vec<String> {
    let output = patterns(input, options);
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

fn patterns(input: &[u8], options: &[&str]) -> Output {
    run(Command::new(program_path("strobe")).args(["logs", "patterns", "-"]).args(options), input)
}

fn gzip(input: &[u8]) -> Vec<u8> {
    run(&mut Command::new("gzip"), input).stdout
}

fn run(command: &mut Command, input: &[u8]) -> Output {
    let folder = Folder::new("pattern-files");
    let path = folder.path().join("input");
    std::fs::write(&path, input).unwrap();
    command.stdin(File::open(path).unwrap()).output().unwrap()
}
