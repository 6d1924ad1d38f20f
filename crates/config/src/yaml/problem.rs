//! An error or a warning about a place in a configuration file.

use std::fmt;

/// What is wrong, and where. Printed as `file:line:column: message`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub struct FileProblem {
    pub file: String,
    /// Counts from 1. It is 0 if the problem concerns the whole file.
    pub line: usize,
    pub column: usize,
    pub message: String,
}

impl FileProblem {
    /// Returns a problem that concerns a whole file.
    #[must_use]
    pub fn new(file: &str, message: impl Into<String>) -> Self {
        Self { file: file.to_owned(), line: 0, column: 0, message: message.into() }
    }
}

impl fmt::Display for FileProblem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&printable(&self.file))?;
        for number in [self.line, self.column].into_iter().take_while(|number| *number != 0) {
            write!(out, ":{number}")?;
        }
        write!(out, ": {}", printable(&self.message))
    }
}

/// Escapes control characters, which a terminal would obey.
pub fn printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        if letter.is_control() {
            out.extend(letter.escape_default());
        } else {
            out.push(letter);
        }
    }
    out
}

/// Returns "; did you mean …?" if one of `known` is close to `name`, and otherwise the empty text.
#[expect(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
pub fn suggestion<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    // The distance costs the product of two lengths.
    if NAME_BYTES_MAX < name.len() {
        return String::new();
    }

    let name = name.to_lowercase();
    let distances =
        known.into_iter().map(|known| (strsim::osa_distance(&known.to_lowercase(), &name), known));
    match distances.min() {
        Some((distance, closest)) if distance <= (name.len() / 3).clamp(1, 3) => {
            format!("; did you mean `{closest}`?")
        }
        _ => String::new(),
    }
}

const NAME_BYTES_MAX: usize = 100;
