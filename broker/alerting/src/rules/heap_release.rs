//! Returns to the system the memory that a large rule file has needed.
//!
//! Parsing takes many times the size of the text. glibc keeps freed memory for the thread that used it, so each
//! worker that had once parsed the file would hold that much for ever.

/// Releases free memory when it is dropped, so it must be dropped after the parsed file.
#[derive(Debug)]
pub(crate) struct HeapRelease {
    text_bytes: usize,
}

impl HeapRelease {
    pub(crate) fn after_parsing(text: &str) -> Self {
        Self { text_bytes: text.len() }
    }
}

impl Drop for HeapRelease {
    fn drop(&mut self) {
        // Releasing locks each thread's heap in turn, which an ordinary file is not worth.
        if TEXT_BYTES_MIN <= self.text_bytes {
            hugepage_config::resident::give_back_heap();
        }
    }
}

const TEXT_BYTES_MIN: usize = 256 << 10;
