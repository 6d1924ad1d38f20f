//! Parses names and labels as the Prometheus text format 0.0.4 and OpenMetrics write them:
//! `name{label="value",…}`, or `{"any name","any label"="value",…}`.

use strobe_wire::schema::Labels;

/// What identifies a series: its metric name and its labels.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SeriesName {
    /// The metric's name.
    pub name: String,
    /// The other labels, without `__name__`.
    pub labels: Labels,
}

/// Parses a metric name and its labels. Returns `None` for what Prometheus refuses. Lengths are not
/// checked.
#[must_use]
pub fn parse_series(text: &str) -> Option<SeriesName> {
    parse_written_series(text)
        .map(|SeriesName { name, labels }| SeriesName { name, labels: Labels::new(labels.0) })
}

/// Like [`parse_series`], but it keeps labels with empty values.
#[must_use]
pub fn parse_written_series(text: &str) -> Option<SeriesName> {
    let (before, braces) = match text.split_once('{') {
        Some((before, braces)) => (before.trim_ascii(), braces.strip_suffix('}')?),
        None => (text, ""),
    };
    let mut metric = Some(before.to_owned()).filter(|name| !name.is_empty());
    if metric.as_ref().is_some_and(|name| !is_bare_name(name, b"_:")) {
        return None;
    }

    let mut pairs: Vec<(String, String)> = Vec::new();
    let mut rest = braces.trim_ascii();
    while !rest.is_empty() {
        let is_quoted = rest.starts_with('"');
        let name = if is_quoted {
            take_quoted(&mut rest)?
        } else {
            let (name, _) = rest.split_once('=')?;
            rest = rest.get(name.len()..)?;
            name.trim_ascii().to_owned()
        };

        rest = rest.trim_ascii_start();
        if let Some(after_equals) = rest.strip_prefix('=') {
            rest = after_equals.trim_ascii_start();
            let value = take_quoted(&mut rest)?;
            if name.is_empty() || !(is_quoted || is_bare_name(&name, b"_")) {
                return None;
            }
            pairs.push((name, value));
        } else {
            // A quoted string without a value is the metric's name.
            let is_metric = metric.is_none() && !name.is_empty();
            if !is_metric || !(rest.is_empty() || rest.starts_with(',')) {
                return None;
            }
            metric = Some(name);
        }

        // Prometheus accepts both a trailing comma and a missing one.
        rest = rest.trim_ascii_start();
        rest = rest.strip_prefix(',').unwrap_or(rest).trim_ascii_start();
    }

    // Sorting puts repeated names side by side.
    pairs.sort();
    let is_twice = pairs.array_windows().any(|[a, b]| a.0 == b.0);
    let is_renamed = pairs.iter().any(|(name, _)| name == "__name__");
    metric
        .filter(|_| !is_twice && !is_renamed)
        .map(|name| SeriesName { name, labels: Labels(pairs) })
}

/// Renames each label whose name `is_reserved`. As in Prometheus, it is prefixed with `exported_` as often
/// as it takes to find a free name.
pub fn rename_reserved_labels(labels: &mut [(String, String)], is_reserved: impl Fn(&str) -> bool) {
    for index in 0..labels.len() {
        let Some((label, _)) = labels.get(index).filter(|(label, _)| is_reserved(label)) else {
            continue;
        };
        let mut free = format!("exported_{label}");
        while is_reserved(&free) || labels.iter().any(|(name, _)| *name == free) {
            free.insert_str(0, "exported_");
        }
        if let Some((label, _)) = labels.get_mut(index) {
            *label = free;
        }
    }
}

/// Returns whether `name` needs no quotes: letters, digits and `signs`, with no digit first.
fn is_bare_name(name: &str, signs: &[u8]) -> bool {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || signs.contains(&byte))
        && name.bytes().next().is_some_and(|first| !first.is_ascii_digit())
}

/// Removes a quoted string from the start of `text` and unescapes it. Unknown escapes are kept as they are.
fn take_quoted(text: &mut &str) -> Option<String> {
    let mut value = String::new();
    let mut characters = text.strip_prefix('"')?.chars();
    loop {
        match characters.next()? {
            '"' => {
                *text = characters.as_str();
                return Some(value);
            }
            '\\' => match characters.next()? {
                'n' => value.push('\n'),
                other @ ('\\' | '"') => value.push(other),
                other => value.extend(['\\', other]),
            },
            other => value.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What Prometheus' parser of the text format (promlex.l, promparse.go) reads, and what it refuses.
    #[test]
    fn names_and_labels() {
        let of = |name: &str, pairs: &[(&str, &str)]| {
            Some(SeriesName { name: name.to_owned(), labels: Labels::of(pairs) })
        };
        for (text, wanted) in [
            ("a", of("a", &[])),
            ("a:b", of("a:b", &[])),
            ("a{}", of("a", &[])),
            ("a { b = \"x } \\\" \\\\ \\n\" , c=\"\", }", of("a", &[("b", "x } \" \\ \n")])),
            ("a{job=\"x\"}", of("a", &[("job", "x")])),
            ("a{__b=\"c\"}", of("a", &[("__b", "c")])),
            ("a{b=\"C:\\x\"}", of("a", &[("b", "C:\\x")])),
            ("a{b=\"c\" d=\"e\"}", of("a", &[("b", "c"), ("d", "e")])),
            ("{\"a.b\"}", of("a.b", &[])),
            ("{\"a.b\",c=\"d\",}", of("a.b", &[("c", "d")])),
            ("{c=\"d\", \"größe\"}", of("größe", &[("c", "d")])),
            (
                "a{\"host.name\"=\"h\",\"x=y\" = \"z\"}",
                of("a", &[("host.name", "h"), ("x=y", "z")]),
            ),
            ("a{b=c}", None),
            ("a{b=\"c\",b=\"d\"}", None),
            ("a{b=\"c\",,}", None),
            ("a{__name__=\"c\"}", None),
            ("a{b=\"c\"", None),
            ("a{b:c=\"d\"}", None),
            ("a{host.name=\"d\"}", None),
            ("a{\"b\"}", None),
            ("{\"a\" b=\"c\"}", None),
            ("{b=\"c\"}", None),
            ("{\"\"}", None),
            ("a{\"\"=\"b\"}", None),
            ("{}", None),
            ("", None),
            ("1a", None),
            ("a.b", None),
        ] {
            assert_eq!(parse_series(text), wanted, "{text}");
        }
    }
}
