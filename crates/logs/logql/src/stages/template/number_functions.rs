//! Template functions on numbers. They also take numbers in strings, since every label is one.

use super::values::{to_float, to_integer};
use gotmpl::Value;
use strobe_go_template::RenderError;
use strobe_log_syntax::quantity::{parse_bytes, parse_seconds};

/// Returns `None` if no such function takes these arguments.
pub(super) fn call(name: &str, arguments: &[Value]) -> Result<Option<Value>, RenderError> {
    use Value::{Float, Int, String as Text};
    let integers = |combine: fn(i64, i64) -> i64| {
        Ok(arguments.iter().map(to_integer).reduce(combine).map(Int))
    };
    let floats = |combine: fn(f64, f64) -> f64| {
        Ok(arguments.iter().map(to_float).reduce(combine).map(Float))
    };

    Ok(Some(match (name, arguments) {
        ("div" | "mod" | "divf", [_, divisors @ ..])
            if divisors.iter().any(|it| match name {
                "divf" => to_float(it) == 0.0,
                _ => to_integer(it) == 0,
            }) =>
        {
            return Err(RenderError::Invalid("division by zero"));
        }
        ("add", _) => return integers(i64::wrapping_add),
        ("sub", [_, _]) => return integers(i64::wrapping_sub),
        ("mul", _) => return integers(i64::wrapping_mul),
        ("div", [_, _]) => return integers(i64::wrapping_div),
        ("mod", [_, _]) => return integers(i64::wrapping_rem),
        ("max", _) => return integers(i64::max),
        ("min", _) => return integers(i64::min),
        ("addf", _) => return floats(|a, b| to_places(a + b, places(a).max(places(b)))),
        ("subf", _) => return floats(|a, b| to_places(a - b, places(a).max(places(b)))),
        ("mulf", _) => return floats(|a, b| to_places(a * b, places(a) + places(b))),
        ("divf", _) => return floats(divide),
        ("maxf", _) => return floats(f64::max),
        ("minf", _) => return floats(f64::min),

        ("int", [value]) => Int(to_integer(value)),
        ("float64", [value]) => Float(to_float(value)),
        ("ceil", [value]) => Float(to_float(value).ceil()),
        ("floor", [value]) => Float(to_float(value).floor()),
        ("round", [value, Int(digits)]) => Float(round(to_float(value), *digits, 0.5)),
        ("round", [value, Int(digits), up]) => Float(round(to_float(value), *digits, to_float(up))),
        ("bytes", [Text(text)]) => Float(parse_bytes(text).ok_or("not a size")? as f64),
        ("duration" | "duration_seconds", [Text(text)]) => {
            Float(parse_seconds(text).ok_or("not a duration")?)
        }
        _ => return Ok(None),
    }))
}

/// Returns the number of decimal places. Arithmetic keeps to them, so that 0.1 + 0.2 is 0.3.
fn places(number: f64) -> usize {
    number.to_string().split_once('.').map_or(0, |(_, fraction)| fraction.len())
}

fn to_places(number: f64, places: usize) -> f64 {
    format!("{number:.places$}").parse().unwrap_or(number)
}

/// Divides whole numbers where it can, so that 0.3 / 0.1 is 3.
fn divide(dividend: f64, divisor: f64) -> f64 {
    match i32::try_from(places(dividend).max(places(divisor))) {
        Ok(places @ 1..=9) if dividend.abs().max(divisor.abs()) < 1e6 => {
            let scale = 10_f64.powi(places);
            (dividend * scale).round() / (divisor * scale).round()
        }
        _ => dividend / divisor,
    }
}

/// Rounds away from zero if the fraction that is cut off is at least `threshold`.
fn round(number: f64, digits: i64, threshold: f64) -> f64 {
    let scale = 10_f64.powf(digits as f64);
    let scaled = number.abs() * scale;
    let rounded = if scaled.fract() >= threshold { scaled.ceil() } else { scaled.floor() };
    (rounded / scale).copysign(number) + 0.0
}
