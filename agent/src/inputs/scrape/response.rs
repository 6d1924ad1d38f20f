//! Decodes the body of a scrape's response into samples.

use super::config::ScrapeConfig;
use flate2::bufread::MultiGzDecoder;
use std::borrow::Cow;
use std::io::Read;
use strobe_formats::prometheus_text::{BoundLabel, TextLine, TextSample, exposition_lines};

/// A complete response with status 200.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScrapeResponse<'r> {
    pub(crate) content_type: &'r str,
    /// The body, after [`decompress`].
    pub(crate) body: &'r [u8],
}

/// One sample of a response. Its series is still unparsed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScrapedSample<'r> {
    /// Counted from 1.
    pub(super) line: usize,
    pub(super) series: &'r str,
    pub(super) bound: BoundLabel,
    pub(super) value: f64,
    /// The target's timestamp, if there is one and it is honoured.
    pub(super) at_ms: Option<i64>,
}

/// Undoes a body's `Content-Encoding`. Like Prometheus, it takes any other than gzip for none.
pub(super) fn decompress<'b>(
    encoding: &str,
    body: &'b [u8],
    bytes_max: usize,
) -> Result<Cow<'b, [u8]>, String> {
    if encoding != "gzip" {
        return Ok(Cow::Borrowed(body));
    }

    // One byte more than the limit shows whether the text exceeds it.
    let limit = u64::try_from(bytes_max).unwrap_or(u64::MAX).saturating_add(1);
    let mut text = Vec::new();
    let read = MultiGzDecoder::new(body).take(limit).read_to_end(&mut text);
    if read.map_err(|why| format!("the response is not valid gzip: {why}"))? > bytes_max {
        return Err(format!("the decompressed response exceeds {bytes_max} bytes; raise bytes="));
    }
    Ok(Cow::Owned(text))
}

impl<'r> ScrapeResponse<'r> {
    /// Returns all samples, or why Prometheus would refuse the response.
    pub(super) fn samples(self, config: &ScrapeConfig) -> Result<Vec<ScrapedSample<'r>>, String> {
        let is_open = self.content_type.starts_with("application/openmetrics-text");
        let honors_timestamps = config.honors_timestamps();

        let mut samples = Vec::new();
        let mut has_ended = false;
        let (normalizes, mut bound) = (config.normalizes_bounds(), BoundLabel::None);
        for (line, text) in (1..).zip(exposition_lines(self.body)) {
            match TextLine::parse(text) {
                TextLine::Comment if normalizes => bound = bound.after(text),
                TextLine::Comment => {}
                // In format 0.0.4, `# EOF` is an ordinary comment.
                TextLine::End => has_ended = is_open,
                TextLine::Malformed => return Err(format!("line {line} is not a valid sample")),
                TextLine::Sample { .. } if has_ended => {
                    return Err("a sample follows # EOF".to_owned());
                }
                TextLine::Sample { .. } if samples.len() >= config.samples_max => {
                    return Err(format!("more than {} samples", config.samples_max));
                }
                TextLine::Sample { series, value } => {
                    let written = TextSample::parse(text).map_or("", |sample| sample.timestamp());
                    let at_ms = (honors_timestamps && !written.is_empty()).then(|| {
                        let at_ms =
                            if is_open { seconds_as_ms(written) } else { written.parse().ok() };
                        at_ms.ok_or_else(|| format!("line {line} has an invalid timestamp"))
                    });
                    samples.push(ScrapedSample {
                        line,
                        series,
                        bound,
                        value,
                        at_ms: at_ms.transpose()?,
                    });
                }
            }
        }

        // OpenMetrics requires the marker, so that a truncated response is noticed.
        if is_open && !has_ended {
            Err("the response ends without # EOF".to_owned())
        } else {
            Ok(samples)
        }
    }
}

/// Parses a timestamp of OpenMetrics. Those of format 0.0.4 are whole milliseconds.
#[expect(clippy::cast_possible_truncation, reason = "Prometheus truncates too; the cast saturates")]
fn seconds_as_ms(text: &str) -> Option<i64> {
    let seconds: f64 = text.parse().ok()?;
    seconds.is_finite().then_some((seconds * 1000.0) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::Write;

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(text).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn all_members_of_a_gzip_stream_are_read() {
        let body = [gzip(b"a 1\n"), gzip(b"b 2\n")].concat();
        assert_eq!(&*decompress("gzip", &body, 8).unwrap(), b"a 1\nb 2\n");
    }

    #[test]
    fn the_size_limit_applies_to_the_inflated_body() {
        let body = gzip(&vec![b'\n'; 100_000]);
        assert!(body.len() < 1024);
        assert!(decompress("gzip", &body, 1024).unwrap_err().contains("exceeds 1024 bytes"));
    }

    #[test]
    fn a_truncated_gzip_stream_is_refused() {
        let body = gzip(b"a 1\nb 2\n");
        for length in 0..body.len() {
            assert!(decompress("gzip", &body[..length], 1024).is_err(), "{length}");
        }
    }
}
