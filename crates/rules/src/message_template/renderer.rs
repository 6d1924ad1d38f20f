//! Renders the fields of one message. The body comes last, so that it can tell of the other fields' errors.

use super::authored_markup::escape_marked;
use super::authors::AnnotationAuthors;
use super::data::MessageInput;
use super::default_html::{mail_html, notices_html};
use super::default_text::{fitted_text, short_text};
use super::functions::FunctionContext;
use super::library::{OutputKind, TemplateLibrary};
use super::markup::{MarkupKind, NamedLink, TextLimit};
use super::route_labels::render_route_labels;
use super::summary::MessageSummary;
use super::values::{self, list, text, with_field};
use crate::go_template::parser::TemplateSource;
use crate::labels::LabelSet;
use crate::notification::NotificationContext;
use gotmpl::{SafeKind, ToValue, Value};
use serde_json::{Value as Json, json};
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
pub use strobe_config::keys::TemplateField;

/// Turns the templates of a channel into the texts of one message.
pub struct MessageRenderer<'a> {
    pub input: MessageInput<'a>,
    library: &'a TemplateLibrary,
    allows_markup: bool,
    context: NotificationContext,
    authors: AnnotationAuthors,
    // A plain webhook needs neither of these two, so they are made at their first use.
    summary: OnceCell<MessageSummary>,
    data: RefCell<BTreeMap<MarkupKind, Value>>,
    problems: RefCell<Vec<String>>,
}

impl<'a> MessageRenderer<'a> {
    pub(crate) fn new(
        library: &'a TemplateLibrary,
        input: MessageInput<'a>,
        allows_markup: bool,
    ) -> Self {
        let (context, authors, summary, data, problems) = Default::default();
        Self { input, library, allows_markup, context, authors, summary, data, problems }
    }

    /// Adds the reason and the route's labels. Call it before anything is rendered.
    #[must_use]
    pub fn with_context(self, context: NotificationContext) -> Self {
        Self { context, ..self }
    }

    /// Lets the authors of rules use markup in their annotations. Call it before anything is rendered.
    #[must_use]
    pub fn with_authors(self, authors: AnnotationAuthors) -> Self {
        Self { authors, ..self }
    }

    /// Returns the labels of the route, without those whose templates fail.
    pub(crate) fn route_labels(&self) -> LabelSet {
        if self.context.route_labels.0.is_empty() {
            return LabelSet::default();
        }
        let data = self.data(MarkupKind::Plain);
        let Value::Map(labels) = values::field(&data, ROUTE_LABELS) else {
            return LabelSet::default();
        };
        labels.iter().map(|(name, value)| (&**name, value.to_string())).collect()
    }

    /// Renders a field without which nothing can be sent, such as an address.
    ///
    /// # Errors
    /// Returns why the template fails.
    pub fn try_plain(&self, field: TemplateField<'_>) -> Result<String, String> {
        self.run(self.library, field, MarkupKind::Plain, TextLimit::NONE)
    }

    /// Renders a field that has neither markup nor a limit.
    pub fn plain(&self, field: TemplateField<'_>) -> String {
        self.field(field, MarkupKind::Plain, TextLimit::NONE)
    }

    /// Renders a field, or its default if it fails.
    pub fn field(&self, field: TemplateField<'_>, markup: MarkupKind, limit: TextLimit) -> String {
        match self.run(self.library, field, markup, limit) {
            Ok(rendered) => limit.cut(&rendered),
            Err(reason) => {
                self.report(&format!("The template of `{}` failed: {reason}", field.key));
                self.default_of(field, markup, limit)
            }
        }
    }

    /// Renders the default of a field, as it is before any template file redefines it.
    pub fn default_of(
        &self,
        field: TemplateField<'_>,
        markup: MarkupKind,
        limit: TextLimit,
    ) -> String {
        let default = TemplateField { text: field.default, ..field };
        limit
            .cut(&self.run(&TemplateLibrary::default(), default, markup, limit).unwrap_or_default())
    }

    /// Renders the main text of a message. The notices that its template does not print are put before it.
    pub fn body(&self, field: TemplateField<'_>, markup: MarkupKind, limit: TextLimit) -> String {
        let mut body = self.field(field, markup, limit);
        // The notices are read after the body is rendered, so that they include its own failure.
        let mut missing = self.notices();
        missing.retain(|notice| !body.contains(notice) && !body.contains(&markup.escape(notice)));

        if markup == MarkupKind::MailHtml {
            // Text before the doctype would change how the whole mail is laid out.
            let tag_start = body.to_ascii_lowercase().find("<body");
            let tag_end =
                tag_start.and_then(|start| Some(start + body.get(start..)?.find('>')? + 1));
            body.insert_str(tag_end.unwrap_or(0), &notices_html(&missing));
            return body;
        }
        let lines = missing.iter().map(|notice| markup.escape(notice) + "\n\n");
        limit.cut(&lines.chain([body]).collect::<String>())
    }

    /// Returns Alertmanager's webhook JSON with at most `alerts_max` alerts. Strobe's additions are under `strobe`.
    pub fn webhook_json(&self, alerts_max: usize) -> Json {
        let mut message = self.input.webhook_json(alerts_max);
        message["notification_reason"] = self.context.reason().into();
        message["routeLabels"] = json!(self.route_labels());
        message["strobe"] = json!({
            "id": self.input.notification.id,
            "mayBeRepeat": self.input.notification.may_be_repeat,
            "notices": self.notices(),
            "acknowledgeURL": self.input.links.acknowledge,
            "silenceURL": self.input.links.silence,
        });
        for (fingerprint, cause) in &self.context.causes {
            message["strobe"]["causes"][fingerprint.to_string()] = json!(cause);
        }
        message
    }

