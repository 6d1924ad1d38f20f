//! Keys of several parts, put together without allocating.

/// A key of at most `BYTES` bytes on the stack.
pub(crate) struct StackKey<const BYTES: usize> {
    bytes: [u8; BYTES],
    length: usize,
}

impl<const BYTES: usize> StackKey<BYTES> {
    pub(crate) fn new() -> Self {
        Self { bytes: [0; BYTES], length: 0 }
    }

    /// Appends `parts`. Returns whether there was room for all of them.
    pub(crate) fn push_all(&mut self, parts: &[&[u8]]) -> bool {
        for part in parts {
            let end = self.length + part.len();
            let Some(room) = self.bytes.get_mut(self.length..end) else { return false };
            room.copy_from_slice(part);
            self.length = end;
        }
        true
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.bytes.get(..self.length).unwrap_or(&[])
    }
}
