//! Finds where the header of a line ends and its message begins.
//!
//! Logging libraries print the same few fields in many orders: time, level, host, process, thread and logger. A header
//! is recognized by its time, or by a level after a number. From there it extends over fields that cannot be prose. A
//! plain word, such as a host's name, belongs to it only if such a field follows.
//!
//! ```text
//! Jan  5 10:00:01 web1 sshd[812]: Invalid user anna
//! 2026-01-05 10:00:01,250 INFO [pool 2 worker] com.shop.Cart - Added 3 items
//! ```
//!
//! A field that is missed stays in the shape, where grouping treats it as any other word.

use super::values::{balanced_len, is_date_name, is_exception, is_timestamp};
use crate::vocabulary::{WordKind, word_kind};
use crate::writer::PatternWriter;

/// The start of a line, up to its message.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LineHeader {
    /// Includes the separator. It is 0 if there is no header.
    pub len: usize,
    pub severity: LineSeverity,
    /// Whether the message is set off by more than a separator.
    pub is_indented: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LineSeverity {
    #[default]
    Ordinary,
    /// Warning or worse.
    Problem,
}

#[derive(Clone, Copy, Debug)]
struct HeaderField<'a> {
    text: &'a str,
    kind: FieldKind,
    /// Where the next field starts.
    next: usize,
    /// Whether a `|` follows.
    is_column: bool,
    /// Whether a tab or several spaces follow.
    is_padded: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FieldKind {
    Time,
    Level(LineSeverity),
    /// Has no word of its own, as `4711`, `web1`, `Jan` and `---`.
    Value,
    /// A lone `-` or `:`.
    Dash,
    /// `[main]`
    Bracket,
    /// `[pool worker]`, which may also be a message.
    Phrase,
    /// `com.shop.Cart`, `server.go:12`
    Logger,
    /// `sshd[812]:`
    Tag,
    Word,
}

/// What a header has had so far.
#[derive(Debug, Default)]
struct HeaderScan {
    header: LineHeader,
    has_level: bool,
    /// Whether the program or logger was named. After that, words are the message.
    has_origin: bool,
    /// Whether the format is one that always has a tag: syslog's or logcat's.
    expects_tag: bool,
    /// Words since the last field that certainly belongs to the header.
    pending_words: usize,
    has_pending_prose: bool,
    has_pending_phrase: bool,
}

/// What a field means for the header.
#[derive(Debug, PartialEq, Eq)]
enum FieldVerdict {
    Include,
    IncludeAndEnd,
    Undecided,
    Exclude,
}

/// Finds the header. One that a supervisor or a container runtime put before the program's own is included.
pub(super) fn find(line: &str) -> LineHeader {
    let mut header = LineHeader::default();
    for _ in 0..NESTED_HEADERS_MAX {
        let inner = find_one(line.split_at(header.len).1);
        header.len += inner.len;
        header.severity = header.severity.max(inner.severity);
        if inner.len == 0 {
            break;
        }
    }
    header.is_indented = line.split_at(header.len).0.ends_with("   ");
    header
}

impl LineHeader {
    /// Writes the header of a line as a wildcard, and returns the message.
    pub(super) fn mask<'a>(&self, line: &'a str, writer: &mut PatternWriter) -> &'a str {
        let (prefix, message) = line.split_at(self.len);
        if !prefix.is_empty() {
            writer.variable();
        }
        if prefix.ends_with(' ') {
            writer.punctuation(' ');
        }
        message
    }
}

/// Returns the severity that the name of a level stands for.
pub(super) fn level_severity(name: &str) -> Option<LineSeverity> {
    let is_in = |names: &[&str]| names.iter().any(|it| it.eq_ignore_ascii_case(name));
    match is_in(PROBLEM_LEVELS) {
        true => Some(LineSeverity::Problem),
        false => is_in(ORDINARY_LEVELS).then_some(LineSeverity::Ordinary),
    }
}

