//! Parses the `NAME=VALUE` options of `strobe_log_open`.

use std::ffi::{CStr, OsStr};
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;
use strobe_log::{Level, LoggerBuilder};

/// Returns the builder with one more option. An error never quotes a value, which may be a key.
pub(crate) fn apply(builder: LoggerBuilder, option: &CStr) -> Result<LoggerBuilder, String> {
    let mut parts = option.to_bytes().splitn(2, |&byte| byte == b'=');
    let name = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let value = parts.next().ok_or("an option has no \"=\"; expected NAME=VALUE")?;
    set(builder, &name, OsStr::from_bytes(value)).map_err(|why| format!("option {name}: {why}"))
}

fn set(builder: LoggerBuilder, name: &str, value: &OsStr) -> Result<LoggerBuilder, &'static str> {
    let text = || value.to_str().ok_or("expected UTF-8");
    let number = || text()?.parse::<u64>().map_err(|_| "expected a whole number without a unit");
    if let Some(label) = name.strip_prefix("label.") {
        return Ok(builder.label(label, text()?));
    }

    Ok(match name {
        "level" => {
            let level = Level::ALL.into_iter().find(|level| value == level.name());
            builder
                .level(level.ok_or("expected trace, debug, info, warn, error, critical or fatal")?)
        }
        "socket" => builder.socket(value),
        "spool" => builder.spool(value),
        "spool_bytes" => builder.spool_bytes(number()?),
        "buffer_bytes" => builder.buffer_bytes(usize::try_from(number()?).unwrap_or(usize::MAX)),
        "block_when_full_ms" => builder.block_when_full(Duration::from_millis(number()?)),
        "exit_timeout_ms" => builder.exit_timeout(Duration::from_millis(number()?)),
        "print_warnings" => {
            builder.print_warnings(text()?.parse().map_err(|_| "expected true or false")?)
        }
        #[cfg(feature = "broker")]
        "broker" => builder.broker(text()?),
        #[cfg(feature = "broker")]
        "key" => builder.key(text()?),
        #[cfg(feature = "broker")]
        "ca_file" => builder.ca_file(value),
        #[cfg(not(feature = "broker"))]
        "broker" | "key" | "ca_file" => {
            return Err("this library was built without the feature broker");
        }
        _ => return Err("there is no such option; strobe_log.h lists them"),
    })
}
