//! Undoes what editors and web pages do to TOML that is pasted from them.

use std::borrow::Cow;

/// Returns `text` with line feeds, and with ordinary spaces wherever TOML would refuse others. Strings stay as they are.
#[must_use]
pub fn as_typed(text: &str) -> Cow<'_, str> {
    let text = if text.contains('\n') {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(text.replace('\r', "\n"))
    };
    if !text.contains(is_odd_space) {
        return text;
    }

    let mut typed = String::with_capacity(text.len());
    let mut rest = &*text;
    while let Some(next) = rest.chars().next() {
        let length = match next {
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '"' | '\'' => string_length(rest, next),
            _ => next.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        typed.push_str(if is_odd_space(next) { " " } else { token });
        rest = after;
    }
    Cow::Owned(typed)
}

/// Non-breaking spaces, and those of other widths.
fn is_odd_space(letter: char) -> bool {
    !letter.is_ascii() && letter.is_whitespace() || letter == '\u{200b}'
}

/// Returns the length of the string at the start of `text`, with its quotes. One that is not closed takes all.
fn string_length(text: &str, quote: char) -> usize {
    let quotes_at =
        |at: usize| text.split_at(at).1.chars().take_while(|next| *next == quote).count();
    let delimiter_length = if quotes_at(0) >= 3 { 3 } else { 1 };

    let mut letters = text.char_indices().skip(delimiter_length);
    while let Some((at, letter)) = letters.next() {
        if letter == '\\' && quote == '"' {
            letters.next();
        } else if letter == quote && delimiter_length == 1 {
            return at + 1;
        } else if letter == quote && quotes_at(at) >= delimiter_length {
            // The content of a multi-line string may end with quotes of its own.
            return at + quotes_at(at);
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odd_spaces_are_replaced_only_outside_strings() {
        for (pasted, typed) in [
            ("a~=~1~\n~b = [~'x',~\"y\"]", "a = 1 \n b = [ 'x', \"y\"]"),
            ("a~= \"x~\\\"~\"~# it's~\nb~= ''~", "a = \"x~\\\"~\" # it's~\nb = '' "),
            ("a = '''x~'~\n''''~\nb = 'c:\\'~", "a = '''x~'~\n'''' \nb = 'c:\\' "),
            ("a = \"open~", "a = \"open~"),
        ] {
            for space in ["\u{a0}", "\u{202f}", "\u{3000}"] {
                assert_eq!(as_typed(&pasted.replace('~', space)), typed.replace('~', space));
            }
        }
    }
}
