//! The broker's features form a stack: each may import only those below it.

use super::imports::ImportGraph;
use super::{modules, sources};
use std::collections::BTreeMap;

/// The order is that of the `mod` lines in `broker/src/lib.rs`, so a new feature is listed only there.
#[test]
fn imports_in_the_broker_point_down() {
    let files = sources("broker");
    let modules = modules(&files);
    let layers = layers(modules["crate"]);
    assert!(layers.len() > 10, "the layers were found: {layers:?}");

    let places = upward_imports(&modules, &layers);
    assert!(
        places.is_empty(),
        "move what is imported down, or its user up; the order is {layers:?}:\n{}",
        places.join("\n")
    );
}

#[test]
fn an_upward_import_is_found_behind_a_re_export() {
    let root = "mod top;\nmod bottom;\npub use top::inner::High;";
    let sources = [
        ("crate", root),
        ("crate::top", "pub mod inner;"),
        ("crate::top::inner", "pub struct High(crate::bottom::Low);"),
        ("crate::bottom", "use crate::High;\npub struct Low(Box<High>);"),
    ];
    let modules = sources.map(|(name, text)| (name.to_owned(), text)).into();

    let places = upward_imports(&modules, &layers(root));
    assert_eq!(places, ["crate::bottom imports crate::top::inner"]);
}

/// Returns the modules that a crate's root declares, from the top down.
fn layers(root: &str) -> Vec<&str> {
    let items = root.lines().map(super::without_visibility);
    items.filter_map(|item| item.strip_prefix("mod ")?.split(';').next()).collect()
}

fn upward_imports(modules: &BTreeMap<String, &str>, layers: &[&str]) -> Vec<String> {
    let graph = ImportGraph::new(modules);
    let depth = |module: &str| {
        let layer = module.split("::").nth(1)?;
        layers.iter().position(|known| *known == layer)
    };

    let mut places = Vec::new();
    for module in modules.keys() {
        let Some(own) = depth(module) else { continue };
        let above = |imported: &String| depth(imported).is_some_and(|other| other < own);
        let upward = graph.imports(module).into_iter().filter(above);
        places.extend(upward.map(|imported| format!("{module} imports {imported}")));
    }
    places
}
