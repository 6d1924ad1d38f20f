//! Syslog messages, and their framing on a stream.
//!
//! ```text
//! RFC 5424: <PRI>1 TIMESTAMP HOST APP PROCID MSGID [ID name="value"] text
//! RFC 3164: <PRI>Mmm dd hh:mm:ss HOST TAG[PID]: text
//! Cisco:    <PRI>SEQUENCE: HOST: *Mmm dd hh:mm:ss.fff ZONE: %FACILITY-5-MNEMONIC: text
//! ```
//!
//! Parsing never fails. Real senders leave out any part of the header, and what is not recognised is text.

#![deny(clippy::indexing_slicing)]

mod framing;
mod rfc3164;
mod rfc5424;

pub use framing::{SyslogFrame, SyslogFramer};
pub use rfc5424::StructuredParameter;

/// The parts of a message. One that is absent is empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SyslogMessage<'a> {
    /// The facility times 8, plus the severity.
    pub priority: Option<u8>,
    /// The timestamp as it was written. It is empty also if the sender says that its clock is not set.
    pub timestamp: &'a [u8],
    /// The sender's name for itself.
    pub host: &'a [u8],
    /// The program.
    pub app: &'a [u8],
    /// Its process.
    pub process: &'a [u8],
    /// The type of the message.
    pub message_id: &'a [u8],
    /// The text, without a final newline.
    pub text: &'a [u8],
    structured_data: &'a [u8],
}

/// Where a message comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SyslogOrigin {
    /// A Unix socket, on which the C library sends no host name.
    Local,
    /// The network.
    Remote,
}

impl<'a> SyslogMessage<'a> {
    /// Parses a message.
    #[must_use]
    pub fn parse(mut bytes: &'a [u8], origin: SyslogOrigin) -> Self {
        while let [rest @ .., b'\n' | b'\r' | 0] = bytes {
            bytes = rest;
        }
        let priority = take_priority(&mut bytes);
        let modern = priority.and_then(|_| rfc5424::parse(bytes));
        let message = modern.unwrap_or_else(|| rfc3164::parse(bytes, priority.is_some(), origin));
        Self { priority, ..message }
    }

    /// Calls `visit` with each parameter of the structured data.
    pub fn visit_parameters(&self, visit: &mut dyn FnMut(StructuredParameter<'a>)) {
        rfc5424::take_structured_data(&mut { self.structured_data }, visit);
    }

    /// Returns the severity, from 0 (emergency) to 7 (debug).
    #[must_use]
    pub fn severity(&self) -> Option<u8> {
        self.priority.map(|priority| priority % 8)
    }

    /// Returns the usual name of the severity.
    #[must_use]
    pub fn severity_name(&self) -> Option<&'static str> {
        SEVERITIES.get(usize::from(self.severity()?)).copied()
    }

    /// Returns the usual name of the facility.
    #[must_use]
    pub fn facility_name(&self) -> Option<&'static str> {
        FACILITIES.get(usize::from(self.priority? / 8)).copied()
    }
}

fn take_priority(input: &mut &[u8]) -> Option<u8> {
    let inside = input.strip_prefix(b"<")?;
    let (digits, rest) = inside.split_at(count_digits(inside));
    let rest = rest.strip_prefix(b">").filter(|_| digits.len() <= 3)?;
    let priority = str::from_utf8(digits).ok()?.parse().ok().filter(|&priority| priority < 192)?;
    *input = rest;
    Some(priority)
}

/// Takes the bytes up to a space or the end, and the space.
fn take_word<'a>(input: &mut &'a [u8]) -> &'a [u8] {
    let (word, rest) = input.split_at(memchr::memchr(b' ', input).unwrap_or(input.len()));
    *input = rest.get(1..).unwrap_or_default();
    word
}

fn count_digits(bytes: &[u8]) -> usize {
    bytes.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

const SEVERITIES: [&str; 8] =
    ["emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"];
const FACILITIES: [&str; 24] = [
    "kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv",
    "ftp", "ntp", "audit", "alert", "clock", "local0", "local1", "local2", "local3", "local4",
    "local5", "local6", "local7",
];

#[cfg(test)]
mod tests;
