//! Writes the items of a TOML list or table as one text, and splits that text again.
//!
//! ```text
//! [agent.labels]
//! dn = "ou=ops,dc=example"      ─▶   "dn=ou=ops,dc=example",site=berlin
//! site = "berlin"
//! ```
//!
//! An item with a comma is quoted as a whole, as in CSV. The fleet's configuration travels in this form. No
//! label name begins with a quote, so a program that does not know the form refuses it and never misreads it.

/// Splits a comma-separated list. An item in double quotes may contain commas, and `""` for a quote.
#[must_use]
pub fn list_items(text: &str) -> Vec<String> {
    let mut items = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        // A quote that does not begin its item is an ordinary character.
        let is_quoted = rest.starts_with('"');
        let mut is_open = false;
        let is_separator = |byte: u8| {
            is_open ^= is_quoted && byte == b'"';
            byte == b',' && !is_open
        };
        let end = rest.bytes().position(is_separator).unwrap_or(rest.len());
        let item = rest.get(..end).unwrap_or(rest).trim_end();
        rest = rest.get(end + 1..).unwrap_or("").trim_start();

        match item.strip_prefix('"').and_then(|inner| inner.strip_suffix('"')) {
            Some(inner) => items.push(inner.replace("\"\"", "\"")),
            None if item.is_empty() => {}
            None => items.push(item.to_owned()),
        }
    }
    items
}

/// Appends `item` to `list`, in the syntax of the setting `key`.
pub(crate) fn append_item(key: &str, list: &mut String, item: &str) {
    if item.is_empty() {
        return;
    }

    // Regular expressions are alternatives of each other, and a role map has one group a line.
    if !list.is_empty() {
        list.push(match key {
            _ if key.ends_with("_exclude") => '|',
            _ if key.ends_with(".roles") => '\n',
            _ => ',',
        });
    }

    // Names and addresses cannot contain a comma, so in other lists one can only be meant as a separator.
    let is_free_text =
        ["labels", ".rules", ".statsd", ".pipelines"].iter().any(|end| key.ends_with(end));
    if is_free_text && (item.contains(',') || item.starts_with('"')) {
        list.push('"');
        list.push_str(&item.replace('"', "\"\""));
        list.push('"');
    } else {
        list.push_str(item);
    }
}

/// Formats one entry of a table as `name=value`.
pub(crate) fn pair(name: &str, value: &str) -> String {
    // Such a name would pass for a shorter one. With its quotes it is refused, like any other invalid name.
    if name.contains('=') { format!("{name:?}={value}") } else { format!("{name}={value}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_without_quoted_items_are_split_at_every_comma() {
        assert_eq!(list_items(" a=C:\\ ,, b=\"x\",c=5\","), ["a=C:\\", "b=\"x\"", "c=5\""]);
    }

    #[test]
    fn every_item_comes_back() {
        let pieces = ["", "ü", ",", "\"", "\\"];
        let items: Vec<String> = (1..125)
            .map(|number| [number / 25, number / 5 % 5, number % 5].map(|at| pieces[at]).concat())
            .collect();
        for first in &items {
            for second in &items {
                let mut list = String::new();
                append_item("broker.alerts.rules", &mut list, first);
                append_item("broker.alerts.rules", &mut list, second);
                assert_eq!(list_items(&list), [first.as_str(), second], "{list}");
            }
        }
    }
}
