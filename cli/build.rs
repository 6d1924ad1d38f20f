//! Finds the commit for `strobe version`. A build without a checkout, such as an image's, may set `STROBE_COMMIT`.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=STROBE_COMMIT");
    let given = std::env::var("STROBE_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(checked_out_commit);
    println!("cargo::rustc-env=BUILT_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}

fn checked_out_commit() -> Option<String> {
    // Unpacked sources may lie within another project's repository.
    if !Path::new("../.git").exists() {
        return None;
    }

    // A missing path would make Cargo run this at every build.
    let paths = git(&["--git-path", "HEAD", "--git-path", "refs/heads", "--git-path", "reftable"])?;
    for path in paths.lines().filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={path}");
    }
    git(&["--short=8", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
