//! A recorded pass means that the whole check has passed on exactly that source, and `make release-check` relies on it.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use strobe_test_support::TestDir;

/// A repository with Strobe's scripts and one commit, beside a cache of its own.
struct Checkout {
    dir: TestDir,
}

impl Checkout {
    fn new() -> Self {
        let checkout = Self { dir: TestDir::new("passes") };
        let scripts = checkout.dir.join("source/scripts");
        std::fs::create_dir_all(&scripts).unwrap();
        for name in ["passes", "release-check", "tools-env", "cross-env", "dist-env"] {
            std::fs::copy(root().join("scripts").join(name), scripts.join(name)).unwrap();
        }

        // Stand-ins for two steps of the release check. The first fails until ../fixed exists.
        let steps = [
            ("setup", "echo ran arm; [ -e ../fixed ]"),
            ("test-cross", ""),
            ("test", "echo ran examples"),
        ];
        for (name, body) in steps {
            std::fs::write(scripts.join(name), format!("#!/bin/sh\n{body}\n")).unwrap();
            std::fs::set_permissions(scripts.join(name), PermissionsExt::from_mode(0o755)).unwrap();
        }
        assert!(checkout.succeeds(&format!("touch Cargo.toml; git init -q && {COMMIT}")));
        checkout
    }

    fn run(&self, script: &str) -> Output {
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).current_dir(self.dir.join("source"));

        // The run that this test is part of may have variables that prevent a record.
        shell.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", &self.dir);
        shell.output().unwrap()
    }

    fn succeeds(&self, script: &str) -> bool {
        self.run(script).status.success()
    }

    fn printed(&self, script: &str) -> String {
        String::from_utf8(self.run(script).stdout).unwrap()
    }

    fn has_record(&self, name: &str) -> bool {
        self.succeeds(&format!(
            "[ -e ~/.cache/strobe/passed/$(git rev-parse 'HEAD^{{tree}}')/{name} ]"
        ))
    }
}

#[test]
fn a_pass_stands_for_its_source_until_the_check_fails() {
    let checkout = Checkout::new();
    assert!(checkout.succeeds("scripts/passes run lint true"));
    assert!(checkout.has_record("lint"));

    assert!(checkout.succeeds(&format!("{COMMIT} --allow-empty; scripts/passes has lint")));
    assert!(!checkout.succeeds("scripts/passes has test"));
    assert!(!checkout.succeeds("touch new; scripts/passes has lint"));
    assert!(checkout.succeeds("rm new; scripts/passes has lint"));

    // nextest ends with a failure when it is interrupted.
    assert!(!checkout.succeeds("scripts/passes run lint sh -c 'kill -TERM $PPID; exit 100'"));
    assert!(checkout.has_record("lint"));

    assert_eq!(checkout.run("scripts/passes run lint sh -c 'exit 3'").status.code(), Some(3));
    assert!(!checkout.has_record("lint"));
}

#[test]
fn a_pass_that_proves_less_is_not_recorded() {
    let commit_meanwhile = format!("scripts/passes run test sh -c 'touch new; {COMMIT}'");
    for script in [
        "echo changed >Cargo.toml; scripts/passes run test true",
        "touch untracked; scripts/passes run test true",
        "touch untracked; scripts/passes run test rm untracked",
        "scripts/passes run test touch Cargo.lock",
        &commit_meanwhile,
        "scripts/passes run test sh -c 'echo Redis >>$STROBE_SKIPPED'",
        "STROBE_BLESS=1 scripts/passes run test true",
        "STROBE_LOGQL_SEEDS=0 scripts/passes run test true",
        "NEXTEST_RETRIES=1 scripts/passes run test true",
        "STROBE_PROGRAMS=/opt/old scripts/passes run test true",
        "rm -rf .git; scripts/passes run test true",
    ] {
        let checkout = Checkout::new();
        assert!(checkout.printed(script).contains("passed, but not recorded"), "{script}");
        assert!(!checkout.dir.join(".cache/strobe/passed").exists(), "{script}");
    }
}

#[test]
fn make_records_only_a_check_without_arguments() {
    for target in ["lint", "test", "test-all"] {
        let is_recorded = |arguments: &str| {
            let mut make = Command::new("make");
            make.args(["--dry-run", target, arguments]).current_dir(root()).env_remove("MAKEFLAGS");
            let commands = String::from_utf8(make.output().unwrap().stdout).unwrap();
            commands.contains(&format!("scripts/passes run {target} "))
        };
        assert!(is_recorded("ARGS="), "{target}");
        assert!(!is_recorded("ARGS=word"), "{target}");
    }
}

#[test]
fn the_release_check_resumes_after_the_steps_that_have_passed() {
    let checkout = Checkout::new();
    for step in "docs sizes tests upgrade builds drills hardware kubernetes".split(' ') {
        assert!(checkout.succeeds(&format!("scripts/passes run {step} true")));
    }
    let steps_run = |arguments: &str| {
        checkout.printed(&format!("scripts/release-check {arguments} | sed -n 's/^ran //p'"))
    };

    assert_eq!(steps_run(""), "arm\nexamples\n");
    assert!(!checkout.succeeds("scripts/release-check"));
    assert_eq!(steps_run(""), "arm\n");

    assert!(checkout.succeeds("touch ../fixed; scripts/release-check"));
    assert_eq!(steps_run(""), "");
    assert_eq!(steps_run("examples"), "examples\n");
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

const COMMIT: &str =
    "git add -A && git -c user.name=test -c user.email=test@localhost commit -qm change";
