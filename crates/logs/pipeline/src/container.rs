//! The lines that container runtimes write.
//!
//! ```text
//! CRI:    2026-01-02T03:04:05.678901234Z stdout F text          (P instead of F: the line goes on)
//! Docker: {"log":"text\n","stream":"stdout","time":"2026-…Z"}   (without \n: the line goes on)
//! ```

use crate::entry::OutputChannel;
use crate::fields::json_fields;
use crate::timestamp::{ParsedTime, take_numeric_date};

#[derive(Clone, Copy, Debug)]
pub(crate) struct ContainerLine<'a> {
    pub(crate) channel: OutputChannel,
    pub(crate) time: ParsedTime,
    pub(crate) content: ContainerContent<'a>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum ContainerContent<'a> {
    /// A line, or the last piece of one.
    Full(&'a [u8]),
    Partial(&'a [u8]),
    /// The inside of a JSON string, in which a newline ends the line.
    Escaped(&'a [u8]),
}

pub(crate) fn parse_cri(mut line: &[u8]) -> Option<ContainerLine<'_>> {
    if line.get(10) != Some(&b'T') {
        return None;
    }
    let time = take_numeric_date(&mut line)?;
    let mut parts = line.strip_prefix(b" ")?.splitn(3, |&byte| byte == b' ');
    let channel = parse_stream(parts.next()?)?;
    let tags = parts.next()?;
    let text = parts.next().unwrap_or_default();

    // The format allows further tags after a colon.
    let content = match tags {
        [b'F'] | [b'F', b':', ..] => ContainerContent::Full(text),
        [b'P'] | [b'P', b':', ..] => ContainerContent::Partial(text),
        _ => return None,
    };
    Some(ContainerLine { channel, time, content })
}

pub(crate) fn parse_docker(line: &[u8]) -> Option<ContainerLine<'_>> {
    if !line.starts_with(b"{\"log\":") || !line.ends_with(b"}") {
        return None;
    }
    let mut content = None;
    let mut channel = None;
    let mut time = None;
    for mut field in json_fields(line) {
        match field.name {
            b"log" if field.is_quoted => content = Some(ContainerContent::Escaped(field.value)),
            b"stream" => channel = parse_stream(field.value),
            b"time" => time = take_numeric_date(&mut field.value),
            b"attrs" => {}
            // Another program wrote this line, and unwrapping it would lose its other fields.
            _ => return None,
        }
    }
    Some(ContainerLine { channel: channel?, time: time?, content: content? })
}

fn parse_stream(name: &[u8]) -> Option<OutputChannel> {
    match name {
        b"stdout" => Some(OutputChannel::Stdout),
        b"stderr" => Some(OutputChannel::Stderr),
        _ => None,
    }
}
