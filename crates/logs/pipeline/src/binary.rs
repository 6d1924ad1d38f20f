//! Recognises a binary file by the control characters at its beginning.
//!
//! The verdict is a count that only grows, so it does not depend on how the bytes are split into reads. Bytes above 127
//! do not count, since they are text in some encoding. A hole counts as 8 bytes whatever its length.

use strobe_wire::logs::varint;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct BinaryTest {
    /// The file offset up to which bytes were examined. After a restart, some of them come again.
    examined_to: u64,
    examined: u16,
    suspicious: u16,
    nul_run: u16,
}

impl BinaryTest {
    /// Examines the bytes at a file offset.
    pub(crate) fn examine(&mut self, bytes: &[u8], offset: u64) {
        if self.examined >= WINDOW_BYTES {
            return;
        }
        let known = usize::try_from(self.examined_to.saturating_sub(offset)).unwrap_or(usize::MAX);
        self.examined_to = self.examined_to.max(offset + bytes.len() as u64);

        for &byte in bytes.get(known..).unwrap_or_default() {
            if byte == 0 && self.nul_run >= NUL_RUN_MAX {
                continue;
            }
            self.nul_run = if byte == 0 { self.nul_run + 1 } else { 0 };
            // Terminals use 7 to 13 and 27. FIX and some exports separate fields by 1 and 28 to 31.
            let is_suspicious = matches!(byte, 0 | 2..=6 | 14..=26 | 127);
            self.suspicious = self.suspicious.saturating_add(is_suspicious.into());
            self.examined += 1;
            if self.examined >= WINDOW_BYTES {
                return;
            }
        }
    }

    pub(crate) fn is_binary(&self) -> bool {
        self.suspicious >= SUSPICIOUS_BYTES_MIN
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put(out, self.examined_to);
        for count in [self.examined, self.suspicious, self.nul_run] {
            varint::put(out, count.into());
        }
    }

    pub(crate) fn decode(input: &mut &[u8]) -> Option<Self> {
        let examined_to = varint::take(input)?;
        let mut count = || u16::try_from(varint::take(input)?).ok();
        Some(Self { examined_to, examined: count()?, suspicious: count()?, nul_run: count()? })
    }
}

const WINDOW_BYTES: u16 = 2048;
/// Random bytes have 160 in the window. A text with a few damaged lines has far fewer.
const SUSPICIOUS_BYTES_MIN: u16 = 64;
const NUL_RUN_MAX: u16 = 8;
