//! A compiled substring or regular expression.

use memchr::memmem::Finder;
use regex::bytes::Regex;

#[derive(Clone, Debug)]
pub(super) enum TextMatcher {
    Substring(Box<Finder<'static>>),
    Regex(Regex),
}

impl TextMatcher {
    pub(super) fn substring(bytes: &[u8]) -> Self {
        Self::Substring(Box::new(Finder::new(bytes).into_owned()))
    }

    pub(super) fn regex(pattern: &str) -> Result<Self, regex::Error> {
        Regex::new(pattern).map(Self::Regex)
    }

    #[inline]
    pub(super) fn matches(&self, text: &[u8]) -> bool {
        match self {
            Self::Substring(finder) => finder.find(text).is_some(),
            Self::Regex(regex) => regex.is_match(text),
        }
    }

    /// Returns where the first match begins.
    pub(super) fn find(&self, text: &[u8]) -> Option<usize> {
        match self {
            Self::Substring(finder) => finder.find(text),
            Self::Regex(regex) => regex.find(text).map(|found| found.start()),
        }
    }
}
