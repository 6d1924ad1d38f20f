//! Terminal output: lines, tables and sparklines.

pub(crate) use strobe_wire::foreign::table;

/// Prints a line to standard output.
pub(crate) fn print(text: &str) {
    strobe_wire::program::say(text);
}

/// Prints an error to standard error. It may have several lines, as when a parser points at a position.
pub(crate) fn complain(why: &(impl std::fmt::Display + ?Sized)) {
    strobe_wire::program::complain(format!("strobe: {why}").trim_end());
}

/// Draws one character per value, from `▁` for the lowest to `█` for the highest. A gap is a space.
pub(crate) fn sparkline(values: &[Option<f64>]) -> String {
    let known = values.iter().flatten().copied().filter(|v| v.is_finite());
    let (low, high) =
        known.fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), v| (low.min(v), high.max(v)));

    let bar = |value: f64| {
        // A constant series has no span, and is drawn at half height.
        let span = high - low;
        let part = if 0.0 < span { (value - low) / span } else { 0.5 };
        let bars = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
        let steps = [0.125, 0.25, 0.375, 0.5, 0.625, 0.75, 0.875];
        bars.get(steps.iter().filter(|step| **step < part).count()).copied().unwrap_or('█')
    };
    values.iter().map(|v| v.filter(|v| v.is_finite()).map_or(' ', bar)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_line_up_and_hold_no_escapes() {
        let rows = [vec!["a".into(), "1".into()], vec!["long\u{1b}[31m".into(), "22".into()]];
        let wanted = "NAME            VALUE\na               1\nlong\\u001b[31m  22";
        assert_eq!(table(&["NAME", "VALUE"], &rows), wanted);
    }

    #[test]
    fn sparklines_span_from_lowest_to_highest() {
        assert_eq!(sparkline(&[Some(0.0), None, Some(5.0), Some(10.0)]), "▁ ▄█");
        assert_eq!(sparkline(&[Some(3.0), Some(3.0)]), "▄▄");
        assert_eq!(sparkline(&[Some(f64::NAN)]), " ");
    }
}
