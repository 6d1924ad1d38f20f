//! The functions that Prometheus gives to templates, and the fields and methods of what they return.

use super::budget::TemplateBudget;
use super::go_format::{call_builtin, print_all, print_value, printf};
use crate::duration;
use crate::go_template::builtins::is_builtin;
use crate::go_template::go_time::{GoTime, call_duration};
use crate::go_template::{calendar, humanize};
use gotmpl::{ToValue, Value};
use jiff::tz::TimeZone;
use regex::{Regex, RegexBuilder};
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use strobe_formats::go_regex;
use strobe_go_template::RenderError;

/// What functions read and remember during one evaluation of a rule.
pub(super) struct FunctionState<'a> {
    pub(super) external_url: &'a str,
    pub(super) now_ms: i64,
    pub(super) query: &'a mut dyn FnMut(&str) -> Result<Value, RenderError>,
    pub(super) budget: TemplateBudget,
    /// The alerts of a rule often ask the same, and match against the same patterns.
    pub(super) answers: HashMap<String, Result<Value, RenderError>>,
    pub(super) patterns: HashMap<String, Arc<Regex>>,
}

/// A function or method with its arguments. What was piped to it is the last one.
#[derive(Clone, Copy)]
pub(super) struct FunctionCall<'a> {
    pub(super) name: &'a str,
    pub(super) arguments: &'a [Value],
}

pub(super) fn is_function(name: &str) -> bool {
    is_builtin(name) || PROMETHEUS_FUNCTIONS.split(' ').any(|known| known == name)
}

/// Reads a field or a label, or calls a method of a time or a duration.
pub(super) fn call_method(receiver: &Value, call: FunctionCall<'_>) -> Result<Value, RenderError> {
    let FunctionCall { name, arguments } = call;
    let result = match receiver {
        // A missing label is empty. A missing field of a sample is a mistake, as in `.labels`.
        Value::Map(map) if arguments.is_empty() => {
            let is_sample = matches!(map.get("Labels"), Some(Value::Map(_)));
            map.get(name).cloned().or_else(|| (!is_sample).then(|| "".to_value()))
        }
        Value::String(text) => {
            GoTime::parse(text).and_then(|time| time.call(name, arguments, &TimeZone::UTC))
        }
        _ if name == "String" && calendar::is_named(receiver) => Some(calendar::as_name(receiver)),
        Value::Uint(nanoseconds) => call_duration(nanoseconds.cast_signed(), name, arguments),
        _ => None,
    };
    result.ok_or_else(|| RenderError::NoField {
        name: name.to_owned(),
        type_name: receiver.type_name(),
    })
}

