//! Which files of a crate import each other in circles.
//!
//! A file imports another when its code names a path that leads there. Re-exports are followed to the file
//! that defines the item; a `mod` line, or a `use` of a name that the file only hands on, imports nothing.

use std::collections::{BTreeMap, BTreeSet};

/// The source of one crate, by module path: `crate`, `crate::ring`, `crate::ring::memory`.
pub(super) struct ImportGraph {
    modules: BTreeMap<String, ModulePaths>,
}

/// The paths that one file names.
#[derive(Default)]
struct ModulePaths {
    /// What `use` brings in, by the name that it has here.
    bindings: BTreeMap<String, String>,
    /// Every path and bare name in the rest of the code.
    mentions: BTreeSet<String>,
}

impl ImportGraph {
    pub(super) fn new(sources: &BTreeMap<String, &str>) -> Self {
        let modules = sources.iter().map(|(name, text)| (name.clone(), ModulePaths::parse(text)));
        Self { modules: modules.collect() }
    }

    /// Returns each set of two or more modules of which every one leads to every other.
    pub(super) fn circles(&self) -> BTreeSet<BTreeSet<String>> {
        let edges = self.modules.keys().map(|name| (name.clone(), self.imports(name))).collect();
        let reached: BTreeMap<_, _> =
            self.modules.keys().map(|name| (name, reachable(&edges, name))).collect();

        let circles = reached.iter().map(|(name, others)| {
            others.iter().filter(|other| reached[other].contains(*name)).cloned().collect()
        });
        circles.filter(|circle: &BTreeSet<String>| 1 < circle.len()).collect()
    }

    /// Returns the other modules that `module` imports.
    pub(super) fn imports(&self, module: &str) -> BTreeSet<String> {
        let paths = self.modules[module].mentions.iter();
        let targets = paths.filter_map(|path| self.resolve(module, path, HOPS_MAX));
        targets.filter(|target| target != module).collect()
    }

    /// Finds the module that defines what `path` means inside `module`. Other crates' items have none.
    fn resolve(&self, module: &str, path: &str, hops: usize) -> Option<String> {
        let hops = hops.checked_sub(1)?;
        let bindings = &self.modules.get(module)?.bindings;
        let (first, rest) = path.split_once("::").unwrap_or((path, ""));
        let child = format!("{module}::{first}");

        let next = match first {
            "crate" => "crate",
            "self" => module,
            "super" => module.rsplit_once("::")?.0,
            _ if !rest.is_empty() && self.modules.contains_key(&child) => &child,
            _ => {
                let Some(bound) = bindings.get(first) else {
                    // A bare word that ends at a module's name is a variable that is called like it.
                    let is_item = rest.is_empty() || first.starts_with(char::is_uppercase);
                    let is_module = self.modules.contains_key(&child);
                    return (is_item && !is_module).then(|| module.to_owned());
                };
                return self.resolve(module, &path.replacen(first, bound, 1), hops);
            }
        };
        if rest.is_empty() { None } else { self.resolve(next, rest, hops) }
    }
}

impl ModulePaths {
    fn parse(text: &str) -> Self {
        let mut paths = Self::default();
        let mut statement = String::new();

        for line in text.lines().filter_map(|line| line.trim().split("//").next()) {
            let item = super::without_visibility(line);
            if item.starts_with("use ") || !statement.is_empty() {
                statement += item.trim_start_matches("use ").trim();
                if statement.ends_with(';') {
                    paths.bind(&std::mem::take(&mut statement));
                }
            } else if !item.starts_with("mod ") {
                // Every other piece between quotes is a string.
                item.split('"').step_by(2).for_each(|code| paths.mention(code));
            }
        }
        paths
    }

    /// Takes a `use` tree apart: `a::{self, b::C as D};`.
    fn bind(&mut self, tree: &str) {
        let mut prefixes = Vec::new();

        for piece in tree.split_inclusive(['{', '}', ',', ';']) {
            let leaf = piece.trim_matches(['{', '}', ',', ';', ' ']);
            if piece.ends_with('{') {
                prefixes.push(leaf);
            } else if leaf.ends_with('*') {
                self.mentions.insert(prefixes.concat() + leaf);
            } else if !leaf.is_empty() {
                let full = (prefixes.concat() + leaf).replace("::self", "");
                let name = full.rsplit([':', ' ']).next().unwrap_or_default();
                let path = full.split(' ').next().unwrap_or_default();
                self.bindings.insert(name.to_owned(), path.to_owned());
            }
            if piece.ends_with('}') {
                prefixes.pop();
            }
        }
    }

    fn mention(&mut self, code: &str) {
        let code = code.replace("..", " ");
        let words = code.split(|c: char| !c.is_alphanumeric() && !"_:.".contains(c));

        // What stands behind a dot, or before a single colon, is a field or a method.
        let paths = words.filter_map(|word| word.split('.').next());
        let paths = paths.map(|path| path.trim_end_matches("::"));
        self.mentions.extend(paths.filter(|path| !path.ends_with(':')).map(str::to_owned));
    }
}

fn reachable(edges: &BTreeMap<String, BTreeSet<String>>, start: &str) -> BTreeSet<String> {
    let mut reached = BTreeSet::new();
    let mut waiting: Vec<&String> = edges[start].iter().collect();

    while let Some(module) = waiting.pop() {
        if reached.insert(module.clone()) {
            waiting.extend(&edges[module]);
        }
    }
    reached
}

/// Ends the search where a name is bound to a path that begins with itself, as in `use memchr::memchr`.
const HOPS_MAX: usize = 32;

#[test]
fn a_circle_is_followed_through_re_exports() {
    let sources = [
        ("crate", "mod a;\nmod b;\nmod c;\npub use a::First;\npub use c::Third;"),
        (
            "crate::a",
            "use crate::b::{\n    self,\n};\npub struct First(b::Second); // crate::Third",
        ),
        ("crate::b", "use super::First as Other;\npub struct Second(Box<Other>);"),
        ("crate::c", "pub struct Third(crate::First);"),
    ];
    let graph = ImportGraph::new(&sources.map(|(name, text)| (name.to_owned(), text)).into());

    let circle = ["crate::a", "crate::b"].map(str::to_owned).into();
    assert_eq!(graph.circles(), [circle].into());
    assert_eq!(graph.imports("crate::c"), ["crate::a".to_owned()].into());
}
