//! Reads YAML into a tree whose nodes know their place in the file.
//!
//! A scalar stays text until its reader asks for a type, as in Prometheus: `010` and `no` are good label
//! values. Errors quote keys but not values, which may be secrets.

mod go_value;
mod node;
mod problem;
mod tree_builder;

#[cfg(test)]
mod tests;

pub use go_value::structure_of;
pub use node::{YamlEntry, YamlNode};
pub use problem::{FileProblem, printable, suggestion};
pub use tree_builder::parse;