impl FunctionState<'_> {
    pub(super) fn call(&mut self, call: FunctionCall<'_>) -> Result<Value, RenderError> {
        // These take the same time for a list of any length.
        if !matches!(call.name, "first" | "len" | "and" | "or" | "not") {
            call.arguments.iter().try_for_each(|argument| self.budget.spend_on(argument, 0))?;
        }

        let converted = convert_calendar_values(call);
        let arguments = converted.as_deref().unwrap_or(call.arguments);
        self.dispatch(FunctionCall { arguments, ..call }).map_err(|why| RenderError::InFunction {
            name: call.name.to_owned(),
            cause: Box::new(why),
        })
    }

    fn dispatch(&mut self, call: FunctionCall<'_>) -> Result<Value, RenderError> {
        use Value::{Float, List, Map, String as Text};
        if let [Text(text)] = call.arguments
            && let Some(changed) = change_text(call.name, text)
        {
            return Ok(changed.to_value());
        }

        Ok(match (call.name, call.arguments) {
            ("query", [Text(expression)]) => self.query(expression)?,
            ("first", [List(samples)]) => {
                samples.first().cloned().ok_or("the query returned no series")?
            }
            ("value", [sample]) => sample
                .field("Value")
                .cloned()
                .ok_or("expected a sample, such as the result of `first`")?,
            ("label", [Text(name), sample @ Map(_)]) => label(sample, name).to_value(),
            ("strvalue", [sample @ Map(_)]) => label(sample, "__value__").to_value(),
            ("sortByLabel", [Text(name), List(samples)]) => {
                let mut sorted = samples.to_vec();
                sorted.sort_by(|a, b| label(a, name).cmp(label(b, name)));
                List(sorted.into())
            }

            ("humanize", [value]) => humanize::decimal(number(value)?).to_value(),
            ("humanize1024", [value]) => humanize::binary(number(value)?).to_value(),
            ("humanizeDuration", [value]) => humanize::duration(number(value)?).to_value(),
            ("humanizePercentage", [value]) => {
                (humanize::four_digits(number(value)? * 100.0) + "%").to_value()
            }
            ("humanizeTimestamp", [value]) if !number(value)?.is_finite() => {
                humanize::four_digits(number(value)?).to_value()
            }
            ("humanizeTimestamp" | "toTime", [value]) => {
                humanize::timestamp(number(value)?).map_err(RenderError::Arguments)?.to_value()
            }
            ("toDuration", [value]) => {
                Value::Uint(humanize::truncate(number(value)? * 1e9).cast_unsigned())
            }
            ("parseDuration", [Text(text)]) => {
                Float(duration::parse_ms(text).map_err(RenderError::Arguments)? as f64 / 1000.0)
            }
            ("now", []) => Float(self.now_ms as f64 / 1000.0),

            ("match", [Text(pattern), Text(text)]) => {
                Value::Bool(self.pattern(pattern)?.is_match(text))
            }
            ("reReplaceAll", [Text(pattern), Text(replacement), Text(text)]) => {
                // Paid for in advance, at the most that it can yield: a match at every byte.
                self.budget.spend((text.len() + 1).saturating_mul(replacement.len()))?;
                Text(self.pattern(pattern)?.replace_all(text, &**replacement).into())
            }
            ("externalURL", []) => self.external_url.to_value(),
            ("pathPrefix", []) => {
                // The first two slashes belong to the scheme, so the path follows the third.
                let path = self.external_url.splitn(4, '/').nth(3);
                path.map(|path| format!("/{path}")).unwrap_or_default().to_value()
            }
            ("args", values) => {
                let names = (0..).map(|index| format!("arg{index}").into());
                Map(Arc::new(names.zip(values.iter().cloned()).collect()))
            }

            ("printf", [Text(format), values @ ..]) => {
                printf(format, values, &mut self.budget)?.to_value()
            }
            _ => return self.dispatch_go(call),
        })
    }

    fn dispatch_go(&mut self, call: FunctionCall<'_>) -> Result<Value, RenderError> {
        use Value::{Float, Map, String as Text};
        Ok(match (call.name, call.arguments) {
            ("print", values) => print_all(values).to_value(),
            ("println", values) => {
                (values.iter().map(print_value).collect::<Vec<_>>().join(" ") + "\n").to_value()
            }
            ("index", [Map(labels), Text(name)]) => {
                labels.get(name).cloned().unwrap_or_else(|| "".to_value())
            }

            // The library refuses to compare with NaN. Go derives `gt` and `ge` by negation, so they hold.
            ("lt" | "le" | "gt" | "ge", [Float(a), Float(b)]) if a.is_nan() || b.is_nan() => {
                Value::Bool(call.name.starts_with('g'))
            }
            (name, values) if name != "printf" && is_builtin(name) => {
                self.budget.spend(BUILTIN_WORK)?;
                call_builtin(name, values)?
            }
            (_, values) => {
                let types: Vec<_> = values.iter().map(Value::type_name).collect();
                return Err(RenderError::Arguments(format!(
                    "it cannot be called with ({})",
                    types.join(", ")
                )));
            }
        })
    }

    fn query(&mut self, expression: &str) -> Result<Value, RenderError> {
        if let Some(answer) = self.answers.get(expression) {
            return answer.clone();
        }

        self.budget.spend(QUERY_WORK)?;
        let answer =
            (self.query)(expression).and_then(|list| self.budget.spend_on(&list, 0).map(|()| list));
        // A failure is kept too, so that it is not repeated for each alert.
        self.answers.insert(expression.to_owned(), answer.clone());
        answer
    }

    fn pattern(&mut self, pattern: &str) -> Result<Arc<Regex>, RenderError> {
        if let Some(regex) = self.patterns.get(pattern) {
            return Ok(Arc::clone(regex));
        }

        self.budget.spend(QUERY_WORK)?;
        let regex =
            RegexBuilder::new(&go_regex::translate(pattern)?).size_limit(PATTERN_BYTES_MAX).build();
        let regex = Arc::new(regex.map_err(|why| RenderError::Arguments(why.to_string()))?);
        if self.patterns.len() < KEPT_PATTERNS_MAX {
            self.patterns.insert(pattern.to_owned(), Arc::clone(&regex));
        }
        Ok(regex)
    }
}

