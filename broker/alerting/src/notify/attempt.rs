//! What every channel needs during one attempt: its keys, its texts, its secrets and the time that is left.
//!
//! Anybody may read a channel's log, and servers quote requests in their errors. So each secret is noted when it
//! is read, and taken out of the answer at the end.

use super::chart::ChartData;
use jiff::tz::TimeZone;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::cell::RefCell;
use std::time::{Duration, Instant};
use strobe_broker_base::http::client::credentials::SecretFiles;
use strobe_broker_base::system::clock::monotonic;
use strobe_rules::channels::{ChannelConfig, ChannelSet, ChannelSettings};
use strobe_rules::message_template::{
    AnnotationAuthors, MarkupKind, MessageInput, MessageLinks, MessageRenderer, TemplateField,
    TextLimit,
};
use strobe_rules::notification::{
    DeliveryOutcome, DeliveryStatus, Notification, NotificationContext,
};
use strobe_wire::secret_source::SecretSource;

/// A notification, and all that its message is made from.
pub(crate) struct SendRequest<'a> {
    pub channels: &'a ChannelSet,
    pub notification: &'a Notification,
    pub context: &'a NotificationContext,
    pub authors: &'a AnnotationAuthors,
    pub external_url: &'a str,
    pub links: &'a MessageLinks,
    pub chart: Option<&'a ChartData>,
    pub now_ms: i64,
}

pub(super) struct SendAttempt<'a> {
    pub request: &'a SendRequest<'a>,
    pub settings: ChannelSettings<'a>,
    pub message: MessageRenderer<'a>,
    pub deadline: Instant,
    timeout_ms: i64,
    secrets: RefCell<Vec<String>>,
}

impl<'a> SendAttempt<'a> {
    pub(super) fn new(request: &'a SendRequest<'a>, channel: &'a ChannelConfig) -> Self {
        let message = request.channels.renderer(MessageInput {
            notification: request.notification,
            external_url: request.external_url.trim_end_matches('/'),
            links: request.links,
            chart_url: request.chart.map_or("", |_| CHART_URL),
            zone: TimeZone::system(),
            now_ms: request.now_ms,
        });
        Self {
            request,
            settings: channel.settings(),
            message: message
                .with_context(request.context.clone())
                .with_authors(request.authors.clone()),
            deadline: monotonic() + Duration::from_millis(channel.timeout_ms.unsigned_abs()),
            timeout_ms: channel.timeout_ms,
            secrets: RefCell::default(),
        }
    }

    pub(super) fn plain(&self, key: &str) -> String {
        self.message.plain(self.settings.template(key))
    }

    pub(super) fn field(&self, key: &str, markup: MarkupKind, chars_max: usize) -> String {
        self.message.field(self.settings.template(key), markup, TextLimit::Chars(chars_max))
    }

    /// Renders the main text. Call it after the other fields, since it tells of their errors.
    pub(super) fn body(&self, key: &str, markup: MarkupKind, limit: TextLimit) -> String {
        self.message.body(self.settings.template(key), markup, limit)
    }

    /// Renders a field that says where the message goes. There is no default to fall back on.
    pub(super) fn address(&self, key: &str) -> Result<String, DeliveryOutcome> {
        let address = self.message.try_plain(self.settings.template(key));
        address.map_err(|why| rejected(format!("the template of `{key}` failed: {why}")))
    }

    /// Renders every key of a section.
    pub(super) fn object(&self, section: ChannelSettings<'_>) -> Value {
        section.templates().map(|field| (field.key, self.message.plain(field))).collect()
    }

    /// Renders a value of a request that the user has laid out. Any of them may be the one that is read.
    pub(super) fn free_text(&self, field: TemplateField<'_>) -> String {
        self.message.plain(TemplateField { default: "{{ .DefaultShortText }}", ..field })
    }

    /// Renders the texts in a JSON value.
    pub(super) fn tree(&self, key: &str, tree: &Value) -> Value {
        match tree {
            Value::String(text) => {
                let rendered = self.free_text(TemplateField { key, text, default: "" });

                // Only the template can ask for structure. A label that looks like JSON stays text.
                let parsed = text.contains("toJson").then(|| serde_json::from_str(&rendered).ok());
                parsed.flatten().unwrap_or_else(|| rendered.into())
            }
            Value::Array(items) => items.iter().map(|item| self.tree(key, item)).collect(),
            Value::Object(map) => {
                map.iter().map(|(key, item)| (key, self.tree(key, item))).collect()
            }
            other => other.clone(),
        }
    }

