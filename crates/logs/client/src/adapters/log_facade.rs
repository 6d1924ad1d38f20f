//! The adapter for the `log` crate. A record's key-value pairs and its target become fields.

use crate::level::Level;
use crate::logger::Logger;
use crate::process;
use crate::record::{MESSAGE, RecordBuffer};
use log::kv::{self, Key, Value, VisitSource};
use log::{LevelFilter, Log, Metadata, Record, SetLoggerError};

struct PairWriter<'a>(&'a mut RecordBuffer);

impl Logger {
    /// Makes this the logger of the `log` crate's macros, for the rest of the process.
    ///
    /// # Errors
    /// Another logger has been installed.
    pub fn install(&self) -> Result<(), SetLoggerError> {
        log::set_boxed_logger(Box::new(self.clone()))?;
        let lowest = log::Level::iter().filter(|&level| self.is_enabled(level_of(level))).last();
        log::set_max_level(lowest.map_or(LevelFilter::Off, |level| level.to_level_filter()));
        Ok(())
    }
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.is_enabled(level_of(metadata.level())) && !process::is_own_thread()
    }

    fn log(&self, record: &Record<'_>) {
        if !self.enabled(record.metadata()) {
            return;
        }
        let session = self.session();
        let mut buffer = session.begin(level_of(record.level()));
        buffer.add_formatted(MESSAGE, *record.args());
        let _ = record.key_values().visit(&mut PairWriter(&mut buffer));
        buffer.add_bytes(b"target", record.target().as_bytes());
        session.submit(&buffer);
    }

    fn flush(&self) {
        self.session().flush_before_end();
    }
}

impl<'kvs> VisitSource<'kvs> for PairWriter<'_> {
    fn visit_pair(&mut self, key: Key<'kvs>, value: Value<'kvs>) -> Result<(), kv::Error> {
        self.0.add_formatted(key.as_str().as_bytes(), format_args!("{value}"));
        Ok(())
    }
}

fn level_of(level: log::Level) -> Level {
    match level {
        log::Level::Trace => Level::Trace,
        log::Level::Debug => Level::Debug,
        log::Level::Info => Level::Info,
        log::Level::Warn => Level::Warn,
        log::Level::Error => Level::Error,
    }
}
