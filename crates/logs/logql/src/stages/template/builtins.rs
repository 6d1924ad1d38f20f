//! The functions that every Go template has.

use super::budget::{WorkBudget, size};
use super::text_functions::encode_query;
use super::values::{print_value, text_value};
use gotmpl::{Template, Value};
use std::cmp::Ordering;
use std::sync::OnceLock;
use strobe_go_template::{RenderError, calendar};

/// Returns `None` if no such function takes these arguments.
pub(super) fn call(
    name: &str,
    arguments: &[Value],
    budget: &mut WorkBudget,
) -> Result<Option<Value>, RenderError> {
    let describe = |why: gotmpl::TemplateError| why.to_string();
    Ok(Some(match (name, arguments) {
        // The executor has stopped at the argument that decides.
        ("and" | "or", [.., last]) => last.clone(),
        ("not", [value]) => Value::Bool(!value.is_truthy()),
        ("eq", [first, others @ ..]) if !others.is_empty() => {
            let mut equalities = others.iter().map(|other| is_equal(first, other));
            Value::Bool(equalities.find(|it| *it != Ok(false)).unwrap_or(Ok(false))?)
        }
        ("ne", [a, b]) => Value::Bool(!is_equal(a, b)?),
        ("lt", [a, b]) => Value::Bool(order(a, b)?.is_some_and(Ordering::is_lt)),
        ("le", [a, b]) => Value::Bool(order(a, b)?.is_some_and(Ordering::is_le)),
        ("gt", [a, b]) => Value::Bool(order(a, b)?.is_some_and(Ordering::is_gt)),
        ("ge", [a, b]) => Value::Bool(order(a, b)?.is_some_and(Ordering::is_ge)),

        ("len", [value]) => {
            return Ok(value.len().and_then(|it| it.try_into().ok()).map(Value::Int));
        }
        ("index", [value, keys @ ..]) => keys
            .iter()
            .try_fold(value.clone(), |value, key| value.index(key))
            .map_err(|why| RenderError::Arguments(describe(why)))?,
        ("slice", [value]) => {
            value.slice(None, None).map_err(|why| RenderError::Arguments(describe(why)))?
        }
        ("slice", [value, Value::Int(start)]) => {
            value.slice(Some(*start), None).map_err(|why| RenderError::Arguments(describe(why)))?
        }
        ("slice", [value, Value::Int(start), Value::Int(end)]) => value
            .slice(Some(*start), Some(*end))
            .map_err(|why| RenderError::Arguments(describe(why)))?,

        ("print", _) => text_value(print_all(arguments)),
        ("println", _) => {
            text_value(arguments.iter().map(print_value).collect::<Vec<_>>().join(" ") + "\n")
        }
        ("printf", [Value::String(format), values @ ..]) => {
            pay_for_directives(format, values, budget)?;
            text_value(printf(arguments)?)
        }
        ("html", _) => text_value(gotmpl::html_escape(&print_all(arguments))),
        ("js", _) => text_value(gotmpl::js_escape(&print_all(arguments))),
        ("urlquery", _) => text_value(encode_query(&print_all(arguments))),
        _ => return Ok(None),
    }))
}

fn is_equal(a: &Value, b: &Value) -> Result<bool, RenderError> {
    match (a, b) {
        (Value::Bool(a), Value::Bool(b)) => Ok(a == b),
        (Value::Nil, other) | (other, Value::Nil) => Ok(matches!(other, Value::Nil)),
        _ => Ok(order(a, b)? == Some(Ordering::Equal)),
    }
}

fn order(a: &Value, b: &Value) -> Result<Option<Ordering>, RenderError> {
    match [a, b].map(calendar::as_number) {
        [Value::String(a), Value::String(b)] => Ok(Some(a.cmp(&b))),
        [Value::Int(a), Value::Int(b)] => Ok(Some(a.cmp(&b))),
        [a, b] => {
            (a.as_float().zip(b.as_float()).map(|(a, b)| a.partial_cmp(&b))).ok_or_else(|| {
                RenderError::Arguments(format!(
                    "cannot compare {} with {}",
                    a.type_name(),
                    b.type_name()
                ))
            })
        }
    }
}

/// Go puts a space only between operands of which neither is a string.
fn print_all(values: &[Value]) -> String {
    let mut text = String::new();
    let mut follows_string = true;
    for value in values {
        let is_string = value.as_str().is_some();
        if !is_string && !follows_string {
            text.push(' ');
        }
        text += &print_value(value);
        follows_string = is_string;
    }
    text
}

/// Pays for what a format can add to its operands: padding, and operands that it uses again.
fn pay_for_directives(
    format: &str,
    values: &[Value],
    budget: &mut WorkBudget,
) -> Result<(), RenderError> {
    let largest = values.iter().map(size).max().unwrap_or(0);
    let padded_count = 1 + values.iter().filter_map(item_count).sum::<usize>();
    for directive in format.split('%').skip(1) {
        let end = directive.find(|letter| !"+-# .*[]0123456789".contains(letter));
        let flags = directive.split_at(end.unwrap_or(directive.len())).0;
        let mut cost = if flags.contains('[') { largest } else { 0 };
        for digits in flags.split(|letter: char| !letter.is_ascii_digit()) {
            // Rust's formatter panics beyond 65,535 digits.
            if digits.len() > 4 || flags.contains('*') {
                return Err(RenderError::Invalid(
                    "a width or a precision must be a number below 10000",
                ));
            }
            cost += digits.parse().unwrap_or(0) * padded_count;
        }
        budget.spend(cost)?;
    }
    Ok(())
}

/// A width applies to each item of a list or a map. There are no more items than this.
fn item_count(value: &Value) -> Option<usize> {
    matches!(value, Value::List(_) | Value::Map(_)).then(|| size(value) / 4)
}

/// The library offers `printf` only to templates, so there is one for each number of arguments.
fn printf(arguments: &[Value]) -> Result<String, RenderError> {
    static CALLS: [OnceLock<Template>; 64] = [const { OnceLock::new() }; 64];
    let call = CALLS.get(arguments.len()).ok_or("too many arguments")?.get_or_init(|| {
        let operands: String = (0..arguments.len()).map(|it| format!(" (index . {it})")).collect();
        Template::new("printf").parse(&format!("{{{{printf{operands}}}}}")).expect("it is valid")
    });
    call.execute_to_string(&Value::List(arguments.into()))
        .map_err(|why| RenderError::Arguments(why.to_string()))
}
