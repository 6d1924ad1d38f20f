//! `decolorize`: removes terminal escape sequences (ECMA-48).

/// Appends the line without its sequences. An unfinished sequence stays.
pub fn decolorize(mut line: &[u8], output: &mut Vec<u8>) {
    while let Some(start) = memchr::memchr(ESCAPE, line) {
        let (text, mut rest) = line.split_at(start + 1);
        output.extend_from_slice(text);
        if let Some(after) = skip_sequence(rest) {
            output.pop();
            rest = after;
        }
        line = rest;
    }
    output.extend_from_slice(line);
}

/// Returns what follows the sequence whose escape character has been read.
#[must_use]
pub fn skip_sequence(text: &[u8]) -> Option<&[u8]> {
    match text {
        // A control sequence, such as a colour: parameters, then one final byte.
        [b'[', rest @ ..] => skip_to_final(rest, 0x40),
        // A command, such as a title or a link, ends with BEL or with ESC and a backslash.
        [b']', rest @ ..] => match rest.get(memchr::memchr2(BELL, ESCAPE, rest)?..)? {
            [BELL, after @ ..] | [ESCAPE, b'\\', after @ ..] => Some(after),
            _ => None,
        },
        _ => skip_to_final(text, 0x30),
    }
}

fn skip_to_final(text: &[u8], final_min: u8) -> Option<&[u8]> {
    let end = text.iter().position(|byte| !(0x20..final_min).contains(byte))?;
    let (last, after) = text.get(end..)?.split_first()?;
    (final_min..0x7f).contains(last).then_some(after)
}

const ESCAPE: u8 = 0x1b;
const BELL: u8 = 0x07;