fn find_one(line: &str) -> LineHeader {
    let mut fields = fields(line).take(FIELDS_MAX);
    let mut scan = HeaderScan::default();
    let Some(opening) = scan.open(&mut fields) else { return LineHeader::default() };
    // A word before the time may be the message, unless the rest is clearly a header too.
    let needs_level = scan.pending_words > 0;
    scan.include(opening, line);

    // Container runtimes put the stream and a flag between their time and the program's line.
    let rest = line.split_at(opening.next).1;
    if let Some(marker) = CONTAINER_MARKERS.iter().find(|marker| rest.starts_with(**marker)) {
        return LineHeader { len: opening.next + marker.len(), ..scan.header };
    }

    for field in fields {
        match scan.judge(field) {
            FieldVerdict::Include => scan.include(field, line),
            FieldVerdict::IncludeAndEnd => {
                scan.include(field, line);
                break;
            }
            FieldVerdict::Undecided => {}
            FieldVerdict::Exclude => break,
        }
    }
    if needs_level && !scan.has_level && !scan.expects_tag {
        LineHeader::default()
    } else {
        scan.header
    }
}

impl HeaderScan {
    /// Skips to the field that shows that there is a header.
    fn open<'a>(
        &mut self,
        fields: &mut impl Iterator<Item = HeaderField<'a>>,
    ) -> Option<HeaderField<'a>> {
        let mut has_value = false;
        for field in fields.take(OPENING_FIELDS_MAX) {
            match field.kind {
                FieldKind::Time => {
                    // Rust's env_logger has the level in the same brackets.
                    if let Some(severity) = field.text.split(' ').skip(1).find_map(level_severity) {
                        self.note_level(severity);
                    }
                    // rsyslog's own format: `2026-01-05T10:00:01.250+01:00`.
                    self.expects_tag |=
                        matches!(field.text.as_bytes(), [.., b'+' | b'-', _, _, b':', _, _]);
                    return Some(field);
                }
                FieldKind::Level(severity) if field.text.len() > 1 => {
                    self.note_level(severity);
                    if has_value && self.pending_words == 0 && is_marked_level(field.text) {
                        return Some(field);
                    }
                }
                FieldKind::Value => {
                    has_value = true;
                    self.expects_tag |= is_date_name(field.text);
                    // glog begins with the level's letter and the date: `E0105`.
                    if let [b'W' | b'E' | b'F', b'0' | b'1', _, _, _] = field.text.as_bytes() {
                        self.header.severity = LineSeverity::Problem;
                    }
                }
                FieldKind::Dash | FieldKind::Bracket | FieldKind::Logger => {}
                _ if self.pending_words == 0 && !is_prose(field.text) => self.pending_words = 1,
                _ => return None,
            }
        }
        None
    }

    fn judge(&mut self, field: HeaderField<'_>) -> FieldVerdict {
        let follows_header = self.pending_words == 0 && !self.has_pending_phrase;
        match field.kind {
            FieldKind::Level(severity) if !self.has_level && field.is_level(follows_header) => {
                self.note_level(severity);
                self.expects_tag = field.text.len() == 1;
                FieldVerdict::Include
            }
            _ if field.is_column && follows_header => {
                self.has_origin = true;
                FieldVerdict::Include
            }
            FieldKind::Time | FieldKind::Value | FieldKind::Bracket if follows_header => {
                self.expects_tag |= !self.has_level && is_date_name(field.text);
                FieldVerdict::Include
            }
            FieldKind::Time | FieldKind::Value | FieldKind::Bracket => FieldVerdict::Undecided,
            FieldKind::Phrase => {
                self.has_pending_phrase = true;
                FieldVerdict::Undecided
            }
            FieldKind::Logger if self.pending_words == 0 => {
                // Before the level, a dotted name may as well be the host.
                self.has_origin |= self.has_level;
                FieldVerdict::Include
            }
            FieldKind::Dash if self.pending_words == 0 => FieldVerdict::Include,
            _ if self.has_origin => FieldVerdict::Exclude,
            FieldKind::Dash if self.pending_words == 1 => {
                self.has_origin = true;
                FieldVerdict::Include
            }
            FieldKind::Tag => self.judge_tag(field.text),
            FieldKind::Word if has_process_id(field.text) && !self.has_level => {
                FieldVerdict::Include
            }
            _ if self.pending_words >= PENDING_WORDS_MAX => FieldVerdict::Exclude,
            // A host may be called `gateway`, and a component `KERNEL`.
            _ if is_prose(field.text)
                && !is_upper_case(field.text)
                && !(self.expects_tag && field.text.starts_with(char::is_lowercase)) =>
            {
                FieldVerdict::Exclude
            }
            _ => {
                self.pending_words += 1;
                self.has_pending_prose |= is_prose(field.text);
                FieldVerdict::Undecided
            }
        }
    }

    /// Tells the `cron:` of a header from the `Received:` of a message.
    fn judge_tag(&self, text: &str) -> FieldVerdict {
        let host_words_max = usize::from(!self.has_level);
        let is_tag = !is_prose(text) || (self.expects_tag && !self.has_pending_prose);
        // A program's name may have spaces.
        match (is_tag && self.pending_words <= host_words_max)
            || (has_process_id(text) && !self.has_level)
        {
            true => FieldVerdict::IncludeAndEnd,
            false => FieldVerdict::Exclude,
        }
    }

    fn note_level(&mut self, severity: LineSeverity) {
        self.has_level = true;
        self.header.severity = self.header.severity.max(severity);
    }

    /// Extends the header over a field, unless that would leave no message.
    fn include(&mut self, field: HeaderField<'_>, line: &str) {
        self.pending_words = 0;
        self.has_pending_prose = false;
        self.has_pending_phrase = false;
        let is_certain =
            matches!(field.kind, FieldKind::Time | FieldKind::Level(_)) || self.expects_tag;
        let (before, after) = line.split_at(field.next);
        let is_logger = field.kind == FieldKind::Logger && self.has_level && before.ends_with(' ');
        if is_certain || is_logger || has_word(after) {
            self.header.len = field.next;
        }
    }
}

