//! Changes one key in the text of the fleet's configuration, and leaves the rest as it is written.

use crate::error::CliError;
use toml_edit::{DocumentMut, Item, Key, Table, TableLike, Value};

struct KeyPlace {
    document: DocumentMut,
    /// The tables that lead to the key.
    parents: Vec<Key>,
    last: Key,
}

/// Returns `text` with `key` set to `value`, which is TOML, or else a string.
pub(crate) fn set(text: &str, key: &str, value: &str) -> Result<String, CliError> {
    let KeyPlace { mut document, parents, last } = parse(text, key)?;
    let mut table: &mut dyn TableLike = document.as_table_mut();
    for parent in &parents {
        let mut implicit = Table::new();
        implicit.set_implicit(true);
        let item = table.entry_format(parent).or_insert(Item::Table(implicit));
        table = item
            .as_table_like_mut()
            .ok_or_else(|| CliError::usage(format!("{key}: `{parent}` has no keys below it")))?;
    }

    // A selector begins with a brace too, and is no TOML.
    let mut new = match value.parse::<Value>() {
        Ok(Value::InlineTable(_) | Value::Datetime(_) | Value::Float(_)) => Value::from(value),
        Ok(parsed) => parsed,
        Err(why) if value.starts_with('[') => {
            return Err(CliError::usage(format!("{key}: {}", why.message())));
        }
        Err(_) => Value::from(value),
    };
    match table.get_mut(last.get()) {
        Some(Item::Value(old)) => {
            *new.decor_mut() = old.decor().clone();
            *old = new;
        }
        Some(_) => return Err(CliError::usage(format!("{key} is a section; name a key in it"))),
        None => _ = table.entry_format(&last).or_insert(Item::Value(new)),
    }
    Ok(document.to_string())
}

/// Returns `text` without `key`.
pub(crate) fn unset(text: &str, key: &str) -> Result<String, CliError> {
    let KeyPlace { mut document, parents, last } = parse(text, key)?;
    match remove(document.as_table_mut(), &parents, &last) {
        Some(_) => Ok(document.to_string()),
        None => Err(CliError::usage(format!(
            "the fleet configuration does not set {key}; see `strobe config show`"
        ))),
    }
}

/// Also removes the tables that are left empty: an empty `[agent.labels]` would take a host's own labels away.
fn remove(table: &mut dyn TableLike, parents: &[Key], last: &Key) -> Option<Item> {
    let Some((parent, rest)) = parents.split_first() else { return table.remove(last.get()) };
    let inner = table.get_mut(parent.get())?.as_table_like_mut()?;
    let removed = remove(inner, rest, last)?;
    if inner.is_empty() {
        table.remove(parent.get());
    }
    Some(removed)
}

fn parse(text: &str, key: &str) -> Result<KeyPlace, CliError> {
    let document = text.parse().map_err(CliError::action("edit the active version"))?;
    let wrong = || {
        format!("{key:?} is not a key such as broker.retention or 'host.\"web-1\".agent.interval'")
    };
    let mut parents = Key::parse(key).map_err(|_| wrong()).map_err(CliError::library)?;
    let last = parents.pop().ok_or_else(wrong).map_err(CliError::library)?;
    Ok(KeyPlace { document, parents, last })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# ours\n[broker]\nretention = \"9d\" # why\nlogs.retention = \"40d\"\n";

    #[test]
    fn one_key_changes_and_the_comments_stay() {
        assert_eq!(set(TEXT, "broker.retention", "14d").unwrap(), TEXT.replace("9d", "14d"));
        assert_eq!(
            unset(TEXT, "broker.logs.retention").unwrap(),
            TEXT.replace("logs.retention = \"40d\"\n", "")
        );
        assert_eq!(
            set("", "broker.logs.size_max", "1.5TB").unwrap(),
            "[broker.logs]\nsize_max = \"1.5TB\"\n"
        );
    }

    #[test]
    fn unsetting_the_last_label_leaves_the_hosts_their_own() {
        let text = set(TEXT, "agent.labels.env", "prod").unwrap();
        assert_eq!(unset(&text, "agent.labels.env").unwrap(), TEXT);
    }

    #[test]
    fn every_form_of_a_value_gives_a_valid_configuration() {
        for (key, value) in [
            ("broker.logs.retention_rules", r#"{service_name="audit"}=365d"#),
            ("broker.logs.retention_rules", r#"['{a="b"}=2d', '{a="c"}=3d']"#),
            ("broker.query_series", "5000"),
            ("agent.recorder.on", "true"),
            (r#"host."web-1.example".agent.interval"#, "5s"),
        ] {
            let text = set(TEXT, key, value).unwrap();
            assert!(strobe_wire::fleet_config::FleetConfig::read(&text).is_ok(), "{text}");
        }
    }

    #[test]
    fn a_wrong_key_or_list_is_refused() {
        assert!(unset(TEXT, "broker.size_max").unwrap_err().to_string().contains("does not set"));
        for (key, value) in
            [("broker", "1"), ("broker.retention.x", "1"), ("a b", "1"), ("broker.a", "[1")]
        {
            assert!(set(TEXT, key, value).is_err(), "{key}");
        }
    }
}
