//! Splits a stream into messages (RFC 6587).
//!
//! A frame that begins with a number, a space and `<` is counted in octets. Any other ends at a newline or a NUL.
//! A message over the limit is passed on cut, and its rest is skipped.

use super::count_digits;

/// The state of one connection.
#[derive(Debug, Default)]
pub struct SyslogFramer {
    state: FrameState,
    /// The beginning of the unfinished message.
    held: Vec<u8>,
    is_skipping: bool,
}

/// One message, cut from the bytes of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SyslogFrame<'a> {
    /// Its bytes.
    pub bytes: &'a [u8],
    /// It was too long, or the connection ended within it.
    pub is_truncated: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum FrameState {
    /// What is held may be the beginning of a count.
    #[default]
    Undecided,
    Counted {
        remaining: usize,
    },
    Delimited,
}

impl SyslogFramer {
    /// Passes on each message that `bytes` complete, cut to `bytes_max`.
    pub fn push(
        &mut self,
        mut bytes: &[u8],
        bytes_max: usize,
        on_frame: &mut dyn FnMut(SyslogFrame<'_>),
    ) {
        while let Some((&first, after_first)) = bytes.split_first() {
            match self.state {
                FrameState::Undecided => {
                    let digits = count_digits(&self.held);
                    let has_space = digits < self.held.len();
                    let continues_count = match first {
                        b'0'..=b'9' => !has_space && digits < COUNT_DIGITS_MAX,
                        b' ' => !has_space && digits > 0,
                        _ => false,
                    };
                    if continues_count {
                        self.held.push(first);
                        bytes = after_first;
                    } else if has_space && first == b'<' {
                        let digits = self.held.drain(..).take(digits);
                        let remaining =
                            digits.fold(0, |sum, digit| sum * 10 + usize::from(digit - b'0'));
                        self.state = FrameState::Counted { remaining };
                    } else {
                        self.state = FrameState::Delimited;
                    }
                }
                FrameState::Counted { remaining } => {
                    let (piece, rest) = bytes.split_at(remaining.min(bytes.len()));
                    bytes = rest;
                    self.state = FrameState::Counted { remaining: remaining - piece.len() };
                    self.add(piece, piece.len() == remaining, bytes_max, on_frame);
                }
                FrameState::Delimited => {
                    let end = memchr::memchr2(b'\n', 0, bytes);
                    let (piece, rest) = bytes.split_at(end.unwrap_or(bytes.len()));
                    bytes = rest.get(1..).unwrap_or_default();
                    self.add(piece, end.is_some(), bytes_max, on_frame);
                }
            }
        }
    }

    /// Passes on the unfinished message at the end of the connection.
    pub fn finish(&mut self, on_frame: &mut dyn FnMut(SyslogFrame<'_>)) {
        let Self { state, held, .. } = std::mem::take(self);
        if !held.is_empty() {
            on_frame(SyslogFrame {
                bytes: &held,
                is_truncated: matches!(state, FrameState::Counted { .. }),
            });
        }
    }

    /// Returns the memory that the unfinished message takes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.held.capacity()
    }

    fn add(
        &mut self,
        piece: &[u8],
        is_last: bool,
        bytes_max: usize,
        on_frame: &mut dyn FnMut(SyslogFrame<'_>),
    ) {
        if !self.is_skipping {
            let kept = piece.get(..bytes_max.saturating_sub(self.held.len())).unwrap_or(piece);
            let is_truncated = kept.len() < piece.len();
            let is_complete = is_last || is_truncated;
            if !is_complete || !self.held.is_empty() {
                self.held.extend_from_slice(kept);
            }
            if is_complete {
                let held = std::mem::take(&mut self.held);
                let bytes = if held.is_empty() { kept } else { &held };
                // Some senders put a newline after a counted frame.
                if !matches!(bytes, [] | [b'\r']) {
                    on_frame(SyslogFrame { bytes, is_truncated });
                }
                self.is_skipping = true;
            }
        }
        if is_last {
            *self = Self::default();
        }
    }
}

const COUNT_DIGITS_MAX: usize = 9;
