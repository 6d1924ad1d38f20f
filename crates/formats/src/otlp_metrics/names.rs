//! Prometheus' translations of OpenTelemetry's names.

use crate::log_push::PushError;

/// Returns the name with its unit, and with `suffix` last unless that is empty.
pub(super) fn metric_name(name: &str, unit: &str, suffix: &str) -> String {
    let (main, per) = unit.split_once('/').unwrap_or((unit, ""));
    let per = Some(spelled(per, PER_UNITS))
        .filter(|it| !it.is_empty())
        .map(|it| format!("per_{it}"))
        .unwrap_or_default();
    let main = spelled(main, UNITS);

    let mut all = words(name);
    if all.is_empty() {
        return String::new();
    }
    for unit in [&main, &per] {
        if !all.contains(&unit.as_str()) {
            all.push(unit);
        }
    }
    all.retain(|word| *word != suffix);
    all.push(suffix);
    all.retain(|word| !word.is_empty());

    let joined = all.join("_");
    if joined.starts_with(|it: char| it.is_ascii_digit()) { format!("_{joined}") } else { joined }
}

/// Returns a unit as Prometheus' metadata has it, such as `bytes_per_second`.
pub(super) fn unit_name(unit: &str) -> String {
    let (main, per) = unit.split_once('/').unwrap_or((unit, ""));
    match spelled(per, PER_UNITS).as_str() {
        "" => spelled(main, UNITS),
        per => format!("{}_per_{per}", spelled(main, UNITS)).trim_start_matches('_').to_owned(),
    }
}

/// Returns the name with only the characters of Prometheus 2.
pub(super) fn unsuffixed_name(name: &str) -> String {
    let parts = name.split(|it: char| !it.is_ascii_alphanumeric() && !":_".contains(it));
    let joined = Vec::from_iter(parts.filter(|part| !part.is_empty())).join("_");
    if joined.starts_with(|it: char| it.is_ascii_digit()) { format!("_{joined}") } else { joined }
}

/// Like [`metric_name`], but the name keeps its characters.
pub(super) fn unescaped_name(name: &str, unit: &str, suffix: &str) -> String {
    let (main, per) = unit.split_once('/').unwrap_or((unit, ""));
    let (main, per) = (spelled(main, UNITS), spelled(per, PER_UNITS));
    let per = if per.is_empty() { per } else { format!("per_{per}") };

    // An ending that the name has already is taken off with its delimiter, and put back in its place.
    let mut stem = name;
    for ending in [suffix, &per].into_iter().filter(|ending| !ending.is_empty()) {
        let mut before = stem.strip_suffix(ending).unwrap_or_default().chars();
        before.next_back();
        if !before.as_str().is_empty() {
            stem = before.as_str();
        }
    }
    let main = if stem.ends_with(&main) { "" } else { &main };
    Vec::from_iter([stem, main, &per, suffix].into_iter().filter(|part| !part.is_empty())).join("_")
}

pub(super) fn escaped_label(
    key: &str,
    prefixes_underscore: bool,
    keeps_underscores: bool,
) -> Result<String, PushError> {
    let mut name = key.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
    if name.bytes().all(|it| it == b'_') {
        return Err(PushError::Malformed(format!(
            "the attribute \"{key:.64}\" has no ASCII letter or digit in its name"
        )));
    }
    if !keeps_underscores {
        let is_reserved = key.starts_with("__") && key.ends_with("__");
        let mut previous = ' ';
        name.retain(|next| std::mem::replace(&mut previous, next) != '_' || next != '_');
        if is_reserved {
            name = format!("_{name}_");
        }
    }
    Ok(match name.as_bytes() {
        [b'0'..=b'9', ..] => format!("key_{name}"),
        [b'_', second, ..] if *second != b'_' && prefixes_underscore => format!("key{name}"),
        _ => name,
    })
}

fn words(text: &str) -> Vec<&str> {
    text.split(|it: char| !it.is_ascii_alphanumeric() && it != ':')
        .filter(|it| !it.is_empty())
        .collect()
}

/// What stands in braces only says what is counted.
fn spelled(unit: &str, table: &str) -> String {
    let unit = if unit.contains(['{', '}']) { "" } else { unit.trim() };
    let known =
        table.split_whitespace().find_map(|pair| pair.strip_prefix(unit)?.strip_prefix('='));
    words(known.unwrap_or(unit)).join("_")
}

/// `tibibytes` is Prometheus' spelling.
const UNITS: &str = "1= %=percent ns=nanoseconds us=microseconds ms=milliseconds s=seconds min=minutes h=hours d=days
    By=bytes KBy=kilobytes MBy=megabytes GBy=gigabytes TBy=terabytes KiBy=kibibytes MiBy=mebibytes GiBy=gibibytes
    TiBy=tibibytes A=amperes Cel=celsius g=grams Hz=hertz J=joules m=meters V=volts W=watts";
const PER_UNITS: &str = "s=second m=minute h=hour d=day w=week mo=month y=year";
