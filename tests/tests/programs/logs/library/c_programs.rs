//! Programs in C and C++, with the static and the shared library.

use super::SocketFleet;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

#[test]
fn the_example_works_with_the_static_library() {
    let fleet = SocketFleet::start("log-c-example");
    let program = compile(
        &fleet,
        &["cc", "-std=c99", "../crates/logs/client/c/examples/hello.c"],
        "libstrobe_log_c.a",
    );
    run(&fleet, &program, &[]);
    assert_eq!(
        fleet.server.lines(r#"{service_name="hello"} | user="alice""#),
        ["order 42 is not paid"]
    );

    for (option, why) in
        [("levl=info", "option levl: there is no such option"), ("spool_bytes=1M", "whole number")]
    {
        let output = Command::new(&program).arg(option).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{output:?}");
    }
}

#[test]
fn children_signal_handlers_and_late_exit_hooks_can_log() {
    let fleet = SocketFleet::start("log-c-process");
    let program = compile(&fleet, &["c++", "-std=c++11", DRIVER], "libstrobe_log_c.so");
    let spool = format!("spool={}/spool", fleet.folder.text());
    let lines = |mode: &str| fleet.server.lines(&format!(r#"{{service_name="{mode}"}}"#));

    run(&fleet, &program, &["forks", &spool]);
    assert_eq!(counts(&lines("forks")), [("child1", 100), ("child2", 200), ("parent", 300)].into());

    run(&fleet, &program, &["arguments"]);
    assert_eq!(lines("arguments"), [""; 3]);

    run(&fleet, &program, &["late"]);
    assert_eq!(lines("late"), ["late 0"]);

    run(&fleet, &program, &["signals"]);
    let count =
        |filter| fleet.server.lines(&format!(r#"{{service_name="signals"}} {filter}"#)).len();
    let filters = [
        r#"|= "main""#,
        r#"|= "tick""#,
        r#"|~ "^long +1$""#,
        r#"| detected_level="fatal" | bytes!="""#,
    ];
    assert_eq!(filters.map(count), [4000, 200, 1, 1]);
}

#[test]
fn killed_processes_that_share_a_spool_lose_nothing_flushed_and_double_nothing() {
    let fleet = SocketFleet::start("log-c-kills");
    let program = compile(&fleet, &["cc", "-std=c99", DRIVER], "libstrobe_log_c.so");
    let spool = format!("spool={}/spool", fleet.folder.text());
    let rounds = std::env::var("STROBE_ROUNDS").map_or(6, |text| text.parse().unwrap());

    // In each round two processes run at once, and one of them cannot reach the agent.
    let mut flushed = Vec::new();
    for round in 0..rounds {
        let children =
            [fleet.socket.clone(), fleet.folder.path().join("absent.sock")].map(|socket| {
                let mut command = Command::new(&program);
                command
                    .args(["killed", &spool, "print_warnings=false"])
                    .env("STROBE_LOG_SOCKET", socket);
                command.stdout(Stdio::piped()).spawn().unwrap()
            });
        for mut child in children {
            let mut output = BufReader::new(child.stdout.take().unwrap()).lines();
            let last_read = output.nth(round % 3);
            child.kill().unwrap();
            child.wait().unwrap();
            flushed.push(output.last().or(last_read).unwrap().unwrap());
        }
    }
    run(&fleet, &program, &["resume", &spool]);

    let lines = fleet.server.lines(r#"{service_name="killed"} | strobe_gap="""#);
    let stored = counts(&lines);
    for (pid, count) in flushed.iter().map(|line| line.split_once(' ').unwrap()) {
        assert!(stored[pid] >= count.parse().unwrap(), "{pid} had flushed {count}: {stored:?}");
    }
    assert_eq!(std::fs::read_dir(fleet.folder.path().join("spool")).unwrap().count(), 0);
}

/// Checks that each writer's lines count up from 0, and returns how many it has.
fn counts(lines: &[String]) -> BTreeMap<&str, u64> {
    let mut counts = BTreeMap::new();
    for (writer, number) in lines.iter().map(|line| line.split_once(' ').unwrap()) {
        let count = counts.entry(writer).or_insert(0);
        assert_eq!(number, count.to_string(), "{writer}");
        *count += 1;
    }
    counts
}

fn compile(fleet: &SocketFleet, compiler: &[&str], library: &str) -> PathBuf {
    // Cargo puts the libraries of a dependency beside the test's program.
    let libraries = std::env::current_exe().unwrap().parent().unwrap().to_owned();
    let program = fleet.folder.path().join("program");
    // The loader looks for the soname.
    std::os::unix::fs::symlink(
        libraries.join(library),
        fleet.folder.path().join("libstrobe_log_c.so.1"),
    )
    .unwrap();
    let mut command = Command::new(compiler[0]);
    command
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .args(&compiler[1..])
        .arg(libraries.join(library));
    command.args([
        "-I../crates/logs/client/c/include",
        "-Wall",
        "-Wextra",
        "-Werror",
        "-pedantic",
        "-s",
    ]);
    command.args([
        "-lpthread",
        "-ldl",
        "-lm",
        &format!("-Wl,-rpath,{}", fleet.folder.text()),
        "-o",
    ]);
    let output = command.arg(&program).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    program
}

#[track_caller]
fn run(fleet: &SocketFleet, program: &Path, args: &[&str]) {
    let mut command = Command::new(program);
    let output = command
        .args(args)
        .arg("exit_timeout_ms=60000")
        .env("STROBE_LOG_SOCKET", &fleet.socket)
        .output();
    assert!(output.as_ref().unwrap().status.success(), "{args:?}: {output:?}");
}

const DRIVER: &str = "tests/programs/logs/library/driver.c";