    /// Returns one of the channel's own secrets. Alertmanager lets a template choose these.
    pub(super) fn secret(&self, key: &str) -> Result<String, DeliveryOutcome> {
        let text = self.secret_in(self.settings, key)?;

        // The reason is left out, as it may quote the template.
        let secret = self.message.try_plain(TemplateField { key, text: &text, default: "" });
        let secret = secret.map_err(|_| rejected(format!("the template of `{key}` failed")))?;
        // The rendered secret may differ from its template, which is all that is hidden so far.
        self.hide(secret.trim());
        Ok(secret.trim().to_owned())
    }

    /// Returns `key`, or the content of `key_file`. A file is read at each attempt, so it can be replaced.
    pub(super) fn secret_in(
        &self,
        section: ChannelSettings<'_>,
        key: &str,
    ) -> Result<String, DeliveryOutcome> {
        // A file that is being replaced may be back at the next attempt.
        SecretFiles::secret(self, section, key).map_err(deferred)
    }

    /// Keeps `secret` out of the answer.
    pub(super) fn hide(&self, secret: &str) {
        // A server may quote only the path of a URL, or a token without its "Bearer", or escape its punctuation.
        let words = secret.split(|next: char| !next.is_alphanumeric() && !"-_".contains(next));
        let words = words.filter(|word| SECRET_WORD_BYTES_MIN <= word.len()).take(SECRET_WORDS_MAX);
        let whole = Some(secret).filter(|secret| SECRET_BYTES_MIN <= secret.len());
        self.secrets.borrow_mut().extend(whole.into_iter().chain(words).map(str::to_owned));
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(monotonic())
    }

    pub(super) fn timeout_text(&self) -> String {
        format!("no response within {}", strobe_rules::duration::format_ms(self.timeout_ms))
    }

    /// Names the group as Alertmanager does, so that Strobe resolves the incidents that it has opened.
    pub(super) fn group_hash(&self) -> String {
        format!("{:x}", Sha256::digest(&self.request.notification.group_key))
    }

    /// Turns a channel's result into one short line without secrets.
    pub(super) fn finish(&self, result: Result<String, DeliveryOutcome>) -> DeliveryOutcome {
        let mut ended = result
            .map_or_else(|failure| failure, |answer| outcome(DeliveryStatus::Delivered, answer));
        // Whoever reads a link's token in the log could use the link.
        for link in [&self.request.links.acknowledge, &self.request.links.silence] {
            self.hide(link.rsplit('=').next().unwrap_or_default());
        }

        // The longest go first, or hiding a part of one would leave the rest of it in sight.
        let mut secrets = self.secrets.take();
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        let clean = |text: String| {
            // Secrets go before the text is tidied or cut, after which they might no longer match.
            let text = secrets.iter().fold(text, |text, secret| text.replace(secret, "***"));
            let text = text.replace(char::is_control, " ");
            ANSWER_LIMIT.cut(&text.split_whitespace().collect::<Vec<_>>().join(" "))
        };
        let parts = [ended.answer].into_iter().chain(self.message.problems().into_iter().take(1));
        ended.answer = parts.map(clean).collect::<Vec<_>>().join("; ");
        ended
    }
}

impl SecretFiles for SendAttempt<'_> {
    fn read_file(&self, file: &str) -> Result<String, String> {
        SecretSource::parse(file)
            .relative_to(&self.request.channels.path_of(""))
            .read()
            .map_err(|why| why.to_string())
    }

    fn hide(&self, secret: &str) {
        Self::hide(self, secret);
    }
}

pub(super) fn rejected(answer: impl Into<String>) -> DeliveryOutcome {
    outcome(DeliveryStatus::Rejected, answer)
}

pub(super) fn deferred(answer: impl Into<String>) -> DeliveryOutcome {
    outcome(DeliveryStatus::Deferred, answer)
}

pub(super) fn unanswered(answer: impl Into<String>) -> DeliveryOutcome {
    outcome(DeliveryStatus::Unanswered, answer)
}

fn outcome(status: DeliveryStatus, answer: impl Into<String>) -> DeliveryOutcome {
    DeliveryOutcome { status, answer: answer.into(), retry_after_ms: None }
}

/// Names the part of a mail that holds the chart (RFC 2392).
pub(super) const CHART_URL: &str = "cid:chart@strobe";
const ANSWER_LIMIT: TextLimit = TextLimit::Bytes(300);
/// Hiding shorter texts would blot out status codes and ordinary words.
const SECRET_BYTES_MIN: usize = 4;
const SECRET_WORD_BYTES_MIN: usize = 6;
/// A bundle of certificates has thousands.
const SECRET_WORDS_MAX: usize = 64;
