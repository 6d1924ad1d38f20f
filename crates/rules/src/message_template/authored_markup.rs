//! Writes an annotation for a chat: the markup of its author stays, and inserted values are escaped for their place.
//!
//! A template gets the authored parts as they are, as it would from Alertmanager. In the default message, a mark
//! that the service would refuse or misread is escaped: Telegram rejects a whole message for one stray `.` or `_`.

use super::markup::MarkupKind;
use crate::rule_template::{MarkedText, TextPiece};
use regex::Regex;
use std::sync::LazyLock;

/// Where in the author's markup the next value stands.
#[derive(Default)]
struct ValuePlace {
    is_in_code: bool,
    is_in_url: bool,
}

/// Returns an annotation for the default message.
pub(super) fn escape_marked(markup: MarkupKind, text: &MarkedText) -> String {
    use MarkupKind::{BasicMarkdown, InlineHtml, Markdown, Slack, Teams};
    use MarkupKind::{TelegramMarkdown, TelegramMarkdownV2};
    let text = match markup {
        _ if !text.has_authored() => return markup.escape(text.as_str()),
        Markdown | BasicMarkdown | Teams => text.clone(),
        Slack => keep_constructs(text, &*SLACK_CONSTRUCTS),
        TelegramMarkdown | TelegramMarkdownV2 => keep_constructs(text, &*TELEGRAM_CONSTRUCTS),
        InlineHtml => keep_constructs(text, &*HTML_CONSTRUCTS),
        _ => return markup.escape(text.as_str()),
    };
    write_pieces(markup, &text, MarkupKind::escape)
}

/// Returns an annotation for a template.
pub(super) fn defuse_marked(markup: MarkupKind, text: &MarkedText) -> String {
    write_pieces(markup, text, MarkupKind::defuse)
}

/// Returns a headline in bold, unless its author has chosen the emphasis.
pub(super) fn bold_marked(markup: MarkupKind, text: &MarkedText) -> String {
    let escaped = escape_marked(markup, text);
    let has_emphasis = text.pieces().any(|piece| piece.is_authored && piece.text.contains('*'));
    if has_emphasis { escaped } else { markup.embolden(escaped) }
}

fn write_pieces(
    markup: MarkupKind,
    text: &MarkedText,
    escape: fn(MarkupKind, &str) -> String,
) -> String {
    let mut out = String::new();
    let mut place = ValuePlace::default();
    for TextPiece { text, is_authored } in text.pieces() {
        // A value must not complete a link with the brackets that stand next to it.
        if markup != MarkupKind::Slack && out.ends_with(']') && text.starts_with(['(', ':']) {
            out.push('\u{200b}');
        }

        if is_authored {
            out += text;
            place.pass(text);
        } else if place.is_in_code {
            // Only the newer Markdown of Telegram reads backslashes in code.
            let has_escapes =
                matches!(markup, MarkupKind::TelegramMarkdownV2 | MarkupKind::InlineHtml);
            out += &if has_escapes { escape(markup, text) } else { markup.defuse(text) };
        } else if place.is_in_url {
            out += &encode_in_url(markup, text, out.ends_with('<'));
        } else {
            out += &escape(markup, text);
            place.is_in_url = text.rsplit(char::is_whitespace).take(1).any(|it| it.contains("://"));
        }
    }
    out
}

impl ValuePlace {
    /// Moves past an authored text.
    fn pass(&mut self, text: &str) {
        for (at, next) in text.char_indices() {
            let before = text.split_at(at).0;
            self.is_in_code ^= next == '`' && !before.ends_with('`');
            self.is_in_url = match next {
                '/' if before.ends_with(":/") => true,
                '(' if before.ends_with(']') => true,
                '<' => true,
                '|' | '>' | ')' | '"' | '`' => false,
                _ => self.is_in_url && !next.is_whitespace(),
            };
        }
    }
}

/// Keeps a value from ending the link that it is part of, or from turning `<…>` into a mention.
fn encode_in_url(markup: MarkupKind, value: &str, follows_bracket: bool) -> String {
    let encode = |(at, next): (usize, char)| match next {
        '&' if matches!(markup, MarkupKind::Slack | MarkupKind::InlineHtml) => "&amp;".to_owned(),
        '!' | '#' if at == 0 && follows_bracket => format!("%{:02X}", u32::from(next)),
        _ if next.is_whitespace() || next.is_control() || "<>|()[]\"`*~\\@".contains(next) => {
            next.to_string().bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat()
        }
        _ => next.to_string(),
    };
    value.char_indices().map(encode).collect()
}

/// Leaves as authored only what one of the patterns matches, apart from its groups.
fn keep_constructs(text: &MarkedText, patterns: &[Regex]) -> MarkedText {
    // The patterns must not find marks in inserted values.
    let mask = |piece: TextPiece<'_>| match piece.is_authored {
        true => piece.text.to_owned(),
        false => "x".repeat(piece.text.len()),
    };
    let masked: String = text.pieces().map(mask).collect();

    let mut is_kept = vec![false; masked.len()];
    for found in patterns.iter().flat_map(|pattern| pattern.captures_iter(&masked)) {
        for (index, group) in found.iter().flatten().enumerate() {
            is_kept[group.range()].fill(index == 0);
        }
    }

    let mut at = 0;
    let demote = |piece| {
        let TextPiece { text, is_authored } = piece;
        at += text.len();
        TextPiece { text, is_authored: is_authored && is_kept[at - 1] }
    };
    text.chars().map(demote).collect()
}

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is a constant")
}

/// All but a `<` that begins no link or mention, which Slack would pair with the `>` of a later link.
static SLACK_CONSTRUCTS: LazyLock<[Regex; 1]> =
    LazyLock::new(|| [compile(r"<(?:[!@#]|[^<>\s]*[:|])[^<>\n]*>|[^<]+")]);
/// An escaped mark, code, a link, bold and italic text.
static TELEGRAM_CONSTRUCTS: LazyLock<[Regex; 1]> = LazyLock::new(|| {
    let constructs = [
        r"\\[_*`\[]",
        r"(?s:```.+?```)|`[^`\n]+`",
        r"\[([^\[\]\n]+)\]\([^)\s]+\)",
        r"\B\*([^*\s][^*\n]*)\*\B",
        r"\b_([^_\s][^_\n]*)_\b",
    ];
    [compile(&constructs.join("|"))]
});
/// Closed tags without others inside, and entities.
static HTML_CONSTRUCTS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
    let tags = ["b", "i", "u", "code", "pre"].map(|tag| format!("<{tag}>([^<]*)</{tag}>"));
    let link = r#"<a href="[^"<>]*">([^<]*)</a>"#;
    [compile(&format!("{link}|{}", tags.join("|"))), compile("&(?:lt|gt|amp|quot);")]
});
