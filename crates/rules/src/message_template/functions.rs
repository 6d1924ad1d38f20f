//! Alertmanager's template functions, and the budget that bounds the work of one template.

use super::values::{self, field, list, text};
use crate::go_template::builtins::is_builtin;
use crate::go_template::calendar;
use crate::go_template::go_time::{GoTime, ZERO_TIME_MS};
use crate::go_template::humanize;
use crate::go_template::time_parser::parse_time;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE;
use gotmpl::{FuncMap, SafeKind, TemplateError, Value, ValueFunc};
use jiff::tz::TimeZone;
use percent_encoding::percent_decode_str;
use regex::Regex;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// What the functions share during one run of a template.
pub(super) struct FunctionContext {
    now: GoTime,
    zone: TimeZone,
    spent: usize,
    patterns: BTreeMap<String, Regex>,
    /// A map. A label that is not rendered yet is nil.
    route_labels: Value,
}

impl FunctionContext {
    pub(super) fn new(now_ms: i64, zone: TimeZone) -> Self {
        let now = GoTime::from_ms(now_ms);
        Self { now, zone, spent: 0, patterns: BTreeMap::new(), route_labels: Value::Nil }
    }

    pub(super) fn with_route_labels(self, route_labels: Value) -> Self {
        Self { route_labels, ..self }
    }

