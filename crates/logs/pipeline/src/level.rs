//! Finds the level of a line.
//!
//! A level's name counts only where a logger would put it: in a field, in brackets, in capitals or before a colon, and
//! before the message begins. Two ordinary words in a row are taken as the beginning of the message.

use crate::fields::{RawField, json_fields, logfmt_fields, member};
use strobe_wire::logs::LogLevel;

/// The level in the fields of a line that have been read.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FieldLevel {
    pub(crate) level: LogLevel,
    /// Whether later fields cannot change it.
    pub(crate) is_final: bool,
}

impl FieldLevel {
    /// Takes the first level, unless that is a number and the line names it too. 20 is debug in pino, but info in Python.
    pub(crate) fn read(&mut self, field: &RawField<'_>, line: &[u8]) {
        let has_number = self.level != LogLevel::Unknown;
        if self.is_final || has_number && !NAME_KEYS.contains(&field.name) {
            return;
        }
        let level = field_level(field);
        if level != LogLevel::Unknown {
            let is_named = || NAME_KEYS.iter().any(|key| memchr::memmem::find(line, key).is_some());
            let is_number = field.value.first().is_some_and(u8::is_ascii_digit);
            *self = Self { level, is_final: !is_number || !is_named() };
        }
    }
}

/// Returns the level that a name or a single letter stands for, in any case.
#[must_use]
pub fn parse_level(word: &str) -> LogLevel {
    level_of_value(word.trim().as_bytes())
}

/// Returns the level if this is a field that holds one.
pub(crate) fn field_level(field: &RawField<'_>) -> LogLevel {
    match field.name {
        b"level" | b"lvl" | b"severity" | b"levelname" | b"loglevel" | b"log_level"
        | b"logLevel" | b"log.level" | b"level_name" | b"severity_text" | b"severityText"
        | b"SeverityText" | b"Level" | b"LEVEL" | b"Severity" | b"LogLevel" | b"@level" | b"@l" => {
            level_of_value(field.value)
        }
        // MongoDB.
        b"s" if field.is_quoted && field.value.len() == 1 => level_of_value(field.value),
        // The Elastic Common Schema, nested.
        b"log" if !field.is_quoted => {
            member(field.value, b"level").map_or(LogLevel::Unknown, level_of_value)
        }
        // loguru.
        b"record" if !field.is_quoted => member(field.value, b"level")
            .and_then(|level| member(level, b"name"))
            .map_or(LogLevel::Unknown, level_of_name),
        _ => LogLevel::Unknown,
    }
}

/// Returns the level in a line that is not JSON.
pub(crate) fn level_in_text(line: &[u8]) -> LogLevel {
    let mut rest = line;
    let mut previous: &[u8] = &[];
    for index in 0..HEADER_WORDS_MAX {
        let is_after_tab = rest.starts_with(b"\t");
        rest = rest.trim_ascii_start();
        let window = rest.get(..WORD_BYTES_MAX).unwrap_or(rest);
        let length = memchr::memchr2(b' ', b'\t', window).unwrap_or(window.len());
        let (word, after) = rest.split_at(length);

        // One word between a timestamp and a level is a program's name. At the start of a line it begins a sentence.
        let is_second_word = index == 1 && line.starts_with(previous);
        let is_in_sentence = is_prose(previous) && (is_second_word || ARTICLES.contains(&previous));

        // A header may be followed by JSON or logfmt.
        let level = match word {
            [] => break,
            [b'{', b'"', ..] => return first_level(&mut json_fields(rest), rest),
            [b'I' | b'W' | b'E' | b'F', date @ ..] if is_klog_date(date, after) => {
                return level_of_value(word.get(..1).unwrap_or_default());
            }
            // structlog pads a level within its brackets.
            [b'[', name @ ..] if after.trim_ascii_start().starts_with(b"]") => level_of_name(name),
            // PostgreSQL puts two spaces after its levels.
            b"LOG:" if after.starts_with(b"  ") => LogLevel::Info,
            // zap's console format.
            _ if is_after_tab && after.starts_with(b"\t") => level_of_name(word),
            _ if word.contains(&b'=') => first_level(&mut logfmt_fields(rest), rest),
            _ if is_in_sentence && is_capitals(word) => LogLevel::Unknown,
            _ => level_in_word(word, !is_prose(previous)),
        };
        if level != LogLevel::Unknown {
            return level;
        }
        // A quote begins the request of an access log, whose content the client chooses.
        if word.starts_with(b"\"") || (is_prose(previous) && is_prose(word)) {
            break;
        }
        previous = word;
        rest = after;
    }
    LogLevel::Unknown
}

/// Returns the level in what follows the timestamp of a line of Redis.
pub(crate) fn redis_level(line: &[u8], after_time: &[u8]) -> Option<LogLevel> {
    let role = line.iter().position(|byte| !byte.is_ascii_digit())?;
    let [b':', b'M' | b'S' | b'C' | b'X', b' ', ..] = line.get(role..)? else { return None };
    match after_time.get(..3)? {
        b" . " | b" - " => Some(LogLevel::Debug),
        b" * " => Some(LogLevel::Info),
        b" # " => Some(LogLevel::Warn),
        _ => None,
    }
}