impl HeaderField<'_> {
    /// Tells a level from a message that begins with `Error`.
    fn is_level(&self, follows_header: bool) -> bool {
        let is_set_apart =
            self.is_padded || self.is_column || self.text.len() == 1 || self.text.ends_with(':');
        let is_ordinary = self.kind == FieldKind::Level(LineSeverity::Ordinary);
        is_marked_level(self.text) || (follows_header && (is_set_apart || is_ordinary))
    }
}

/// Splits at spaces and `|`, but not inside square brackets.
fn fields(line: &str) -> impl Iterator<Item = HeaderField<'_>> {
    let is_separator = |byte: &u8| matches!(byte, b' ' | b'\t' | b'|');
    let mut start = 0;
    std::iter::from_fn(move || {
        let rest = line.split_at(start).1;
        let bytes = rest.as_bytes();
        let mut len = 0;
        while let Some(byte) = bytes.get(len).filter(|byte| !is_separator(byte)) {
            let is_bracket = *byte == b'[' && !bytes[..len].ends_with(b"\x1b");
            let window = &bytes[len..bytes.len().min(len + FIELD_BYTES_MAX)];
            let bracket_len = if is_bracket { balanced_len(window) } else { None };
            let is_whole_field = len == 0 && bracket_len.is_some();
            len += bracket_len.unwrap_or(1);
            if len > FIELD_BYTES_MAX {
                return None;
            }
            if is_whole_field {
                len += usize::from(matches!(bytes.get(len), Some(b':' | b',')));
                break;
            }
        }
        if bytes.is_empty() || rest.starts_with(['"', '{']) {
            return None;
        }

        let gap_len = bytes[len..].iter().take_while(|byte| is_separator(byte)).count();
        let is_column = bytes[len..len + gap_len].contains(&b'|');
        let is_padded = gap_len > 1 || bytes.get(len) == Some(&b'\t');
        let text = rest.split_at(len).0;
        start += len + gap_len;
        Some(HeaderField { text, kind: classify(text), next: start, is_column, is_padded })
    })
}

