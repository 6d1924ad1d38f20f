//! Decides whether a line continues the record before it.
//!
//! A line joins only on evidence: it is part of a stack trace in a known form, or it is indented under a line with a
//! timestamp. A line with a timestamp of its own always begins a record.

use crate::header::LineHeader;
use strobe_wire::logs::LogLevel;

/// What a line is to the record before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LineRole {
    /// It begins a record.
    First,
    /// It is a whole record, so there is no need to wait for more.
    Alone,
    Joined,
    /// It belongs to the record only if a later line does.
    Tentative,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LineShape<'a> {
    pub(crate) text: &'a [u8],
    pub(crate) has_timestamp: bool,
    pub(crate) level: LogLevel,
}

/// What the record so far consists of.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum TraceState {
    /// Text that nothing but a stack frame can join.
    #[default]
    Text,
    /// A logger's line, with a timestamp or a level.
    Message {
        has_timestamp: bool,
        level: LogLevel,
    },
    /// An exception's name and message, before its first frame.
    JavaHeader,
    /// Frames that begin with `at`. JavaScript and .NET write them too.
    JavaFrames,
    PythonFrames,
    /// The exception that ends a traceback. A chained one may follow.
    PythonEnd,
    GoHeader,
    GoFrames,
    /// `thread 'main' panicked at src/main.rs:2:5:`, whose message is on the next line.
    RustHeader,
    RustMessage,
    RustFrames,
    /// An exception and its message, before its frames.
    RubyHeader,
    RubyFrames,
}

/// Finds stack traces among lines that come one by one, as those of the journal do.
#[derive(Clone, Copy, Debug, Default)]
pub struct TraceDetector(TraceState);

impl TraceDetector {
    /// Returns the role of the next line. Only a trace, a warning or an error is `First`, and so worth waiting after.
    pub fn advance(&mut self, text: &[u8]) -> LineRole {
        let LineHeader { time, level, .. } = LineHeader::detect(text);
        // JavaScript's errors have no package, so only their frames show what they are.
        let may_go_on = |state: TraceState| {
            state.is_trace() || level >= LogLevel::Warn || leading_name(text).ends_with(b"Error")
        };
        match self.0.advance(&LineShape { text, has_timestamp: time.is_some(), level }) {
            LineRole::First if !may_go_on(self.0) => LineRole::Alone,
            role => role,
        }
    }

    /// Returns whether the lines since the last `First` have a stack trace.
    #[must_use]
    pub fn is_trace(self) -> bool {
        self.0.is_trace()
    }
}

impl TraceState {
    pub(crate) fn advance(&mut self, line: &LineShape<'_>) -> LineRole {
        if !line.has_timestamp
            && let Some(role) = self.continue_with(line)
        {
            return role;
        }
        if line.text.starts_with(b"{") && line.text.ends_with(b"}") {
            *self = Self::Text;
            return LineRole::Alone;
        }

        let is_message = line.has_timestamp || line.level != LogLevel::Unknown;
        let message = Self::Message { has_timestamp: line.has_timestamp, level: line.level };
        let trace = if line.has_timestamp { None } else { Self::opened_by(line.text) };
        *self = trace.unwrap_or(if is_message { message } else { Self::Text });
        LineRole::First
    }

    pub(crate) fn is_trace(self) -> bool {
        !matches!(self, Self::Text | Self::Message { .. })
    }

    fn opened_by(text: &[u8]) -> Option<Self> {
        if text.starts_with(b"Exception in thread ") || is_exception(text) {
            Some(Self::JavaHeader)
        } else if is_traceback(text) {
            Some(Self::PythonFrames)
        } else if text.starts_with(b"panic: ") || text.starts_with(b"fatal error: ") {
            Some(Self::GoHeader)
        } else if is_goroutine(text) {
            Some(Self::GoFrames)
        } else if text.starts_with(b"thread '") && contains(text, b" panicked at ") {
            Some(if text.ends_with(b":") { Self::RustHeader } else { Self::RustMessage })
        } else if is_ruby_error(text) || is_rails_exception(text) {
            Some(Self::RubyHeader)
        } else {
            None
        }
    }

