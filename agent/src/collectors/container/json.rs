//! Picks single texts out of JSON without building its tree. The runtimes' files can be large, and hold secrets
//! that should not be copied. Malformed input merely has no such text.

/// The bytes of one value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JsonValue<'a>(pub(crate) &'a [u8]);

impl<'a> JsonValue<'a> {
    /// Returns the elements of an array, or the keys and values of an object in turn.
    pub(crate) fn items(self) -> impl Iterator<Item = Self> {
        let mut rest = match self.0.trim_ascii_start() {
            [b'[' | b'{', rest @ ..] => rest,
            _ => &[],
        };
        std::iter::from_fn(move || {
            let start = rest.iter().position(|byte| !is_separator(*byte))?;
            rest = rest.get(start..)?;
            rest.split_off(..value_length(rest)?).map(Self)
        })
    }

    /// Returns the value of an object's member.
    pub(super) fn member(self, key: &str) -> Option<Self> {
        let mut items = self.items();
        loop {
            let (found, value) = (items.next()?, items.next()?);
            if found.quoted() == Some(key.as_bytes()) {
                return Some(value);
            }
        }
    }

    /// Returns the text of an object's member.
    pub(super) fn text_of(self, key: &str) -> Option<String> {
        self.member(key)?.text()
    }

    /// Returns a string without its escapes.
    pub(super) fn text(self) -> Option<String> {
        let mut characters = str::from_utf8(self.quoted()?).ok()?.chars();
        let mut text = String::new();
        while let Some(character) = characters.next() {
            text.push(if character == '\\' { unescape(&mut characters)? } else { character });
        }
        Some(text)
    }

    fn quoted(self) -> Option<&'a [u8]> {
        self.0.strip_prefix(b"\"")?.strip_suffix(b"\"")
    }
}

/// Returns the length of the value at the start of `bytes`; `None` at the end of its parent.
fn value_length(bytes: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (0, 0_usize);
    loop {
        match *bytes.get(at)? {
            b'"' => at += string_length(bytes.get(at..)?)? - 1,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.checked_sub(1)?,
            _ if depth == 0 => {
                return bytes.iter().position(|byte| is_separator(*byte) || b"]}".contains(byte));
            }
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return Some(at);
        }
    }
}

fn string_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', bytes.get(at..)?)?;
        if bytes.get(at) == Some(&b'"') {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// Decodes what follows a backslash. The runtimes write characters beyond ASCII as they are, so there are no
/// surrogate pairs to join.
fn unescape(characters: &mut std::str::Chars<'_>) -> Option<char> {
    Some(match characters.next()? {
        'b' => '\u{8}',
        'f' => '\u{c}',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'u' => {
            let code =
                (0..4).try_fold(0, |code, _| Some(code * 16 + characters.next()?.to_digit(16)?))?;
            char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER)
        }
        other => other,
    })
}

fn is_separator(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == b',' || byte == b':'
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_member_is_found_at_its_own_level_only() {
        let json = JsonValue(
            br#" { "Env": ["\"Image\":\"no\"", "}\\"], "n": -1.5e3, "Deep": {"Image": "no"},
            "t":true,"Image" : "a\/b\u003c\"" }"#,
        );
        assert_eq!(json.text_of("Image").unwrap(), "a/b<\"");
        assert_eq!(json.member("Env").unwrap().items().count(), 2);
        assert_eq!((json.text_of("n"), json.text_of("none")), (None, None));
    }

    proptest! {
        #[test]
        fn any_bytes_come_to_an_end(text in r#"[\[\]{}",:\\ua1 ]{0,40}"#) {
            let json = JsonValue(text.as_bytes());
            prop_assert!(json.items().all(|item| !item.0.is_empty()));
            prop_assert!(json.text_of("a").is_none_or(|found| found.len() < text.len()));
        }
    }
}
