//! Released functions, each in terms of the one that is to be used instead.

use crate::sampler::{Sampler, describe_files};

/// Returns the path of each listed file, how it is read, and whether a collector fails without it.
#[deprecated = "use `describe_files`"]
pub fn kept_files() -> impl Iterator<Item = (&'static str, String, bool)> {
    describe_files().into_iter().map(|file| (file.path, file.method, file.is_needed))
}

impl Sampler {
    /// Makes every tick from now on emit the rows of all collectors.
    #[deprecated = "use `emit_all_rows`"]
    pub fn tell_all(&mut self) {
        self.emit_all_rows();
    }
}
