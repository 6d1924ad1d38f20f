//! Prometheus's escaping of UTF-8 names for places that allow only letters, digits and `_`, such as API
//! paths.

use std::borrow::Cow;

/// Decodes a name of the form `U__…`, in which `__` is an underscore and `_2e_` the character with that
/// hexadecimal code. Any other text, including one with an invalid escape, is returned unchanged.
#[must_use]
pub fn decode_name(text: &str) -> Cow<'_, str> {
    let decoded = text.strip_prefix("U__").and_then(decode_escapes);
    decoded.map_or(Cow::Borrowed(text), Cow::Owned)
}

fn decode_escapes(mut rest: &str) -> Option<String> {
    let mut name = String::new();
    while let Some((plain, escape)) = rest.split_once('_') {
        let (code, behind) = escape.split_once('_')?;
        name += plain;
        name.push(decode_character(code)?);
        rest = behind;
    }
    Some(name + rest)
}

fn decode_character(code: &str) -> Option<char> {
    if code.is_empty() {
        return Some('_');
    }

    // `from_str_radix` alone would also accept a sign.
    let is_code = code.len() <= CODE_DIGITS_MAX && code.bytes().all(|b| b.is_ascii_hexdigit());
    let number = u32::from_str_radix(code, 16).ok().filter(|_| is_code)?;
    char::from_u32(number)
}

/// The digits of the highest code point, 10FFFF.
const CODE_DIGITS_MAX: usize = 6;

#[cfg(test)]
mod tests {
    use super::decode_name;

    #[test]
    fn escaped_names_are_read_and_others_left_alone() {
        for (text, name) in [
            ("U__http_2e_route", "http.route"),
            ("U__gr_f6__df_e__x", "größe_x"),
            ("U___1F600_", "😀"),
            ("U__", ""),
            ("plain_name", "plain_name"),
            ("größe", "größe"),
            ("U__a_2e", "U__a_2e"),
            ("U__a_+2e_", "U__a_+2e_"),
            ("U__a_d800_", "U__a_d800_"),
            ("U__a_0000041_", "U__a_0000041_"),
        ] {
            assert_eq!(decode_name(text), name, "{text}");
        }
    }
}