    /// Returns `None` if the line begins a record.
    fn continue_with(&mut self, line: &LineShape<'_>) -> Option<LineRole> {
        let text = line.text;
        let trimmed = text.trim_ascii_start();
        if trimmed.is_empty() {
            return (*self != Self::Text).then_some(LineRole::Tentative);
        }
        let is_indented = trimmed.len() < text.len();

        // Rails repeats its tags on every line, even on empty ones.
        if *self == Self::RubyHeader && without_tags(text).is_empty() {
            return Some(LineRole::Tentative);
        }

        *self = match *self {
            Self::RustMessage | Self::RustFrames | Self::RustHeader if is_rust_detail(text) => {
                Self::RustFrames
            }
            Self::RustHeader => Self::RustMessage,
            Self::RustMessage | Self::RustFrames | Self::PythonFrames if is_indented => *self,
            Self::GoHeader | Self::GoFrames if text.starts_with(b"\t") => *self,
            _ if is_indented && is_java_frame(trimmed) => Self::JavaFrames,
            _ if line.level == LogLevel::Unknown && is_ruby_frame(trimmed) => Self::RubyFrames,

            // The cause of an error follows its frames, in the same form.
            Self::RubyFrames if is_ruby_error(text) => Self::RubyHeader,
            Self::RubyFrames if is_indented => Self::RubyFrames,

            Self::JavaHeader | Self::JavaFrames if text.starts_with(b"Caused by: ") => {
                Self::JavaHeader
            }
            Self::JavaFrames if is_indented || text.starts_with(b"--- End of ") => Self::JavaFrames,

            Self::PythonFrames if is_traceback(text) && !is_indented => return None,
            Self::PythonFrames if is_python_exception(text) => Self::PythonEnd,
            Self::PythonEnd if PYTHON_CHAINS.iter().any(|chain| text.starts_with(chain)) => {
                // The traceback that follows must join, as it does after a message.
                Self::Message { has_timestamp: false, level: LogLevel::Error }
            }

            Self::GoHeader if text.starts_with(b"[signal ") => Self::GoHeader,
            Self::GoHeader | Self::GoFrames if is_goroutine(text) || text == b"runtime stack:" => {
                Self::GoFrames
            }
            Self::GoFrames if is_go_detail(text) => Self::GoFrames,
            // A function's name counts once the line with its file follows.
            Self::GoFrames if text.ends_with(b")") && Self::opened_by(text).is_none() => {
                return Some(LineRole::Tentative);
            }

            Self::Message { has_timestamp, level } => {
                // An uncaught error is printed without a message, after whatever was logged last.
                let may_be_about_error = level == LogLevel::Unknown || level >= LogLevel::Warn;
                match Self::opened_by(text) {
                    Some(Self::JavaHeader) if is_exception(text) => Self::JavaHeader,
                    Some(Self::RubyHeader) if may_be_about_error && is_rails_exception(text) => {
                        Self::RubyHeader
                    }
                    Some(trace @ (Self::PythonFrames | Self::GoFrames)) if may_be_about_error => {
                        trace
                    }
                    None if is_indented && has_timestamp => *self,
                    // zap and pkg/errors print a function's name, then its file on an indented line.
                    None if has_timestamp && level >= LogLevel::Warn && is_go_function(text) => {
                        return Some(LineRole::Tentative);
                    }
                    _ => return None,
                }
            }

            // The message of an exception or a panic may have several lines.
            Self::JavaHeader | Self::GoHeader | Self::RustMessage | Self::RubyHeader
                if line.level == LogLevel::Unknown
                    && !text.starts_with(b"{\"")
                    && Self::opened_by(text).is_none() =>
            {
                return Some(LineRole::Tentative);
            }
            _ => return None,
        };
        Some(LineRole::Joined)
    }
}

/// `java.io.IOException: message`, with a package.
fn is_exception(text: &[u8]) -> bool {
    let name = leading_name(text);
    [&b"Exception"[..], b"Error", b"Throwable"].iter().any(|suffix| name.ends_with(suffix))
        && name.contains(&b'.')
        && matches!(text.get(name.len()), None | Some(b':'))
}