    pub(super) fn into_functions(self) -> FuncMap {
        let shared = Arc::new(Mutex::new(self));
        let bind = |name: &'static str| -> ValueFunc {
            let shared = Arc::clone(&shared);
            Arc::new(move |args| {
                let mut context = shared.lock().expect("no function panics");
                context.call_charged(name, args).map_err(TemplateError::Exec)
            })
        };
        NAMES.split_whitespace().map(|name| (name.to_owned(), bind(name))).collect()
    }

    fn call_charged(&mut self, name: &str, args: &[Value]) -> Result<Value, String> {
        // The function that gets the result is paid for, and a long text is not copied.
        if let ("_number", [value]) = (name, args) {
            return Ok(calendar::as_number(value));
        }
        let value = self.call(name, args)?;
        self.charge(CALL_COST + value.as_str().map_or(0, str::len))?;

        // Only these can nest a value in itself, which printing and dropping would follow without end.
        if matches!(name, "list" | "stringSlice" | "append" | "dict") {
            self.charge_nested(&value, 0)?;
        }
        Ok(value)
    }

    fn call(&mut self, name: &str, args: &[Value]) -> Result<Value, String> {
        use Value::String as Text;
        let value = match (name, args) {
            ("_member", [place, receiver, Text(path), args @ ..]) => {
                Some(self.follow(receiver, path, args).map_err(|why| format!("{place}: {why}"))?)
            }
            ("match", [Text(pattern), Text(input)]) => {
                Some(Value::Bool(self.regex(pattern)?.is_match(input)))
            }
            ("reReplaceAll", [Text(pattern), Text(replacement), Text(input)]) => {
                // The result is paid for before it is made: it can be the product of two long texts.
                let match_count = self.regex(pattern)?.find_iter(input).count();
                self.charge(match_count.saturating_mul(replacement.len()))?;
                Some(text(self.regex(pattern)?.replace_all(input, replacement.as_ref())))
            }
            ("tz", [Text(zone), Text(time)]) => {
                let zone = match zone.as_ref() {
                    "Local" => self.zone.clone(),
                    name => {
                        TimeZone::get(name).map_err(|_| format!("unknown time zone {name:?}"))?
                    }
                };
                GoTime::parse(time).map(|time| time.in_zone(&zone).to_value())
            }
            ("now", []) => Some(self.now.in_zone(&self.zone).to_value()),
            ("since", _) => self.now.call("Sub", args, &self.zone),
            ("index", [first, keys @ ..]) => Some(keys.iter().try_fold(first.clone(), index)?),
            ("routeLabels", [Text(label)]) => Some(self.route_label(label)?),
            ("mustToDate", [Text(layout), Text(input)]) => {
                let time = parse_time(layout, input);
                let time = time.ok_or_else(|| {
                    format!("{input:?} does not match the time layout {layout:?}")
                })?;
                Some(time.to_value())
            }
            // A function that takes text also takes the name of a month or a weekday.
            _ => call_pure(name, args)
                .or_else(|| call_pure(name, &Vec::from_iter(args.iter().map(calendar::as_name)))),
        };
        value.ok_or_else(|| format!("{name} cannot be called with ({})", type_names(args)))
    }

    fn route_label(&self, name: &str) -> Result<Value, String> {
        let Value::Map(labels) = &self.route_labels else { return Ok(text("")) };
        match labels.get(name) {
            Some(Value::Nil) => {
                Err(format!("it needs {name:?}, which fails or is part of a cycle"))
            }
            value => Ok(value.cloned().unwrap_or_else(|| text(""))),
        }
    }

    fn follow(&mut self, receiver: &Value, path: &str, args: &[Value]) -> Result<Value, String> {
        let mut value = receiver.clone();
        let mut names = path.split('.').peekable();
        while let Some(name) = names.next() {
            // Every method of a list goes through all of it.
            if let Value::List(items) = &value {
                self.charge(items.len() * ITEM_COST)?;
            }
            // In `.A.B x`, the argument belongs to `B` alone.
            let args = if names.peek().is_none() { args } else { &[] };
            value = values::member(&value, name, args, &self.zone).ok_or_else(|| match args {
                [] => format!("no field .{name} in this context"),
                _ => format!("no method .{name} in this context accepts ({})", type_names(args)),
            })?;
        }
        Ok(value)
    }

    fn regex(&mut self, pattern: &str) -> Result<&Regex, String> {
        if !self.patterns.contains_key(pattern) {
            self.charge(REGEX_COST)?;
            let translated = strobe_formats::go_regex::translate(pattern).ok();
            let regex = translated.and_then(|translated| Regex::new(&translated).ok());
            let regex =
                regex.ok_or_else(|| format!("{pattern:?} is not a valid regular expression"))?;
            self.patterns.insert(pattern.to_owned(), regex);
        }
        Ok(&self.patterns[pattern])
    }

    fn charge_nested(&mut self, value: &Value, depth: usize) -> Result<(), String> {
        if NESTING_MAX < depth {
            return Err(format!("values are nested more than {NESTING_MAX} deep"));
        }
        self.charge(ITEM_COST + value.len().unwrap_or_default())?;
        match value {
            Value::List(items) => {
                items.iter().try_for_each(|item| self.charge_nested(item, depth + 1))
            }
            Value::Map(map) => {
                map.values().try_for_each(|item| self.charge_nested(item, depth + 1))
            }
            _ => Ok(()),
        }
    }

    fn charge(&mut self, cost: usize) -> Result<(), String> {
        self.spent = self.spent.saturating_add(cost);
        if BUDGET < self.spent {
            Err("the template is too expensive to evaluate".to_owned())
        } else {
            Ok(())
        }
    }
}

/// Returns whether a template may call the function `name`.
pub(super) fn exists(name: &str) -> bool {
    is_builtin(name) || NAMES.split_whitespace().any(|known| known == name)
}

