//! Translates Go's regular expressions, which people write for Prometheus, into the syntax of Rust's
//! `regex`. Both belong to the RE2 family and match alike, but they differ in what may be written.
//!
//! | Go | Rust |
//! |---|---|
//! | `{id}` is literal text unless it is a repetition | an error |
//! | `\_`, `\<` are `_`, `<` | an error, the beginning of a word |
//! | `\d`, `\w`, `\s`, `\b` are ASCII's | Unicode's |
//! | `\Q…\E` is text, `\101` is `A` | errors |
//! | `[a&&b]`, `[[]` are lists of characters | an intersection, an error |
//!
//! What Go refuses is either refused here or passed on unchanged. The reference is Go's
//! `regexp/syntax/parse.go`.

use std::fmt::Write;
use std::iter::Peekable;
use std::str::Chars;

/// Returns the equivalent pattern for Rust's `regex`.
///
/// # Errors
/// Returns a short reason if Go would refuse the pattern too.
pub fn translate(pattern: &str) -> Result<String, &'static str> {
    let mut translator = RegexTranslator { rest: pattern.chars().peekable(), out: String::new() };
    while let Some(letter) = translator.rest.next() {
        match letter {
            '\\' => translator.escape()?,
            '[' => translator.class()?,
            '(' => translator.group()?,
            '{' if !translator.begins_repetition() => translator.out.push_str("\\{"),
            '{' => translator.repetition(),
            // A repetition consumes its own closing brace, so this one is literal.
            '}' => translator.out.push_str("\\}"),
            other => translator.out.push(other),
        }
    }
    Ok(translator.out)
}

struct RegexTranslator<'p> {
    rest: Peekable<Chars<'p>>,
    out: String,
}

