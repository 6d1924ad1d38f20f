//! Where a line has its own timestamp.
//!
//! It is at the start, after a few things that only a header has, in an access log's brackets, or in a field with a known
//! name. A date anywhere else is part of the message. The first bytes select the parser, so no form is tried in vain.

use super::parse::{ParsedTime, is_word_end, take_date, take_day_first, take_epoch};
use crate::level::parse_level;
use strobe_wire::logs::LogLevel;

#[derive(Clone, Copy, Debug)]
pub(crate) struct LeadingTime<'a> {
    pub(crate) time: ParsedTime,
    /// Nothing before the end of the timestamp can be a level.
    pub(crate) is_first: bool,
    pub(crate) rest: &'a [u8],
}

/// Finds the timestamp of a line that is neither JSON nor logfmt.
pub(crate) fn find_leading(line: &[u8]) -> Option<LeadingTime<'_>> {
    let mut start = line;
    for index in 0..=PREFIXES_MAX {
        let inside = start.strip_prefix(b"[").unwrap_or(start);
        let mut rest = inside;
        if let Some(time) = take_date(&mut rest) {
            let is_klog = matches!(inside, [b'A'..=b'Z', b'0'..=b'9', ..]);
            return Some(LeadingTime { time, is_first: index == 0 && !is_klog, rest });
        }
        rest = inside;
        if index == 0
            && let Some(time_ns) = take_epoch(&mut rest).filter(|_| is_word_end(rest))
        {
            let time = ParsedTime::PossibleEpochNs(time_ns);
            return Some(LeadingTime { time, is_first: true, rest });
        }

        let Some(after) = skip_prefix(start) else { break };
        start = after;
    }
    find_in_access_log(line)
}

/// Skips one thing that may come before a timestamp.
fn skip_prefix(text: &[u8]) -> Option<&[u8]> {
    let window = text.get(..PREFIX_BYTES_MAX).unwrap_or(text);
    let length = match window {
        [0x1b, b'[', ..] => memchr::memchr(b'm', window)? + 1,
        [b'[', ..] => memchr::memchr(b']', window)? + 1,
        // A syslog priority, with RFC 5424's version.
        [b'<', b'0'..=b'9', ..] => {
            let end = memchr::memchr(b'>', window)? + 1;
            if window.get(end..)?.starts_with(b"1 ") { end + 1 } else { end }
        }
        // Ruby's `I, [2026-…`.
        [b'D' | b'I' | b'W' | b'E' | b'F', b',', b' ', b'[', ..] => 2,
        // Redis's `123:M 02 Jan 2026 …`.
        [b'0'..=b'9', ..] => {
            let digits = window.iter().take_while(|byte| byte.is_ascii_digit()).count();
            matches!(window.get(digits..)?, [b':', b'M' | b'S' | b'C' | b'X', b' ', ..])
                .then_some(digits + 2)?
        }
        _ => {
            let letters = window.iter().take_while(|byte| byte.is_ascii_uppercase()).count();
            let name =
                str::from_utf8(window.get(..letters)?).ok().filter(|name| name.len() >= 3)?;
            (parse_level(name) != LogLevel::Unknown).then_some(letters)?
        }
    };
    let after = text.get(length..)?;
    after.get(after.iter().take_while(|byte| b" \t:|-".contains(byte)).count()..)
}

/// `client - user [02/Jan/2026:03:04:05 +0100] "GET …`, perhaps after a virtual host or proxies.
fn find_in_access_log(line: &[u8]) -> Option<LeadingTime<'_>> {
    let window = line.get(..ACCESS_PREFIX_BYTES_MAX).unwrap_or(line);
    let (before, bracketed) = line.split_at(memchr::memchr(b'[', window)?);
    let mut rest = bracketed.get(1..).filter(|rest| rest.get(2) == Some(&b'/'))?;
    let time = take_day_first(&mut rest)?;

    // A sentence may quote such a date too, but it does not begin with an address or have `-` for the identity.
    let first = before.split(|&byte| byte == b' ').next()?;
    let is_address = first.iter().any(|byte| b".:".contains(byte)) && !first.ends_with(b":");
    let has_identity = before.windows(3).any(|part| part == b" - ");
    (is_address || has_identity).then_some(LeadingTime { time, is_first: true, rest })
}

const PREFIXES_MAX: usize = 3;
const PREFIX_BYTES_MAX: usize = 64;
const ACCESS_PREFIX_BYTES_MAX: usize = 256;
