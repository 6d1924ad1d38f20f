//! `scripts/test` asks Cargo for the selected tests and no others. A mistake here costs a build of the whole workspace.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use strobe_test_support::TestDir;

#[test]
fn a_crate_is_built_alone_however_it_is_named() {
    for arguments in
        ["crates/storage/store/", "-p strobe-store", "-pstrobe-store", "--package=strobe-store"]
    {
        let commands = cargo_commands(arguments);
        assert!(commands.contains("--package strobe-store"), "{arguments}: {commands}");
        assert!(!commands.contains("--workspace"), "{arguments}: {commands}");
    }
}

#[test]
fn the_value_of_an_option_is_not_taken_for_a_crate() {
    for option in ["--config-file a/b.toml", "--partition count:1/2", "--target-dir wire/"] {
        let commands = cargo_commands(&format!("crates/storage/store/ {option}"));
        assert!(commands.contains(option), "{commands}");
    }
}

/// nextest runs the union of its filtersets, so a second one would undo the selection.
#[test]
fn filtersets_are_merged_into_one() {
    let commands = cargo_commands("crates/storage/store/ -E test(a) -Etest(b) --filterset=test(c)");
    let run = commands.lines().next().unwrap();
    assert!(run.contains("--filterset ((test(a))|(test(b))|(test(c))) and "), "{run}");
    assert_eq!(run.matches("--filterset").count(), 1, "{run}");
}

/// The tests start the programs that stand beside them, which would otherwise be missing or stale.
#[test]
fn the_programs_are_built_like_their_tests() {
    for (option, wanted) in [("-r", "--release"), ("--cargo-profile=tune", "--profile tune")] {
        let commands = cargo_commands(&format!("--test programs {option}"));
        let build = commands.lines().find(|line| line.starts_with("build ")).unwrap();
        assert_eq!(build, format!("build --workspace --bins --test programs {wanted}"));
    }
}

/// Such a test might never be run; `.config/nextest.toml` says why.
#[test]
fn a_test_that_requires_several_threads_is_in_no_group() {
    let overrides = include_str!("../../../.config/nextest.toml").split("[[");
    let heavy = Vec::from_iter(overrides.filter(|it| it.contains("threads-required")));
    assert!(!heavy.is_empty());
    for one in heavy {
        assert!(one.contains(r#"test-group = "@global""#), "{one}");
    }
}

#[test]
fn the_main_suite_builds_nothing_that_needs_clang() {
    let commands = cargo_commands("--suite main");
    assert!(commands.contains("build --workspace"), "{commands}");
    for command in commands.lines().filter(|line| line.contains("--workspace")) {
        assert!(command.contains("--exclude strobe-kernel"), "{command}");
    }
}

#[test]
fn only_the_main_suite_may_skip_tests() {
    for (suite, is_passed) in [("main", true), ("rest", false), ("all", false)] {
        let output = run_script(&format!("--suite {suite}"));
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains("SKIPPED, for lack of Redis 7 (install"), "{printed}");
        assert_eq!(output.status.success(), is_passed, "{suite}");
    }
}

#[test]
fn the_wrapper_keeps_the_result_of_a_test_and_ends_what_it_has_started() {
    let mut wrapper = Command::new(script("test-wrapper"));

    // The output ends only when `sleep` has closed it too.
    let output = wrapper.args(["sh", "-c", "(sleep 60; echo survived) & exit 7"]).output().unwrap();
    assert_eq!(output.status.code(), Some(7));
    assert_eq!(output.stdout, b"");
}

#[test]
fn a_package_records_its_services_as_disabled() {
    let (stand_ins, system) = (TestDir::new("stand-ins"), TestDir::new("system"));
    for (program, arguments, passed_on) in [
        ("deb-systemd-helper", "enable redis.service", "update-state redis.service\n"),
        ("deb-systemd-helper", "--quiet was-enabled a.timer", "--quiet was-enabled a.timer\n"),
        ("update-rc.d", "nginx defaults", "nginx defaults-disabled\n"),
        ("invoke-rc.d", "nginx start", ""),
    ] {
        write_program(&system.join(program), r#"echo "$*""#);
        std::fs::copy(script("keep-services-off"), stand_ins.join(program)).unwrap();
        let path = format!("{}:{}", stand_ins.display(), system.display());
        let mut command = Command::new(stand_ins.join(program));
        let output = command.args(arguments.split(' ')).env("PATH", path).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), passed_on, "{program} {arguments}");
    }
}

/// Returns the commands that the script gives to Cargo, one a line, without running them.
fn cargo_commands(arguments: &str) -> String {
    let output = run_script(arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// Runs `scripts/test` on a machine without Redis, whose Cargo only prints its arguments.
fn run_script(arguments: &str) -> Output {
    let programs = TestDir::new("test-script");
    write_program(&programs.join("cargo"), r#"echo "$*""#);
    write_program(&programs.join("npm"), "exit 0");
    write_program(&programs.join("redis-server"), "exit 127");

    let path = format!("{}:{}", programs.display(), std::env::var("PATH").expect("PATH is set"));
    let mut command = Command::new(script("test"));
    command.args(arguments.split(' ')).env("PATH", path).env("XDG_CACHE_HOME", &programs);
    command.output().expect("the script starts")
}

fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts").join(name)
}

fn write_program(path: &Path, body: &str) {
    std::fs::write(path, format!("#!/bin/sh\n{body}\n")).expect("writable");
    std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).expect("our own file");
}
