//! Splits text into lines, and a line into its series, its value and the rest.

/// One line of the text format.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum TextLine<'l> {
    /// An empty line or a comment, including `# HELP` and `# TYPE`.
    Comment,
    /// `# EOF`, the last line of OpenMetrics.
    End,
    /// A sample, with its name and labels still unparsed. Its timestamp and exemplar are dropped.
    Sample {
        /// The text for [`parse_series`](super::parse_series).
        series: &'l str,
        /// The sample's value.
        value: f64,
    },
    /// A malformed line.
    Malformed,
}

/// The three parts of a sample's line.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct TextSample<'l> {
    /// Name and labels as they are written, for [`parse_series`](super::parse_series).
    pub series: &'l str,
    /// The sample's value.
    pub value: f64,
    /// Whatever follows the value, unchecked: nothing, a timestamp or an exemplar.
    pub trailer: &'l str,
}

/// A `# HELP` or `# TYPE` line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TextMetadata<'l> {
    /// Either `HELP` or `TYPE`.
    pub keyword: &'l str,
    /// The name of the metric, unchecked.
    pub metric: &'l str,
    /// The help text with its escapes intact, or the type.
    pub text: &'l str,
}

impl<'l> TextLine<'l> {
    /// Parses one line, given without its line break.
    #[must_use]
    pub fn parse(bytes: &'l [u8]) -> Self {
        let bytes = bytes.trim_ascii();
        if bytes.is_empty() {
            return Self::Comment;
        }

        // Comments are recognised before UTF-8 is checked, so a help text in another encoding does no harm.
        if let Some(words) = bytes.strip_prefix(b"#") {
            return if words.trim_ascii() == b"EOF" { Self::End } else { Self::Comment };
        }

        match TextSample::parse(bytes) {
            Ok(TextSample { series, value, trailer }) if is_valid_trailer(trailer) => {
                Self::Sample { series, value }
            }
            _ => Self::Malformed,
        }
    }
}

impl<'l> TextSample<'l> {
    /// Splits a line that is neither empty nor a comment.
    ///
    /// # Errors
    /// Returns a short description of what is wrong with the line.
    pub fn parse(line: &'l [u8]) -> Result<Self, &'static str> {
        let text = std::str::from_utf8(line.trim_ascii()).map_err(|_| "the line is not UTF-8")?;
        let parts = series_end(text.as_bytes()).and_then(|end| text.split_at_checked(end));
        let (series, rest) = parts.ok_or("a series has no value")?;

        // An exemplar may follow the value without a space.
        let rest = rest.trim_ascii_start();
        let end = rest.bytes().position(|byte| byte.is_ascii_whitespace() || byte == b'#');
        let (value, trailer) = end.and_then(|end| rest.split_at_checked(end)).unwrap_or((rest, ""));
        let value = value.parse().map_err(|_| "the value is not a number")?;
        Ok(Self { series, value, trailer: trailer.trim_ascii_start() })
    }

    /// Returns the timestamp as it is written, unchecked. It is empty if the sample has none.
    #[must_use]
    pub fn timestamp(&self) -> &'l str {
        self.trailer.split_once('#').map_or(self.trailer, |(before, _)| before).trim_ascii()
    }
}

impl<'l> TextMetadata<'l> {
    /// Parses a line. Returns `None` for a sample and for any other comment.
    #[must_use]
    pub fn parse(line: &'l [u8]) -> Option<Self> {
        let comment = std::str::from_utf8(line.trim_ascii().strip_prefix(b"#")?).ok()?;
        let (keyword, rest) = comment.trim_start().split_once([' ', '\t'])?;

        // A help text may be empty.
        let rest = rest.trim();
        let (metric, text) = rest.split_once([' ', '\t']).unwrap_or((rest, ""));
        matches!(keyword, "HELP" | "TYPE").then_some(Self { keyword, metric, text: text.trim() })
    }
}

/// Splits a scrape response into lines. As in Prometheus, a line break inside a quoted label value does not
/// end the line.
pub fn exposition_lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = text;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (line, after) = rest.split_at_checked(line_end(rest))?;
        rest = after.get(1..).unwrap_or(&[]);
        Some(line)
    })
}

/// Splits a file or a program's output into lines, which end with LF, CR LF, or a CR that is not inside a
/// quoted label value.
pub fn file_lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = text;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (line, after) = rest.split_at_checked(file_line_end(rest))?;
        rest = after.strip_prefix(b"\r\n").or_else(|| after.get(1..)).unwrap_or(&[]);
        Some(line)
    })
}

fn file_line_end(text: &[u8]) -> usize {
    // Quotes mean nothing in a comment.
    let is_comment = text.iter().find(|byte| !matches!(byte, b' ' | b'\t')) == Some(&b'#');
    let (mut is_quoted, mut is_escaped) = (false, false);
    for (index, byte) in text.iter().enumerate() {
        match byte {
            b'\n' => return index,
            _ if is_escaped => is_escaped = false,
            b'\\' if is_quoted => is_escaped = true,
            b'"' if !is_comment => is_quoted = !is_quoted,
            b'\r' if !is_quoted => return index,
            _ => {}
        }
    }
    text.len()
}

fn line_end(text: &[u8]) -> usize {
    let first = memchr::memchr(b'\n', text).unwrap_or(text.len());

    // Quotes mean nothing in a comment.
    if text.get(..first).is_some_and(|line| line.trim_ascii_start().starts_with(b"#")) {
        return first;
    }

    let (mut is_quoted, mut is_escaped) = (false, false);
    for (index, byte) in text.iter().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' if is_quoted => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            b'\n' if !is_quoted => return index,
            _ => {}
        }
    }

    // An unclosed quote spoils only its own line.
    if is_quoted { first } else { text.len() }
}

