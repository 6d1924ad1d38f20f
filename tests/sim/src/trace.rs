//! The trace of a run: a line for each event, for a person to read.

/// Where the trace goes. The default discards it.
#[derive(Clone, Copy, Default)]
pub struct TraceSink(Option<fn(&str)>);

impl TraceSink {
    /// Passes each line to `sink`.
    #[must_use]
    pub fn to(sink: fn(&str)) -> Self {
        Self(Some(sink))
    }

    pub(crate) fn is_on(self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn log(self, now_us: u64, line: impl FnOnce() -> String) {
        if let Some(sink) = self.0 {
            let (s, ms) = (now_us / 1_000_000, now_us / 1_000 % 1_000);
            sink(&format!("{s:>6}.{ms:03} s  {}", line()));
        }
    }
}

impl std::fmt::Debug for TraceSink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Trace").field(&self.is_on()).finish()
    }
}
