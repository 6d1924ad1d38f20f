//! JSON as Prometheus writes it, built as text in one pass and cut off at a limit.

use std::fmt::Write;
use strobe_formats::native_histogram::{BucketScale, TimedHistogram};
use strobe_promql::{HistogramSeries, QueryOutput, RawSeries, Sample, SeriesLabels, number};

/// A body being written: `{"status":"success","data":` and what follows.
#[derive(Debug)]
pub struct JsonBody {
    text: String,
    bytes_max: usize,
}

impl JsonBody {
    /// Begins a successful response, up to the value of `data`.
    pub fn success(bytes_max: usize) -> Self {
        Self { text: r#"{"status":"success","data":"#.to_owned(), bytes_max }
    }

    /// Returns the number of bytes written so far.
    pub fn length(&self) -> usize {
        self.text.len()
    }

    pub(super) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Returns the whole text, or `None` if it is over its limit.
    pub fn finish(mut self) -> Option<String> {
        self.text.push('}');
        (self.text.len() <= self.bytes_max).then_some(self.text)
    }

    /// Appends the warnings, which say what the data lacks. Call it after the data.
    pub fn warnings(&mut self, warnings: &[String]) {
        if !warnings.is_empty() {
            self.raw(r#","warnings":"#);
            self.list(warnings, |body, warning| body.text(warning));
        }
    }

    /// Appends notes on the data. Call it after the warnings.
    pub fn infos(&mut self, infos: &[String]) {
        if !infos.is_empty() {
            self.raw(r#","infos":"#);
            self.list(infos, |body, info| body.text(info));
        }
    }

    /// Appends text that is JSON already.
    pub fn raw(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Appends a string, quoted and escaped.
    pub fn text(&mut self, text: &str) {
        quote(&mut self.text, text);
    }

    /// Appends an array. Stops early when over the limit, which [`JsonBody::finish`] then reports.
    pub fn list<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut each: impl FnMut(&mut Self, T),
    ) {
        self.text.push('[');
        for (index, item) in items.into_iter().enumerate() {
            if self.bytes_max < self.text.len() {
                return;
            }
            if 0 < index {
                self.text.push(',');
            }
            each(self, item);
        }
        self.text.push(']');
    }

    /// Appends an object whose values are strings.
    pub fn labels<'a>(&mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) {
        self.text.push('{');
        for (index, (name, value)) in pairs.into_iter().enumerate() {
            if 0 < index {
                self.text.push(',');
            }
            self.text(name);
            self.text.push(':');
            self.text(value);
        }
        self.text.push('}');
    }

    fn sample(&mut self, sample: Sample) {
        write_sample(&mut self.text, sample);
    }

    fn histogram(&mut self, row: &TimedHistogram) {
        self.raw("[");
        self.time(row.at_ms);
        self.number_after(r#",{"count":"#, row.histogram.count);
        self.number_after(r#","sum":"#, row.histogram.sum);
        if !row.histogram.buckets.is_empty() {
            self.raw(r#","buckets":"#);
            self.list(&row.histogram.buckets, |body, bucket| {
                // The number says which bounds belong to the bucket: the upper, the lower, or both.
                body.raw(match bucket.scale {
                    BucketScale::Exponential { .. } if bucket.lower < 0.0 => "[1",
                    _ if bucket.scale == BucketScale::Zero || bucket.lower.is_infinite() => "[3",
                    _ => "[0",
                });
                for value in [bucket.lower, bucket.upper, bucket.count] {
                    body.number_after(",", value);
                }
                body.raw("]");
            });
        }
        self.raw("}]");
    }

    fn number_after(&mut self, before: &str, value: f64) {
        self.raw(before);
        self.text.push('"');
        write_value(&mut self.text, value);
        self.text.push('"');
    }

    fn time(&mut self, ms: i64) {
        write_time(&mut self.text, ms);
    }

    fn series(&mut self, raw: &RawSeries) {
        self.metric(&raw.labels);
        self.raw(r#","values":"#);
        let samples = raw.times.iter().zip(&raw.values);
        self.list(samples, |body, (&at_ms, &value)| body.sample(Sample { at_ms, value }));
        self.raw("}");
    }

    pub(super) fn metric(&mut self, labels: &SeriesLabels) {
        self.raw(r#"{"metric":"#);
        self.labels(labels.iter());
    }
}

/// Writes the result of a query.
pub fn output(output: &QueryOutput, bytes_max: usize) -> JsonBody {
    let mut body = JsonBody::success(bytes_max);
    let kind = match output {
        QueryOutput::Scalar(_) => "scalar",
        QueryOutput::Text(..) => "string",
        QueryOutput::Vector(_) => "vector",
        QueryOutput::Matrix(_) => "matrix",
    };

    // The type stands before the result, as in Prometheus's answers.
    body.raw(r#"{"resultType":""#);
    body.raw(kind);
    body.raw(r#"","result":"#);

    match output {
        // A scalar is the only number that Prometheus never writes with an exponent.
        QueryOutput::Scalar(sample) => {
            body.raw("[");
            body.time(sample.at_ms);
            body.raw(",");
            body.text(&number(sample.value));
            body.raw("]");
        }
        QueryOutput::Text(at_ms, text) => {
            body.raw("[");
            body.time(*at_ms);
            body.raw(",");
            body.text(text);
            body.raw("]");
        }
        QueryOutput::Vector(series) => body.list(series, |body, (labels, sample)| {
            body.metric(labels);
            body.raw(r#","value":"#);
            body.sample(*sample);
            body.raw("}");
        }),
        QueryOutput::Matrix(series) => body.list(series, JsonBody::series),
    }

    body.raw("}");
    body
}

/// Writes native histograms, and any floats beside them, as a result of the same type as `output`.
pub fn histograms(
    output: &QueryOutput,
    all: impl Iterator<Item = HistogramSeries>,
    bytes_max: usize,
) -> JsonBody {
    let mut body = JsonBody::success(bytes_max);
    let is_instant = matches!(output, QueryOutput::Vector(_));
    body.raw(r#"{"resultType":"#);
    body.text(if is_instant { "vector" } else { "matrix" });
    body.raw(r#","result":"#);
    body.list(all, |body, series| {
        body.metric(&series.labels);
        match series.floats[..] {
            [] => {}
            [sample, ..] if is_instant => {
                body.raw(r#","value":"#);
                body.sample(sample);
            }
            _ => {
                body.raw(r#","values":"#);
                body.list(series.floats, JsonBody::sample);
            }
        }
        match &series.rows[..] {
            [] => {}
            [row, ..] if is_instant => {
                body.raw(r#","histogram":"#);
                body.histogram(row);
            }
            rows => {
                body.raw(r#","histograms":"#);
                body.list(rows, JsonBody::histogram);
            }
        }
        body.raw("}");
    });
    body.raw("}");
    body
}

/// Writes the body of an error, with its keys in Prometheus's order.
pub(crate) fn error(kind: &str, why: &str) -> String {
    let mut text = format!(r#"{{"status":"error","errorType":"{kind}","error":"#);
    quote(&mut text, why);
    text.push('}');
    text
}

/// Writes a sample as `[1700000000.123,"4.5"]`.
pub(super) fn write_sample(out: &mut String, sample: Sample) {
    out.push('[');
    write_time(out, sample.at_ms);

    // The value is a string, because JSON has no numbers for NaN and infinity.
    out.push_str(",\"");
    write_value(out, sample.value);
    out.push_str("\"]");
}

fn write_time(out: &mut String, ms: i64) {
    // The sign is written apart, since -0.5 s has no negative whole part.
    let sign = if ms < 0 { "-" } else { "" };
    let (whole, fraction) = (ms.unsigned_abs() / 1000, ms.unsigned_abs() % 1000);
    out.push_str(sign);
    out.push_str(itoa::Buffer::new().format(whole));
    if fraction != 0 {
        write!(out, ".{fraction:03}").expect("a String takes all");
    }
}

/// Writes the shortest digits that read back as the value, with an exponent below 1e-6 and from 1e21 on.
fn write_value(out: &mut String, value: f64) {
    let size = value.abs();

    // Nearly all values are within this range. There zmij writes no exponent, and takes a fifth of the time of `write!`.
    if value == 0.0 || (1e-4..1e15).contains(&size) {
        let mut buffer = zmij::Buffer::new();
        let text = buffer.format_finite(value);
        return out.push_str(text.strip_suffix(".0").unwrap_or(text));
    }

    let wrote = if value.is_nan() {
        out.write_str("NaN")
    } else if value.is_infinite() {
        out.write_str(if 0.0 < value { "+Inf" } else { "-Inf" })
    } else if !(1e-6..1e21).contains(&size) {
        // Rust writes `1e-7`. Prometheus gives the exponent a sign and at least two digits.
        let text = format!("{value:e}");
        let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
        let exponent: i32 = exponent.parse().unwrap_or(0);
        let sign = if exponent < 0 { '-' } else { '+' };
        write!(out, "{digits}e{sign}{:02}", exponent.abs())
    } else {
        write!(out, "{value}")
    };
    wrote.expect("a String takes all");
}

fn quote(out: &mut String, text: &str) {
    out.push('"');

    // Nearly every label is copied in one piece.
    let is_plain = |byte: &u8| {
        matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\' | b'<' | b'>' | b'&')
    };
    let (plain, rest) = text.split_at(text.bytes().take_while(is_plain).count());
    out.push_str(plain);
    for letter in rest.chars() {
        match letter {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            // HTML's special characters are escaped too, in case the text ends up in a page.
            '<' | '>' | '&' | '\0'..='\x1f' | '\u{2028}' | '\u{2029}' => {
                write!(out, "\\u{:04x}", u32::from(letter)).expect("a String takes all");
            }
            other => out.push(other),
        }
    }
    out.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_shortest() {
        let check = |number: f64, wanted: &str| {
            let mut out = String::new();
            write_value(&mut out, number);
            assert_eq!(out, wanted);
        };
        check(0.1 + 0.2, "0.30000000000000004");
        check(1e20, "100000000000000000000");
        check(1e21, "1e+21");
        check(1.5e-7, "1.5e-07");
        check(1e-6, "0.000001");
        check(5e-324, "5e-324");
        check(f64::NEG_INFINITY, "-Inf");
        check(f64::NAN, "NaN");
    }

    #[test]
    fn texts_and_times() {
        let mut body = JsonBody::success(1000);
        body.labels([("a", "x\"\\\n<é\u{1}")]);
        assert_eq!(
            body.finish().unwrap(),
            r#"{"status":"success","data":{"a":"x\"\\\n\u003cé\u0001"}}"#
        );
        let mut body = JsonBody::success(1000);
        body.list([5, 1500, -1500], JsonBody::time);
        assert!(body.finish().unwrap().ends_with("[0.005,1.500,-1.500]}"));
        let mut body = JsonBody::success(40);
        body.list(0..1000, |body, _| body.text("xxxx"));
        assert_eq!(body.finish(), None);
    }
}
