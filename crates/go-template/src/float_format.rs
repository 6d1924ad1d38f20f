//! Prints floats as Go's `fmt` does.

/// Returns `%g` with so many significant digits, or with as many as identify the number.
pub fn print_float(number: f64, digits: Option<u8>) -> String {
    let scientific = match digits {
        Some(digits) => format!("{number:.*e}", usize::from(digits.saturating_sub(1))),
        None => format!("{number:e}"),
    };
    // Only NaN and the infinities are printed without an exponent.
    let Some((mantissa, exponent)) = scientific.split_once('e') else {
        let sign = if number == f64::INFINITY { "+" } else { "" };
        return format!("{sign}{}", scientific.replace("inf", "Inf"));
    };

    // Go decides by the exponent after rounding: 9999.9 in four digits is 1e+04.
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..i32::from(digits.unwrap_or(6))).contains(&exponent) {
        return scientific.parse().unwrap_or(number).to_string();
    }
    format!("{}e{exponent:+03}", mantissa.trim_end_matches('0').trim_end_matches('.'))
}
