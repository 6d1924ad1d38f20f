//! House rules that no lint knows, each with its reason.

use std::path::{Path, PathBuf};

fn sources() -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace");
    let mut todo = vec![root.to_path_buf()];
    let mut found = Vec::new();
    while let Some(folder) = todo.pop() {
        for entry in std::fs::read_dir(folder).expect("readable").flatten() {
            let path = entry.path();
            let name = entry.file_name().to_string_lossy().into_owned();
            if path.is_dir() && !["target", "node_modules", ".git", "dist"].contains(&&*name) {
                todo.push(path);
            } else if name.ends_with(".rs") {
                found.push((path.clone(), std::fs::read_to_string(&path).expect("UTF-8")));
            }
        }
    }
    assert!(found.len() > 10, "the tree was found");
    found
}

/// A file does one job; past 500 lines of code it does two. Blank lines, comments and tests are free,
/// so that there is never a reason to leave them out.
#[test]
fn no_file_does_two_jobs() {
    for (path, text) in sources() {
        let lines = lines_of_code(&text);
        let most = LINES_OF_CODE_MAX;
        assert!(lines <= most, "{}: {lines} lines of code; {most} allowed", path.display());
    }
}

/// Lines before the file's tests that are neither blank nor only a comment.
fn lines_of_code(text: &str) -> usize {
    let before_tests = text.split("#[cfg(test)]").next().unwrap_or_default();

    before_tests
        .lines()
        .map(str::trim_start)
        .filter(|line| !line.is_empty() && !line.starts_with("//"))
        .count()
}

#[test]
fn only_code_counts_as_code() {
    let text = "//! What it is.\n\nfn f() {\n    // Why.\n    g(); // and more\n}\n#[cfg(test)]\nmod tests;\n";
    assert_eq!(lines_of_code(text), 3);
}

/// A reader meets the purpose before the code.
#[test]
fn every_file_says_what_it_is() {
    for (path, text) in sources() {
        assert!(text.starts_with("//!"), "{}: starts without a module doc", path.display());
    }
}

/// An ignored test is a test that nobody runs.
#[test]
fn nothing_is_ignored() {
    let mark = concat!("#[", "ignore");
    for (path, text) in sources() {
        assert!(!text.contains(mark), "{}: has an ignored test", path.display());
    }
}

const LINES_OF_CODE_MAX: usize = 500;
