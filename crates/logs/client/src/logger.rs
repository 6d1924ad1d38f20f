//! The application's handle. It finds the session of the current process, and writes records into it.

use crate::config::LoggerConfig;
use crate::error::BuildError;
use crate::hooks;
use crate::level::Level;
use crate::record::MESSAGE;
use crate::run;
use crate::session::LogSession;
use crate::stats::{FlushOutcome, LoggerStats};
use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

/// Sends records to Strobe. Clones are cheap and share everything; dropping the last one flushes and stops it.
///
/// It can be used in a forked child, where its first use starts a new buffer and new threads.
#[derive(Clone)]
pub struct Logger(Arc<LoggerOwner>);

/// A name and a value that are stored with one record, as structured metadata.
#[derive(Clone, Copy)]
pub struct Field<'a> {
    name: &'a str,
    value: &'a dyn Display,
}

/// A field of the C API, whose strings may be in any encoding.
#[derive(Clone, Copy, Debug)]
pub struct RawField<'a> {
    /// The name.
    pub name: &'a [u8],
    /// The value.
    pub value: &'a [u8],
}

/// Holds the session of the process that built the logger. The threads hold it too, but do not keep the logger open.
struct LoggerOwner(Arc<LogSession>);

impl Logger {
    pub(crate) fn start(config: LoggerConfig) -> Result<Self, BuildError> {
        hooks::install(config.captures_panics);
        let session = run::start(config)?;
        hooks::register(&session);
        Ok(Self(Arc::new(LoggerOwner(session))))
    }

    /// Returns whether records of this level are sent.
    #[inline]
    #[must_use]
    pub fn is_enabled(&self, level: Level) -> bool {
        level >= self.0.0.config.level
    }

    /// Logs a record. The message is a string or, to format it without an allocation, `format_args!(…)`.
    pub fn log(&self, level: Level, message: impl Display, fields: &[Field<'_>]) {
        if self.is_enabled(level) {
            self.log_formatted(level, format_args!("{message}"), fields);
        }
    }

    /// Logs a record of the C API.
    #[doc(hidden)]
    pub fn log_raw<'a>(
        &self,
        level: Level,
        message: &'a [u8],
        fields: impl Iterator<Item = RawField<'a>>,
    ) {
        if !self.is_enabled(level) {
            return;
        }
        let session = self.session();
        let mut record = session.begin(level);
        record.add_bytes(MESSAGE, message);
        fields.for_each(|field| record.add_bytes(field.name, field.value));
        session.submit(&record);
    }

    /// Waits until a broker has all records so far, for at most `timeout`.
    ///
    /// If the destination cannot be reached and there is a spool, it returns as soon as the spool is synced. An agent
    /// whose broker is away holds back its reply, so then the whole timeout passes.
    pub fn flush(&self, timeout: Duration) -> FlushOutcome {
        self.0.0.of_this_process().map_or(FlushOutcome::Delivered, |session| session.flush(timeout))
    }

    /// Returns how many records were delivered and lost.
    #[must_use]
    pub fn stats(&self) -> LoggerStats {
        self.0.0.of_this_process().map(LogSession::stats).unwrap_or_default()
    }

    #[inline]
    pub(crate) fn session(&self) -> &LogSession {
        self.0.0.current(run::start_after_fork)
    }

    fn log_formatted(&self, level: Level, message: fmt::Arguments<'_>, fields: &[Field<'_>]) {
        let session = self.session();
        let mut record = session.begin(level);
        record.add_formatted(MESSAGE, message);
        for Field { name, value } in fields {
            record.add_formatted(name.as_bytes(), format_args!("{value}"));
        }
        session.submit(&record);
    }
}

impl<'a> Field<'a> {
    /// Returns a field. In its name, all but ASCII letters and digits become `_`. A field without a name is left out.
    #[must_use]
    pub fn new(name: &'a str, value: &'a dyn Display) -> Self {
        Self { name, value }
    }
}

impl Drop for LoggerOwner {
    fn drop(&mut self) {
        hooks::unregister(&self.0);
        if let Some(session) = self.0.of_this_process() {
            session.close();
        }
    }
}

impl fmt::Debug for Logger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Logger").field(&self.0.0.config).finish()
    }
}

impl fmt::Debug for Field<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.value)
    }
}
