//! Turns nested attributes into flat names and text values, as Loki's labels and structured metadata need them.

use foldhash::fast::FixedState;
use foldhash::{HashMap, HashSet};
use serde_json::Value;
use std::borrow::Cow;
use std::hash::BuildHasher;
use strobe_wire::limits::LABEL_NAME_BYTES_MAX;
use strobe_wire::logs::{ENTRY_METADATA_BYTES_MAX, LogMetadata, MetadataField};

/// Passes on the leaves of a value. The keys of nested objects are joined by underscores.
pub(super) fn flatten(name: &str, value: &Value, on_field: &mut dyn FnMut(MetadataField<'_>)) {
    match value {
        // Deeper keys would be cut from the names, so what is below is kept as JSON.
        Value::Object(fields) if name.len() < LABEL_NAME_BYTES_MAX => {
            for (key, value) in fields {
                flatten(&format!("{name}_{key}"), value, on_field);
            }
        }
        Value::Null => {}
        _ => on_field(MetadataField { name: &label_name(name), value: &as_text(value) }),
    }
}

/// Returns a string as it is, nothing for null, and any other value as JSON.
pub(super) fn as_text(value: &Value) -> Cow<'_, str> {
    match value {
        Value::String(text) => Cow::Borrowed(text),
        Value::Null => Cow::Borrowed(""),
        other => Cow::Owned(other.to_string()),
    }
}

/// Replaces the characters that a label name cannot have by underscores.
pub(super) fn label_name(name: &str) -> Cow<'_, str> {
    let is_valid = |character: char| character.is_ascii_alphanumeric() || character == '_';
    let has_valid_start = name.starts_with(|first: char| !first.is_ascii_digit());
    if has_valid_start && name.len() <= LABEL_NAME_BYTES_MAX && name.chars().all(is_valid) {
        return Cow::Borrowed(name);
    }

    // A name in another script would be all underscores, and equal to any other of its length.
    if !name.is_ascii() && !name.contains(|character: char| character.is_ascii_alphabetic()) {
        let code = |character: char| match character {
            '0'..='9' => character.to_string(),
            _ if character.is_ascii() => "_".to_owned(),
            _ => format!("u{:04x}", u32::from(character)),
        };
        let codes: String = name.chars().take(LABEL_NAME_BYTES_MAX).map(code).collect();
        return Cow::Owned(label_name(&codes).into_owned());
    }

    let prefix = if has_valid_start { "" } else { "key_" };
    let rest = name.chars().map(|character| if is_valid(character) { character } else { '_' });
    Cow::Owned(prefix.chars().chain(rest).take(LABEL_NAME_BYTES_MAX).collect())
}

/// Returns the metadata with `_2`, `_3` and so on after each name that an earlier field has with another value, or
/// `None` if no name occurs twice. A query sees only the first field of a name.
pub(super) fn with_distinct_names(
    metadata: LogMetadata<'_>,
    hashes: &mut Vec<u64>,
) -> Option<Vec<u8>> {
    hashes.clear();
    hashes.extend(metadata.fields().map(|field| FixedState::default().hash_one(field.name)));
    hashes.sort_unstable();
    hashes.array_windows().find(|[first, second]| first == second)?;

    let mut taken: HashSet<String> = metadata.fields().map(|field| field.name.to_owned()).collect();
    let mut first_values = HashMap::default();
    let mut numbers = HashMap::default();
    let mut out = Vec::new();
    for field in metadata.fields() {
        if *first_values.entry(field.name).or_insert(field.value) == field.value {
            field.append_to(&mut out);
            continue;
        }
        let stem = field.name.get(..LABEL_NAME_BYTES_MAX - SUFFIX_BYTES_MAX).unwrap_or(field.name);
        let unused = numbers.entry(stem).or_insert(2_u32..);
        let name = &unused
            .map(|number| format!("{stem}_{number}"))
            .find(|name| taken.insert(name.clone()))?;
        MetadataField { name, ..field }.append_to(&mut out);
    }
    Some(out)
}

/// Returns the metadata with its longest values cut, so that it fits an entry. `None` if its names alone do not.
pub(super) fn with_shorter_values(metadata: LogMetadata<'_>) -> Option<Vec<u8>> {
    let mut lengths: Vec<usize> = metadata.fields().map(|field| field.value.len()).collect();
    let other_bytes =
        metadata.0.len() - lengths.iter().sum::<usize>() + SUFFIX_BYTES_MAX * lengths.len();
    let mut room = ENTRY_METADATA_BYTES_MAX.checked_sub(other_bytes)?;

    // Short values stay whole, and the others share the rest evenly.
    lengths.sort_unstable();
    let mut length_max = usize::MAX;
    for (&length, count_left) in lengths.iter().zip((1..=lengths.len()).rev()) {
        if length > room / count_left {
            length_max = room / count_left;
            break;
        }
        room -= length;
    }

    let mut out = Vec::new();
    for field in metadata.fields() {
        let value = field.value.get(..field.value.floor_char_boundary(length_max))?;
        MetadataField { value, ..field }.append_to(&mut out);
    }
    Some(out)
}

const SUFFIX_BYTES_MAX: usize = 8;