impl RegexTranslator<'_> {
    /// Translates what follows a backslash outside brackets.
    fn escape(&mut self) -> Result<(), &'static str> {
        match self.rest.peek().copied() {
            Some('b' | 'B') => {
                // Go's word boundaries are ASCII only.
                let edge = self.rest.next().unwrap_or('b');
                self.put(format_args!("(?-u:\\{edge})"));
            }
            Some(anchor @ ('A' | 'z')) => {
                self.rest.next();
                self.put(format_args!("\\{anchor}"));
            }
            Some('Q') => {
                self.rest.next();
                self.quoted();
            }
            _ => {
                if let Some(set) = self.character_set()? {
                    self.put(format_args!("[{set}]"));
                } else {
                    let letter = self.escaped_character()?;
                    self.literal(letter);
                }
            }
        }
        Ok(())
    }

    /// Translates the literal text after `\Q`, up to `\E` or the end of the pattern.
    fn quoted(&mut self) {
        while let Some(letter) = self.rest.next() {
            if letter == '\\' && self.rest.next_if_eq(&'E').is_some() {
                return;
            }
            self.literal(letter);
        }
    }

    /// Translates a class such as `\d` or `\p{Greek}` into what goes between brackets. Returns `None` if
    /// the escape stands for a single character.
    fn character_set(&mut self) -> Result<Option<String>, &'static str> {
        let Some(letter) = self.rest.peek().copied() else { return Err("trailing backslash") };

        // These are spelled out, because Rust's classes of the same names cover all of Unicode.
        let plain = match letter {
            'd' => "0-9",
            'D' => "^0-9",
            's' => r"\t\n\x0C\r ",
            'S' => r"^\t\n\x0C\r ",
            'w' => "0-9A-Za-z_",
            'W' => "^0-9A-Za-z_",
            'p' | 'P' => return self.unicode_set().map(Some),
            _ => return Ok(None),
        };

        self.rest.next();
        Ok(Some(plain.to_owned()))
    }

    /// Translates `pL`, `p{Greek}` or `p{^Greek}`.
    fn unicode_set(&mut self) -> Result<String, &'static str> {
        let mut is_negated = self.rest.next() == Some('P');
        let first = self.rest.next().ok_or("invalid character class range")?;
        let mut name = String::new();
        if first == '{' {
            // Rust has no `^` here, so it is folded into `\p` or `\P`. Two negations cancel.
            is_negated ^= self.rest.next_if_eq(&'^').is_some();
            while let Some(letter) = self.rest.next_if(|letter| *letter != '}') {
                name.push(letter);
            }
            self.rest.next().ok_or("invalid character class range")?;
        } else {
            name.push(first);
        }

        // Rust would also accept forms such as `sc=Greek`, which Go refuses.
        let plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        if name.is_empty() || !name.chars().all(plain) {
            return Err("invalid character class range");
        }
        Ok(format!("\\{}{{{name}}}", if is_negated { 'P' } else { 'p' }))
    }

    /// Decodes an escape that stands for a single character.
    fn escaped_character(&mut self) -> Result<char, &'static str> {
        let letter = self.rest.next().ok_or("trailing backslash")?;
        let code = match letter {
            'a' => 7,
            'f' => 12,
            't' => 9,
            'n' => 10,
            'r' => 13,
            'v' => 11,
            'x' => self.hexadecimal()?,
            // One digit alone would be a reference to a group.
            '1'..='7' if !self.rest.peek().is_some_and(|next| matches!(next, '0'..='7')) => {
                return Err("invalid escape sequence");
            }
            '0'..='7' => {
                let mut code = letter.to_digit(8).unwrap_or(0);
                for _ in 0..2 {
                    let digit = self.rest.next_if(|next| matches!(next, '0'..='7'));
                    let Some(digit) = digit.and_then(|digit| digit.to_digit(8)) else { break };
                    code = code * 8 + digit;
                }
                code
            }
            sign if sign.is_ascii_punctuation() || sign == ' ' => return Ok(sign),
            _ => return Err("invalid escape sequence"),
        };

        char::from_u32(code).ok_or("invalid escape sequence")
    }

    /// Decodes `7F` or `{10FFFF}`.
    fn hexadecimal(&mut self) -> Result<u32, &'static str> {
        let mut digits = String::new();
        if self.rest.next_if_eq(&'{').is_some() {
            while let Some(digit) = self.rest.next_if(char::is_ascii_hexdigit) {
                digits.push(digit);
            }
            self.rest.next_if_eq(&'}').ok_or("invalid escape sequence")?;
        } else {
            for _ in 0..2 {
                digits.extend(self.rest.next_if(char::is_ascii_hexdigit));
            }
            if digits.len() != 2 {
                return Err("invalid escape sequence");
            }
        }

        u32::from_str_radix(&digits, 16).map_err(|_| "invalid escape sequence")
    }

    /// Translates a character class after its opening bracket.
    fn class(&mut self) -> Result<(), &'static str> {
        self.out.push('[');
        if self.rest.next_if_eq(&'^').is_some() {
            self.out.push('^');
        }

        // A `]` in first position is a member of the class and does not close it.
        let mut is_first = true;
        loop {
            match self.rest.peek().copied() {
                None => return Err("missing closing ]"),
                Some(']') if !is_first => break,
                Some('[') if self.named_class()? => {}
                _ => self.class_item()?,
            }
            is_first = false;
        }

        self.rest.next();
        self.out.push(']');
        Ok(())
    }

    /// Translates a class such as `[:alpha:]`. Returns false if the bracket is an ordinary character.
    fn named_class(&mut self) -> Result<bool, &'static str> {
        let mut ahead = self.rest.clone();
        ahead.next();
        if ahead.next() != Some(':') {
            return Ok(false);
        }

        let text: String = ahead.take_while(|letter| *letter != ']').collect();
        let Some(name) = text.strip_suffix(':') else { return Ok(false) };
        if !NAMED_CLASSES.contains(&name.trim_start_matches('^')) {
            return Err("invalid character class range");
        }

        self.put(format_args!("[:{name}:]"));
        // Skip `[:`, the text and `]`, which were only looked at so far.
        self.rest.nth(text.chars().count() + 2);
        Ok(true)
    }

    /// Translates one item of a class: a character, a range or an escape.
    fn class_item(&mut self) -> Result<(), &'static str> {
        let mut ahead = self.rest.clone();
        if ahead.next() == Some('\\') && ahead.next().is_some_and(|next| "dDsSwWpP".contains(next))
        {
            self.rest.next();
            let set = self.character_set()?.unwrap_or_default();
            self.put(format_args!("[{set}]"));
            return Ok(());
        }

        let first = self.class_character()?;
        let mut ahead = self.rest.clone();

        // A `-` just before the closing bracket is a member of the class.
        let is_range = ahead.next() == Some('-') && ahead.next().is_some_and(|next| next != ']');

        // Written as a code, no character can be mistaken for one of Rust's operators, such as `&&`.
        self.put(format_args!("\\x{{{:x}}}", u32::from(first)));
        if is_range {
            self.rest.next();
            let last = self.class_character()?;
            if last < first {
                return Err("invalid character class range");
            }
            self.put(format_args!("-\\x{{{:x}}}", u32::from(last)));
        }
        Ok(())
    }

    fn class_character(&mut self) -> Result<char, &'static str> {
        match self.rest.next().ok_or("missing closing ]")? {
            '\\' => self.escaped_character(),
            other => Ok(other),
        }
    }

    /// Translates the start of a group. Flags that Go lacks are refused, because Rust would obey them.
    fn group(&mut self) -> Result<(), &'static str> {
        self.out.push('(');
        if self.rest.next_if_eq(&'?').is_none() {
            return Ok(());
        }
        self.out.push('?');

        // Named groups are written alike in both. `(?<=` and `(?<!` are look-behinds and are refused below.
        let mut ahead = self.rest.clone();
        match (ahead.next(), ahead.next()) {
            (Some('P'), Some('<')) => return Ok(()),
            (Some('<'), Some(next)) if next != '=' && next != '!' => return Ok(()),
            _ => {}
        }

        for flag in self.rest.by_ref() {
            self.out.push(flag);
            match flag {
                'i' | 'm' | 's' | 'U' | '-' => {}
                ':' | ')' => return Ok(()),
                _ => return Err("invalid or unsupported Perl syntax"),
            }
        }
        Err("missing closing )")
    }

    /// Whether `{` is followed by `3}`, `3,}` or `3,5}`.
    fn begins_repetition(&self) -> bool {
        let near: String = self.rest.clone().take(LONGEST_REPETITION).collect();
        let Some((inner, _)) = near.split_once('}') else { return false };
        let is_number = |text: &str| {
            // Go reads a count with a leading zero as literal text.
            let is_plain = !text.starts_with('0') || text == "0";
            !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) && is_plain
        };
        let (least, most) = inner.split_once(',').unwrap_or((inner, ""));
        is_number(least) && (most.is_empty() || is_number(most))
    }

    fn repetition(&mut self) {
        self.out.push('{');
        for letter in self.rest.by_ref() {
            self.out.push(letter);
            if letter == '}' {
                return;
            }
        }
    }

    fn literal(&mut self, letter: char) {
        if r"\.+*?()|[]{}^$#&-~".contains(letter) {
            self.out.push('\\');
        }
        self.out.push(letter);
    }

    fn put(&mut self, text: std::fmt::Arguments<'_>) {
        self.out.write_fmt(text).expect("a String takes all");
    }
}