/// Returns whether at most a timestamp and an exemplar follow a value.
fn is_valid_trailer(trailer: &str) -> bool {
    let before_exemplar = trailer.split_once('#').map_or(trailer, |(before, _)| before);
    let mut words = before_exemplar.split_ascii_whitespace();

    // A timestamp is whole milliseconds in format 0.0.4, and fractional seconds in OpenMetrics.
    words.next().is_none_or(|time| time.parse::<f64>().is_ok()) && words.next().is_none()
}

/// Returns where name and labels end: after the closing brace, or without labels at the first blank.
fn series_end(text: &[u8]) -> Option<usize> {
    let first = text.iter().position(|byte| matches!(byte, b'{' | b' ' | b'\t'))?;
    let rest = text.get(first..)?;
    let blanks = rest.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    if rest.get(blanks) != Some(&b'{') {
        return Some(first);
    }

    // A label value may contain a brace, so only one outside quotes counts.
    let (mut quoted, mut escaped) = (false, false);
    for (index, byte) in rest.iter().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if quoted => escaped = true,
            b'"' => quoted = !quoted,
            b'}' if !quoted => return Some(first + index + 1),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_both_formats() {
        let sample = |series, value| TextLine::Sample { series, value };
        for (text, wanted) in [
            ("# HELP a b", TextLine::Comment),
            ("", TextLine::Comment),
            ("# EOF", TextLine::End),
            ("a 1", sample("a", 1.0)),
            ("a\t2.5e3 1395066363000 ", sample("a", 2500.0)),
            ("a{b=\"x } \\\" # \",} +Inf", sample("a{b=\"x } \\\" # \",}", f64::INFINITY)),
            ("a {b=\"c\"} 1", sample("a {b=\"c\"}", 1.0)),
            ("a_bucket{le=\"1\"} 9 # {trace=\"x\"} 0.5 1.7", sample("a_bucket{le=\"1\"}", 9.0)),
            ("a_total 3 1520879607.789", sample("a_total", 3.0)),
            ("a", TextLine::Malformed),
            ("a b", TextLine::Malformed),
            ("a 1 x", TextLine::Malformed),
            ("a 1 2 3", TextLine::Malformed),
            ("a{b=\"c} 1", TextLine::Malformed),
        ] {
            assert_eq!(TextLine::parse(text.as_bytes()), wanted, "{text}");
        }
        assert!(
            matches!(TextLine::parse(b"a NaN"), TextLine::Sample { value, .. } if value.is_nan())
        );
        assert_eq!(TextLine::parse(b"\xe9 1"), TextLine::Malformed);
        assert_eq!(TextLine::parse(b"# \xe9"), TextLine::Comment);
    }

    #[test]
    fn a_strict_reader_sees_the_trailer_and_the_reason() {
        for (line, wanted) in [
            (&b" a{b=\"}\"} 1\r"[..], Ok("")),
            (b"a 1 17", Ok("17")),
            (b"a 1# {t=\"x\"} 2", Ok("# {t=\"x\"} 2")),
            (b"a", Err("a series has no value")),
            (b"a{b=\"c\"} x", Err("the value is not a number")),
            (b"\xe9 1", Err("the line is not UTF-8")),
        ] {
            assert_eq!(TextSample::parse(line).map(|sample| sample.trailer), wanted);
        }
    }

    #[test]
    fn only_help_and_type_are_metadata() {
        let of = |keyword, text| Some(TextMetadata { keyword, metric: "a", text });
        for (line, wanted) in [
            ("# HELP a How  long\\n\r", of("HELP", "How  long\\n")),
            ("# HELP a", of("HELP", "")),
            ("#TYPE a\tcounter", of("TYPE", "counter")),
            ("# UNIT a seconds", None),
            ("HELP a 1", None),
        ] {
            assert_eq!(TextMetadata::parse(line.as_bytes()), wanted, "{line}");
        }
    }

    #[test]
    fn a_value_may_hold_the_end_of_a_line() {
        let text = b"# it's \"\na{b=\"c\nd\\\"\n\"} 1\n\nb 2\nc{d=\"\ne 3";
        let lines: Vec<_> = exposition_lines(text).collect();
        let wanted = ["# it's \"", "a{b=\"c\nd\\\"\n\"} 1", "", "b 2", "c{d=\"", "e 3"];
        assert_eq!(lines, wanted.map(str::as_bytes));
    }

    /// With CR line ends, a file must not be read as one long comment.
    #[test]
    fn a_file_may_have_any_line_ends() {
        let wanted = ["# HELP a 5\" disk", "a{b=\"\\\"\r\"} 1", "", "c 2"];
        for end in ["\n", "\r\n", "\r"] {
            for text in [wanted.join(end), wanted.join(end) + end] {
                let lines: Vec<_> = file_lines(text.as_bytes()).collect();
                assert_eq!(lines, wanted.map(str::as_bytes), "{text:?}");
            }
        }
    }

    #[test]
    fn the_timestamp_of_an_exemplar_is_not_the_samples() {
        for (line, wanted) in [("a 1", ""), ("a 1 17 # {} 2 18", "17"), ("a 1 # {} 2 18", "")] {
            assert_eq!(TextSample::parse(line.as_bytes()).unwrap().timestamp(), wanted, "{line}");
        }
    }
}
