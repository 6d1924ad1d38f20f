//! The markup languages of services: how text stays text in each, and how it is cut to a limit.

use super::chat_marks::{MarkChoice, replace_marks, split_mentions};
use crate::rule_template::MarkedText;
use gotmpl::html_escape;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

/// The language in which a service reads a field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MarkupKind {
    Plain,
    Slack,
    /// The Markdown of Discord and Mattermost.
    Markdown,
    /// Markdown without dependable escapes, as in Rocket.Chat and WeChat.
    BasicMarkdown,
    /// Markdown in which only an empty line breaks a line.
    Teams,
    /// The older of Telegram's two Markdowns.
    TelegramMarkdown,
    TelegramMarkdownV2,
    /// Lines of text with a few tags, as in Telegram and Pushover.
    InlineHtml,
    /// Like `InlineHtml`, but Alertmanager runs the template as text: Opsgenie's description.
    TaggedText,
    MailHtml,
}

/// The most that a service takes in a field.
#[derive(Clone, Copy, Debug)]
pub enum TextLimit {
    Chars(usize),
    Bytes(usize),
}

impl MarkupKind {
    /// Returns whether a template has to be given labels that are defused for a chat.
    pub(super) fn is_chat(self) -> bool {
        !matches!(self, Self::Plain | Self::InlineHtml | Self::MailHtml | Self::TaggedText)
    }

    /// Escapes text that stands in the open, outside links and code.
    pub(super) fn escape(self, text: &str) -> String {
        let backslashed = |marks: &str| {
            let escape = |next| marks.contains(next).then_some('\\').into_iter().chain([next]);
            self.split_links(text).chars().flat_map(escape).collect()
        };
        match self {
            Self::Plain | Self::TaggedText => self.split_links(text),
            Self::Slack | Self::BasicMarkdown => {
                self.split_links(&replace_marks(text, MarkChoice::All))
            }
            Self::Markdown => backslashed("\\*_~`|[]#>"),
            Self::Teams => backslashed("\\*_~`|[]#>"),
            Self::TelegramMarkdown => backslashed("_*`["),
            Self::TelegramMarkdownV2 => backslashed("\\_*[]()~`>#+-=|{}.!"),
            Self::InlineHtml | Self::MailHtml => html_escape(text),
        }
    }

    /// Keeps a label from being read as markup, wherever a template puts it.
    pub(super) fn defuse(self, text: &str) -> String {
        match self {
            Self::Plain | Self::InlineHtml | Self::MailHtml | Self::TaggedText => {
                self.split_links(text)
            }
            _ => self.split_links(&replace_marks(text, MarkChoice::Paired)),
        }
    }

    /// Keeps text from making a hidden link, a tag or a mention.
    ///
    /// Backslashes would show in a code span and break a URL, so a space without width splits the syntax.
    fn split_links(self, text: &str) -> String {
        match self {
            // An HTML template escapes each value itself, where it prints it.
            Self::Plain | Self::InlineHtml | Self::MailHtml => text.to_owned(),
            Self::TaggedText => text.replace('<', "<\u{200b}"),
            Self::Slack => split_mentions(
                &text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"),
            ),
            Self::Markdown
            | Self::Teams
            | Self::TelegramMarkdown
            | Self::BasicMarkdown
            | Self::TelegramMarkdownV2 => {
                let split = text.replace("](", "]\u{200b}(").replace("]:", "]\u{200b}:");
                split_mentions(&split.replace('<', "<\u{200b}"))
            }
        }
    }

    pub(super) fn bold(self, text: &str) -> String {
        self.embolden(self.escape(text))
    }

    /// Makes text bold that is escaped already.
    pub(super) fn embolden(self, text: String) -> String {
        match self {
            // The older Markdown of Telegram allows no escapes inside bold text.
            Self::Plain | Self::TaggedText | Self::TelegramMarkdown => text,
            Self::Slack | Self::TelegramMarkdownV2 => format!("*{text}*"),
            Self::Markdown | Self::BasicMarkdown | Self::Teams => format!("**{text}**"),
            Self::InlineHtml | Self::MailHtml => format!("<b>{text}</b>"),
        }
    }

    pub(super) fn link(self, link: &NamedLink) -> String {
        let NamedLink { name, url } = link;
        match self {
            Self::Plain | Self::TaggedText if name.ends_with('?') => format!("{name} {url}"),
            Self::Plain | Self::TaggedText => format!("{name}: {url}"),
            Self::Slack => format!("<{}|{name}>", url.replace('&', "&amp;")),
            Self::InlineHtml | Self::MailHtml => {
                format!("<a href=\"{}\">{name}</a>", html_escape(url))
            }
            Self::Markdown
            | Self::Teams
            | Self::TelegramMarkdown
            | Self::BasicMarkdown
            | Self::TelegramMarkdownV2 => {
                format!("[{name}]({url})")
            }
        }
    }

    pub(super) fn line_break(self) -> &'static str {
        if self == Self::Teams { "\n\n" } else { "\n" }
    }
}

/// A link of a message. Its URL is a web address without a character that would end it in any markup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedLink {
    pub name: &'static str,
    pub url: String,
}

impl NamedLink {
    pub(super) fn new(name: &'static str, address: &str) -> Option<Self> {
        let is_web = address.starts_with("http://") || address.starts_with("https://");
        let is_usable = is_web && address.len() <= URL_BYTES_MAX;
        is_usable
            .then(|| Self { name, url: utf8_percent_encode(address.trim(), URL_ENDS).to_string() })
    }
}

impl TextLimit {
    /// For a field that takes whatever a template may print.
    pub const NONE: Self = Self::Bytes(usize::MAX);

    pub(super) fn admits(self, text: &str) -> bool {
        match self {
            Self::Chars(max) => text.chars().nth(max).is_none(),
            Self::Bytes(max) => text.len() <= max,
        }
    }

    pub(super) fn reduced_by(self, count: usize) -> Self {
        match self {
            Self::Chars(max) => Self::Chars(max.saturating_sub(count)),
            Self::Bytes(max) => Self::Bytes(max.saturating_sub(count)),
        }
    }

    /// Cuts like [`Self::cut`]. What is cut has no authored parts, since a link or a code span may have lost its end.
    pub(super) fn cut_marked(self, text: &MarkedText) -> MarkedText {
        if self.admits(text.as_str()) { text.clone() } else { self.cut(text.as_str()).into() }
    }

    /// Returns `text`, or as much of it as fits before an ellipsis.
    #[must_use]
    pub fn cut(self, text: &str) -> String {
        match self {
            _ if self.admits(text) => text.to_owned(),
            Self::Chars(max) => text.chars().take(max.saturating_sub(1)).chain(['…']).collect(),
            Self::Bytes(max) => {
                let end = text.floor_char_boundary(max.saturating_sub('…'.len_utf8()));
                format!("{}…", text.split_at(end).0)
            }
        }
    }
}

/// The characters that would end a URL in some markup.
const URL_ENDS: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'<')
    .add(b'>')
    .add(b'|')
    .add(b'(')
    .add(b')')
    .add(b'\\')
    .add(b'`');
const URL_BYTES_MAX: usize = 8000;
