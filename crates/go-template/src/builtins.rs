//! The names of Go's built-in template functions.

/// Returns whether `name` is a function that every Go template has.
pub fn is_builtin(name: &str) -> bool {
    PRINTERS.contains(&name) || OTHERS.contains(&name)
}

/// The functions that turn any values into text.
pub const PRINTERS: [&str; 6] = ["print", "printf", "println", "html", "js", "urlquery"];
const OTHERS: [&str; 13] =
    ["and", "or", "not", "len", "index", "slice", "call", "eq", "ne", "lt", "le", "gt", "ge"];
