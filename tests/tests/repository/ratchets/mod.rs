//! How the source reads, in numbers that may only fall. A test that fails lists the places that it counted.

mod imports;

use imports::ImportGraph;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A file of a crate's own code, without its tests.
struct SourceFile {
    /// From the workspace on: `agent/src/ring/mod.rs`.
    path: String,
    code: String,
}

/// A reader who looks for one of them finds the other.
#[test]
fn no_type_name_stands_twice_in_a_crate() {
    let mut places = Vec::new();

    for files in CRATES.map(sources) {
        let mut seen = BTreeSet::new();
        for file in &files {
            let repeated =
                file.code.lines().filter_map(type_name).filter(|name| !seen.insert(*name));
            places.extend(repeated.map(|name| format!("{}: {name} again", file.path)));
        }
    }
    assert_count(&places, 0);
}

/// A tuple says nothing of what its parts are; a struct does.
#[test]
fn bare_tuples_only_get_fewer() {
    let mut places = Vec::new();

    for file in CRATES.into_iter().flat_map(sources) {
        for rest in file.code.split("fn ").skip(1) {
            let signature = rest.split(['{', ';']).next().unwrap_or_default().replace("()", " ");
            // These parentheses group bounds, as in `&(dyn Fn() + Sync)`.
            let signature = signature.replace("&(dyn ", " ").replace("&(impl ", " ");
            let name = signature.split(['(', '<', ' ']).next().unwrap_or_default();
            let tuples = TUPLE_STARTS.iter().flat_map(|start| signature.matches(start));
            places.extend(tuples.map(|_| format!("{}: a tuple in fn {name}", file.path)));
        }
    }
    assert_count(&places, BARE_TUPLES);
}

/// Three words are the least that says anything.
#[test]
fn public_items_have_a_sentence() {
    let files = CRATES.into_iter().flat_map(sources);
    let places: Vec<String> = files.flat_map(|file| without_a_sentence(&file)).collect();
    assert_count(&places, 0);
}

/// Files in a circle can only be understood together.
#[test]
fn circles_of_imports_are_small_and_only_get_fewer() {
    let (mut places, mut circles) = (Vec::new(), Vec::new());

    for name in CRATES {
        let files = sources(name);
        let graph = ImportGraph::new(&modules(&files));
        let all = graph.circles();
        circles.extend(all.iter().map(|circle| format!("{name}/: {circle:?}")));
        for circle in all.iter().filter(|circle| CIRCLE_FILES_MAX < circle.len()) {
            for module in circle {
                let (size, imported) = (circle.len(), &graph.imports(module) & circle);
                places.push(format!("{name}/: circle of {size}: {module} imports {imported:?}"));
            }
        }
    }
    assert_count(&places, 0);
    assert_count(&circles, CIRCLES);
}

fn assert_count(places: &[String], allowed: usize) {
    let (count, list) = (places.len(), places.join("\n"));
    assert!(count <= allowed, "{count} places, {allowed} allowed:\n{list}");
    assert!(count == allowed, "{count} places are left of {allowed}: write the new number down");
}

/// Reads a crate's files.
fn sources(crate_name: &str) -> Vec<SourceFile> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut folders = vec![format!("{crate_name}/src")];
    let mut files = Vec::new();

    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(root.join(&folder)).expect("readable").flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let stem = name.trim_end_matches(".rs");
            if stem.ends_with("tests") || stem.starts_with("test_") {
                continue;
            }

            let path = format!("{folder}/{name}");
            if entry.path().is_dir() {
                folders.push(path);
            } else if name.ends_with(".rs") {
                let text = std::fs::read_to_string(entry.path()).expect("UTF-8");
                let code = text.split("mod tests {").next().unwrap_or_default().to_owned();
                files.push(SourceFile { path, code });
            }
        }
    }

    assert!(!files.is_empty(), "{crate_name} was found");
    files
}

/// Gives each file its module path. `main.rs` is the root where there is no `lib.rs`.
fn modules(files: &[SourceFile]) -> BTreeMap<String, &str> {
    let has_library = files.iter().any(|file| file.path.ends_with("/lib.rs"));
    let root = if has_library { "lib" } else { "main" };

    let modules = files.iter().map(|file| {
        let parts = file.path.trim_end_matches(".rs").split('/');
        let parts = parts.skip_while(|part| *part != "src").skip(1);
        let parts = parts.filter(|part| !["mod", root].contains(part));
        (parts.fold("crate".to_owned(), |path, part| path + "::" + part), file.code.as_str())
    });
    modules.collect()
}

fn type_name(line: &str) -> Option<&str> {
    let item = without_visibility(line.trim_start());
    let rest = ["struct ", "enum ", "trait "].iter().find_map(|kind| item.strip_prefix(kind))?;
    rest.split(|c: char| !c.is_alphanumeric()).next()
}

fn without_a_sentence(file: &SourceFile) -> Vec<String> {
    let mut places = Vec::new();
    let (mut comment, mut is_inside_attribute) = (String::new(), false);

    for line in file.code.lines().map(str::trim_start) {
        if let Some(words) = line.strip_prefix("///") {
            comment += words;
            continue;
        }

        // Attributes stand between a comment and its item, some over several lines.
        if is_inside_attribute || line.starts_with("#[") {
            is_inside_attribute = !line.ends_with(']');
            continue;
        }

        let item = line.strip_prefix("pub ").unwrap_or_default();
        let first_sentence = comment.split(". ").next().unwrap_or_default();
        if ITEM_STARTS.iter().any(|start| item.starts_with(start))
            && first_sentence.split_whitespace().count() < 3
        {
            places.push(format!("{}: no sentence for {line}", file.path));
        }
        comment.clear();
    }
    places
}

fn without_visibility(line: &str) -> &str {
    let restricted = line.strip_prefix("pub(").and_then(|rest| rest.split_once(") "));
    line.strip_prefix("pub ").or_else(|| restricted.map(|(_, rest)| rest)).unwrap_or(line)
}

/// Those that are left are pairs of a name and a value, or the two ends of a queue.
/// One of them is dictated by a trait of quinn-proto: `early_crypto`.
const BARE_TUPLES: usize = 13;
/// Most are a type whose methods are spread over several files.
const CIRCLES: usize = 61;
const CIRCLE_FILES_MAX: usize = 3;
const TUPLE_STARTS: [&str; 6] = [": (", ": &(", "-> (", "Option<(", "Result<(", "Vec<("];
const ITEM_STARTS: [&str; 6] = ["fn ", "struct ", "enum ", "trait ", "const ", "static "];
const CRATES: [&str; 34] = [
    "agent",
    "agent/kernel",
    "broker",
    "broker/access",
    "broker/alerting",
    "broker/base",
    "broker/changes",
    "broker/copies",
    "broker/dashboards",
    "broker/forwarding",
    "broker/hosts",
    "broker/logs",
    "broker/metrics",
    "broker/operations",
    "broker/scraping",
    "cli",
    "crates/cluster",
    "crates/discovery",
    "crates/formats",
    "crates/go-template",
    "crates/logs/logql",
    "crates/logs/patterns",
    "crates/logs/pipeline",
    "crates/logs/store",
    "crates/metrics/promql",
    "crates/storage/bucket",
    "crates/storage/copies",
    "crates/storage/journal",
    "crates/storage/store",
    "hugepage-config",
    "perf",
    "tests/sim",
    "viz",
    "wire",
];
