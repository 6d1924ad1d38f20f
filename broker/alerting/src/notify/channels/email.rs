//! A mail with a text part, an HTML part and the chart.

use crate::notify::attempt::{CHART_URL, SendAttempt, rejected};
use crate::notify::transport::smtp;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use lettre::address::Envelope;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Attachment, MessageBuilder, MultiPart, SinglePart};
use lettre::{Address, Message};
use strobe_rules::channels::MailAddress;
use strobe_rules::message_template::{MarkupKind, TemplateField, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let addresses = |key| {
        let text = attempt.address(key)?;
        MailAddress::parse_list(&text)
            .map_err(|why| rejected(format!("`{key}` is not a mail address: {why} in {text:?}")))
    };
    let from = addresses("from")?.remove(0);
    let to = addresses("to")?;

    // As in Alertmanager, only `to` decides who gets the mail. Headers change what it shows. lettre's own check of
    // an address is stricter than that of `strobe alerts check`, and the server has the last word anyway.
    let path = |address: &MailAddress| Address::new_dangerous(&address.user, &address.domain);
    let envelope = Envelope::new(Some(path(&from)), to.iter().map(path).collect())
        .map_err(|why| rejected(why.to_string()))?;
    let builder = with_identity(attempt, Message::builder().envelope(envelope), &from.domain);
    let builder = with_headers(attempt, builder, from, to);

    let mail = builder.multipart(content(attempt)).map_err(|why| rejected(why.to_string()))?;
    smtp::send(attempt, mail)
}

fn with_identity(
    attempt: &SendAttempt<'_>,
    builder: MessageBuilder,
    domain: &str,
) -> MessageBuilder {
    // Every broker gives a repeat the same id, by which mail programs show it once.
    let notification = attempt.request.notification;
    let builder = builder.message_id(Some(format!("<{}@{domain}>", notification.id)));

    // This keeps holiday replies away (RFC 3834).
    let name = HeaderName::new_from_ascii_str("Auto-Submitted");
    let builder = builder.raw_header(HeaderValue::new(name, "auto-generated".to_owned()));

    let threading = attempt.settings.section("threading");
    if !threading.is_on("enabled") {
        return builder;
    }
    let day = if threading.text("thread_by_date") == "none" {
        0
    } else {
        notification.decided_ms / DAY_MS
    };
    // Mail programs show mails that refer to the same id as one thread.
    let root = format!("<group-{:.16}-{day}@{domain}>", attempt.group_hash());
    builder.references(root.clone()).in_reply_to(root)
}

fn with_headers(
    attempt: &SendAttempt<'_>,
    mut builder: MessageBuilder,
    mut from: MailAddress,
    mut to: Vec<MailAddress>,
) -> MessageBuilder {
    // A line break in a label must not begin another header.
    let line = |field: TemplateField<'_>| {
        let text = attempt.message.field(field, MarkupKind::Plain, HEADER_LIMIT);
        text.replace(char::is_control, " ").trim().to_owned()
    };

    let mut subject = attempt.settings.template("subject");
    for field in attempt.settings.section("headers").templates() {
        let mailboxes = || {
            let found = MailAddress::parse_list(&line(field)).ok();
            if found.is_none() {
                attempt.message.report(&format!("The header {} is not a mail address.", field.key));
            }
            found
        };
        match field.key.to_ascii_lowercase().as_str() {
            "subject" => subject.text = field.text,
            "from" => from = mailboxes().map_or(from, |mut all| all.remove(0)),
            "to" => to = mailboxes().unwrap_or(to),
            // These describe the parts that are built here.
            "content-type" | "content-transfer-encoding" | "mime-version" => {}
            _ => match HeaderName::new_from_ascii(field.key.to_owned()) {
                Ok(name) => builder = builder.raw_header(HeaderValue::new(name, line(field))),
                Err(why) => attempt.message.report(&format!("{why}: {}", field.key)),
            },
        }
    }
    builder
        .raw_header(address_header("From", &[from]))
        .raw_header(address_header("To", &to))
        .subject(line(subject))
}

fn address_header(name: &'static str, addresses: &[MailAddress]) -> HeaderValue {
    let mailboxes =
        addresses.iter().map(|MailAddress { name, user, domain, .. }| match name.is_empty() {
            true => format!("{user}@{domain}"),
            false => format!("{} <{user}@{domain}>", encode_name(&NAME_LIMIT.cut(name))),
        });
    let encoded = mailboxes.collect::<Vec<_>>().join(",\r\n ");

    // lettre sends only the encoded value. It parses the other one, and builds no mail if it cannot.
    let parsable = "unused@example.org".to_owned();
    HeaderValue::dangerous_new_pre_encoded(HeaderName::new_from_ascii_str(name), parsable, encoded)
}

/// Writes a display name in ASCII (RFC 5322, section 3.2.4; RFC 2047).
fn encode_name(name: &str) -> String {
    if !name.is_ascii() {
        let chars: Vec<char> = name.chars().collect();
        let words = chars.chunks(ENCODED_WORD_CHARS_MAX).map(|chunk| {
            format!("=?utf-8?b?{}?=", BASE64_STANDARD.encode(String::from_iter(chunk)))
        });
        return words.collect::<Vec<_>>().join("\r\n ");
    }

    // A name that is encoded already would not be decoded within quotes.
    match name.contains(['(', ')', '<', '>', '[', ']', ':', ';', '@', '\\', ',', '.', '"']) {
        true => format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\"")),
        false => name.to_owned(),
    }
}

fn content(attempt: &SendAttempt<'_>) -> MultiPart {
    // `html: ''` is how people ask for a mail of plain text.
    let has_html = !attempt.settings.text("html").is_empty();
    let mut parts = MultiPart::alternative().build();
    if !has_html || !attempt.settings.text("text").is_empty() {
        parts = parts.singlepart(SinglePart::plain(attempt.body(
            "text",
            MarkupKind::Plain,
            TextLimit::NONE,
        )));
    }
    if !has_html {
        return parts;
    }

    // A picture that the HTML does not use would show as an attachment.
    let html = attempt.body("html", MarkupKind::MailHtml, TextLimit::NONE);
    let Some(chart) = attempt.request.chart.filter(|_| html.contains(CHART_URL)) else {
        return parts.singlepart(SinglePart::html(html));
    };
    let content_id = CHART_URL.trim_start_matches("cid:").to_owned();
    let content_type = ContentType::parse("image/png").expect("it is a media type");
    let picture = Attachment::new_inline_with_name(content_id, "chart.png".to_owned());
    let picture = picture
        .body(crate::notify::chart::draw_png(chart, &attempt.message.input.zone), content_type);
    parts.multipart(MultiPart::related().singlepart(SinglePart::html(html)).singlepart(picture))
}

/// A line of a mail may have 998 bytes (RFC 5322), and a header without spaces cannot be folded.
const HEADER_LIMIT: TextLimit = TextLimit::Chars(900);
/// With every character escaped, the name and its address still fit a line.
const NAME_LIMIT: TextLimit = TextLimit::Chars(300);
/// An encoded word may have 75 bytes, which is room for 45 of text.
const ENCODED_WORD_CHARS_MAX: usize = 11;
const DAY_MS: i64 = 86_400_000;
