//! Masks Strobe's own credentials in log entries. `sudo`, cron and web servers write them to logs, which people with
//! fewer rights may read.
//!
//! Each byte of a secret becomes `*`, so no entry or label grows.

use memchr::memmem::Finder;
use std::ops::Range;
use std::sync::LazyLock;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogMetadata, MetadataField};

/// What a credential looks like.
struct SecretFormat {
    /// It begins with one of [`ANCHORS`].
    prefix: &'static str,
    is_part: fn(&u8) -> bool,
    /// Anything shorter is a name that only begins alike. This is below the real length, since lines get cut.
    bytes_min: usize,
}

/// Masks the credentials in a stream's labels, and in the text and metadata of its entries.
pub(crate) fn mask_stream(labels: &mut [LogLabel], entries: &mut EntryBuffer) {
    for label in labels {
        if let Some(masked) = masked_text(&label.value) {
            label.value = masked;
        }
    }

    // Nearly no batch has any, which one search through all its bytes shows.
    if find_secrets(entries.as_bytes()).next().is_none() {
        return;
    }

    let mut masked_entries = EntryBuffer::default();
    for entry in entries.iter() {
        let mut metadata = Vec::new();
        for field in entry.metadata.fields() {
            let masked = masked_text(field.value);
            let value = masked.as_deref().unwrap_or(field.value);
            MetadataField { value, ..field }.append_to(&mut metadata);
        }
        let text = masked_bytes(entry.text);
        let text = text.as_deref().unwrap_or(entry.text);
        masked_entries.push(&LogEntry { text, metadata: LogMetadata(&metadata), ..entry });
    }
    *entries = masked_entries;
}

fn masked_text(text: &str) -> Option<String> {
    Some(String::from_utf8(masked_bytes(text.as_bytes())?).expect("only ASCII is replaced"))
}

/// Returns `None` if there is no secret.
fn masked_bytes(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut masked: Option<Vec<u8>> = None;
    for secret in find_secrets(bytes) {
        masked.get_or_insert_with(|| bytes.to_vec())[secret].fill(b'*');
    }
    masked
}

fn find_secrets(bytes: &[u8]) -> impl Iterator<Item = Range<usize>> {
    static FINDERS: LazyLock<[Finder<'_>; 2]> = LazyLock::new(|| ANCHORS.map(Finder::new));

    let anchors = FINDERS.iter().flat_map(|finder| finder.find_iter(bytes));
    anchors.filter_map(|at| {
        let format =
            FORMATS.iter().find(|format| bytes[at..].starts_with(format.prefix.as_bytes()))?;
        let start = at + format.prefix.len();
        let length = bytes[start..]
            .iter()
            .take(SECRET_BYTES_MAX)
            .take_while(|byte| (format.is_part)(byte))
            .count();
        (length >= format.bytes_min).then_some(start..start + length)
    })
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the signature of `u8::is_ascii_hexdigit`")]
fn is_base64(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_".contains(byte)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the signature of `u8::is_ascii_hexdigit`")]
fn is_jwt(byte: &u8) -> bool {
    is_base64(byte) || *byte == b'.'
}

const ANCHORS: [&str; 2] = ["strobe", "#/"];
/// The first whose prefix fits decides.
#[rustfmt::skip]
const FORMATS: [SecretFormat; 8] = [
    // A session's cookie, an API key, and a token for enrolling or joining.
    SecretFormat { prefix: "strobe_session=", is_part: is_jwt, bytes_min: 40 },
    SecretFormat { prefix: "strobe_", is_part: u8::is_ascii_hexdigit, bytes_min: 40 },
    SecretFormat { prefix: "strobe1.", is_part: is_base64, bytes_min: 64 },
    // A job's URL: as it is, in some programs' JSON, and inside another URL.
    SecretFormat { prefix: "strobe/v1/ping/", is_part: u8::is_ascii_hexdigit, bytes_min: 16 },
    SecretFormat { prefix: r"strobe\/v1\/ping\/", is_part: u8::is_ascii_hexdigit, bytes_min: 16 },
    SecretFormat { prefix: "strobe%2Fv1%2Fping%2F", is_part: u8::is_ascii_hexdigit, bytes_min: 16 },
    // The links that make an administrator.
    SecretFormat { prefix: "#/setup?token=", is_part: is_jwt, bytes_min: 40 },
    SecretFormat { prefix: "#/local-sign-in?token=", is_part: u8::is_ascii_hexdigit, bytes_min: 40 },
];
/// More than any has. It keeps the work linear for a line that repeats a prefix.
const SECRET_BYTES_MAX: usize = 512;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::pki::EnrolmentToken;

    #[test]
    fn each_format_is_masked_in_text_metadata_and_labels() {
        let token = EnrolmentToken::create([7; 32]).unwrap().to_string();
        let half = "0123456789abcdef".repeat(2);
        let hex = half.repeat(2);
        let jwt = format!("eyJhbGciOiJIUzI1NiJ9.eyJyb3VuZCI6MH0.{}", "a-_9".repeat(10));
        for (before, secret, after) in [
            ("COMMAND=/usr/bin/env STROBE_KEY=strobe_", hex.as_str(), " strobe query up"),
            ("--token strobe1.", token.trim_start_matches("strobe1."), ""),
            ("CMD (curl https://a/api/strobe/v1/ping/", &half, "/start)"),
            (r#"{"url":"\/api\/strobe\/v1\/ping\/"#, &half, r#""}"#),
            ("Cookie: __Host-strobe_session=", &jwt, "; a=b"),
            ("é https://a/#/setup?token=", &jwt, ""),
        ] {
            let line = format!("{before}{secret}{after}");
            let mut metadata = Vec::new();
            MetadataField { name: "command", value: &line }.append_to(&mut metadata);
            let mut labels = [LogLabel::new("path", line.clone())];

            // The bytes that follow the text in the buffer look like more of the secret.
            let mut entries = EntryBuffer::default();
            entries.push(&LogEntry {
                metadata: LogMetadata(&metadata),
                ..LogEntry::new(0, line.as_bytes())
            });
            entries.push(&LogEntry { span: 48, ..LogEntry::new(24, b"next") });
            mask_stream(&mut labels, &mut entries);

            let expected = format!("{before}{}{after}", "*".repeat(secret.len()));
            let [first, second] = Vec::from_iter(entries.iter()).try_into().unwrap();
            assert_eq!(first.text, expected.as_bytes());
            assert_eq!(first.metadata.fields().next().unwrap().value, expected);
            assert_eq!(labels[0].value, expected);
            assert_eq!(second, LogEntry { span: 48, ..LogEntry::new(24, b"next") });
        }
    }

    #[test]
    fn names_that_begin_alike_stay() {
        for line in [
            "strobe_agent_cpu_seconds_total 5",
            "connected to strobe1.monitoring.internal.example.org:7801",
            "table strobe_0123456789abcdef0123456789abcdef",
            "GET /api/strobe/v1/ping/ 404",
        ] {
            assert_eq!(masked_text(line), None);
        }
    }
}