/// Returns the arguments with months and weekdays as the function takes them, if there are any.
fn convert_calendar_values(call: FunctionCall<'_>) -> Option<Vec<Value>> {
    let FunctionCall { name, arguments } = call;
    if !arguments.iter().any(calendar::is_named) || matches!(name, "printf" | "args") {
        return None;
    }
    let has_text = arguments.iter().any(|argument| matches!(argument, Value::String(_)));
    let takes_numbers = calendar::NUMBER_FUNCTIONS.contains(&name) && !has_text;
    let convert = if takes_numbers { calendar::as_number } else { calendar::as_name };
    Some(arguments.iter().map(convert).collect())
}

/// Applies a function from text to text, if `name` is one.
fn change_text(name: &str, text: &str) -> Option<String> {
    Some(match name {
        "toUpper" => text.chars().map(upper_case).collect(),
        "toLower" => text.chars().filter_map(|letter| letter.to_lowercase().next()).collect(),
        "title" => {
            // For Go, an underscore does not end a word, and beyond ASCII only a space does.
            let ends_word = |it: char| {
                it.is_whitespace() || it.is_ascii() && !it.is_alphanumeric() && it != '_'
            };
            // The space in front makes the first letter begin a word.
            let pairs = " ".chars().chain(text.chars()).zip(text.chars());
            pairs
                .map(|(before, letter)| if ends_word(before) { upper_case(letter) } else { letter })
                .collect()
        }
        "safeHtml" => text.to_owned(),
        "urlQueryEscape" => gotmpl::url_encode(text),
        "graphLink" => format!("/graph?g0.expr={}&g0.tab=0", gotmpl::url_encode(text)),
        "tableLink" => format!("/graph?g0.expr={}&g0.tab=1", gotmpl::url_encode(text)),
        "stripPort" => without_port(text).to_owned(),
        "stripDomain" if without_port(text).parse::<IpAddr>().is_ok() => text.to_owned(),
        "stripDomain" => {
            let host = without_port(text);
            format!("{}{}", host.split('.').next()?, text.strip_prefix(host).unwrap_or_default())
        }
        _ => return None,
    })
}

fn upper_case(letter: char) -> char {
    // Go maps one letter to one, so `ß` stays.
    let mut upper = letter.to_uppercase();
    if upper.len() == 1 { upper.next().unwrap_or(letter) } else { letter }
}

fn without_port(address: &str) -> &str {
    let Some((host, _)) = address.rsplit_once(':') else { return address };

    // The last group of a bare IPv6 address is no port.
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    bracketed.unwrap_or_else(|| if host.contains(':') { address } else { host })
}

fn label<'a>(sample: &'a Value, name: &str) -> &'a str {
    sample.field("Labels").and_then(|labels| labels.field(name)?.as_str()).unwrap_or_default()
}

fn number(value: &Value) -> Result<f64, RenderError> {
    match value {
        Value::String(text) => {
            text.parse().map_err(|_| RenderError::Arguments(format!("{text:?} is not a number")))
        }
        Value::Uint(nanoseconds) => Ok(nanoseconds.cast_signed() as f64 / 1e9),
        other => other.as_float().ok_or_else(|| {
            RenderError::Arguments(format!("a {} is not a number", other.type_name()))
        }),
    }
}

const PROMETHEUS_FUNCTIONS: &str = "args externalURL first graphLink humanize humanize1024 humanizeDuration \
    humanizePercentage humanizeTimestamp label match now parseDuration pathPrefix query reReplaceAll safeHtml \
    sortByLabel stripDomain stripPort strvalue tableLink title toDuration toLower toTime toUpper urlQueryEscape value";
/// What a query or the compiling of a pattern counts as. It allows a rule about 16,000 of them.
const QUERY_WORK: usize = 16 << 10;
const BUILTIN_WORK: usize = 128;
const PATTERN_BYTES_MAX: usize = 1 << 20;
const KEPT_PATTERNS_MAX: usize = 32;
