//! A line of /dev/kmsg, as Linux's Documentation/ABI/testing/dev-kmsg describes it:
//!
//! ```text
//! priority,sequence,microseconds,flags[,…];text
//! ```

#![deny(clippy::indexing_slicing)]

use crate::kernel::text::{hexadecimal, number};

#[derive(PartialEq, Eq, Debug)]
pub(super) struct KernelMessage {
    /// Programs can write to the log too, but not with the kernel's facility.
    pub(super) is_from_kernel: bool,
    pub(super) severity: u8,
    pub(super) sequence: u64,
    /// By the monotonic clock.
    pub(super) time_ns: u64,
    pub(super) text: Vec<u8>,
}

impl KernelMessage {
    /// Returns `None` for any other line, such as the properties that follow a message.
    pub(super) fn parse(line: &[u8]) -> Option<Self> {
        let mut halves = line.splitn(2, |byte| *byte == b';');
        let mut fields = halves.next()?.split(|byte| *byte == b',').map(number);
        let priority = fields.next()??;
        Some(Self {
            is_from_kernel: priority < 8,
            severity: (priority % 8) as u8,
            sequence: fields.next()?.filter(|sequence| *sequence < u64::MAX / 2)?,
            time_ns: fields.next()??.checked_mul(1000)?,
            text: unescape(halves.next()?),
        })
    }
}

/// The kernel writes a backslash, and every byte that is not printable ASCII, as `\xNN`.
fn unescape(mut text: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    while let Some(&first) = text.split_off_first() {
        if let (b'\\', [b'x', high, low, rest @ ..]) = (first, text)
            && let Some(Ok(byte)) = hexadecimal(&[*high, *low]).map(u8::try_from)
        {
            out.push(byte);
            text = rest;
        } else {
            out.push(first);
        }
    }
    out
}