    /// Returns the links of the default message, the most important first.
    pub fn links(&self) -> &[NamedLink] {
        &self.summary().links
    }

    /// Notes a problem, which the texts that are rendered from now on tell their reader.
    pub fn report(&self, problem: &str) {
        let problem = PROBLEM_LIMIT.cut(problem);
        let mut problems = self.problems.borrow_mut();
        if problems.len() < PROBLEMS_MAX && !problems.contains(&problem) {
            problems.push(problem);
        }
    }

    /// Returns the problems so far, for the channel's log.
    pub fn problems(&self) -> Vec<String> {
        self.problems.borrow().clone()
    }

    /// Returns what the reader must know about the message itself.
    pub fn notices(&self) -> Vec<String> {
        let notification = self.input.notification;
        let repeat = notification.may_be_repeat.then(|| REPEAT_NOTICE.to_owned());
        let notices = repeat.into_iter().chain(notification.notices.clone()).chain(self.problems());
        notices.map(|notice| notice.replace(char::is_control, " ")).collect()
    }

    fn run(
        &self,
        library: &TemplateLibrary,
        field: TemplateField<'_>,
        markup: MarkupKind,
        limit: TextLimit,
    ) -> Result<String, String> {
        if !field.text.contains("{{") {
            return Ok(field.text.to_owned());
        }

        let kind = match markup {
            MarkupKind::InlineHtml | MarkupKind::MailHtml => OutputKind::Html,
            _ => OutputKind::Text,
        };
        let source = TemplateSource { name: field.key, text: field.text };
        let dot = self.dot(markup, kind, limit);
        let context = FunctionContext::new(self.input.now_ms, self.input.zone.clone())
            .with_route_labels(values::field(&dot, ROUTE_LABELS).clone());
        let mut rendered = library.render(source, &dot, kind, context)?;

        // `toUpper` and `title` also change the entities in an escaped label, and Slack knows only small ones.
        if markup == MarkupKind::Slack {
            for entity in ["&AMP;", "&Amp;", "&LT;", "&Lt;", "&GT;", "&Gt;"] {
                rendered = rendered.replace(entity, &entity.to_lowercase());
            }
        }
        Ok(rendered)
    }

    /// Returns Alertmanager's data with Strobe's own fields.
    fn dot(&self, markup: MarkupKind, kind: OutputKind, limit: TextLimit) -> Value {
        let label_markup = if self.allows_markup { MarkupKind::Plain } else { markup };
        // This comes first, so that the notices tell of route labels that fail.
        let mut dot = self.data(label_markup);
        let (input, summary, notices) = (&self.input, self.summary(), self.notices());

        // An HTML template would escape these a second time.
        let escaped = |escaped: String| match kind {
            OutputKind::Html => Value::Safe { kind: SafeKind::Html, s: escaped.into() },
            OutputKind::Text => text(escaped),
        };
        let heading = markup.bold(&format!("{} {}", input.status_tag(), summary.subject));
        let default_text = match markup {
            MarkupKind::MailHtml => mail_html(summary, &notices, input.chart_url),
            // A service that has no titles gets the heading and an empty line in the same field.
            _ => fitted_text(summary, &notices, markup, limit.reduced_by(heading.len() + 2)),
        };

        let additions = [
            ("ID", text(input.notification.id.as_str())),
            ("Notices", list(notices.iter().map(|notice| escaped(markup.escape(notice))))),
            ("AcknowledgeURL", text(input.links.acknowledge.as_str())),
            ("SilenceURL", text(input.links.silence.as_str())),
            ("AlertsURL", text(input.alerts_url())),
            ("ChartURL", Value::Safe { kind: SafeKind::Url, s: input.chart_url.into() }),
            ("LabelTitle", text(label_markup.defuse(&summary.label_title))),
            ("DefaultTitle", escaped(escape_marked(markup, &summary.title))),
            ("DefaultHeading", escaped(heading)),
            ("DefaultText", escaped(default_text)),
            ("DefaultShortText", escaped(markup.escape(&short_text(summary, &notices)))),
        ];
        if let Value::Map(fields) = &mut dot {
            Arc::make_mut(fields).extend(additions.map(|(name, value)| (name.into(), value)));
        }
        dot
    }

    /// Returns Alertmanager's data.
    fn data(&self, markup: MarkupKind) -> Value {
        let mut made = self.data.borrow_mut();
        let data = made.entry(markup).or_insert_with(|| {
            // The templates of route labels see each other unrendered, and no reason.
            let templates = &self.context.route_labels;
            let data = self.input.template_data(markup, &self.authors);
            let data = with_field(data, ROUTE_LABELS, templates.0.to_value());
            let labels = render_route_labels(self.library, templates, &data, &self.input);
            labels.problems.iter().for_each(|problem| self.report(problem));

            let data = with_field(data, ROUTE_LABELS, labels.values);
            with_field(data, "NotificationReason", text(self.context.reason()))
        });
        data.clone()
    }

    fn summary(&self) -> &MessageSummary {
        self.summary.get_or_init(|| MessageSummary::new(&self.input, &self.authors, &self.context))
    }
}

impl fmt::Debug for MessageRenderer<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "MessageRenderer({})", self.input.notification.id)
    }
}

const ROUTE_LABELS: &str = "RouteLabels";
const REPEAT_NOTICE: &str = "This message may be a repeat.";
/// More would push the alert itself out of a short message.
const PROBLEMS_MAX: usize = 3;
const PROBLEM_LIMIT: TextLimit = TextLimit::Chars(200);