/// The length of `1000,1000}`. Go allows no higher count.
const LONGEST_REPETITION: usize = 10;

const NAMED_CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct",
    "space", "upper", "word", "xdigit",
];

#[cfg(test)]
mod tests {
    use super::*;
    use regex::Regex;

    fn is_match(pattern: &str, text: &str) -> bool {
        let translated = translate(pattern).unwrap_or_else(|why| panic!("{pattern}: {why}"));
        let compiled = Regex::new(&format!("^(?s:{translated})$"));
        compiled.unwrap_or_else(|why| panic!("{pattern} is {translated}: {why}")).is_match(text)
    }

    /// By what Go 1.22's `regexp` says of the same patterns and texts.
    #[test]
    fn patterns_match_as_go_has_them() {
        for (pattern, matching, other) in [
            ("/api/{id}", "/api/{id}", "/api/id"),
            ("a{2}", "aa", "a{2}"),
            ("a{2,}", "aaa", "a"),
            ("a{,2}", "a{,2}", "aa"),
            ("x{", "x{", "x"),
            (r"a\_b", "a_b", "a.b"),
            (r"\<a\>", "<a>", "a"),
            (r"(?i)web\d+", "WEB12", "WEB\u{0661}"),
            (r"\pL+", "gr\u{fc}n", "12"),
            (r"\p{^L}+", "12", "ab"),
            (r"\P{Greek}", "a", "\u{3b1}"),
            (r"\Qa.b(\E.", "a.b(c", "axb(c"),
            (r"\101\x42\x{43}", "ABC", "abc"),
            (r"[\w.-]+", "a-b.c_1", "a b"),
            (r"[^\d\s]+", "abc", "a 1"),
            (r"[[:alpha:]_]+", "ab_", "ab1"),
            (r"[[]a[]]", "[a]", "a"),
            (r"[a&&b]+", "a&b", "c"),
            (r"[+--]", ",", "."),
            (r"[\]\-]+", "]-", "a"),
            (r"\bweb\b.*", "web 1", "web1"),
            (r"(?:a|b)(?P<n>c)", "bc", "b"),
        ] {
            assert!(is_match(pattern, matching), "{pattern} {matching:?}");
            assert!(!is_match(pattern, other), "{pattern} {other:?}");
        }
        assert!(is_match(".*", "two\nlines"));
        assert_eq!(translate("node_(cpu|disk).*").as_deref(), Ok("node_(cpu|disk).*"));
    }

    #[test]
    fn what_go_refuses_is_refused() {
        for pattern in [
            r"\q",
            r"\1",
            r"\8",
            "a\\",
            "[a",
            "[b-a]",
            "[[:foo:]]",
            r"\p{",
            "(?x)a",
            "(?=a)",
            "(?<=a)",
            r"\xg0",
            r"\C",
        ] {
            let compiled = translate(pattern).map(|translated| Regex::new(&translated).is_ok());
            assert_ne!(compiled, Ok(true), "{pattern}");
        }
    }

    proptest::proptest! {
        #[test]
        fn what_is_escaped_matches_itself(text in "\\PC{0,20}") {
            let quoted = format!("\\Q{}\\E", text.replace("\\E", ""));
            proptest::prop_assert!(is_match(&quoted, &text.replace("\\E", "")));
        }

        #[test]
        fn no_pattern_panics(pattern in "[\\\\\\[\\]{}()?:^a-cdpQE0-9,<>=!&|*+.-]{0,16}") {
            if let Ok(translated) = translate(&pattern) {
                drop(Regex::new(&translated));
            }
        }
    }
}