fn call_pure(name: &str, args: &[Value]) -> Option<Value> {
    use Value::{List, String as Text};
    Some(match (name, args) {
        ("_charge", _) => args.first().cloned().unwrap_or(Value::Nil),
        ("_show", [value]) => values::show(value),
        ("_listAlerts", [List(alerts)]) => text(list_alerts(alerts, "")),
        ("_listAlerts", [List(alerts), _]) => text(list_alerts(alerts, "\n") + "\n"),
        ("toUpper", [Text(input)]) => text(input.to_uppercase()),
        ("toLower", [Text(input)]) => text(input.to_lowercase()),
        ("title", [Text(input)]) => text(title_case(input)),
        ("trimSpace", [Text(input)]) => text(input.trim()),
        ("join", [Text(separator), List(items)]) => values::join(items, separator),
        ("safeHtml", [Text(input)]) => Value::Safe { kind: SafeKind::Html, s: Arc::clone(input) },
        ("safeUrl", [Text(input)]) => Value::Safe { kind: SafeKind::Url, s: Arc::clone(input) },
        ("urlUnescape", [Text(input)]) => text(unescape_query(input)?),
        ("date", [Text(layout), Text(time)]) => text(GoTime::parse(time)?.format(layout)),
        ("toDate", [Text(layout), Text(input)]) => {
            parse_time(layout, input).unwrap_or_else(|| GoTime::from_ms(ZERO_TIME_MS)).to_value()
        }
        ("humanizeDuration", [value]) => text(humanize::duration(match value {
            Value::Uint(ns) => ns.cast_signed() as f64 / 1e9,
            Text(number) => number.parse().ok()?,
            number => number.as_float()?,
        })),
        ("toJson", [value]) => text(values::to_json(value).to_string()),
        ("base64encode", [Text(input)]) => text(URL_SAFE.encode(input.as_bytes())),
        ("base64decode", [Text(input)]) => {
            text(String::from_utf8_lossy(&URL_SAFE.decode(input.as_bytes()).ok()?))
        }
        ("stringSlice" | "list", _) => list(args.iter().cloned()),
        ("append", [List(items), more @ ..]) => list(items.iter().chain(more).cloned()),
        ("dict", _) => {
            let entry =
                |pair: &[Value]| Some((pair.first()?.as_str()?.into(), pair.get(1)?.clone()));
            Value::Map(Arc::new(args.chunks(2).map(entry).collect::<Option<_>>()?))
        }
        _ => return None,
    })
}

#[expect(clippy::needless_pass_by_value, reason = "the step of a fold")]
fn index(container: Value, key: &Value) -> Result<Value, String> {
    match container.index(key).map_err(|error| error.to_string())? {
        // A missing label is empty, where `gotmpl` would print "<no value>".
        Value::Nil => Ok(text("")),
        item => Ok(item),
    }
}

/// Lists alerts in the layout that people's own templates are built around. Markdown needs a `gap` of one line.
fn list_alerts(alerts: &[Value], gap: &str) -> String {
    let indent = " ".repeat(1 + gap.len());
    let mut out = String::new();
    for alert in alerts {
        for heading in ["Labels", "Annotations"] {
            out += &format!("{gap}{heading}:\n");
            let Value::Map(map) = field(alert, heading) else { continue };
            for pair in values::sorted_pairs(map) {
                out += &format!("{indent}- {} = {}\n", field(&pair, "Name"), field(&pair, "Value"));
            }
        }
        out += &format!("{gap}Source: {}\n", field(alert, "GeneratorURL"));
    }
    out
}

fn title_case(input: &str) -> String {
    let mut out = String::new();
    let mut is_in_word = false;
    for next in input.chars() {
        if is_in_word {
            out.extend(next.to_lowercase());
        } else {
            out.extend(next.to_uppercase());
        }
        // Unicode's word boundaries, which Go follows here, do not split "runbook_url" or "example.org".
        is_in_word =
            next.is_alphabetic() || is_in_word && (next.is_numeric() || "_.:'’".contains(next));
    }
    out
}

fn unescape_query(input: &str) -> Option<String> {
    // The library keeps a malformed escape as text, where Go fails.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    let is_valid = input.split('%').skip(1).all(is_escape);
    is_valid.then(|| percent_decode_str(&input.replace('+', " ")).decode_utf8_lossy().into_owned())
}

fn type_names(args: &[Value]) -> String {
    args.iter().map(Value::type_name).collect::<Vec<_>>().join(", ")
}

const NAMES: &str = "_member _show _charge _listAlerts index toUpper toLower title trimSpace join match safeHtml
    safeUrl urlUnescape reReplaceAll stringSlice date tz now since humanizeDuration toJson base64encode
    base64decode list append dict _number routeLabels toDate mustToDate";

/// In bytes of text that functions return: two million calls, or 128 MiB.
const BUDGET: usize = 128 << 20;
const CALL_COST: usize = 64;
const ITEM_COST: usize = 4;
const REGEX_COST: usize = BUDGET / 1000;
const NESTING_MAX: usize = 32;
