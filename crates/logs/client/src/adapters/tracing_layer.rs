//! The adapter for `tracing`. An event becomes a record, with its own fields and those of the spans around it.
//!
//! Of two fields with one name the innermost wins. The layer filters only for itself, so other layers still get the
//! events below its level.

use crate::level::Level;
use crate::logger::Logger;
use crate::process;
use crate::record::{MESSAGE, RecordBuffer};
use std::fmt::{Debug, Write};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

/// The formatted fields of a span. All loggers share them.
#[derive(Default)]
struct SpanFields(Vec<SpanField>);

struct SpanField {
    name: &'static str,
    value: String,
}

struct EventWriter<'a> {
    record: &'a mut RecordBuffer,
    has_message: bool,
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Logger {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        self.on_record(id, &Record::new(attributes.values()), context);
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        // A value's `Debug` may log, so it runs before the span is locked.
        let mut added = SpanFields::default();
        values.record(&mut added);
        let Some(span) = context.span(id).filter(|_| !added.0.is_empty()) else { return };

        let mut extensions = span.extensions_mut();
        match extensions.get_mut::<SpanFields>() {
            Some(known) => {
                known.0.retain(|old| added.0.iter().all(|new| new.name != old.name));
                known.0.append(&mut added.0);
            }
            None => extensions.insert(added),
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let metadata = event.metadata();
        let level = level_of(*metadata.level());
        if !self.is_enabled(level) || process::is_own_thread() {
            return;
        }
        let session = self.session();
        let mut record = session.begin(level);
        let mut writer = EventWriter { record: &mut record, has_message: false };
        event.record(&mut writer);
        if !writer.has_message {
            record.add_bytes(MESSAGE, metadata.name().as_bytes());
        }

        for (depth, span) in context.event_scope(event).into_iter().flatten().enumerate() {
            if depth == 0 {
                record.add_bytes(b"span", span.name().as_bytes());
            }
            for field in span.extensions().get::<SpanFields>().iter().flat_map(|fields| &fields.0) {
                record.add_bytes(field.name.as_bytes(), field.value.as_bytes());
            }
        }
        record.add_bytes(b"target", metadata.target().as_bytes());
        session.submit(&record);
    }
}

impl EventWriter<'_> {
    fn name_of(&mut self, field: &Field) -> &'static [u8] {
        let is_message =
            field.name() == "message" && !std::mem::replace(&mut self.has_message, true);
        if is_message { MESSAGE } else { field.name().as_bytes() }
    }
}

impl Visit for EventWriter<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        let name = self.name_of(field);
        self.record.add_bytes(name, value.as_bytes());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let name = self.name_of(field);
        self.record.add_formatted(name, format_args!("{value:?}"));
    }
}

impl Visit for SpanFields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.push(SpanField { name: field.name(), value: value.to_owned() });
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let mut text = String::new();
        let _ = write!(text, "{value:?}");
        self.0.push(SpanField { name: field.name(), value: text });
    }
}

fn level_of(level: tracing::Level) -> Level {
    match level {
        tracing::Level::TRACE => Level::Trace,
        tracing::Level::DEBUG => Level::Debug,
        tracing::Level::INFO => Level::Info,
        tracing::Level::WARN => Level::Warn,
        _ => Level::Error,
    }
}
