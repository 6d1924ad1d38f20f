//! Keeps text from being read as emphasis, code, a quotation or a mention where no backslash can escape it.
//!
//! Slack has no escapes, and takes a space without width for the end of a word, next to which a mark still works.
//! So a mark is replaced by a character that looks like it. That spoils copying, so harmless marks are kept.

/// Which marks are replaced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MarkChoice {
    All,
    /// Those that have a partner in the text. A template can then still compare `*.example.org`, or link to it.
    Paired,
}

/// Returns `text` without marks that a chat would act on.
pub(super) fn replace_marks(text: &str, choice: MarkChoice) -> String {
    let mut text = text.to_owned();
    for (mark, look_alike) in LOOK_ALIKES {
        let places = active_places(&text, mark);
        // One backtick is enough to end the code span that a template has put around the value.
        let needs_partner = choice == MarkChoice::Paired && mark != '`';
        if usize::from(needs_partner) < places.len() {
            text = replace_at(&text, &places, look_alike);
        }
    }

    // A quotation or a heading must begin its line, and a soft hyphen before it is not shown.
    let guard = |line: &str| {
        let start = line.trim_start();
        let is_block = start.starts_with('>') || start.trim_start_matches('#').starts_with(' ');
        if is_block { "\u{ad}" } else { "" }
    };
    text.split_inclusive('\n').flat_map(|line| [guard(line), line]).collect()
}

/// Puts a space without width into each `@name`.
pub(super) fn split_mentions(text: &str) -> String {
    let mut pieces = text.split('@');
    let mut result = pieces.next().unwrap_or_default().to_owned();
    for name in pieces {
        // Mail addresses and URLs stay whole, unless they could ring everybody's phone.
        let is_inside_word = result.ends_with(|last: char| last.is_alphanumeric() || last == '/');
        let is_everybody = ["here", "channel", "everyone"].iter().any(|all| name.starts_with(all));
        result.extend([if is_everybody || !is_inside_word { "@\u{200b}" } else { "@" }, name]);
    }
    result
}

/// Returns the byte offsets at which `mark` could begin or end a span, in order.
fn active_places(text: &str, mark: char) -> Vec<usize> {
    let is_active = |at: &usize| {
        let (before, after) = (text.split_at(*at).0, text.split_at(at + 1).1);
        let is_between = |test: fn(char) -> bool| before.ends_with(test) && after.starts_with(test);
        // Neither `node_load1` nor `a * b` is emphasis.
        match mark {
            '`' => true,
            '_' if is_between(char::is_alphanumeric) => false,
            _ => !is_between(|next| next == ' '),
        }
    };
    text.match_indices(mark).map(|(at, _)| at).filter(is_active).collect()
}

fn replace_at(text: &str, places: &[usize], look_alike: char) -> String {
    let (mut result, mut is_in_url) = (String::new(), false);
    for (at, next) in text.char_indices() {
        is_in_url = !next.is_whitespace() && next != '`' && (is_in_url || result.ends_with("://"));
        match places.binary_search(&at) {
            // A link has to lead to the same page as before.
            Ok(_) if is_in_url => result.push_str(&format!("%{:02X}", u32::from(next))),
            Ok(_) => result.push(look_alike),
            Err(_) => result.push(next),
        }
    }
    result
}

const LOOK_ALIKES: [(char, char); 4] =
    [('*', '\u{2217}'), ('_', '\u{2cd}'), ('~', '\u{223c}'), ('`', '\u{2cb}')];
