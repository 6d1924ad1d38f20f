//! The tests of one crate reuse the dependencies that were compiled for the tests of all crates.

use std::collections::BTreeSet;
use std::process::Command;

#[test]
fn each_crate_gets_the_features_of_the_workspace() {
    let workspace = builds(&["--workspace"]);
    let members = builds(&["--workspace", "--depth=0"]);
    assert!(members.len() > 20, "{members:?}");

    for member in members.iter().map(|build| name(build)).filter(|it| !WITHOUT_TESTS.contains(it)) {
        let alone = builds(&["--package", member]);

        // `scripts/test` sets the features of the crate itself.
        let differing: Vec<_> =
            alone.difference(&workspace).filter(|build| name(build) != member).collect();
        let wanted: Vec<_> = workspace
            .iter()
            .filter(|build| differing.iter().any(|it| name(it) == name(build)))
            .collect();
        assert!(
            differing.is_empty(),
            "{member} builds {differing:#?}, and the workspace {wanted:#?}. Enable the missing features in \
             tests/features/Cargo.toml, or for Strobe's own crates in the dev-dependencies of {member}"
        );
    }
}

/// Returns the name, version and features of each crate that the selected tests need.
fn builds(selection: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--frozen", "--prefix=none", "--format={p} [{f}]"])
        // `cargo tree` confuses a build dependency with the same crate in a program.
        .arg("--edges=normal,dev,no-proc-macro")
        .args(selection)
        .output()
        .expect("Cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let text = String::from_utf8_lossy(&output.stdout);
    let lines = text.lines().filter(|line| !line.is_empty());
    lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

fn name(build: &str) -> &str {
    build.split_once(' ').expect("a name and a version").0
}

const WITHOUT_TESTS: [&str; 3] = ["strobe-log-c", "strobe-test-features", "strobe-test-support"];
