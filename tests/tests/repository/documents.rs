//! The manual tells the truth about what can be compared: findings, keys, links.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use strobe_broker::findings::CODES;
use strobe_wire::settings::SettingKey;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|why| panic!("{}: {why}", path.display()))
}

/// Each finding's heading stands once in `docs/runbooks.md`, with something to do under it.
#[test]
fn every_finding_has_a_runbook() {
    let text = read(&root().join("docs/runbooks.md"));
    let sections: Vec<&str> = text.split("\n### ").skip(1).collect();
    for code in CODES {
        let of: Vec<&&str> =
            sections.iter().filter(|section| section.lines().next() == Some(code)).collect();
        assert_eq!(of.len(), 1, "docs/runbooks.md: `### {code}` stands {} times", of.len());
        assert!(of[0].contains("*Do:*"), "{code}: nothing to do");
    }
}

/// A newcomer follows these paths first, and a move leaves them behind.
#[test]
fn the_architecture_names_files_that_exist() {
    let text = ["ARCHITECTURE.md", "docs/internals/data-paths.md"]
        .map(|page| read(&root().join(page)))
        .concat();
    let quoted = text.split('`').skip(1).step_by(2);
    let paths: Vec<&str> = quoted.filter(|word| word.trim_end_matches('/').contains('/')).collect();

    assert!(20 < paths.len(), "the paths were found");
    for path in paths {
        assert!(root().join(path).exists(), "ARCHITECTURE.md: there is no {path}");
    }
}

/// The table of keys is that of the programs. `STROBE_BLESS=1` writes it.
#[test]
fn every_key_is_documented() {
    let path = root().join("docs/reference/configuration.md");
    let text = read(&path);
    let (before, rest) = text.split_once(TABLE_BEGINS).expect("the table's place");
    let (found, after) = rest.split_once(TABLE_ENDS).expect("the table's end");
    let wanted = table();
    if std::env::var_os("STROBE_BLESS").is_some() {
        let text = [before, TABLE_BEGINS, &wanted, TABLE_ENDS, after].concat();
        std::fs::write(&path, text).expect("writable");
        return;
    }
    let found: Vec<&str> = found.lines().collect();
    for line in wanted.lines() {
        assert!(
            found.contains(&line),
            "docs/reference/configuration.md lacks, or has otherwise:\n{line}"
        );
    }
    assert_eq!(
        found.len(),
        wanted.lines().count(),
        "docs/reference/configuration.md has keys of its own"
    );
}

const TABLE_BEGINS: &str = "<!-- keys: `STROBE_BLESS=1 cargo test --workspace --test repository documents::` writes them -->\n";
const TABLE_ENDS: &str = "<!-- end of keys -->";

fn table() -> String {
    let programs =
        [strobe_agent::config::KEYS, strobe_broker::config::KEYS, strobe_viz::config::KEYS];
    let mut text = String::from("\n| key | flag | default | |\n|---|---|---|---|\n");
    for SettingKey { name, flag, default, help, .. } in programs.into_iter().flatten() {
        let help = help.replace('|', "\\|").replace('*', "\\*");
        let default = if default.is_empty() { String::new() } else { format!("`{default}`") };
        text.push_str(&format!("| `{name}` | `--{flag}` | {default} | {help} |\n"));
    }
    text.push('\n');
    text
}

#[test]
fn every_command_is_in_the_manual() {
    let pages: Vec<String> =
        pages_below(&root().join("docs")).iter().map(|page| read(page)).collect();
    // A command may be wrapped at any of its spaces.
    let words: Vec<&str> = pages.iter().flat_map(|page| page.split_whitespace()).collect();
    let manual = words.join(" ");

    let help = read(&root().join("tests/golden/surface/help.txt"));
    let commands: Vec<&str> =
        help.lines().filter_map(|line| line.strip_prefix("$ ")?.strip_suffix(" --help")).collect();
    assert!(commands.contains(&"strobe key revoke"));
    let missing: Vec<_> = commands.iter().filter(|command| !manual.contains(**command)).collect();
    assert!(missing.is_empty(), "no page has {missing:?}");
}

/// Links between the documents lead somewhere.
#[test]
fn links_lead_somewhere() {
    let mut pages = pages_below(&root().join("docs"));
    let at_the_root =
        ["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];
    pages.extend(at_the_root.map(|name| root().join(name)));

    let texts: BTreeMap<PathBuf, String> =
        pages.iter().map(|page| (page.canonicalize().expect("it is there"), read(page))).collect();
    for (page, text) in &texts {
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if link.starts_with("http") {
                continue;
            }
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let folder = page.parent().expect("in a folder");
            let to = if file.is_empty() { page.clone() } else { folder.join(file) };
            let to = to.canonicalize().unwrap_or_else(|_| panic!("{}: {link}", page.display()));
            let is_there = anchor.is_empty() || has_heading(&read(&to), anchor);
            assert!(is_there, "{} links to {link}, which is not there", page.display());
        }
    }
}

fn pages_below(folder: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("readable").path();
        if path.is_dir() {
            pages.extend(pages_below(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }
    pages
}

/// Whether a heading has this anchor, as GitHub makes it.
fn has_heading(text: &str, anchor: &str) -> bool {
    text.lines().filter(|line| line.starts_with('#')).any(|line| {
        let title = line.trim_start_matches(['#', ' ']).to_lowercase();
        let kept = title.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().replace(' ', "-") == anchor
    })
}