/// Looks at each run of letters in a word such as `[core:error]`, `app.ERROR:` or `|INFO|`.
fn level_in_word(word: &[u8], may_begin_message: bool) -> LogLevel {
    let mut at = 0;
    while let Some(&byte) = word.get(at) {
        // Most of a header is a timestamp and other numbers.
        if byte < b'A' && byte != ESCAPE {
            at += 1;
            continue;
        }
        let rest = word.get(at..).unwrap_or_default();
        if byte == ESCAPE {
            at += rest.iter().position(u8::is_ascii_alphabetic).map_or(rest.len(), |end| end + 1);
            continue;
        }
        let length = rest.iter().take_while(|byte| byte.is_ascii_alphabetic()).count();
        if length < 3 {
            at += length.max(1);
            continue;
        }

        let (name, after) = rest.split_at(length);
        let before = at.checked_sub(1).and_then(|before| word.get(before)).copied();
        // A letter can only come before the name as the end of a colour sequence.
        let is_placed = match (before, after.first().copied()) {
            (Some(b'[' | b':'), Some(b']')) | (Some(b'<'), Some(b'>')) => true,
            (Some(b'|'), Some(b'|')) | (Some(b'm'), Some(ESCAPE)) => true,
            (None, Some(b':')) if may_begin_message && after.len() == 1 => true,
            (Some(b'.'), Some(b':')) | (Some(b'('), Some(b')')) => is_capitals(name),
            // Celery's `INFO/MainProcess]`.
            (None, Some(b'/')) => is_capitals(name) && word.ends_with(b"]"),
            (
                None | Some(b'[' | b'|' | b':' | b']' | b'm' | b'*'),
                None | Some(b':' | b']' | b'[' | b'|' | b',' | b'*' | ESCAPE),
            ) => is_capitals(name),
            _ => false,
        };
        let level = if is_placed { level_of_name(name) } else { LogLevel::Unknown };
        if level != LogLevel::Unknown {
            return level;
        }
        at += length;
    }
    LogLevel::Unknown
}

fn first_level(fields: &mut dyn Iterator<Item = RawField<'_>>, line: &[u8]) -> LogLevel {
    let mut found = FieldLevel::default();
    for field in fields {
        found.read(&field, line);
        if found.is_final {
            break;
        }
    }
    found.level
}

/// Where a level is known to be, it may also be a letter, or a number of pino and Bunyan.
fn level_of_value(value: &[u8]) -> LogLevel {
    match value {
        b"T" | b"t" | b"10" => LogLevel::Trace,
        b"D" | b"d" | b"20" => LogLevel::Debug,
        b"I" | b"i" | b"N" | b"n" | b"30" => LogLevel::Info,
        b"W" | b"w" | b"40" => LogLevel::Warn,
        b"E" | b"e" | b"50" => LogLevel::Error,
        b"C" | b"c" => LogLevel::Critical,
        b"F" | b"f" | b"60" => LogLevel::Fatal,
        _ => level_of_name(value),
    }
}

fn level_of_name(name: &[u8]) -> LogLevel {
    let mut buffer = [0; b"informational".len()];
    let Some(lower) = buffer.get_mut(..name.len()) else { return LogLevel::Unknown };
    lower.copy_from_slice(name);
    lower.make_ascii_lowercase();

    match &*lower {
        b"trace" | b"trc" | b"finest" | b"finer" | b"verbose" | b"vrb" => LogLevel::Trace,
        b"debug" | b"dbg" | b"debu" | b"dbug" | b"fine" => LogLevel::Debug,
        b"info" | b"inf" | b"information" | b"informational" | b"notice" | b"note" => {
            LogLevel::Info
        }
        b"warn" | b"warning" | b"wrn" => LogLevel::Warn,
        b"error" | b"err" | b"erro" | b"eror" | b"severe" => LogLevel::Error,
        b"critical" | b"crit" | b"crt" | b"alert" | b"dpanic" => LogLevel::Critical,
        b"fatal" | b"fata" | b"ftl" | b"panic" | b"emerg" | b"emergency" | b"emer" => {
            LogLevel::Fatal
        }
        _ => LogLevel::Unknown,
    }
}

fn is_klog_date(date: &[u8], after: &[u8]) -> bool {
    matches!(date.len(), 4 | 8)
        && date.iter().all(u8::is_ascii_digit)
        && after.get(3) == Some(&b':')
}

fn is_prose(word: &[u8]) -> bool {
    matches!(word, [first, rest @ ..] if first.is_ascii_alphabetic() && rest.iter().all(u8::is_ascii_lowercase))
}

fn is_capitals(name: &[u8]) -> bool {
    name.iter().all(u8::is_ascii_uppercase)
}

const NAME_KEYS: [&[u8]; 2] = [b"levelname", b"level_name"];
const HEADER_WORDS_MAX: usize = 10;
const WORD_BYTES_MAX: usize = 128;
const ESCAPE: u8 = 0x1b;
/// Words that are no program's name, so that what follows them is part of a sentence.
const ARTICLES: [&[u8]; 9] = [b"no", b"an", b"the", b"of", b"to", b"is", b"on", b"with", b"not"];
