//! The header of RFC 3164, and what devices make of it.

use super::{SyslogMessage, SyslogOrigin, count_digits, take_word};

/// Parses what follows the priority.
pub(super) fn parse(bytes: &[u8], has_priority: bool, origin: SyslogOrigin) -> SyslogMessage<'_> {
    let mut message = SyslogMessage { text: bytes, ..SyslogMessage::default() };
    let mut rest = bytes.trim_ascii_start();

    // Cisco puts up to two counters and its name before the timestamp, each with a colon.
    let mut has_timestamp = false;
    let mut ahead = rest;
    let mut name: &[u8] = &[];
    for _ in 0..4 {
        if let Some(timestamp) = take_timestamp(&mut ahead) {
            // After another word, only a timestamp with a colon is Cisco's. Otherwise it begins the text.
            let has_colon = bytes
                .get(..bytes.len() - ahead.len())
                .is_some_and(|header| header.trim_ascii_end().ends_with(b":"));
            has_timestamp = name.is_empty() || has_colon;
            if has_timestamp {
                message = SyslogMessage { timestamp, host: name, text: ahead, ..message };
                rest = ahead;
            }
            break;
        }
        let Some(word) = take_word(&mut ahead).strip_suffix(b":") else { break };
        if count_digits(word) < word.len() {
            if !name.is_empty() || !is_host_name(word) {
                break;
            }
            name = word;
        } else if name.is_empty() && has_priority {
            rest = ahead;
        }
    }
    if !has_timestamp && !has_priority {
        return message;
    }

    let mut after_host = rest;
    let word = take_word(&mut after_host);
    let is_host = match take_tag(&mut { after_host }) {
        _ if !message.host.is_empty() || !is_host_name(word) || after_host.is_empty() => false,
        None => has_timestamp && origin == SyslogOrigin::Remote,
        // Without other evidence, `order-12 failed: no card` must not come from a host named `order-12`.
        Some(tag) => {
            let has_process =
                count_digits(tag.process) > 0 && take_word(&mut { after_host }).ends_with(b":");
            has_timestamp || has_process || !tag.message_id.is_empty()
        }
    };
    if is_host {
        // The ASA has a colon of its own after its name.
        rest = after_host.strip_prefix(b": ").unwrap_or(after_host);
        message = SyslogMessage { host: word, text: rest, ..message };
    }

    match take_tag(&mut rest) {
        Some(tag) => SyslogMessage {
            app: tag.app,
            process: tag.process,
            message_id: tag.message_id,
            text: rest,
            ..message
        },
        None => message,
    }
}

#[derive(Default)]
struct MessageTag<'a> {
    app: &'a [u8],
    process: &'a [u8],
    message_id: &'a [u8],
}

/// Takes `app:`, `app[pid]:` or `app[pid]`. Cisco's `%SYS-5-CONFIG_I:` stays in the text, where people search for it.
fn take_tag<'a>(input: &mut &'a [u8]) -> Option<MessageTag<'a>> {
    let mut rest = *input;
    let word = take_word(&mut rest);
    if let [b'%', message_id @ .., b':'] = word {
        let app = message_id.split(|&byte| byte == b'-').next()?;
        return Some(MessageTag { app, message_id, ..MessageTag::default() });
    }

    let is_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"._-/@()+".contains(byte);
    let (app, after) = word.split_at(word.iter().take_while(|byte| is_name(byte)).count());
    let process = match after {
        [b':'] => &[],
        [b'[', process @ .., b']', b':'] | [b'[', process @ .., b']'] => process,
        _ => return None,
    };
    (app.len() <= APP_BYTES_MAX && count_digits(app) < app.len()).then(|| {
        *input = rest;
        MessageTag { app, process, ..MessageTag::default() }
    })
}

/// Takes a timestamp and the space after it. The result is empty if Cisco's `*` says that the clock is not set.
fn take_timestamp<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let is_unset = input.starts_with(b"*");
    let mut start = if let [b'*' | b'.', after @ ..] = *input { after } else { *input };
    // NX-OS begins with the year.
    if let [_, _, _, _, b' ', after @ ..] = start
        && count_digits(start) == 4
    {
        start = after;
    }

    let mut rest = start;
    let first = take_word(&mut rest);
    let is_named = MONTHS.iter().any(|month| first.eq_ignore_ascii_case(*month));
    let mut last = first;
    if is_named {
        rest = rest.trim_ascii_start();
        if !matches!(take_word(&mut rest), [b'0'..=b'9'] | [b'0'..=b'3', b'0'..=b'9']) {
            return None;
        }
        last = take_word(&mut rest);
        if last.len() == 4 && count_digits(last) == 4 {
            last = take_word(&mut rest);
        }
    } else if count_digits(first) != 4 || first.get(4) != Some(&b'-') {
        return None;
    } else if first.len() == 10 {
        last = take_word(&mut rest);
    }
    let clock = if last == first { first.get(11..)? } else { last };
    if !matches!(clock, [b'0'..=b'9', b'0'..=b'9', b':', _, _, b':', _, _, ..]) {
        return None;
    }

    // A year may follow, or a zone's abbreviation with a colon. Only Cisco's text after it tells that from a tag.
    let mut ahead = rest;
    let next = take_word(&mut ahead);
    let is_zone = next.strip_suffix(b":").is_some_and(|zone| {
        zone == b"UTC"
            || (zone.len() <= 7
                && zone.iter().all(u8::is_ascii_uppercase)
                && ahead.starts_with(b"%"))
    });
    let is_year = matches!(next, [b'2', b'0', b'0'..=b'9', b'0'..=b'9'] | [b'2', b'0', _, _, b':']);
    if !last.ends_with(b":") && (is_zone || (is_named && is_year)) {
        rest = ahead;
    }

    let timestamp = start.get(..start.len() - rest.len())?.trim_ascii_end();
    *input = rest;
    Some(if is_unset { &[] } else { timestamp.strip_suffix(b":").unwrap_or(timestamp) })
}

fn is_host_name(word: &[u8]) -> bool {
    word.len() <= HOST_BYTES_MAX
        && word.last().is_some_and(u8::is_ascii_alphanumeric)
        && word.iter().all(|byte| byte.is_ascii_alphanumeric() || b".-_:".contains(byte))
}

/// The limits of RFC 5424.
const APP_BYTES_MAX: usize = 48;
const HOST_BYTES_MAX: usize = 255;
const MONTHS: [&[u8; 3]; 12] = [
    b"Jan", b"Feb", b"Mar", b"Apr", b"May", b"Jun", b"Jul", b"Aug", b"Sep", b"Oct", b"Nov", b"Dec",
];
