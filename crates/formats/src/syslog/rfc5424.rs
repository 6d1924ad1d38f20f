//! The header and the structured data of RFC 5424.

use super::{SyslogMessage, take_word};
use std::borrow::Cow;

/// One `name="value"` of an element of structured data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StructuredParameter<'a> {
    /// The element's id, such as `origin` or `example@32473`.
    pub element: &'a [u8],
    /// The parameter's name.
    pub name: &'a [u8],
    escaped: &'a [u8],
}

impl<'a> StructuredParameter<'a> {
    /// Returns the value. A backslash escapes only `"`, `\` and `]` (section 6.3.3).
    #[must_use]
    pub fn value(&self) -> Cow<'a, [u8]> {
        if !self.escaped.contains(&b'\\') {
            return self.escaped.into();
        }
        let mut value = Vec::with_capacity(self.escaped.len());
        let mut rest = self.escaped;
        while let [b'\\', byte @ (b'"' | b'\\' | b']'), after @ ..] | [byte, after @ ..] = rest {
            value.push(*byte);
            rest = after;
        }
        value.into()
    }
}

/// Parses what follows the priority. Returns `None` if it is in another format.
pub(super) fn parse(bytes: &[u8]) -> Option<SyslogMessage<'_>> {
    let mut rest = bytes.strip_prefix(b"1 ")?;
    let fields = [(); 5].map(|()| take_word(&mut rest));
    if fields.iter().any(|field| field.is_empty()) {
        return None;
    }
    let [timestamp, host, app, process, message_id] =
        fields.map(|field| if field == b"-" { &[] } else { field });
    if !timestamp.is_empty() && timestamp.get(4) != Some(&b'-') {
        return None;
    }

    // Structured data that is malformed or missing is the beginning of the text.
    let mut structured_data: &[u8] = &[];
    let mut after = rest;
    if rest == b"-" || rest.starts_with(b"- ") {
        take_word(&mut rest);
    } else if take_structured_data(&mut after, &mut |_| {}).is_some() {
        structured_data = rest.get(..rest.len() - after.len())?;
        rest = after.strip_prefix(b" ").unwrap_or(after);
    }

    let text = rest.strip_prefix(b"\xef\xbb\xbf").unwrap_or(rest);
    Some(SyslogMessage {
        priority: None,
        timestamp,
        host,
        app,
        process,
        message_id,
        text,
        structured_data,
    })
}

pub(super) fn take_structured_data<'a>(
    input: &mut &'a [u8],
    visit: &mut dyn FnMut(StructuredParameter<'a>),
) -> Option<()> {
    loop {
        *input = input.strip_prefix(b"[")?;
        let element = take_name(input)?;
        while let Some(rest) = input.strip_prefix(b" ") {
            *input = rest;
            let name = take_name(input)?;
            *input = input.strip_prefix(b"=\"")?;
            visit(StructuredParameter { element, name, escaped: take_value(input)? });
        }
        *input = input.strip_prefix(b"]")?;
        if !input.starts_with(b"[") {
            return Some(());
        }
    }
}

fn take_name<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length =
        input.iter().position(|byte| !byte.is_ascii_graphic() || b"=]\"".contains(byte))?;
    input.split_off(..length).filter(|name| !name.is_empty())
}

fn take_value<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut at = 0;
    loop {
        at += memchr::memchr2(b'"', b'\\', input.get(at..)?)?;
        if input.get(at) == Some(&b'"') {
            return input.split_off(..=at)?.get(..at);
        }
        at += 2;
    }
}
