//! Go's `time.Month` and `time.Weekday`: numbers that print as names.
//!
//! A value holds the name, as the one kind of trusted text that no function of a template produces.

use gotmpl::{SafeKind, Value};

/// Returns the month or weekday with this English name.
pub(crate) fn named(name: String) -> Value {
    Value::Safe { kind: MARKER, s: name.into() }
}

/// Turns a month or a weekday into its number. Any other value stays as it is.
pub fn as_number(value: &Value) -> Value {
    let Value::Safe { kind: MARKER, s: name } = value else { return value.clone() };
    let mut numbered = MONTHS.into_iter().zip(1..).chain(WEEKDAYS.into_iter().zip(0..));
    numbered.find(|(known, _)| *known == &**name).map_or(Value::Nil, |(_, it)| Value::Int(it))
}

/// Turns a month or a weekday into its name. Any other value stays as it is.
pub fn as_name(value: &Value) -> Value {
    match value {
        Value::Safe { kind: MARKER, s: name } => Value::String(name.clone()),
        other => other.clone(),
    }
}

/// Returns whether the value is a month or a weekday.
pub fn is_named(value: &Value) -> bool {
    matches!(value, Value::Safe { kind: MARKER, .. })
}

const MARKER: SafeKind = SafeKind::JsStr;
/// Go's functions that take a month or a weekday as a number.
pub const NUMBER_FUNCTIONS: [&str; 7] = ["eq", "ne", "lt", "le", "gt", "ge", "index"];
/// The verbs of `printf` that print a month or a weekday as a number.
pub const NUMBER_VERBS: [char; 3] = ['d', 'b', 'o'];
#[rustfmt::skip]
pub(crate) const MONTHS: [&str; 12] = [
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October",
    "November", "December",
];
pub(crate) const WEEKDAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