fn classify(field: &str) -> FieldKind {
    if matches!(field, "-" | ":") {
        return FieldKind::Dash;
    }
    let uncolored = without_colors(field);
    let bare = uncolored.trim_matches(['[', ']', '<', '>', '(', ')', ':', ',', ' ']);
    let is_bracket = field.starts_with('[');
    // Apache puts the module before the level: `[core:error]`.
    let level = if is_bracket { bare.rsplit(':').next().unwrap_or(bare) } else { bare };
    match level {
        "V" | "D" | "I" => return FieldKind::Level(LineSeverity::Ordinary),
        "W" | "E" | "F" => return FieldKind::Level(LineSeverity::Problem),
        _ => {}
    }
    if let Some(severity) = level_severity(level) {
        return FieldKind::Level(severity);
    }

    let has_word = has_word(bare);
    let first_word = bare.split(' ').next().unwrap_or(bare);
    let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"._-:/$#@".contains(&byte);
    let is_qualified = bare.trim_matches('.').contains(['.', '/']) || bare.contains("::");
    match () {
        () if !has_word && is_timestamp(bare) => FieldKind::Time,
        () if is_bracket && is_timestamp(first_word) && !self::has_word(first_word) => {
            FieldKind::Time
        }
        // Brackets that begin with an id are a request's context.
        () if is_bracket
            && has_word
            && bare.contains(' ')
            && !first_word.contains(|it: char| it.is_ascii_digit()) =>
        {
            FieldKind::Phrase
        }
        () if is_bracket => FieldKind::Bracket,
        () if is_exception(bare) || bare.contains('=') => FieldKind::Word,
        () if field.ends_with(':') && (has_word || bare.starts_with(char::is_alphabetic)) => {
            FieldKind::Tag
        }
        () if !has_word => FieldKind::Value,
        () if is_qualified && bare.bytes().all(is_name) => FieldKind::Logger,
        () => FieldKind::Word,
    }
}

/// Returns the text between the escape sequences that set and reset a color.
fn without_colors(field: &str) -> &str {
    let mut rest = field;
    while let Some((_, after)) = rest.strip_prefix('\u{1b}').and_then(|it| it.split_once('m')) {
        rest = after;
    }
    rest.split('\u{1b}').next().unwrap_or(rest)
}

/// Whether a text has a word that is neither a value nor part of a date.
fn has_word(text: &str) -> bool {
    let is_inner = |character: char| character.is_alphanumeric() || matches!(character, '-' | '_');
    text.split(|character| !is_inner(character)).any(|word| {
        !word.bytes().any(|byte| byte.is_ascii_digit())
            && word.chars().any(char::is_alphabetic)
            && !is_date_name(word)
            && !matches!(word, "UTC" | "GMT" | "AM" | "PM")
    })
}

/// Whether a field ends as `sshd[812]:` does.
fn has_process_id(field: &str) -> bool {
    let id = field.trim_end_matches(':').strip_suffix(']').and_then(|rest| rest.rsplit_once('['));
    id.is_some_and(|(_, id)| id.parse::<u32>().is_ok())
}

fn is_prose(field: &str) -> bool {
    word_kind(field.trim_end_matches([':', ',', '.'])) != WordKind::Unknown
}

fn is_upper_case(field: &str) -> bool {
    !field.bytes().any(|byte| byte.is_ascii_lowercase())
}

/// Tells `ERROR` and `[error]` from the `error` of a sentence.
fn is_marked_level(field: &str) -> bool {
    field.len() > 1 && (is_upper_case(field) || field.starts_with(['[', '<']))
}

const PROBLEM_LEVELS: &[&str] = &[
    "warn", "warning", "wrn", "error", "err", "severe", "crit", "critical", "alert", "emerg",
    "fatal", "ftl", "panic",
];
const ORDINARY_LEVELS: &[&str] =
    &["info", "inf", "debug", "dbg", "trace", "trc", "notice", "verbose"];
const CONTAINER_MARKERS: [&str; 4] = ["stdout F ", "stderr F ", "stdout P ", "stderr P "];
const NESTED_HEADERS_MAX: usize = 3;
const FIELDS_MAX: usize = 24;
const OPENING_FIELDS_MAX: usize = 10;
const PENDING_WORDS_MAX: usize = 3;
const FIELD_BYTES_MAX: usize = 256;
