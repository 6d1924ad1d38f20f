//! The syntax that the options of scrape targets and commands share.

use strobe_wire::settings::{pairs, size_bytes};

/// Parses a list of `name=text` pairs, each with `make`.
pub(super) fn parse_named<T>(
    text: &str,
    make: fn(&str, &str) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    let all = pairs(text)?;
    if NAMES_MAX < all.len() {
        return Err(format!("{} entries; at most {NAMES_MAX} are allowed", all.len()));
    }

    // A name becomes part of a section's name, so it must be plain and unique.
    for (index, (name, _)) in all.iter().enumerate() {
        let plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_';
        if name.is_empty() || 40 < name.len() || !name.bytes().all(plain) {
            return Err(format!(
                "invalid name {name:?}: expected 1 to 40 characters from a-z, 0-9 and '_'"
            ));
        }
        if all.iter().take(index).any(|(other, _)| other == name) {
            return Err(format!("duplicate name {name:?}"));
        }
    }

    all.iter()
        .map(|(name, text)| make(name, text).map_err(|why| format!("{name}: {why}")))
        .collect()
}

/// Splits `text` at white space. Single and double quotes group words; there are no escapes.
pub(crate) fn split_words(text: &str) -> Result<Vec<String>, String> {
    let (mut words, mut word, mut open) = (Vec::new(), None::<String>, None);
    for character in text.chars() {
        match (open, character) {
            (Some(quote), _) if quote == character => open = None,
            (None, '\'' | '"') => {
                open = Some(character);

                // Empty quotes are a word too.
                word.get_or_insert_default();
            }
            (None, _) if character.is_ascii_whitespace() => words.extend(word.take()),
            (_, character) => word.get_or_insert_default().push(character),
        }
    }

    words.extend(word);
    if open.is_some() { Err("unterminated quote".to_owned()) } else { Ok(words) }
}

pub(super) fn parse_size(text: &str) -> Result<usize, String> {
    let found = size_bytes(text).ok().filter(|found| (1 << 10..=64 << 20).contains(found));
    let found = found.and_then(|found| usize::try_from(found).ok());
    found.ok_or_else(|| "expected 1KiB to 64MiB".to_owned())
}

pub(super) fn parse_series_count(text: &str) -> Result<usize, String> {
    let found = text.parse().ok().filter(|found| (1..=SERIES_MAX).contains(found));
    found.ok_or_else(|| format!("expected 1 to {SERIES_MAX}"))
}

/// At 400 series a section, plus one partly filled section for each input, this many fit into the schema
/// table beside the host's own.
const SERIES_MAX: usize = 50_000;
/// The limit on scrape targets, and likewise on commands.
const NAMES_MAX: usize = 64;