/// `at a.B.c(B.java:1)`, `at /app/a.js:1:2` or `... 12 more`, without the indentation.
fn is_java_frame(text: &[u8]) -> bool {
    if let Some(place) = text.strip_prefix(b"at ") {
        let has_line_number = place.last().is_some_and(u8::is_ascii_digit) && place.contains(&b'/');
        return has_line_number || (place.contains(&b'(') && place.contains(&b')'));
    }
    text.starts_with(b"... ") && (text.ends_with(b" more") || text.ends_with(b" omitted"))
}

fn is_traceback(text: &[u8]) -> bool {
    text.ends_with(b"Traceback (most recent call last):")
}

/// `ValueError: message` or `KeyboardInterrupt`.
fn is_python_exception(text: &[u8]) -> bool {
    let name = leading_name(text);
    name.iter().any(u8::is_ascii_lowercase) && matches!(text.get(name.len()), None | Some(b':'))
}

fn is_goroutine(text: &[u8]) -> bool {
    text.starts_with(b"goroutine ") && text.ends_with(b"]:")
}

/// `main.run` or `net/http.(*conn).serve`.
fn is_go_function(text: &[u8]) -> bool {
    text.contains(&b'.')
        && text.iter().all(|byte| byte.is_ascii_alphanumeric() || b"./_-%*()[]".contains(byte))
}

fn is_go_detail(text: &[u8]) -> bool {
    text.starts_with(b"created by ")
        || text.starts_with(b"exit status ")
        || (text.starts_with(b"...") && text.ends_with(b" elided..."))
}

fn is_rust_detail(text: &[u8]) -> bool {
    text == b"stack backtrace:"
        || (text.starts_with(b"note: ") && contains(text, b"RUST_BACKTRACE"))
}

/// `app.rb:7:in 'Shop#pay'`, perhaps after `from` or a gem's name. Before Ruby 3.4, the first quote is a backtick.
fn is_ruby_frame(text: &[u8]) -> bool {
    text.ends_with(b"'") && ruby_method(text).is_some_and(|method| !contains(method, b"': "))
}

/// `app.rb:7:in 'Shop#pay': declined (RuntimeError)`, as Ruby prints an error that nothing has rescued.
fn is_ruby_error(text: &[u8]) -> bool {
    text.ends_with(b")") && ruby_method(text).is_some_and(|method| contains(method, b"': "))
}

/// Returns what follows the opening quote of a frame's method. A message that merely ends with a place is no frame.
fn ruby_method(text: &[u8]) -> Option<&[u8]> {
    let text = without_tags(text);
    let (place, after) = text.split_at(memchr::memmem::find(text, b":in ")?);
    let [b'`' | b'\'', method @ ..] = after.strip_prefix(b":in ")? else { return None };

    // Rails writes `actionpack (7.1.0) lib/metal.rb:6`.
    let mut words = place.split(|&byte| byte == b' ');
    let is_place = matches!(
        [words.next(), words.next(), words.next(), words.next()],
        [_, None, ..]
            | [Some(b"from"), _, None, _]
            | [_, Some([b'(', b'0'..=b'9', .., b')']), Some(_), None]
    );
    (is_place && place.last().is_some_and(u8::is_ascii_digit)).then_some(method)
}

/// `ActiveRecord::RecordNotFound (message):`, of which the message may go on in later lines.
fn is_rails_exception(text: &[u8]) -> bool {
    let text = without_tags(text);
    let is_name = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b':';
    if !text.first().is_some_and(u8::is_ascii_uppercase) {
        return false;
    }
    let (name, after) = text.split_at(text.iter().take_while(is_name).count());
    after.starts_with(b" (")
        && (text.ends_with(b"):") || contains(name, b"::") && !text.contains(&b')'))
}

/// Skips what Rails' tagged logging puts first, such as `[request-id] `.
fn without_tags(mut text: &[u8]) -> &[u8] {
    while text.starts_with(b"[")
        && let Some(end) = memchr::memchr(b']', text)
    {
        text = text.split_at(end + 1).1.trim_ascii_start();
    }
    text
}

fn leading_name(text: &[u8]) -> &[u8] {
    let is_name = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'$');
    text.split(|byte| !is_name(byte)).next().unwrap_or_default()
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    memchr::memmem::find(text, part).is_some()
}

const PYTHON_CHAINS: [&[u8]; 2] =
    [b"During handling of the above exception", b"The above exception was the direct cause"];
