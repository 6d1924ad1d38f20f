//! Prints values as Go's `fmt` does, where `gotmpl` prints floats in Rust's way.

use super::budget::TemplateBudget;
use crate::go_template::calendar;
use crate::go_template::float_format::print_float;
use crate::go_template::go_time::format_duration;
use gotmpl::{ToValue, Value};
use std::sync::Arc;
use strobe_go_template::RenderError;

/// Returns what `{{ . }}` and `%v` print.
pub(super) fn print_value(value: &Value) -> String {
    match value {
        Value::Float(number) => print_float(*number, None),
        Value::Nil => "<no value>".to_owned(),
        // A duration is kept as its nanoseconds, in the one type that nothing else has.
        Value::Uint(nanoseconds) => format_duration(nanoseconds.cast_signed()),
        other => other.to_string(),
    }
}

/// Returns what `print` does: it puts a space only between operands of which neither is a string.
pub(super) fn print_all(values: &[Value]) -> String {
    let (mut text, mut follows_string) = (String::new(), true);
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

/// Formats one directive at a time, so that each can be corrected and paid for before the next.
pub(super) fn printf(
    format: &str,
    values: &[Value],
    budget: &mut TemplateBudget,
) -> Result<String, RenderError> {
    let (mut text, mut rest, mut unused) = (String::new(), format, values.iter());
    let mut is_reordered = false;

    while let Some((literal, directive)) = rest.split_once('%') {
        text += literal;
        let mut after_flags =
            directive.trim_start_matches(|letter| "+-# .*[]0123456789".contains(letter)).chars();
        let mut flags = directive.strip_suffix(after_flags.as_str()).unwrap_or_default().to_owned();
        let Some(verb) = after_flags.next() else { return Ok(text + "%!(NOVERB)") };
        rest = after_flags.as_str();

        // `[2]` goes on with the second operand, and `*` takes a width or precision from the next one.
        if let Some((before, index)) = flags.split_once('[')
            && let Some((index, after)) = index.split_once(']')
        {
            let from =
                index.parse::<usize>().ok().and_then(|index| values.get(index.checked_sub(1)?..));
            (unused, is_reordered) = (from.unwrap_or_default().iter(), true);
            flags = format!("{before}{after}");
        }
        while flags.contains('*') {
            let size = unused.next().and_then(Value::as_int).ok_or("* requires an integer")?;
            flags = flags.replacen('*', &size.to_string(), 1);
        }

        text += &match verb {
            '%' => "%".to_owned(),
            _ => match unused.next() {
                Some(value) => print_directive(&flags, verb, value, budget)?,
                None => format!("%!{verb}(MISSING)"),
            },
        };
    }

    text += rest;
    if !is_reordered && 0 < unused.len() {
        text +=
            &format!("%!(EXTRA {})", unused.map(print_with_type).collect::<Vec<_>>().join(", "));
    }
    Ok(text)
}

fn print_directive(
    flags: &str,
    verb: char,
    value: &Value,
    budget: &mut TemplateBudget,
) -> Result<String, RenderError> {
    // Rust's formatter panics beyond 65,535 digits, and the library adds some to what is asked for.
    if flags
        .split(|letter: char| !letter.is_ascii_digit())
        .any(|size| WIDTH_DIGITS_MAX < size.len())
    {
        return Err(RenderError::Arguments(format!("%{flags}{verb} is too wide")));
    }
    let format = |flags: &str, verb: char, value: Value| {
        call_builtin("printf", &[format!("%{flags}{verb}").to_value(), value])
            .map(|text| text.to_string())
    };
    // Some numbers are printed as text below, where a precision would cut them short.
    let width = flags.split('.').next().unwrap_or_default().trim_start_matches(['0', '+']);

    let is_numeric = calendar::NUMBER_VERBS.contains(&verb);
    let value = &if is_numeric { calendar::as_number(value) } else { calendar::as_name(value) };
    let text = match (value, verb) {
        (Value::Float(number), 'e' | 'E' | 'f' | 'F' | 'g' | 'G' | 'v') if !number.is_finite() => {
            format(width, 's', print_value(value).to_value())?
        }
        (Value::Float(_), 'g' | 'v') if !flags.contains('.') => {
            format(width, 's', print_value(value).to_value())?
        }
        (Value::Float(_), 'v') => format(flags, 'g', value.clone())?,
        (Value::Float(_), 'F') => format(flags, 'f', value.clone())?,
        (Value::Float(_), 'e' | 'E' | 'f' | 'g' | 'G') => format(flags, verb, value.clone())?,

        // Rule files do give `%d` a float and `%.2f` a label. Go names the mistake, and still applies the flags.
        (Value::Float(_), _) | (Value::String(_), 'd' | 'e' | 'f' | 'g') => {
            format!(
                "%!{verb}({}={})",
                value.type_name(),
                print_directive(flags, 'v', value, budget)?
            )
        }
        (Value::Map(_) | Value::String(_) | Value::Uint(_), 's' | 'v') => {
            format(flags, 's', print_value(value).to_value())?
        }
        _ => format(flags, verb, value.clone())?,
    };
    budget.spend(text.len())?;
    Ok(text)
}

fn print_with_type(value: &Value) -> String {
    format!("{}={}", value.type_name(), print_value(value))
}

/// Calls one of Go's built-in functions. The library offers them only to templates, so one is made for the call.
pub(super) fn call_builtin(name: &str, arguments: &[Value]) -> Result<Value, RenderError> {
    let result = Arc::new(std::sync::OnceLock::new());
    let slot = Arc::clone(&result);
    let keep = Value::Function(Arc::new(move |values| {
        slot.get_or_init(|| values.first().cloned());
        Ok(Value::Nil)
    }));

    let operands: String =
        (1..=arguments.len()).map(|index| format!(" (index . {index})")).collect();
    let data = Value::List([keep].into_iter().chain(arguments.iter().cloned()).collect());
    gotmpl::execute(&format!("{{{{{name}{operands} | call (index . 0)}}}}"), &data)
        .map_err(|why| RenderError::Arguments(why.to_string()))?;
    Ok(result.get().cloned().flatten().unwrap_or(Value::Nil))
}

const WIDTH_DIGITS_MAX: usize = 4;
